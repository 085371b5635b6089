/** Implements the `Bun` APIs that the tests use on top of node: modules. The engine never sees this object. */
import { spawnSync } from "node:child_process";
import { createServer as createHttpServer } from "node:http";
import type { IncomingMessage, ServerResponse } from "node:http";
import { createServer as createHttpsServer } from "node:https";
import * as net from "node:net";
import * as tls from "node:tls";
import { inspect, isDeepStrictEqual } from "node:util";

type Handlers = Partial<
  Record<"open" | "handshake" | "data" | "end" | "error" | "close", (...args: unknown[]) => void>
>;

interface Options {
  readonly hostname: string;
  readonly port: number;
  readonly socket: Handlers;
  readonly allowHalfOpen?: boolean;
  readonly data?: unknown;
  readonly tls?: object;
}

interface BindsAtOnce {
  _createServerHandle(host: string, port: number, family: number): { fd: number; getsockname(name: object): void };
}

/** Attaches Bun-style handlers to a node:net socket. */
function handled(socket: net.Socket, handlers: Handlers, data?: unknown) {
  const own = {
    data,
    get localPort() {
      return socket.localPort;
    },
    write: (bytes: string | Uint8Array) => (socket.write(Buffer.from(bytes)), bytes.length),
    end: (bytes?: string | Uint8Array) => (bytes === undefined || socket.write(bytes), socket.destroySoon()),
    shutdown: () => socket.end(),
    terminate: () => socket.resetAndDestroy(),
    // Once paused, a Deno TLS client never sees the end of the stream, with any server.
    pause: () => (socket instanceof tls.TLSSocket && "Deno" in globalThis) || socket.pause(),
    resume: () => socket.resume(),
  };
  socket.on("data", (bytes) => handlers.data?.(own, bytes)).on("end", () => handlers.end?.(own));
  socket
    .on("error", (error) => handlers.error?.(own, error))
    .on("close", (hadError) => handlers.close?.(own, hadError || undefined));
  return own;
}

function connect({ allowHalfOpen, hostname: host, port, socket: handlers, tls: secure }: Options) {
  return new Promise((resolve, reject) => {
    const socket = secure ? tls.connect({ host, port, ...secure }) : net.connect({ host, port, allowHalfOpen });
    const own = handled(socket, handlers);
    // Bun treats the connect as successful if a reset immediately follows the handshake.
    socket
      .on("error", (error: NodeJS.ErrnoException) => (error.code === "ECONNRESET" ? resolve(own) : reject(error)))
      .on("secureConnect", () => handlers.handshake?.(own, true, null));
    socket.on("connect", () => (handlers.open?.(own), resolve(own)));
  });
}

/** Binds synchronously, as Bun does. */
function listening(server: net.Server, hostname: string, wanted: number) {
  const handle = (net as unknown as BindsAtOnce)._createServerHandle(hostname, wanted, net.isIP(hostname));
  const name = { port: 0 };
  handle.getsockname(name);
  const sockets = new Set<net.Socket>();
  server.on("connection", (socket) => sockets.add(socket)).listen(handle);
  const stop = () => (server.close(), sockets.forEach((socket) => socket.destroy()));
  return { port: name.port, fd: handle.fd, stop, [Symbol.dispose]: stop };
}

function listen({ data, hostname, port, socket: handlers, tls: secure }: Options) {
  const serve = (socket: net.Socket) => {
    const own = handled(socket, handlers, data);
    handlers.open?.(own);
  };
  return listening(secure ? tls.createServer(secure, serve) : net.createServer(serve), hostname, port);
}

function serve({ fetch, hostname, port, tls: secure }: Options & { fetch(request: Request): Promise<Response> }) {
  const respond = async (request: IncomingMessage, response: ServerResponse) => {
    const answer: Response = await fetch(new Request(`http://${request.headers.host}${request.url}`));
    response.writeHead(answer.status, Object.fromEntries(answer.headers));
    for await (const chunk of (answer.body ?? []) as AsyncIterable<Uint8Array>)
      if (!response.destroyed) response.write(chunk);
    response.end();
  };
  const onRequest = (request: IncomingMessage, response: ServerResponse) => void respond(request, response);
  const bound = listening(secure ? createHttpsServer(secure, onRequest) : createHttpServer(onRequest), hostname, port);
  return { ...bound, url: new URL(`${secure ? "https" : "http"}://${hostname}:${bound.port}/`) };
}

export const Bun = {
  connect,
  listen,
  serve,
  deepEquals: isDeepStrictEqual,
  gc: () => (globalThis as { gc?: () => void }).gc?.(),
  peek: { status: (promise: Promise<unknown>) => (inspect(promise).includes("<pending>") ? "pending" : "settled") },
  sleep: (ms: number) => new Promise((resolve) => setTimeout(resolve, ms)),
  sleepSync: (ms: number) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms),
  spawnSync: ([program, ...args]: string[]) => ({ exitCode: spawnSync(program!, args).status }),
  which: () => null,
};
