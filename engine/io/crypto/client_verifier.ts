/** Applies certificate_policy.ts to the clients of a listener, whichever library did the handshake. */
import type * as Crypto from "node:crypto";
import { digest } from "../../../native/builtins.ts";
import type { PeerChain } from "../net.ts";
import { chainProblem } from "./certificate_policy.ts";
import { readCertificate, readCertificates } from "./x509.ts";
import type { Certificate } from "./x509.ts";

/** About 10 MB. A client that was forgotten cannot resume its session with OpenSSL. */
const REMEMBERED_MAX = 100_000;

/**
 * ClientVerifier: finds a client's chain to a trust anchor, and remembers the certificates that passed.
 *
 * A client gets its session ticket before the policy has seen it, and a resumed session may have no chain.
 * Resuming therefore proves nothing: only a certificate that has passed before is admitted without its chain.
 *
 * Owner: one TLS context, whose tickets become invalid together with it.
 */
export class ClientVerifier {
  /** By subject, the one that expires last first. */
  readonly #anchors: ReadonlyMap<string, readonly Certificate[]>;
  /** The expiry of its chain, by the hash of a certificate, in order of last use. */
  readonly #passed = new Map<string, number>();

  constructor(anchors: readonly string[]) {
    const sorted = readCertificates(anchors).sort((one, other) => other.expiresAtMs - one.expiresAtMs);
    this.#anchors = Map.groupBy(sorted, ({ subject }) => subject);
  }

  /** Why the client is refused, or null. */
  problemOf(peer: PeerChain): string | null {
    const hash = digest("sha256", peer.certificate).toString("latin1");
    let expiresAtMs = this.#passed.get(hash) ?? -Infinity;
    this.#passed.delete(hash);
    if (!(Date.now() <= expiresAtMs)) {
      try {
        const chain = this.#chainOf(peer);
        if (chain === null) return "no chain leads to the truststore";
        const problem = chainProblem(chain);
        if (problem !== null) return problem;
        expiresAtMs = Math.min(...chain.map((certificate) => certificate.expiresAtMs));
      } catch (error) {
        if (!(error instanceof RangeError)) throw error;
        return `it is not valid DER: ${error.message}`;
      }
    }
    if (this.#passed.size === REMEMBERED_MAX) this.#passed.delete(this.#passed.keys().next().value!);
    this.#passed.set(hash, expiresAtMs);
    return null;
  }

  #chainOf(peer: PeerChain): Certificate[] | null {
    const chain = [readCertificate(peer.certificate)];
    const issuers = peer.issuers();
    for (;;) {
      const last = chain.at(-1)!;
      if (this.#anchors.get(last.subject)?.some(({ der }) => der.equals(last.der)) === true) return chain;
      const offered = readCertificates(issuers.splice(0, 1));
      const next = peer.isVerified
        ? offered[0]
        : [...(this.#anchors.get(last.issuer) ?? []), ...offered].find((issuer) => hasSigned(issuer, last));
      if (next === undefined) return null;
      chain.push(next);
    }
  }
}

function hasSigned(issuer: Certificate, certificate: Certificate): boolean {
  const { X509Certificate } = require("node:crypto") as typeof Crypto;
  try {
    return new X509Certificate(certificate.der).verify(new X509Certificate(issuer.der).publicKey);
  } catch {
    return false; // a key that the runtime does not know
  }
}
