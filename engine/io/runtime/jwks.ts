import type * as Crypto from "node:crypto";
import type { Jwt } from "../../core/model/jwt.ts";
import type { TlsSettings } from "../../core/config/tls_settings.ts";
import type { Clock } from "../clock.ts";
import { askProvider, readFileAt } from "./web.ts";

/** Rate-limits refreshes for unknown keys, because any unauthenticated client can trigger one. */
const REFRESH_MS_MIN = 1_000;
/** The retry delay after a failed refresh. */
const RETRY_MS = 10_000;

interface KnownKey {
  readonly id: string | null;
  readonly algorithm: string | null;
  readonly key: Crypto.KeyObject;
}

/** How a signature of this algorithm is checked, and with which kind of key. */
interface Scheme {
  readonly hash: string | null;
  readonly keyType: "rsa" | "ec" | "ed25519" | "secret";
  readonly curve?: string;
  readonly isPss?: boolean;
}

/** The algorithm "none" is omitted, because it authenticates nothing. */
const SCHEMES: ReadonlyMap<string, Scheme> = new Map<string, Scheme>([
  ["RS256", { hash: "sha256", keyType: "rsa" }],
  ["RS384", { hash: "sha384", keyType: "rsa" }],
  ["RS512", { hash: "sha512", keyType: "rsa" }],
  ["PS256", { hash: "sha256", keyType: "rsa", isPss: true }],
  ["PS384", { hash: "sha384", keyType: "rsa", isPss: true }],
  ["PS512", { hash: "sha512", keyType: "rsa", isPss: true }],
  ["ES256", { hash: "sha256", keyType: "ec", curve: "prime256v1" }],
  ["ES384", { hash: "sha384", keyType: "ec", curve: "secp384r1" }],
  ["ES512", { hash: "sha512", keyType: "ec", curve: "secp521r1" }],
  ["EdDSA", { hash: null, keyType: "ed25519" }],
  ["HS256", { hash: "sha256", keyType: "secret" }],
  ["HS384", { hash: "sha384", keyType: "secret" }],
  ["HS512", { hash: "sha512", keyType: "secret" }],
]);

export interface JwksOptions {
  readonly url: URL;
  readonly refreshMs: number;
  /** For an https address. */
  readonly tls: TlsSettings;
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly onProblem: (text: string) => void;
}

/**
 * Jwks: an identity provider's keys, from a JWKS document at an HTTP(S) URL or in a file. They are refreshed when stale
 * or when none verifies a token. A failed read keeps them; a readable document replaces them even if empty.
 *
 * Owner: a listener. Errors: none; read failures go to `onProblem` and never authenticate a client.
 */
export class Jwks {
  readonly #options: JwksOptions;
  #keys: readonly KnownKey[] = [];
  #attemptedAt = -Infinity;
  #problem: string | null = null;
  #reading: Promise<void> | null = null;

  constructor(options: JwksOptions) {
    this.#options = options;
    this.refresh();
  }

  /** Starts to read the keys again if that is due. No login waits for it. */
  refresh(): void {
    const { refreshMs } = this.#options;
    void this.#read(this.#problem === null ? refreshMs : Math.min(refreshMs, RETRY_MS));
  }

  /** Whether one of the keys signed it. Only a token that no known key has signed waits for the provider. */
  async hasSigned(token: Jwt): Promise<boolean> {
    const scheme = SCHEMES.get(token.algorithm);
    if (scheme === undefined) return false;
    const known = this.#keys;
    if (isSignedByAny(token, scheme, known)) return true;
    await this.#read(REFRESH_MS_MIN);
    return this.#keys !== known && isSignedByAny(token, scheme, this.#keys);
  }

