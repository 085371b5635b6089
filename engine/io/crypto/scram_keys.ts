import type * as Crypto from "node:crypto";
import { hash, hmac } from "./hmac.ts";
import type { HashName } from "./hmac.ts";

/** What both sides of SCRAM compute (RFC 5802). */

/** Keyed by mechanism name. */
export const SCRAM_HASHES: ReadonlyMap<string, HashName> = new Map([
  ["SCRAM-SHA-256", "sha256"],
  ["SCRAM-SHA-512", "sha512"],
]);
/** The mechanism IDs used in requests and records (KIP-554). */
export const SCRAM_NUMBERS: ReadonlyMap<string, number> = new Map([
  ["SCRAM-SHA-256", 1],
  ["SCRAM-SHA-512", 2],
]);
/** Kafka's bounds. A higher count would let an unauthenticated peer consume excessive CPU time. */
export const SCRAM_ITERATIONS_MIN = 4096;
export const SCRAM_ITERATIONS_MAX = 16_384;

const KEY_BYTES: Readonly<Record<HashName, number>> = { sha256: 32, sha512: 64 };

/** Takes milliseconds, by design. */
export function saltedPassword(name: HashName, password: string, salt: Uint8Array, iterations: number): Uint8Array {
  // Loaded lazily, because a server has only derived keys and no passwords.
  const { pbkdf2Sync } = require("node:crypto") as typeof Crypto;
  return pbkdf2Sync(password, salt, iterations, KEY_BYTES[name], name);
}

export function saltedPasswordOffLoop(
  name: HashName,
  password: string,
  salt: Uint8Array,
  iterations: number,
): Promise<Uint8Array> {
  const { pbkdf2 } = require("node:crypto") as typeof Crypto;
  return new Promise((resolve, reject) =>
    pbkdf2(password, salt, iterations, KEY_BYTES[name], name, (error, key) => (error ? reject(error) : resolve(key))),
  );
}

export function clientKeyOf(name: HashName, salted: Uint8Array): Uint8Array {
  return hmac(name, salted, "Client Key");
}

export function serverKeyOf(name: HashName, salted: Uint8Array): Uint8Array {
  return hmac(name, salted, "Server Key");
}

/** XORs `key` with the client signature, which turns the client key into the proof and vice versa. */
export function maskedKey(name: HashName, storedKey: Uint8Array, exchange: string, key: Uint8Array): Uint8Array {
  const signature = hmac(name, storedKey, exchange);
  return key.map((byte, at) => byte ^ signature[at]!);
}

export function storedKeyOf(name: HashName, clientKey: Uint8Array): Uint8Array {
  return hash(name, clientKey);
}

/** The keys that a server stores. The password cannot be recovered from them. */
export function keptKeysOf(
  name: HashName,
  salted: Uint8Array,
): { readonly storedKey: Uint8Array; readonly serverKey: Uint8Array } {
  return { storedKey: storedKeyOf(name, clientKeyOf(name, salted)), serverKey: serverKeyOf(name, salted) };
}
