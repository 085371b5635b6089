/** Listens with node:net and node:tls, where the reactor cannot serve. */
import * as net from "node:net";
import type * as Tls from "node:tls";
import { NativeError } from "../../../native/errno.ts";
import type { Native } from "../../../native/native.ts";
import { IS_DENO, hasAddon } from "../../../native/nodejs/addon.ts";
import { resolveNow } from "../../../native/nodejs/listener.ts";
import { UsageError } from "../../core/model/errors.ts";
import type { LeavingCount } from "../leaving.ts";
import { logFailedAccept, plainAddress, whyNoHandshake } from "../net.ts";
import type { ListenOptions, TlsListening } from "../net.ts";
import { PortableSocket } from "../portable_socket.ts";
import type { RawListener } from "../portable_socket.ts";
import { NodeRawSocket } from "./raw_socket.ts";

const BACKLOG = 512;

/** What `net.Server.listen` takes as a handle. Results are 0 or -errno. */
interface TcpHandle {
  readonly fd?: number;
  listen(backlog: number): number;
  getsockname(out: { port?: number }): number;
  close(): void;
}

/** The public `listen` binds after the call has returned; node:cluster binds with this one. */
interface BindsAtOnce {
  _createServerHandle(address: string, port: number, family: number): TcpHandle | number;
}

export function openListener(native: Native, host: string, options: ListenOptions, leaving: LeavingCount): RawListener {
  if (IS_DENO && options.tls !== undefined) {
    const advice = "install libssl.so.3, and listen in the main thread, or use Node.js or Bun";
    throw new UsageError(`under Deno a TLS listener needs OpenSSL 3 and the native library: ${advice}`);
  }
  const backlog = options.backlog ?? BACKLOG;
  const { handle, port } = bind(addressOf(host), options.port, backlog);
  const server = net.createServer({ allowHalfOpen: true, noDelay: true }, (plain) => {
    setBuffers(native, plain, options);
    serve(plain, options, leaving);
  });
  // A failed accept costs one client its connection.
  server.on("error", ({ message }) => logFailedAccept(options.logger, message)).listen(handle, backlog);
  return { port, fd: handle.fd ?? -1, stop: () => void server.close() };
}

function addressOf(host: string): string {
  if (net.isIP(host) !== 0) return host;
  if (hasAddon()) return resolveNow(host);
  if (host === "localhost") return "127.0.0.1";
  throw new UsageError(`${host}: without the native library a listener cannot have a name: give its address`);
}

function bind(address: string, port: number, backlog: number): { handle: TcpHandle; port: number } {
  const handle = (net as unknown as BindsAtOnce)._createServerHandle(address, port, net.isIP(address));
  if (typeof handle === "number") throw failure(handle);
  const name: { port?: number } = {};
  const result = handle.listen(backlog) || handle.getsockname(name);
  if (result === 0) return { handle, port: name.port! };
  handle.close();
  throw failure(result);
}

/** The numbers are this system's, and not always Linux's. */
function failure(result: number): Error {
  const { getSystemErrorName } = require("node:util") as typeof import("node:util");
  return Object.assign(new NativeError("bind", result), { code: getSystemErrorName(result) });
}

function setBuffers(native: Native, socket: net.Socket, { buffers }: ListenOptions): void {
  const fd = (socket as { _handle?: TcpHandle })._handle?.fd ?? -1;
  if (fd >= 0 && buffers.sendBytes > 0) native.setSendBuffer(fd, buffers.sendBytes);
  if (fd >= 0 && buffers.receiveBytes > 0) native.setReceiveBuffer(fd, buffers.receiveBytes);
}

function serve(plain: net.Socket, options: ListenOptions, leaving: LeavingCount): void {
  const { tls } = options;
  // It was reset before it was accepted.
  if (plain.remoteAddress === undefined) return void plain.destroy();
  const addresses = {
    localAddress: plainAddress(plain.localAddress!),
    localPort: plain.localPort!,
    remoteAddress: plainAddress(plain.remoteAddress),
    remotePort: plain.remotePort!,
  };
  const own = tls === undefined ? plain : encrypted(plain, tls, () => socket);
  const raw = new NodeRawSocket(own);
  const socket: PortableSocket = new PortableSocket(raw, addresses, leaving, options);
  raw.attach(socket);
  socket.accept();
}

function encrypted(plain: net.Socket, listening: TlsListening, socketOf: () => PortableSocket): net.Socket {
  const { TLSSocket } = require("node:tls") as typeof Tls;
  const {
    clientAuth,
    identity: { context, trustsNobody },
    onRefused,
  } = listening;
  const requestCert = clientAuth !== "none";
  return new TLSSocket(plain, { ...context, isServer: true, requestCert, rejectUnauthorized: false })
    .once("secure", () => {
      try {
        const problem = socketOf().secured(true, clientAuth === "required", trustsNobody);
        if (problem !== null) onRefused?.(socketOf().remoteAddress, problem);
      } catch (error) {
        socketOf().fail(error);
      }
    })
    .once("error", ({ code = "no code" }: NodeJS.ErrnoException) => {
      // Load balancers and controllers connect and hang up, to see whether the port is open.
      if (socketOf().identity !== null || code === "ECONNRESET") return;
      onRefused?.(socketOf().remoteAddress, `${whyNoHandshake(listening)} (${code})`);
    });
}
