import { connectTls } from "../bun/tls_stream.ts";
import type { Dialer } from "../tcp_stream.ts";
import { TlsRefused } from "../tls_side.ts";
import { dial } from "./dial.ts";
import type { TlsIdentity } from "./tls_context.ts";

const OTHER_HOST = "ERR_TLS_CERT_ALTNAME_INVALID";

/** Connects over TLS to peers with a certificate from a trusted CA. `checksHost` enables hostname verification. */
export function tlsDialer(identity: TlsIdentity, checksHost: boolean): Dialer {
  return dialerOf(identity, (code) => code === OTHER_HOST && !checksHost);
}

/** Skips certificate verification, so it is only for a port that this process itself listens on. */
export function ownTlsDialer(identity: TlsIdentity): Dialer {
  return dialerOf(identity, () => true);
}

function dialerOf(identity: TlsIdentity, isHarmless: (code: string) => boolean): Dialer {
  return {
    connect: (host, port, events) =>
      dial(host, port, events, (address, own) => {
        const { context, trustsNobody } = identity;
        const validate = (found: string | null): Error | null => {
          const code = trustsNobody ? "NO_TRUST_STORE" : found;
          return code === null || isHarmless(code) ? null : new TlsRefused(refusalText(code, host));
        };
        return connectTls({ host, address, port, context, validate }, own);
      }),
  };
}

function refusalText(code: string, host: string): string {
  if (code === OTHER_HOST) return `its certificate is not for ${host}`;
  // An errno name, which has no underscore, means that the peer disconnected or used another protocol.
  if (/^E[A-Z]+$/.test(code)) return "no common TLS version or cipher, or it requires a certificate";
  return `its certificate is not trusted (${code}): add its CA to ssl.truststore.location`;
}
