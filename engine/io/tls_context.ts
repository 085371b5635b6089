import { readFileSync, statSync } from "node:fs";
import type * as Tls from "node:tls";
import { UsageError } from "../model/errors.ts";
import type { TlsSettings, TlsStore } from "../model/tls_settings.ts";
import type * as TrustStores from "./trust_store.ts";

/** Keys, certificates and rules of one side, for Bun's `tls` option, whose types do not know it. */
export type TlsContext = { readonly secureContext: unknown } | Bun.TLSOptions;

/** So often at most the files are looked at. */
const LOOK_MS_MIN = 1_000;

/**
 * TlsIdentity: the context that the settings describe, made again when they or a file of theirs have changed.
 * Whoever opens a connection asks for it; those that are open keep what they have.
 *
 * Owner: a listener, or whoever connects. Errors: the constructor throws UsageError with one line that holds
 * no secret. A later file that cannot be read is told to `onChanged`, and changes nothing.
 */
export class TlsIdentity {
  /** The settings of the moment: another object only where they are others. */
  settingsNow: () => TlsSettings;
  /** What happened to a file that changed; null: it is in use. */
  onChanged: (problem: string | null) => void = () => {};
  readonly #make: (settings: TlsSettings) => TlsContext;
  #settings: TlsSettings;
  #context: TlsContext;
  #stamp: string;
  #lookedAt = performance.now();

  /** `checksPeers` is false for a listener that asks for no certificates. */
  constructor(settings: TlsSettings, { checksPeers = true } = {}) {
    this.#make = checksPeers ? makeContext : makeShowingContext;
    this.settingsNow = () => settings;
    this.#settings = settings;
    this.#stamp = stampOf(settings);
    this.#context = this.#make(settings);
  }

  get context(): TlsContext {
    const now = performance.now();
    if (now - this.#lookedAt >= LOOK_MS_MIN) {
      this.#lookedAt = now;
      this.#look();
    }
    return this.#context;
  }

  #look(): void {
    const settings = this.settingsNow();
    const stamp = stampOf(settings);
    if (stamp === this.#stamp && settings === this.#settings) return;
    this.#stamp = stamp;
    this.#settings = settings;
    try {
      this.#context = this.#make(settings);
      this.onChanged(null);
    } catch (error) {
      if (!(error instanceof UsageError)) throw error;
      this.onChanged(error.message); // it may be half written; then it changes once more
    }
  }
}

/** Changes when a file was written or replaced. */
function stampOf({ keystore, truststore }: TlsSettings): string {
  return [keystore?.location, truststore?.location].map((path) => {
    if (typeof path !== "string") return "";
    const stat = statSync(path, { throwIfNoEntry: false, bigint: true });
    return `${stat?.ino} ${stat?.size} ${stat?.mtimeNs}`;
  }).join(" ");
}

/**
 * For a listener that only shows its certificate. Bun takes PEM as it is, and node:tls, which is most of
 * what TLS adds to a start, is not loaded (bench/security.ts).
 */
function makeShowingContext(settings: TlsSettings): TlsContext {
  const { ciphers, keyPassword, keystore, truststore, versions } = settings;
  const own = keystore === null ? {} : ownKey(keystore, keyPassword);
  const isUsual = ciphers.length === 0 && versions.join() === "TLSv1.2,TLSv1.3";
  if (!isUsual || own.cert === undefined || own.passphrase !== undefined) return makeContext(settings);
  if (truststore !== null) trustedCertificates(truststore); // one that cannot be read is told all the same
  // With other authorities, or the system's, each handshake would search them for the certificate's issuer.
  const tls = { ...own, ca: own.cert } as Bun.TLSOptions;
  try {
    // Bun has no other way to try a key.
    Bun.listen({ hostname: "127.0.0.1", port: 0, tls, socket: { data() {} } }).stop(true);
    return tls;
  } catch {
    return makeContext(settings); // which says what is wrong
  }
}

function makeContext(settings: TlsSettings): TlsContext {
  const { ciphers, keyPassword, keystore, truststore, versions } = settings;
  const { createSecureContext } = require("node:tls") as typeof Tls;
  const name = keystore?.location ?? (keystore === null ? "ssl.truststore" : "ssl.keystore.key");
  const own = keystore === null ? {} : ownKey(keystore, keyPassword);
  const trusted = truststore === null ? {} : { ca: trustedCertificates(truststore) };
  try {
    const { context } = createSecureContext({
      ...own,
      ...trusted,
      minVersion: versions[0]!,
      maxVersion: versions.at(-1)!,
      ...(ciphers.length > 0 && { ciphers: ciphers.join(":") }),
    });
    return { secureContext: context };
  } catch (error) {
    throw new UsageError(`${name}: ${reasonOf(error)}`, { cause: error });
  }
}

