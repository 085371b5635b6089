/** In the container image, flags of the user's own add to the image's default command instead of replacing it. */
import { NetError, SYSTEM_BUFFERS } from "../../io/net.ts";
import type { Net } from "../../io/net.ts";
import type { Flags } from "../shell/command.ts";
import { securedSettings } from "../shell/secure_folder.ts";
import { hasDataHere } from "./host_environment.ts";
import type { HostEnvironment } from "./host_environment.ts";

const HEALTH_PORT = 9644;
const UI_PORT = 9480;
const STATUS_FLAGS = ["metrics-port", "health-port"];

/** `address` is where the image's ports listen. `isFree` tells whether one of them can be bound. */
export function withImageFlags(
  typed: Flags,
  host: HostEnvironment,
  address: string,
  isFree: (port: number) => boolean,
): Flags {
  let flags = typed;
  const hasOwnSettings = typed.has("config") || securedSettings("server") !== undefined || hasDataHere(host);
  if (!hasOwnSettings) flags = flags.with("from-environment", true);
  for (const name of typed.has("host") ? [] : STATUS_FLAGS) {
    const port = typed.text(name);
    if (port !== undefined && /^\d+$/.test(port)) flags = flags.with(name, `${address}:${port}`);
  }
  const isTaken = (port: number): boolean =>
    ["port", "http-port", "page-port", ...STATUS_FLAGS].some(
      (name) => typed.text(name)?.split(":").at(-1) === String(port),
    );
  const spare = STATUS_FLAGS.find((name) => !typed.has(name));
  if (spare !== undefined && !isTaken(HEALTH_PORT) && isFree(HEALTH_PORT)) {
    flags = flags.with(spare, `${address}:${HEALTH_PORT}`);
  }
  if (flags.has("from-environment") && !typed.has("page-port") && !isTaken(UI_PORT) && isFree(UI_PORT)) {
    flags = flags.with("page-port", `${address}:${UI_PORT}`);
  }
  return flags;
}

/** Containers on the host's network share their ports, so a default port may be in use. */
export function portProbe(net: Net, host: string, warn: (text: string) => void): (port: number) => boolean {
  return (port) => {
    try {
      net.listen({ host, port, buffers: SYSTEM_BUFFERS, accept: () => null }).stop();
      return true;
    } catch (error) {
      if (!(error instanceof NetError)) throw error;
      warn(`the image's port ${port} stays closed (${error.code}): name others with --metrics-port and --page-port`);
      return false;
    }
  };
}
