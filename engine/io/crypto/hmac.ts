export type HashName = "sha256" | "sha512";

// Bun's own: loading node:crypto would take a tenth of the processor time of every start.

export function hash(name: HashName, bytes: Uint8Array): Uint8Array {
  return new Bun.CryptoHasher(name).update(bytes).digest();
}

export function hmac(name: HashName, key: Uint8Array, message: string | Uint8Array): Uint8Array {
  return new Bun.CryptoHasher(name, key).update(message).digest();
}

/** Bytes that nobody can guess. */
export function secretBytes(count: number): Uint8Array {
  return crypto.getRandomValues(new Uint8Array(count));
}
