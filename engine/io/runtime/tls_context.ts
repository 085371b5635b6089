import type * as Crypto from "node:crypto";
import type * as Tls from "node:tls";
import { digest } from "../../../native/builtins.ts";
import type { TlsMaterial } from "../../../native/tls.ts";
import { expiryOf } from "../pki/x509.ts";
import type { CertificateExpiry } from "../pki/x509.ts";
import { UsageError } from "../../core/model/errors.ts";
import type { PeerDemands } from "../../core/config/peer_certificate.ts";
import type { TlsSettings, TlsStore } from "../../core/config/tls_settings.ts";
import { secureContextOf } from "../bun/secure_context.ts";
import type * as Verifiers from "../pki/client_verifier.ts";
import type * as PeerFitness from "../pki/peer_fitness.ts";
import { ownKeyOf, readStore, tlsReason, trustedCertificatesOf } from "../pki/tls_stores.ts";
import type { OwnKey } from "../pki/tls_stores.ts";
import { readCertificates } from "../pki/x509.ts";
import type { PeerChain } from "../net.ts";

export interface TlsIdentityOptions {
  /** False for a listener that asks for no certificates. */
  readonly checksPeers?: boolean;
  /** Supplies a replacement for each configured store that fails to load initially. */
  readonly fallback?: TlsSettings;
  /** With them, a changed certificate that other nodes would reject is not used. */
  readonly peerDemands?: () => PeerDemands | null;
}

/** The trust anchors for peers. "system" means the well-known CAs. */
type Trust = readonly string[] | "system" | "nobody";

interface Loaded {
  readonly own: OwnKey | null;
  readonly trust: Trust;
  readonly context: object;
  /** Made when a listener first asks for it. */
  readonly material: () => TlsMaterial | null;
  /** Made when the first client shows a certificate. */
  verifier?: Verifiers.ClientVerifier;
  /** Why a configured store is not in use, or null. */
  readonly problem: string | null;
}

/** A certificate in the key store that is not in use, and why other nodes would reject it. */
interface Refused {
  readonly own: OwnKey;
  readonly fault: string;
}

/** The shortest time between two reads of the files. */
const RELOAD_MS_MIN = 1_000;

/**
 * TlsIdentity: the TLS context for new connections, rebuilt when the settings or their files change.
 *
 * The key store and the trust store are loaded independently: while one is unusable, its last good content
 * stays in use and the other one still takes effect. The same holds for a certificate that other nodes would reject:
 * their open connections would hide that until they reconnect.
 *
 * Owner: a listener, or whoever connects. Errors: the constructor throws UsageError with one line that holds
 * no secret. Later ones go to `onChanged`.
 */
export class TlsIdentity {
  /** Called after each change of the settings or files, with null if the change was fully applied. */
  onChanged: (problem: string | null) => void = () => {};
  #settings: TlsSettings;
  #checksPeers: boolean;
  readonly #peerDemands: () => PeerDemands | null;
  #loaded: Loaded;
  #refused: Refused | null = null;
  #fingerprint: string;
  #checkedAt = performance.now();
  #certificate: Crypto.X509Certificate | null = null;

