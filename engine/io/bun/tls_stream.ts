import type { TcpEvents, TcpStream } from "../tcp_stream.ts";
import { closedInHandshake } from "../tls_side.ts";
import type { TlsTarget } from "../tls_side.ts";
import { BunTcpStream } from "./tcp.ts";

export async function connectTls(target: TlsTarget, events: TcpEvents): Promise<TcpStream> {
  const { address, context, host, port } = target;
  const secured = Promise.withResolvers<void>();
  secured.promise.catch(() => {}); // awaited below, unless the TCP connect fails
  const stream = new BunTcpStream({
    onData: (bytes) => events.onData(bytes),
    onEnd: (error) => {
      secured.reject(closedInHandshake(error));
      events.onEnd(error);
    },
  });
  await Bun.connect({
    hostname: address,
    port,
    // `target.judge` validates the certificate, so it can report the exact reason and skip the hostname check.
    tls: { ...context, ...(host !== address && { serverName: host }), rejectUnauthorized: false } as Bun.TLSOptions,
    socket: {
      handshake: (socket, _, error) => {
        const refusal = target.validate((error as { code?: string } | null)?.code ?? null);
        if (refusal !== null) {
          secured.reject(refusal);
          return void socket.end();
        }
        stream.opened(socket);
        stream.flush();
        secured.resolve();
      },
      data: (_, bytes) => events.onData(bytes),
      drain: () => stream.flush(),
      close: () => stream.ended(null),
      error: (_, error) => stream.ended(error),
      end: () => stream.close(),
    },
  });
  await secured.promise;
  return stream;
}