  /** Reloads the keys, unless the last attempt ended less than `pauseMs` ago. */
  #read(pauseMs: number): Promise<void> | null {
    const { clock } = this.#options;
    if (clock.monotonicMs() - this.#attemptedAt < pauseMs) return this.#reading;
    return (this.#reading ??= this.#readNow().finally(() => {
      this.#attemptedAt = clock.monotonicMs();
      this.#reading = null;
    }));
  }

  async #readNow(): Promise<void> {
    const { onProblem, tls, url } = this.#options;
    const isFile = url.protocol === "file:";
    let problem: string | null = null;
    try {
      this.#keys = keysOf(isFile ? await readFileAt(url) : await askProvider(url, { tls }), isFile);
      if (this.#keys.length === 0) problem = "are empty: without a signing key no client can authenticate";
    } catch (error) {
      problem = `cannot be read: ${(error as Error).message}`;
    }
    const place = `${url.protocol}//${url.host}${url.pathname}`;
    if (problem !== null && problem !== this.#problem) onProblem(`the keys at ${place} ${problem}`);
    this.#problem = problem;
  }
}

function isSignedByAny(token: Jwt, scheme: Scheme, keys: readonly KnownKey[]): boolean {
  const { algorithm, keyId } = token;
  const fitting = keys.filter(
    ({ id, key }) =>
      (keyId === null || id === keyId) &&
      (key.asymmetricKeyType ?? "secret") === scheme.keyType &&
      (scheme.curve === undefined || key.asymmetricKeyDetails?.namedCurve === scheme.curve),
  );
  // As in Kafka, a key's own `alg` only chooses among several.
  return fitting.some(
    ({ algorithm: only, key }) =>
      (fitting.length === 1 || only === null || only === algorithm) && isSignedBy(token, scheme, key),
  );
}

function isSignedBy({ signature, signed }: Jwt, scheme: Scheme, key: Crypto.KeyObject): boolean {
  const { constants, createHmac, timingSafeEqual, verify } = crypto();
  if (scheme.keyType === "secret") {
    const expected = createHmac(scheme.hash!, key).update(signed).digest();
    const isUsable = key.symmetricKeySize! >= expected.length && signature.length === expected.length;
    return isUsable && timingSafeEqual(signature, expected);
  }
  const pss = { padding: constants.RSA_PKCS1_PSS_PADDING, saltLength: constants.RSA_PSS_SALTLEN_DIGEST };
  const how = {
    key,
    ...(scheme.keyType === "ec" && { dsaEncoding: "ieee-p1363" as const }),
    ...(scheme.isPss === true && pss),
  };
  return verify(scheme.hash, signed, how, signature);
}

const RSA_BITS_MIN = 2048;

/** Throws for an invalid JWKS document. Only a file may hold shared secrets, because a URL publishes them. */
function keysOf(document: string, mayHoldSecrets: boolean): KnownKey[] {
  let keys: unknown;
  try {
    ({ keys } = JSON.parse(document) as { keys?: unknown });
  } catch {
    // The parser's message would quote the text, which may be a key.
  }
  if (!Array.isArray(keys)) throw new Error("it is not a JWKS document");
  const { createPublicKey, createSecretKey } = crypto();
  return (keys as Record<string, unknown>[]).flatMap((jwk): KnownKey[] => {
    try {
      if ((jwk["use"] ?? "sig") !== "sig") return [];
      const key =
        jwk["kty"] === "oct" && mayHoldSecrets
          ? createSecretKey(jwk["k"] as string, "base64url")
          : createPublicKey({ key: jwk, format: "jwk" });
      if ((key.asymmetricKeyDetails?.modulusLength ?? RSA_BITS_MIN) < RSA_BITS_MIN) return [];
      return [{ id: stringOrNull(jwk["kid"]), algorithm: stringOrNull(jwk["alg"]), key }];
    } catch {
      return []; // unsupported key
    }
  });
}

function stringOrNull(value: unknown): string | null {
  return typeof value === "string" ? value : null;
}

/** Loaded by the listeners that need it. */
function crypto(): typeof Crypto {
  return require("node:crypto") as typeof Crypto;
}
