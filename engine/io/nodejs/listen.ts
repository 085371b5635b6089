/** See bun/listen.ts. */
import type { Native } from "../../../native/native.ts";
import { listenAt } from "../../../native/nodejs/listener.ts";
import type { LeavingCount } from "../leaving.ts";
import type { ListenOptions } from "../net.ts";
import type { RawListener } from "../portable_socket.ts";
import type * as PortableListeners from "./portable_listener.ts";

export const HAS_FASTER_TLS: boolean = false;

export function listenForReactor(_native: Native, host: string, port: number): Omit<RawListener, "stop"> {
  return listenAt(host, port);
}

export function listenPortably(
  native: Native,
  host: string,
  options: ListenOptions,
  leaving: LeavingCount,
): RawListener {
  const { openListener } = require("./portable_listener.ts") as typeof PortableListeners;
  return openListener(native, host, options, leaving);
}
