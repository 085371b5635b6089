/** Applies certificate_policy.ts to the clients of a listener, whichever library did the handshake. */
import type * as Crypto from "node:crypto";
import { digest } from "../../../native/builtins.ts";
import type { PeerChain } from "../net.ts";
import { chainProblem } from "./certificate_policy.ts";
import { readCertificate, readCertificates } from "./x509.ts";
import type { Certificate } from "./x509.ts";

/** About 10 MB. An evicted client cannot resume its session with OpenSSL. */
const REMEMBERED_MAX = 100_000;
/** Bounds the signatures that one client makes us verify. The JVM takes chains of 10. */
const ISSUERS_MAX = 16;

/**
 * ClientVerifier: finds a client's chain to a trust anchor, and remembers the certificates that passed.
 *
 * A client gets its session ticket before the policy has seen it, and a resumed session may have no chain.
 * Resuming therefore proves nothing: only a certificate that has passed before is admitted without its chain.
 *
 * Owner: one TLS context, whose tickets become invalid together with it.
 */
export class ClientVerifier {
  /** Keyed by subject and sorted by descending expiry. */
  readonly #anchors: ReadonlyMap<string, readonly Certificate[]>;
  /** Maps a certificate's hash to its chain's expiry, in LRU order. */
  readonly #passed = new Map<string, number>();

  constructor(anchors: readonly string[]) {
    const sorted = readCertificates(anchors).sort(latestExpiryFirst);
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

  /** The path from the first certificate to a trust anchor, or null. Checks only the signatures. */
  pathOf(chain: readonly string[]): readonly Certificate[] | null {
    const [own, ...issuers] = readCertificates(chain);
    return own === undefined ? null : this.#search(own, new Set(issuers));
  }

  #chainOf(peer: PeerChain): Certificate[] | null {
    const own = readCertificate(peer.certificate);
    const issuers = peer.issuers().slice(0, ISSUERS_MAX);
    if (!peer.isVerified) {
      return this.#search(own, new Set(readCertificates(issuers).sort(latestExpiryFirst)));
    }
    const chain = [own, ...issuers.map(readCertificate)];
    const end = chain.findIndex((certificate) => this.#isAnchor(certificate));
    return end < 0 ? null : chain.slice(0, end + 1);
  }

  /** Matches issuers by signature, because a client could add a strong certificate named like its weak issuer. */
  #search(certificate: Certificate, unused: Set<Certificate>): Certificate[] | null {
    if (this.#isAnchor(certificate)) return [certificate];
    const anchor = this.#anchors.get(certificate.issuer)?.find((issuer) => hasSigned(issuer, certificate));
    if (anchor !== undefined) return [certificate, anchor];
    for (const issuer of unused) {
      if (!hasSigned(issuer, certificate)) continue;
      unused.delete(issuer);
      const rest = this.#search(issuer, unused);
      if (rest !== null) return [certificate, ...rest];
    }
    return null;
  }

  #isAnchor({ der, subject }: Certificate): boolean {
    return this.#anchors.get(subject)?.some((anchor) => anchor.der.equals(der)) ?? false;
  }
}

function latestExpiryFirst(one: Certificate, other: Certificate): number {
  return other.expiresAtMs - one.expiresAtMs;
}

function hasSigned(issuer: Certificate, certificate: Certificate): boolean {
  const { X509Certificate } = require("node:crypto") as typeof Crypto;
  try {
    return new X509Certificate(certificate.der).verify(new X509Certificate(issuer.der).publicKey);
  } catch {
    return false; // a key that the runtime does not know
  }
}
