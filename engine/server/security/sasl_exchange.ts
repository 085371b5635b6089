import { isSameSecret } from "../../core/base/constant_time.ts";
import { hash, hmac, secretBytes } from "../../io/crypto/hmac.ts";
import type { HashName } from "../../io/crypto/hmac.ts";
import { SCRAM_HASHES, SCRAM_ITERATIONS_MIN, maskedKey, storedKeyOf } from "../../io/crypto/scram_keys.ts";
import type { Principal } from "../../core/model/principal.ts";
import type { ClientFirst } from "../../core/model/scram_message.ts";
import { readClientFinal, readClientFirst } from "../../core/model/scram_message.ts";

/** The result of processing a client token. `reason` is sent to the client and must reveal nothing new. */
export type SaslStep =
  | { readonly kind: "goesOn"; readonly token: Uint8Array }
  | {
      readonly kind: "done";
      readonly token: Uint8Array;
      readonly user: string;
      /** The token's owner, if `user` is the id of a delegation token. */
      readonly owner?: Principal;
      /** When the credential was issued, by the issuer's clock. */
      readonly issuedAtMs?: number;
      /** By the wall clock. Absent: for as long as the listener allows. */
      readonly expiresAtMs?: number;
    }
  | {
      readonly kind: "failed";
      readonly reason: string;
      /** Logged, but never sent to the client. */
      readonly detail?: string;
    };

/** The server side of one SASL exchange. Tokens are untrusted input. */
export interface SaslExchange {
  take(token: Uint8Array): SaslStep | Promise<SaslStep>;
}

const NOTHING = new Uint8Array(0);

/** Random for each process, so values derived from it cannot be precomputed. */
const runSecret = secretBytes(32);

function fingerprint(password: string): Uint8Array {
  return hmac("sha256", runSecret, password);
}

/** PLAIN (RFC 4616) sends the password in clear text, so a listener without TLS exposes it. */
export class PlainUsers {
  readonly #fingerprints: ReadonlyMap<string, Uint8Array>;
  readonly #stamps: ReadonlyMap<string, Uint8Array>;
  readonly #dummyCredential = fingerprint("");

  constructor(users: ReadonlyMap<string, string>) {
    this.#fingerprints = new Map(Array.from(users, ([user, password]) => [user, fingerprint(password)]));
    this.#stamps = new Map(
      Array.from(users, ([user, password]) => [user, hmac("sha256", Buffer.from(user), password)]),
    );
  }

  /** Unlike a fingerprint, it is the same in every process. */
  stampOf(user: string): Uint8Array | null {
    return this.#stamps.get(user) ?? null;
  }

  begin() {
    return { take: (token: Uint8Array) => this.#verify(token) };
  }

  /** Does the same work for an unknown user, so that timing does not reveal which users exist. */
  #verify(token: Uint8Array): SaslStep {
    const parts = Buffer.from(token.buffer, token.byteOffset, token.length).toString().split("\0");
    const [actsFor, user = "", password = ""] = parts;
    if (parts.length !== 3 || user === "" || password === "") {
      return { kind: "failed", reason: "Invalid SASL/PLAIN response: expected a user and a password" };
    }
    const expected = this.#fingerprints.get(user);
    const isRight = isSameSecret(expected ?? this.#dummyCredential, fingerprint(password)) && expected !== undefined;
    if (!isRight) return { kind: "failed", reason: "Authentication failed: Invalid username or password" };
    if (actsFor !== "" && actsFor !== user) {
      const what = "requested an authorization id that is different from username";
      return { kind: "failed", reason: `Authentication failed: Client ${what}` };
    }
    return { kind: "done", token: NOTHING, user };
  }
}

/** What the metadata log holds of a user's password. */
export interface ScramCredential {
  readonly salt: Uint8Array;
  readonly storedKey: Uint8Array;
  readonly serverKey: Uint8Array;
  readonly iterations: number;
  /** Set only for delegation tokens. */
  readonly delegation?: { readonly owner: Principal; readonly issuedAtMs: number; readonly expiresAtMs: number };
}

/** `isToken`: the name is the id of a delegation token. */
export type CredentialOf = (name: string, isToken: boolean) => ScramCredential | null;

const NONCE_BYTES = 24;
export const SALT_BYTES = 24;

/** SCRAM (RFC 5802). An unknown user gets a normal challenge with a stable salt, to prevent user enumeration. */
export class ScramExchange implements SaslExchange {
  readonly #name: string;
  readonly #hash: HashName;
  readonly #credentialOf: CredentialOf;
  #first: ClientFirst | null = null;
  #credential: ScramCredential | null = null;
  #serverFirst = "";
  #nonce = "";

  constructor(mechanism: string, credentialOf: CredentialOf) {
    this.#name = mechanism;
    this.#hash = SCRAM_HASHES.get(mechanism)!;
    this.#credentialOf = credentialOf;
  }

  take(token: Uint8Array): SaslStep {
    return this.#first === null ? this.#begin(token) : this.#end(token, this.#first);
  }

  #begin(token: Uint8Array): SaslStep {
    const first = readClientFirst(token);
    if (first === null || (first.actsFor !== "" && first.actsFor !== first.user)) return this.#failed();
    this.#first = first;
    const isToken = first.extensions.get("tokenauth")?.toLowerCase() === "true";
    this.#credential = this.#credentialOf(first.user, isToken);
    const { iterations, salt } = this.#credential ?? this.#dummyCredential(first.user);
    this.#nonce = first.nonce + base64(secretBytes(NONCE_BYTES));
    this.#serverFirst = `r=${this.#nonce},s=${base64(salt)},i=${iterations}`;
    return { kind: "goesOn", token: Buffer.from(this.#serverFirst) };
  }

  #end(token: Uint8Array, { bare, gs2Header, nonce, user }: ClientFirst): SaslStep {
    const final = readClientFinal(token);
    const credential = this.#credential ?? this.#dummyCredential(user);
    const { serverKey, storedKey } = credential;
    // librdkafka before 2.6.1 puts its own nonce before the combined one. Exactly that is accepted too: it
    // holds the server's fresh nonce, and the proof covers it, so no message can be replayed.
    const nonces = [this.#nonce, nonce + this.#nonce];
    const isOfThis = final !== null && nonces.includes(final.nonce) && final.binding === gs2Header;
    if (!isOfThis || final.proof.length !== storedKey.length) return this.#failed();
    const exchange = `${bare},${this.#serverFirst},${final.withoutProof}`;
    const clientKey = maskedKey(this.#hash, storedKey, exchange, final.proof);
    const isRight = isSameSecret(storedKeyOf(this.#hash, clientKey), storedKey);
    if (!isRight || this.#credential === null) return this.#failed();
    const signature = hmac(this.#hash, serverKey, exchange);
    return { kind: "done", token: Buffer.from(`v=${base64(signature)}`), user, ...credential.delegation };
  }

  #dummyCredential(user: string): ScramCredential {
    const made = hmac(this.#hash, runSecret, user);
    const storedKey = hash(this.#hash, made);
    const salt = made.subarray(0, SALT_BYTES);
    return { salt, storedKey, serverKey: storedKey, iterations: SCRAM_ITERATIONS_MIN };
  }

  #failed(): SaslStep {
    const what = `due to invalid credentials with SASL mechanism ${this.#name}`;
    return { kind: "failed", reason: `Authentication failed during authentication ${what}` };
  }
}

function base64(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("base64");
}
