/** The PKCS12 encryption of OpenSSL 1 and of Java before 2021: SHA-1 with 40-bit RC2 or with 3DES (RFC 7292). */

const SHA1_3DES = "1.2.840.113549.1.12.1.3";
const SHA1_RC2_40 = "1.2.840.113549.1.12.1.6";

/** The package has no type declarations. It keeps bytes in Latin-1 strings. */
interface Forge {
  readonly asn1: { fromDer(bytes: string): unknown };
  readonly util: { createBuffer(bytes: string): unknown };
  readonly pbe: { getCipher(scheme: string, parameters: unknown, password: string): ForgeCipher };
}

interface ForgeCipher {
  readonly output: { getBytes(): string };
  update(input: unknown): void;
  finish(): boolean;
}

export function isLegacyScheme(scheme: string): boolean {
  return scheme === SHA1_3DES || scheme === SHA1_RC2_40;
}

/** `parameters` is the DER of the salt and the iteration count. Returns null if the padding shows a wrong password. */
export function decryptLegacy(
  scheme: string,
  parameters: Uint8Array,
  content: Uint8Array,
  password: string,
): Uint8Array | null {
  // node:crypto has neither the key derivation of PKCS12 nor, in current runtimes, 40-bit RC2.
  const { asn1, pbe, util } = require("node-forge") as Forge;
  const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString("latin1");
  const cipher = pbe.getCipher(scheme, asn1.fromDer(text(parameters)), password);
  cipher.update(util.createBuffer(text(content)));
  return cipher.finish() ? Buffer.from(cipher.output.getBytes(), "latin1") : null;
}
