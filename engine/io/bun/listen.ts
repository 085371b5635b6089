/** Binds addresses with Bun's sockets. Errors have the system's `code`. */
import type { SocketHandler as BunHandlers, TCPSocketListener } from "bun";
import { NativeError } from "../../../native/errno.ts";
import type { Native } from "../../../native/native.ts";
import type { LeavingCount } from "../leaving.ts";
import type { ListenOptions } from "../net.ts";
import type { RawListener } from "../portable_socket.ts";
import type * as BunSockets from "./bun_socket.ts";

/** On the event loop, Bun's TLS is faster than OpenSSL under the reactor (bench/suites/security.ts). */
export const HAS_FASTER_TLS: boolean = true;

/** Opens a listening socket. The caller owns the descriptor. */
export function listenForReactor(native: Native, host: string, port: number): Omit<RawListener, "stop"> {
  const server = bind(host, port, { data() {} });
  const bound = { fd: native.dup(descriptorOf(server)), port: server.port };
  server.stop(true);
  if (bound.fd < 0) throw new NativeError("dup", bound.fd);
  return bound;
}

/** `host` overrides the host in `options`. */
export function listenPortably(
  native: Native,
  host: string,
  options: ListenOptions,
  leaving: LeavingCount,
): RawListener {
  const { handlersFor } = require("./bun_socket.ts") as typeof BunSockets;
  const server = bind(host, options.port, handlersFor(options, native, leaving));
  return { port: server.port, fd: descriptorOf(server), stop: () => server.stop(false) };
}

function bind(hostname: string, port: number, socket: BunHandlers<undefined>): TCPSocketListener<undefined> {
  return Bun.listen<undefined>({ hostname, port, allowHalfOpen: true, socket });
}

/** Bun's type declarations omit `fd`. */
function descriptorOf(server: TCPSocketListener<undefined>): number {
  return (server as unknown as { readonly fd: number }).fd;
}
