import { checkServerIdentity, connect } from "node:tls";
import type { TcpEvents, TcpStream } from "../tcp_stream.ts";
import { closedInHandshake } from "../tls_side.ts";
import type { TlsTarget } from "../tls_side.ts";
import { NodeTcpStream, connected } from "./tcp.ts";

export async function connectTls(target: TlsTarget, events: TcpEvents): Promise<TcpStream> {
  const { address, context, host, port } = target;
  const plain = await connected(address, port);
  return new Promise((resolve, reject) => {
    const socket = connect({
      ...context,
      socket: plain,
      host,
      ...(host !== address && { servername: host }),
      // `target.judge` validates the certificate, so it can report the exact reason and skip the hostname check.
      rejectUnauthorized: false,
      checkServerIdentity: (_, certificate) => checkServerIdentity(host, certificate),
    });
    const refuse = (error: Error): void => {
      reject(error);
      socket.destroy();
    };
    socket.on("error", (error) => refuse(closedInHandshake(error)));
    socket.on("close", () => refuse(closedInHandshake(null)));
    socket.once("secureConnect", () => {
      const refusal = target.validate(socket.authorized ? null : String(socket.authorizationError));
      if (refusal === null) resolve(new NodeTcpStream(socket, plain, events));
      else refuse(refusal);
    });
  });
}
