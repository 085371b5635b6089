import { loadNative } from "../../../native/native.ts";
import { connectTls } from "../bun/tls_stream.ts";
import { connectAssembling } from "../reactor/assembling_stream.ts";
import type { Dialer, TcpEvents, TcpStream } from "../tcp_stream.ts";
import { CertificateRefused, TlsRefused } from "../tls_side.ts";
import { dial } from "./dial.ts";
import { SystemNet } from "./net_system.ts";
import type { TlsIdentity } from "./tls_context.ts";

const OTHER_HOST = "ERR_TLS_CERT_ALTNAME_INVALID";

interface Target {
  readonly host: string;
  readonly address: string;
  readonly port: number;
}

/** Connects over TLS to peers with a certificate from a trusted CA. `checksHost` enables hostname verification. */
export function tlsDialer(identity: TlsIdentity, checksHost: boolean): Dialer {
  const isHarmless = (code: string): boolean => code === OTHER_HOST && !checksHost;
  return {
    connect: (host, port, events) =>
      dial(host, port, events, async (address, toPort, own) => {
        const target = { host, address, port: toPort };
        const onThreads = (borrower: TcpEvents): Promise<TcpStream | null> =>
          connectOnThreads(identity, checksHost, target, borrower);
        let stream: TcpStream | null = null;
        if (events.borrows === true) stream = await onThreads(own);
        else if (events.isBulk === true) stream = await connectAssembling(onThreads, own);
        return stream ?? connectOnLoop(identity, isHarmless, target, own);
      }),
  };
}

/** Skips certificate verification, so it is only for a port that this process itself listens on. */
export function ownTlsDialer(identity: TlsIdentity): Dialer {
  return {
    connect: (host, port, events) =>
      dial(host, port, events, (address, toPort, own) =>
        connectOnLoop(identity, () => true, { host, address, port: toPort }, own),
      ),
  };
}

/** Null also after a failed handshake: the runtime's TLS then gives the same verdict and message as for any peer. */
async function connectOnThreads(
  identity: TlsIdentity,
  checksHost: boolean,
  { address, host, port }: Target,
  events: TcpEvents,
): Promise<TcpStream | null> {
  const { material, trustsNobody } = identity;
  if (material === null || trustsNobody) return null;
  const server = { material, verifiedHost: checksHost ? host : null, serverName: host === address ? null : host };
  try {
    return await new SystemNet(loadNative()).connectTls(address, port, server, events);
  } catch (error) {
    if ((error as { readonly code?: unknown }).code !== "EPROTO") throw error;
    return null;
  }
}

function connectOnLoop(
  { context, trustsNobody }: TlsIdentity,
  isHarmless: (code: string) => boolean,
  target: Target,
  events: TcpEvents,
): Promise<TcpStream> {
  const validate = (found: string | null): Error | null => {
    const code = trustsNobody && !isDisconnect(found) ? "NO_TRUST_STORE" : found;
    return code === null || isHarmless(code) ? null : refusalOf(code, target.host);
  };
  return connectTls({ ...target, context, validate }, events);
}

/** An errno name, which has no underscore, means that the peer disconnected or used another protocol. */
function isDisconnect(code: string | null): boolean {
  return /^E[A-Z]+$/.test(code ?? "");
}

function refusalOf(code: string, host: string): TlsRefused {
  if (code === OTHER_HOST) return new CertificateRefused(`its certificate is not for ${host}`);
  if (isDisconnect(code))
    return new TlsRefused("that port has no TLS, has no common TLS version or cipher, or requires a certificate");
  return new CertificateRefused(`its certificate is not trusted (${code}): add its CA to ssl.truststore.location`);
}
