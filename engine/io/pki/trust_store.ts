import type * as Crypto from "node:crypto";
import { chainOf, pemOf } from "./pem.ts";
import { contentOf, decode, derOf, identifierOf, numberOf, partsOf } from "./ber.ts";
import type { Element } from "./ber.ts";
import { isJks, trustedOfJks } from "./jks.ts";
import { decryptLegacy, isLegacyScheme } from "./legacy_pkcs12.ts";

/**
 * Returns the certificates of a trust store as PEM. Reads JKS and PKCS12.
 * The password-based checksums are not verified: anyone who can modify the file can also modify its settings. Throws
 * RangeError for other formats and for a wrong password.
 */
export function trustedOf(store: Buffer, password: string): string[] {
  const certificates = isJks(store) ? trustedOfJks(store) : certificatesOf(bagsOfPkcs12(store, password));
  return certificates.map((der) => pemOf("CERTIFICATE", der));
}

/** The first key of a PKCS12 store and its chain, in PEM. Throws RangeError, or what node:crypto throws. */
export function keyAndChainOf(store: Buffer, password: string): string[] {
  const { X509Certificate, createPrivateKey } = require("node:crypto") as typeof Crypto;
  const bags = bagsOfPkcs12(store, password);
  const bag = bags.find(({ type }) => type === KEY_BAG || type === ENCRYPTED_KEY_BAG);
  if (bag === undefined) return [];
  const key = createPrivateKey({ key: keyPemOf(bag, password), passphrase: password });
  const certificates = certificatesOf(bags).map((der) => pemOf("CERTIFICATE", der));
  const own = certificates.find((each) => new X509Certificate(each).checkPrivateKey(key));
  const chain = own === undefined ? [] : chainOf(own, certificates);
  return [key.export({ type: "pkcs8", format: "pem" }).toString(), ...chain];
}

function keyPemOf({ type, value }: Bag, password: string): string {
  if (type === KEY_BAG) return pemOf("PRIVATE KEY", derOf(partsOf(value)[0]));
  const [algorithm, content] = partsOf(partsOf(value)[0]);
  const [scheme, parameters] = partsOf(algorithm);
  // Deno cannot decrypt the older schemes itself.
  if (!isLegacyScheme(identifierOf(scheme))) return pemOf("ENCRYPTED PRIVATE KEY", derOf(partsOf(value)[0]));
  return pemOf("PRIVATE KEY", decryptedLegacy(scheme, parameters, content, password));
}

interface Bag {
  readonly type: string;
  readonly value: Element | undefined;
}

const DATA = "1.2.840.113549.1.7.1";
const ENCRYPTED_DATA = "1.2.840.113549.1.7.6";
const KEY_BAG = "1.2.840.113549.1.12.10.1.1";
const ENCRYPTED_KEY_BAG = "1.2.840.113549.1.12.10.1.2";
const CERTIFICATE_BAG = "1.2.840.113549.1.12.10.1.3";
const PBES2 = "1.2.840.113549.1.5.13";
const PBKDF2 = "1.2.840.113549.1.5.12";
const HASHES: Readonly<Record<string, string>> = {
  "1.2.840.113549.2.7": "sha1",
  "1.2.840.113549.2.9": "sha256",
  "1.2.840.113549.2.10": "sha384",
  "1.2.840.113549.2.11": "sha512",
};
const CIPHERS: Readonly<Record<string, readonly [name: string, keyBytes: number]>> = {
  "2.16.840.1.101.3.4.1.2": ["aes-128-cbc", 16],
  "2.16.840.1.101.3.4.1.22": ["aes-192-cbc", 24],
  "2.16.840.1.101.3.4.1.42": ["aes-256-cbc", 32],
};
const ITERATIONS_MAX = 10_000_000;

/** RFC 7292: the AuthenticatedSafe holds plain or encrypted SafeContents, some of whose bags hold certificates. */
function bagsOfPkcs12(store: Uint8Array, password: string): Bag[] {
  const [, outer] = partsOf(decode(store));
  const [, wrapped] = partsOf(outer);
  const safes = partsOf(decode(contentOf(partsOf(wrapped)[0])));
  return safes.flatMap((safe) => {
    const [type, content] = partsOf(safe);
    const [inner] = partsOf(content);
    const kind = identifierOf(type);
    if (kind === DATA) return bagsOf(contentOf(inner));
    if (kind !== ENCRYPTED_DATA) throw new RangeError("a safe of an unknown kind");
    return bagsOf(decrypted(partsOf(inner)[1], password));
  });
}

function bagsOf(safe: Uint8Array): Bag[] {
  return partsOf(decode(safe))
    .map(partsOf)
    .map(([type, value]) => ({ type: identifierOf(type), value }));
}

function certificatesOf(bags: readonly Bag[]): Uint8Array[] {
  return bags.flatMap(({ type, value }) => {
    if (type !== CERTIFICATE_BAG) return [];
    const [, certificate] = partsOf(partsOf(value)[0]);
    return [contentOf(partsOf(certificate)[0])];
  });
}

function decryptedLegacy(
  scheme: Element | undefined,
  parameters: Element | undefined,
  content: Element | undefined,
  password: string,
): Uint8Array {
  if (numberOf(partsOf(parameters)[1]) > ITERATIONS_MAX) throw new RangeError("encrypted with unsupported parameters");
  const plain = decryptLegacy(identifierOf(scheme), derOf(parameters), contentOf(content), password);
  // The padding alone lets some wrong passwords through.
  if (plain?.[0] !== 0x30) throw new RangeError("the password is wrong or missing");
  return plain;
}

function decrypted(encrypted: Element | undefined, password: string): Uint8Array {
  const [, algorithm, content] = partsOf(encrypted);
  const [scheme, parameters] = partsOf(algorithm);
  if (isLegacyScheme(identifierOf(scheme))) return decryptedLegacy(scheme, parameters, content, password);
  if (identifierOf(scheme) !== PBES2) throw new RangeError("encrypted with an unsupported legacy algorithm");
  const [derivation, encryption] = partsOf(parameters);
  const [derivedBy, derivedFrom] = partsOf(derivation);
  const [salt, iterations, ...others] = partsOf(derivedFrom);
  const [cipher, vector] = partsOf(encryption);
  const hashed = others.find((other) => Array.isArray(other.value));
  const hash = hashed === undefined ? "sha1" : HASHES[identifierOf(partsOf(hashed)[0])];
  const [name, keyBytes] = CIPHERS[identifierOf(cipher)] ?? [];
  const count = numberOf(iterations);
  const isKnown = identifierOf(derivedBy) === PBKDF2 && count <= ITERATIONS_MAX;
  if (!isKnown || hash === undefined || name === undefined) {
    throw new RangeError("encrypted with an unsupported algorithm or parameters");
  }
  const { createDecipheriv, pbkdf2Sync } = require("node:crypto") as typeof Crypto;
  const key = pbkdf2Sync(password, contentOf(salt), count, keyBytes!, hash);
  const decipher = createDecipheriv(name, key, contentOf(vector));
  try {
    return Buffer.concat([decipher.update(contentOf(content)), decipher.final()]);
  } catch (error) {
    throw new RangeError("the password is wrong or missing", { cause: error });
  }
}
