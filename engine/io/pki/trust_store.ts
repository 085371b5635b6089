import type * as Crypto from "node:crypto";
import { pemOf } from "./pem.ts";
import { chainOf } from "./x509.ts";
import { berContent, decodeBer, berToDer, berIdentifier, berNumber, berParts } from "./ber.ts";
import type { BerElement } from "./ber.ts";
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
  if (type === KEY_BAG) return pemOf("PRIVATE KEY", berToDer(berParts(value)[0]));
  const [algorithm, content] = berParts(berParts(value)[0]);
  const [scheme, parameters] = berParts(algorithm);
  // Deno cannot decrypt the older schemes itself.
  if (!isLegacyScheme(berIdentifier(scheme))) return pemOf("ENCRYPTED PRIVATE KEY", berToDer(berParts(value)[0]));
  return pemOf("PRIVATE KEY", decryptedLegacy(scheme, parameters, content, password));
}

interface Bag {
  readonly type: string;
  readonly value: BerElement | undefined;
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
  const [, outer] = berParts(decodeBer(store));
  const [, wrapped] = berParts(outer);
  const safes = berParts(decodeBer(berContent(berParts(wrapped)[0])));
  return safes.flatMap((safe) => {
    const [type, content] = berParts(safe);
    const [inner] = berParts(content);
    const kind = berIdentifier(type);
    if (kind === DATA) return bagsOf(berContent(inner));
    if (kind !== ENCRYPTED_DATA) throw new RangeError("a safe of an unknown kind");
    return bagsOf(decrypted(berParts(inner)[1], password));
  });
}

function bagsOf(safe: Uint8Array): Bag[] {
  return berParts(decodeBer(safe))
    .map(berParts)
    .map(([type, value]) => ({ type: berIdentifier(type), value }));
}

function certificatesOf(bags: readonly Bag[]): Uint8Array[] {
  return bags.flatMap(({ type, value }) => {
    if (type !== CERTIFICATE_BAG) return [];
    const [, certificate] = berParts(berParts(value)[0]);
    return [berContent(berParts(certificate)[0])];
  });
}

function decryptedLegacy(
  scheme: BerElement | undefined,
  parameters: BerElement | undefined,
  content: BerElement | undefined,
  password: string,
): Uint8Array {
  if (berNumber(berParts(parameters)[1]) > ITERATIONS_MAX)
    throw new RangeError("encrypted with unsupported parameters");
  const plain = decryptLegacy(berIdentifier(scheme), berToDer(parameters), berContent(content), password);
  // The padding alone lets some wrong passwords through.
  if (plain?.[0] !== 0x30) throw new RangeError("the password is wrong or missing");
  return plain;
}

function decrypted(encrypted: BerElement | undefined, password: string): Uint8Array {
  const [, algorithm, content] = berParts(encrypted);
  const [scheme, parameters] = berParts(algorithm);
  if (isLegacyScheme(berIdentifier(scheme))) return decryptedLegacy(scheme, parameters, content, password);
  if (berIdentifier(scheme) !== PBES2) throw new RangeError("encrypted with an unsupported legacy algorithm");
  const [derivation, encryption] = berParts(parameters);
  const [derivedBy, derivedFrom] = berParts(derivation);
  const [salt, iterations, ...others] = berParts(derivedFrom);
  const [cipher, vector] = berParts(encryption);
  const hashed = others.find((other) => Array.isArray(other.value));
  const hash = hashed === undefined ? "sha1" : HASHES[berIdentifier(berParts(hashed)[0])];
  const [name, keyBytes] = CIPHERS[berIdentifier(cipher)] ?? [];
  const count = berNumber(iterations);
  const isKnown = berIdentifier(derivedBy) === PBKDF2 && count <= ITERATIONS_MAX;
  if (!isKnown || hash === undefined || name === undefined) {
    throw new RangeError("encrypted with an unsupported algorithm or parameters");
  }
  const { createDecipheriv, pbkdf2Sync } = require("node:crypto") as typeof Crypto;
  const key = pbkdf2Sync(password, berContent(salt), count, keyBytes!, hash);
  const decipher = createDecipheriv(name, key, berContent(vector));
  try {
    return Buffer.concat([decipher.update(berContent(content)), decipher.final()]);
  } catch (error) {
    throw new RangeError("the password is wrong or missing", { cause: error });
  }
}