  constructor(settings: TlsSettings, { checksPeers = true, fallback, peerDemands }: TlsIdentityOptions = {}) {
    this.#peerDemands = peerDemands ?? (() => null);
    this.#settings = settings;
    this.#checksPeers = checksPeers;
    this.#fingerprint = fingerprintOf(settings, checksPeers);
    this.#loaded = load(settings, checksPeers, {
      own: (error) => {
        if (fallback === undefined) throw error;
        return ownKeyFor(fallback);
      },
      trust: (error) => {
        if (fallback === undefined) throw error;
        return fallback.truststore === null ? "nobody" : trustFor(fallback);
      },
    });
  }

  get context(): object {
    return this.#current.context;
  }

  get material(): TlsMaterial | null {
    return this.#current.material();
  }

  /** If true, every peer certificate must be rejected, even if the TLS library accepts it. */
  get trustsNobody(): boolean {
    return this.#loaded.trust === "nobody";
  }

  get hasTooManyNames(): boolean {
    const { material, trust } = this.#loaded;
    return this.#checksPeers && typeof trust !== "string" && material()?.namesAnchors === false;
  }

  problemOf(peer: PeerChain): string | null {
    const loaded = this.#loaded;
    return (loaded.verifier ??= verifierOf(loaded.material()?.anchors ?? [])).problemOf(peer);
  }

  /** Whether the chain in the key store leads to the trust store. */
  get trustsItself(): boolean {
    const { own, trust } = this.#loaded;
    return own !== null && verifierOf(anchorsOf(trust)).pathOf(own.chain) !== null;
  }

  get problem(): string | null {
    return this.#current.problem;
  }

  /** Why other nodes would reject the certificate in the key store, if that keeps it from being used. */
  get refusal(): string | null {
    this.#reloadIfDue();
    return this.#refused?.fault ?? null;
  }

  /**
   * Why other nodes would reject this node after a change to these settings, or null. The trust store in use stands
   * for theirs, and the new one must accept the certificate too. A store that cannot be loaded is not evaluated.
   */
  faultOfChange(settings: TlsSettings, demands: PeerDemands): string | null {
    this.#reloadIfChanged(); // the trust store's file may just have got a new CA
    const { own, trust } = this.#loaded;
    const next = load(settings, false, { own: () => own, trust: () => trust });
    if (own === null || next.own === null) return null;
    const { newFault } = fitness();
    const current = storesOf(own, trust);
    const fault = newFault(current, storesOf(next.own, trust), demands);
    if (fault !== null) return `other nodes would reject this certificate, because ${fault}`;
    if (newFault(current, storesOf(next.own, next.trust), demands) === null) return null;
    return "this truststore rejects the node's own certificate: keep its CA until every node has a new certificate";
  }

  /** The expiry of the certificate presented to peers. */
  get expiry(): CertificateExpiry | null {
    const { own } = this.#current;
    return own === null ? null : expiryOf(own.chain[0]!);
  }

  /** The DNS names in the certificate. */
  get hostNames(): string[] {
    return Array.from(this.#parsed?.subjectAltName?.matchAll(/DNS:([^,]+)/g) ?? [], (match) => match[1]!);
  }

  /** Whether a peer that verifies host names accepts the certificate for this name or address. */
  isValidFor(host: string): boolean {
    const certificate = this.#parsed;
    return certificate !== null && fitness().isValidFor(certificate, host);
  }

  /** Takes effect at once. */
  use(settings: TlsSettings, checksPeers = true): void {
    this.#settings = settings;
    this.#checksPeers = checksPeers;
    this.#reloadIfChanged();
  }

  get #parsed(): Crypto.X509Certificate | null {
    const { own } = this.#loaded;
    const { X509Certificate } = require("node:crypto") as typeof Crypto;
    return (this.#certificate ??= own && new X509Certificate(own.chain[0]!));
  }

  get #current(): Loaded {
    this.#reloadIfDue();
    return this.#loaded;
  }

  #reloadIfDue(): void {
    if (performance.now() - this.#checkedAt >= RELOAD_MS_MIN) this.#reloadIfChanged();
  }

  /** Null also if the certificate in use has expired, because nothing is gained by keeping it. */
  #faultOf(next: OwnKey | null, trust: Trust): string | null {
    const { own } = this.#loaded;
    const demands = this.#peerDemands();
    if (own === null || next === null || demands === null) return null;
    if (expiryOf(own.chain[0]!).expiresAtMs < Date.now()) return null;
    return fitness().newFault(storesOf(own, trust), storesOf(next, trust), demands);
  }

  #reloadIfChanged(): void {
    this.#checkedAt = performance.now();
    const fingerprint = fingerprintOf(this.#settings, this.#checksPeers);
    const before = this.#loaded;
    const refused = this.#refused;
    // A refused certificate can become fit as time passes.
    const hasRipened = refused !== null && this.#faultOf(refused.own, before.trust) === null;
    if (fingerprint === this.#fingerprint && !hasRipened) return;
    this.#fingerprint = fingerprint;
    this.#refused = null;
    const choose = (own: OwnKey | null, newTrust: Trust): OwnKey | null => {
      const fault = this.#faultOf(own, newTrust);
      if (fault === null) return own;
      this.#refused = { own: own!, fault };
      return before.own;
    };
    const trust = before.trust === "system" ? "nobody" : before.trust;
    try {
      this.#loaded = load(this.#settings, this.#checksPeers, { own: () => before.own, trust: () => trust, choose });
    } catch (error) {
      if (!(error instanceof UsageError)) throw error;
      // The old context may have been built not to check peers.
      this.#loaded = { ...before, trust: "nobody", problem: error.message };
    }
    this.#certificate = null;
    this.onChanged(this.#loaded.problem);
  }
}

/** Hashes the contents, because mtime and size miss changes to permissions or to a parent directory. */
function fingerprintOf(settings: TlsSettings, checksPeers: boolean): string {
  const contentOf = (store: TlsStore | null) => {
    try {
      return store === null ? "" : digest("sha256", readStore(store, "ssl.keystore") ?? "").toString("hex");
    } catch (error) {
      if (!(error instanceof UsageError)) throw error;
      return error.message;
    }
  };
  const contents = [contentOf(settings.keystore), contentOf(settings.truststore)];
  return JSON.stringify([settings, checksPeers, contents]);
}

/** Fallbacks for a store that cannot be loaded. Each may throw. */
interface Substitutes {
  own(error: UsageError): OwnKey | null;
  trust(error: UsageError): Trust;
  /** Returns the key to use in place of one that has loaded. Absent: that one. */
  choose?(own: OwnKey | null, trust: Trust): OwnKey | null;
}

function load(settings: TlsSettings, checksPeers: boolean, substitutes: Substitutes): Loaded {
  const problems: string[] = [];
  const attempt = <Result>(first: () => Result, otherwise: (error: UsageError) => Result): Result => {
    try {
      return first();
    } catch (error) {
      if (!(error instanceof UsageError)) throw error;
      problems.push(error.message);
      return otherwise(error);
    }
  };
  const trust = attempt(
    () => trustFor(settings),
    (error) => substitutes.trust(error),
  );
  const withKey = (own: OwnKey | null) => ({ own, context: makeContext(settings, own, trust, checksPeers) });
  const made = attempt(
    () => {
      const own = ownKeyFor(settings);
      return withKey(substitutes.choose === undefined ? own : substitutes.choose(own, trust));
    },
    (error) => withKey(substitutes.own(error)),
  );
  let material: TlsMaterial | null = null;
  return {
    ...made,
    material: () => (material ??= made.own && materialOf(settings, made.own, checksPeers ? trust : "nobody")),
    trust,
    problem: problems.length === 0 ? null : problems.join("; "),
  };
}

/** All TLS 1.2 ciphers that Bun offers, so both TLS libraries accept the same clients. */
const USUAL_CIPHERS = "ECDHE+AES128+AESGCM:ECDHE+AESGCM:ECDHE+CHACHA20:ECDHE+AES+SHA1:kRSA+AESGCM:kRSA+AES+SHA1:!aNULL";

function materialOf({ ciphers, versions }: TlsSettings, own: OwnKey, trust: Trust): TlsMaterial {
  return {
    versionMin: versions[0]!,
    versionMax: versions.at(-1)!,
    ciphers: ciphers.length > 0 ? ciphers.join(":") : USUAL_CIPHERS,
    key: own.key,
    passphrase: own.passphrase ?? "",
    chain: own.chain,
    anchors: anchorsOf(trust),
    namesAnchors: typeof trust !== "string" && namesFit(trust),
  };
}

function anchorsOf(trust: Trust): readonly string[] {
  if (trust === "system") return (require("node:tls") as typeof Tls).getCACertificates("default");
  return trust === "nobody" ? [] : trust;
}

function storesOf({ chain }: OwnKey, trust: Trust): PeerFitness.Stores {
  return { chain, anchors: anchorsOf(trust) };
}

function fitness(): typeof PeerFitness {
  return require("../pki/peer_fitness.ts") as typeof PeerFitness;
}

function verifierOf(anchors: readonly string[]): Verifiers.ClientVerifier {
  return new (require("../pki/client_verifier.ts") as typeof Verifiers).ClientVerifier(anchors);
}

/** A CertificateRequest holds 64 KiB, signature algorithms included. Like Kafka, we omit a list that is too long. */
const NAMES_BYTES_MAX = 65_000;
/** Each name has a length prefix and a DER header. */
const NAME_OVERHEAD_BYTES = 6;

function namesFit(anchors: readonly string[]): boolean {
  const sizes = readCertificates(anchors).map(({ subject }) => subject.length + NAME_OVERHEAD_BYTES);
  return sizes.reduce((sum, size) => sum + size, 0) <= NAMES_BYTES_MAX;
}

function ownKeyFor({ keyPassword, keystore }: TlsSettings): OwnKey | null {
  return keystore === null ? null : ownKeyOf(keystore, readStore(keystore, "ssl.keystore"), keyPassword);
}

function trustFor({ truststore }: TlsSettings): Trust {
  if (truststore === null) return "system";
  return trustedCertificatesOf(truststore, readStore(truststore, "ssl.truststore"));
}

function makeContext(settings: TlsSettings, own: OwnKey | null, trust: Trust, checksPeers: boolean): object {
  const { ciphers, versions } = settings;
  const anchors = typeof trust === "string" ? null : trust;
  try {
    return secureContextOf({ ciphers, versions, own, anchors }, checksPeers);
  } catch (error) {
    throw new UsageError(`${own?.source ?? "ssl.truststore"}: ${tlsReason(error)}`, { cause: error });
  }
}
