import { digest } from "../../../native/builtins.ts";

export type HashName = "sha256" | "sha512";

export function hash(name: HashName, bytes: Uint8Array): Uint8Array {
  return digest(name, bytes);
}

export function hmac(name: HashName, key: Uint8Array, message: string | Uint8Array): Uint8Array {
  return digest(name, message, key);
}

/** Bytes that nobody can guess. */
export function secretBytes(count: number): Uint8Array {
  return crypto.getRandomValues(new Uint8Array(count));
}
