/** `serve --registry-port`. This module is loaded only on demand. */
import type { ListenerSettings } from "../../core/config/listener.ts";
import { UsageError } from "../../core/model/errors.ts";
import { SYSTEM_BUFFERS } from "../../io/net.ts";
import type { Net } from "../../io/net.ts";
import { defaultRegistryHost, listening } from "../../registry/registry_port.ts";
import type { RegistryPortOptions } from "../../registry/registry_port.ts";
import type { Flags } from "../../tools/shell/command.ts";
import { DEFAULT_HOST } from "../../tools/shell/listener_flags.ts";
import { addressOf } from "./serve_health.ts";

/** Throws UsageError, also for a port that is in use. Without a host, the port is bound where its listener is. */
export function planRegistry(flags: Flags, settings: ListenerSettings, probe: Net): RegistryPortOptions {
  const listener = flags.text("registry-listener");
  const host = defaultRegistryHost(settings, listener) ?? DEFAULT_HOST;
  const address = addressOf(flags, "registry-port", host);
  if (address === null) throw new UsageError("--registry-listener needs --registry-port");
  listening(address, () => probe.listen({ ...address, buffers: SYSTEM_BUFFERS, accept: () => null })).stop();
  return { ...address, listener, names: flags.list("page-name") };
}