function reasonOf(error: unknown): string {
  const { code = "", message } = error as { code?: string; message: string };
  const text = `${code} ${message}`;
  if (/BAD_DECRYPT|PASSWORD|MAC/i.test(text)) return "the password does not fit, or none is given";
  if (/KEY_(VALUES|TYPE)_MISMATCH/.test(code)) return "the private key does not belong to the certificate";
  return `it holds no key and certificate that can be used (${code === "" ? message : code})`;
}

/** What `createSecureContext` takes of it. */
function ownKey(store: TlsStore, keyPassword: string | null): Tls.SecureContextOptions {
  const given = store.location === null ? null : readStore(store.location, "ssl.keystore");
  const passphrase = keyPassword ?? store.password ?? undefined;
  if (given !== null && !isPem(given)) {
    return { pfx: Buffer.from(given), passphrase: store.password ?? keyPassword ?? "" };
  }
  const name = store.location ?? "ssl.keystore.key";
  const texts = given === null ? store.pem : [given.toString("latin1")];
  const blocks = texts.flatMap(pemBlocks);
  const key = blocks.find((block) => /^-----BEGIN [A-Z ]*PRIVATE KEY/.test(block));
  const chain = blocks.filter(isCertificate);
  if (key === undefined) throw new UsageError(`${name}: there is no private key in it (BEGIN PRIVATE KEY)`);
  if (chain.length === 0) throw new UsageError(`${name}: ${NO_CERTIFICATE}`);
  return { key, cert: chain.join("\n"), ...(passphrase !== undefined && { passphrase }) };
}

const NO_CERTIFICATE = "there is no certificate in it (BEGIN CERTIFICATE)";

function trustedCertificates(store: TlsStore): string[] {
  const given = store.location === null ? null : readStore(store.location, "ssl.truststore");
  const name = store.location ?? "ssl.truststore.certificates";
  const texts = given === null ? store.pem : isPem(given) ? [given.toString("latin1")] : ofJava(given);
  const certificates = texts.flatMap(pemBlocks).filter(isCertificate);
  if (certificates.length === 0) throw new UsageError(`${name}: ${NO_CERTIFICATE}`);
  return certificates;

  function ofJava(bytes: Buffer): string[] {
    const { trustedOf } = require("./trust_store.ts") as typeof TrustStores;
    try {
      return trustedOf(bytes, store.password ?? "");
    } catch (error) {
      if (!(error instanceof RangeError)) throw error;
      const advice = `openssl pkcs12 -legacy -in ${name} -nokeys -out trust.pem`;
      throw new UsageError(`${name}: ${error.message}; if need be: ${advice}`, { cause: error });
    }
  }
}

/** What PKCS12 begins with. */
const DER_SEQUENCE = 0x30;
/** What files of Java's own format begin with. */
const JKS_MAGICS: ReadonlySet<number> = new Set([0xfeedfeed, 0xcececece]);

function readStore(path: string, setting: string): Buffer {
  const place = `${setting}.location=${path}`;
  let bytes: Buffer;
  try {
    bytes = readFileSync(path);
  } catch (error) {
    const { code = "UNKNOWN" } = error as { code?: string };
    throw new UsageError(`${place}: it cannot be read (${code})`, { cause: error });
  }
  if (isPem(bytes) || bytes[0] === DER_SEQUENCE) return bytes;
  const isJks = bytes.length >= 4 && JKS_MAGICS.has(bytes.readUInt32BE(0));
  if (!isJks) throw new UsageError(`${place}: it is neither PEM nor PKCS12`);
  if (setting === "ssl.truststore") return bytes;
  const made = `keytool -importkeystore -srckeystore ${path} -destkeystore store.p12 -deststoretype PKCS12`;
  throw new UsageError(`${place}: it is in Java's own format, JKS; turn it into PKCS12: ${made}`);
}

function isPem(bytes: Buffer): boolean {
  return bytes.includes("-----BEGIN ");
}

function isCertificate(block: string): boolean {
  return /^-----BEGIN (TRUSTED |X509 )?CERTIFICATE-/.test(block);
}

const PEM_BLOCK = /-----BEGIN ([A-Z0-9 ]+)-----([\s\S]*?)-----END \1-----/g;

/** Each as it has to be: properties may hold it on one line. */
function pemBlocks(text: string): string[] {
  return Array.from(text.matchAll(PEM_BLOCK), ([whole, type, body]) => {
    if (body!.includes(":")) return whole; // old keys have headers, and are in files only
    const lines = body!.replace(/\s+/g, "").match(/.{1,64}/g) ?? [];
    return [`-----BEGIN ${type}-----`, ...lines, `-----END ${type}-----`, ""].join("\n");
  });
}
