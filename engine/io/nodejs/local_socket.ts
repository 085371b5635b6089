/** See bun/local_socket.ts. */
import { once } from "node:events";
import { connect, createServer } from "node:net";
import type { PortableSocket, RawSocket } from "../portable_socket.ts";
import type { TcpEvents, TcpStream } from "../tcp_stream.ts";
import { NodeRawSocket } from "./raw_socket.ts";
import { NodeTcpStream } from "./tcp.ts";

export async function listenAtPath(path: string, wrap: (raw: RawSocket) => PortableSocket): Promise<() => void> {
  const server = createServer({ allowHalfOpen: true }, (plain) => {
    const raw = new NodeRawSocket(plain.unref());
    const socket = wrap(raw);
    raw.attach(socket);
    socket.accept();
  });
  // A worker of node:cluster would otherwise have its primary listen.
  await once(server.listen({ path, exclusive: true }), "listening");
  // A client whose connection could not be accepted tries again.
  server.on("error", () => {}).unref();
  return () => void server.close();
}

export async function connectToPath(path: string, events: TcpEvents): Promise<TcpStream> {
  const socket = connect({ path });
  await once(socket, "connect");
  return new NodeTcpStream(socket, null, events);
}
