/** The options and errors shared by the TLS implementations of all runtimes. */
import type { TlsSettings } from "../core/config/tls_settings.ts";

/** Keys, certificates and rules of one side, as PEM. */
export interface TlsSide extends Pick<TlsSettings, "ciphers" | "versions"> {
  readonly own: {
    readonly key: string;
    readonly passphrase: string | undefined;
    readonly chain: readonly string[];
  } | null;
  /** Null: the well-known CAs. As in Java, each is an anchor: also an issuing CA, or a peer's certificate. */
  readonly anchors: readonly string[] | null;
}

/** For createSecureContext of node:tls. */
export function contextOptions({ anchors, ciphers, own, versions }: TlsSide): object {
  return {
    ...(own !== null && { key: own.key, cert: own.chain.join("\n"), passphrase: own.passphrase }),
    ...(anchors !== null && { ca: [...anchors], allowPartialTrustChain: true }),
    minVersion: versions[0]!,
    maxVersion: versions.at(-1)!,
    ...(ciphers.length > 0 && { ciphers: ciphers.join(":") }),
  };
}

export interface TlsTarget {
  /** The host as dialed, which the certificate must match. */
  readonly host: string;
  readonly address: string;
  readonly port: number;
  /** In the runtime's own form. */
  readonly context: object;
  /** Takes the handshake or certificate error code, if any. Returns the error to reject with, or null to accept. */
  validate(code: string | null): Error | null;
}

/** The peer's certificate was rejected, or the handshake failed for another reason. */
export class TlsRefused extends Error {
  override readonly name = "TlsRefused";
}

/** The peer has shown a certificate, so it does speak TLS. */
export class CertificateRefused extends TlsRefused {}

export function closedInHandshake(cause: unknown): TlsRefused {
  return new TlsRefused("the connection closed during the TLS handshake", { cause });
}
