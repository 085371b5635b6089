/** Unix domain sockets, or named pipes on Windows. Neither a listener nor its connections keep the process alive. */
import type { Socket as BunSocket } from "bun";
import type { PortableSocket, RawSocket } from "../portable_socket.ts";
import type { TcpEvents, TcpStream } from "../tcp_stream.ts";
import { eventsOf } from "./bun_socket.ts";
import { connectTo } from "./tcp.ts";

/** Resolves to a function that stops listening. */
export async function listenAtPath(path: string, wrap: (raw: RawSocket) => PortableSocket): Promise<() => void> {
  const sockets = new WeakMap<BunSocket<undefined>, PortableSocket>();
  const open = (bun: BunSocket<undefined>): void => {
    bun.unref();
    sockets.set(bun, wrap(bun)).get(bun)!.accept();
  };
  const socket = { ...eventsOf((bun) => sockets.get(bun)), open };
  const server = Bun.listen<undefined>({ unix: path, allowHalfOpen: true, socket });
  server.unref();
  return () => server.stop(false);
}

export function connectToPath(path: string, events: TcpEvents): Promise<TcpStream> {
  return connectTo({ unix: path }, events);
}
