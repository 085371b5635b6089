import type { Dialer, TcpEvents, TcpStream } from "../tcp_stream.ts";
import { dial } from "./dial.ts";
import { BunTcpStream } from "./tcp.ts";
import type { TlsIdentity } from "./tls_context.ts";

const OTHER_HOST = "ERR_TLS_CERT_ALTNAME_INVALID";

/** Why the other side's certificate was not taken, or what else ended a handshake. */
export class TlsRefused extends Error {
  override readonly name = "TlsRefused";
}

/**
 * Connects encrypted, to whoever has a certificate of a trusted authority. `checksHost`: and one for the very
 * host that was asked for.
 */
export function tlsDialer(identity: TlsIdentity, checksHost: boolean): Dialer {
  return dialerOf(identity, (code) => code === OTHER_HOST && !checksHost);
}

/** Only for a port that this very process listens on: nobody else can be there, so no authority is needed. */
export function ownTlsDialer(identity: TlsIdentity): Dialer {
  return dialerOf(identity, () => true);
}

function dialerOf(identity: TlsIdentity, isHarmless: (code: string) => boolean): Dialer {
  return {
    connect: (host, port, events) => dial(host, port, events, (address, own) =>
      connectTls(identity, isHarmless, { host, address, port }, own)),
  };
}

async function connectTls(
  identity: TlsIdentity,
  isHarmless: (code: string) => boolean,
  { address, host, port }: { readonly host: string; readonly address: string; readonly port: number },
  events: TcpEvents,
): Promise<TcpStream> {
  const secured = Promise.withResolvers<void>();
  secured.promise.catch(() => {}); // heard below, unless nobody answers at all
  const stream = new BunTcpStream({
    onData: (bytes) => events.onData(bytes),
    onEnd: (error) => {
      secured.reject(new TlsRefused("the connection closed during the TLS handshake", { cause: error }));
      events.onEnd(error);
    },
  });
  const { context, trustsNobody } = identity;
  await Bun.connect({
    hostname: address,
    port,
    // Judged below: with the true reason, and without the name of the host where that is not wanted.
    tls: {
      ...context,
      ...(host !== address && { serverName: host }),
      rejectUnauthorized: false,
    } as Bun.TLSOptions,
    socket: {
      handshake: (socket, _, error) => {
        const code = trustsNobody ? "NO_TRUST_STORE" : (error as { code?: string } | null)?.code ?? null;
        const isGood = code === null || isHarmless(code);
        if (!isGood) {
          secured.reject(new TlsRefused(refusalText(code, host)));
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

function refusalText(code: string, host: string): string {
  if (code === OTHER_HOST) return `its certificate is not for ${host}`;
  // The system's codes have no underscore: somebody hung up, or spoke something else.
  if (/^E[A-Z]+$/.test(code)) return "no common TLS version or cipher, or it requires a certificate";
  return `its certificate is not trusted (${code}): add its CA to ssl.truststore.location`;
}
