/** Key stores and trust stores in any format, as PEM text. Errors: UsageError, which holds no secret. */
import { readFileSync } from "node:fs";
import type * as Tls from "node:tls";
import { isCertificate, pemBlocks } from "./pem.ts";
import { chainOf, expiryOf } from "./x509.ts";
import { UsageError } from "../../core/model/errors.ts";
import type { TlsStore } from "../../core/config/tls_settings.ts";
import { isJks, keyOfJks } from "./jks.ts";
import type * as TrustStores from "./trust_store.ts";

export interface OwnKey {
  /** The file or property that it came from, for messages. */
  readonly source: string;
  readonly key: string;
  readonly passphrase: string | undefined;
  /** The key's own certificate first. The others are sent to peers, and never trusted. */
  readonly chain: readonly string[];
}

/** What a store's file holds; null for PEM text in the properties. */
export type StoreContent = Buffer | null;

const NO_CERTIFICATE = "there is no certificate in it (BEGIN CERTIFICATE)";
const WRONG_PASSWORD = "the password is wrong or missing";
/** What PKCS12 begins with. */
const DER_SEQUENCE = 0x30;
const JCEKS_MAGIC = "cececece";

export function readStore({ location }: TlsStore, setting: "ssl.keystore" | "ssl.truststore"): StoreContent {
  if (location === null) return null;
  // A key pasted in the place of its path must not get into the message.
  if (location.includes("-----BEGIN ")) {
    throw new UsageError(`${setting}.location holds PEM text: give the path of a file`);
  }
  const place = `${setting}.location=${location}`;
  let bytes: Buffer;
  try {
    bytes = readFileSync(location);
  } catch (error) {
    const { code = "UNKNOWN" } = error as { code?: string };
    throw new UsageError(`${place}: it cannot be read (${code})`, { cause: error });
  }
  if (isPem(bytes) || isJks(bytes) || bytes[0] === DER_SEQUENCE) return bytes;
  const isJceks = bytes.toString("hex", 0, 4) === JCEKS_MAGIC;
  if (!isJceks) throw new UsageError(`${place}: it is neither PEM, PKCS12 nor JKS`);
  const made = `keytool -importkeystore -srckeystore ${location} -destkeystore store.p12`;
  throw new UsageError(`${place}: JCEKS is not supported; convert it to PKCS12: ${made}`);
}

export function ownKeyOf(store: TlsStore, content: StoreContent, keyPassword: string | null): OwnKey {
  const source = store.location ?? "ssl.keystore.key";
  const isText = content === null || isPem(content);
  return naming(source, () => {
    const texts =
      content === null
        ? store.pem
        : isText
          ? [content.toString("latin1")]
          : isJks(content)
            ? [keyOfJks(content, store.password ?? "", keyPassword ?? store.password ?? "")]
            : keyOfPkcs12(content, store.password ?? keyPassword ?? "");
    const blocks = content === null ? blocksOfProperties(texts) : texts.flatMap(pemBlocks);
    const key = blocks.find((block) => /^-----BEGIN [A-Z ]*PRIVATE KEY/.test(block));
    if (key === undefined) throw new RangeError("there is no private key in it (BEGIN PRIVATE KEY)");
    const passphrase = isText ? (keyPassword ?? store.password ?? undefined) : undefined;
    return { source, key, passphrase, chain: certificatesIn(blocks) };
  });
}

export function trustedCertificatesOf(store: TlsStore, content: StoreContent): string[] {
  return naming(store.location ?? "ssl.truststore.certificates", () => {
    if (content === null) return certificatesIn(blocksOfProperties(store.pem));
    if (isPem(content)) return certificatesIn(pemBlocks(content.toString("latin1")));
    const { trustedOf } = require("./trust_store.ts") as typeof TrustStores;
    try {
      return certificatesIn(trustedOf(content, store.password ?? ""));
    } catch (error) {
      if (!(error instanceof RangeError) || isJks(content)) throw error;
      const advice = `openssl pkcs12 -legacy -in ${store.location} -nokeys -out trust.pem`;
      throw new RangeError(`${error.message}; if need be: ${advice}`, { cause: error });
    }
  });
}

/** Why TLS has refused a key or a store. */
export function tlsReason(error: unknown): string {
  const { code = "", message } = error as { code?: string; message: string };
  if (/BAD_DECRYPT|PASSWORD|MAC/i.test(`${code} ${message}`)) return WRONG_PASSWORD;
  if (/KEY_(VALUES|TYPE)_MISMATCH/.test(code)) return "the private key does not belong to the certificate";
  return `it holds no key and certificate that can be used (${code === "" ? message : code})`;
}

/**
 * The parser behind Bun's `pfx` option, which also knows the ciphers of old stores. The option itself would
 * trust every CA in the store.
 */
interface Pkcs12Parser {
  parsePkcs12?(store: Buffer, password: string): { key: string; cert: string; ca?: string };
}

function keyOfPkcs12(store: Buffer, password: string): string[] {
  const { createSecureContext } = require("node:tls") as typeof Tls;
  const parser = (createSecureContext().context as object).constructor as unknown as Pkcs12Parser;
  try {
    if (parser.parsePkcs12 === undefined) {
      return (require("./trust_store.ts") as typeof TrustStores).keyAndChainOf(store, password);
    }
    const { ca = "", cert, key } = parser.parsePkcs12(store, password);
    return [key, ...chainOf(cert, pemBlocks(ca))];
  } catch (error) {
    if (!(error instanceof RangeError) || error.message === WRONG_PASSWORD) {
      throw new RangeError(tlsReason(error), { cause: error });
    }
    const advice = "openssl pkcs12 -legacy -in STORE -out key.pem";
    throw new RangeError(`${error.message}; if need be: ${advice}`, { cause: error });
  }
}

function blocksOfProperties(texts: readonly string[]): string[] {
  if (texts.some((text) => text.includes("-----BEGIN ") && !text.includes("-----END "))) {
    throw new RangeError("the PEM text has no END line: end all its lines but the last with a backslash");
  }
  return texts.flatMap(pemBlocks);
}

function certificatesIn(blocks: readonly string[]): string[] {
  const certificates = blocks.filter(isCertificate);
  if (certificates.length === 0) throw new RangeError(NO_CERTIFICATE);
  try {
    certificates.forEach(expiryOf);
  } catch (error) {
    throw new RangeError("a certificate in it is damaged", { cause: error });
  }
  return certificates;
}

function naming<Result>(source: string, read: () => Result): Result {
  try {
    return read();
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    throw new UsageError(`${source}: ${error.message}`, { cause: error });
  }
}

function isPem(bytes: Buffer): boolean {
  return bytes.includes("-----BEGIN ");
}
