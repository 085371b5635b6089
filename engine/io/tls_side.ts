/** What the runtimes' TLS is given, and tells. */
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
  /** As it was asked for: the certificate has to name it. */
  readonly host: string;
  readonly address: string;
  readonly port: number;
  /** In the runtime's own form. */
  readonly context: object;
  /** Hears the code of what is wrong with the handshake or the certificate, or null. Returns the refusal. */
  judge(code: string | null): Error | null;
}

/** Why the other side's certificate was not taken, or what else ended a handshake. */
export class TlsRefused extends Error {
  override readonly name = "TlsRefused";
}

export function closedInHandshake(cause: unknown): TlsRefused {
  return new TlsRefused("the connection closed during the TLS handshake", { cause });
}
