import { logIn } from "../cluster/client/sasl_login.ts";
import type { Credentials, DeriveKey } from "../cluster/client/sasl_login.ts";
import type { MechanismName } from "../core/config/listener_security.ts";
import { ErrorCode } from "../core/model/error_code.ts";
import { KafkaError } from "../core/model/errors.ts";
import { ANONYMOUS, USER } from "../core/model/principal.ts";
import type { Principal } from "../core/model/principal.ts";
import { ignore, sleep } from "../io/async/wait.ts";
import type { Clock } from "../io/clock.ts";
import { saltedPasswordOffLoop } from "../io/crypto/scram_keys.ts";
import type { Logger } from "../io/logger.ts";
import { watchCredential } from "../server/kafka/credential_watch.ts";
import type { IsValid } from "../server/kafka/credential_watch.ts";
import type { AuthSettings, Mechanism, SaslRules } from "../server/kafka/authenticator.ts";
import type { HttpRequest } from "../server/net/http.ts";
import { RegistryCode, RegistryError } from "./state/errors.ts";

export interface LoginParts {
  readonly auth: AuthSettings;
  readonly clock: Clock;
  readonly logger: Logger;
}

export interface Login {
  readonly user: string;
  readonly credentials: Credentials;
  readonly isValid: IsValid;
}

const CACHED_MAX = 1_000;
/** A cached token is verified again after this long, in case its signing key was withdrawn. */
const CACHED_MS_MAX = 60_000;
const PENDING_PER_ADDRESS_MAX = 8;
const PENDING_MAX = 256;

/**
 * Logins: authenticates HTTP requests as a listener authenticates its clients, by running its SASL exchanges. Basic
 * credentials go to PLAIN and SCRAM, and a bearer token to OAUTHBEARER.
 *
 * Invariant: a login ends when its credential is changed, is deleted or expires.
 *
 * Owner: the registry's port, or that for streams. Errors: `principalOf` rejects with RegistryError.
 */
export class Logins {
  readonly #parts: LoginParts;
  /** By the Authorization header. Concurrent requests share one verification. */
  readonly #cached = new Map<string, { readonly login: Promise<Login | null>; readonly atMs: number }>();
  readonly #pendingAddresses: string[] = [];
  #lastDerivation: Promise<unknown> = Promise.resolve();

  constructor(parts: LoginParts) {
    this.#parts = parts;
  }

  async principalOf({ clientSubject, headers, remoteAddress: peer }: HttpRequest): Promise<Principal> {
    const { auth, logger } = this.#parts;
    const { sasl } = auth;
    if (sasl === null) {
      if (clientSubject === null) return ANONYMOUS;
      const name = auth.userOf(clientSubject);
      if (name === null) throw unauthenticated("No rule of ssl.principal.mapping.rules matches the certificate");
      return { type: USER, name };
    }
    const header = headers.get("authorization");
    if (header === undefined) throw unauthenticated(`Log in as a user of the broker's listener ${auth.listener}`);
    const login = await this.#loginOf(header, sasl, peer);
    if (login !== null) return { type: USER, name: login.user };
    logger.warn("a login to the schema registry failed", { peer });
    throw unauthenticated("Invalid user name, password or token");
  }

  /** For a port that passes a password on to the brokers. Null unless the header has a valid one. */
  async loginOf(header: string, peer: string): Promise<Login | null> {
    const { sasl } = this.#parts.auth;
    return sasl === null || !/^basic /i.test(header) ? null : this.#loginOf(header, sasl, peer);
  }

  async #loginOf(header: string, sasl: SaslRules, peer: string): Promise<Login | null> {
    const verified = this.#cachedLogin(header, sasl, peer);
    const login = await verified;
    if (login === null || login.isValid()) return login;
    // The same password may have been stored again, or be that of another mechanism.
    if (this.#cached.get(header)?.login === verified) this.#cached.delete(header);
    return this.#cachedLogin(header, sasl, peer);
  }

  #cachedLogin(header: string, sasl: SaslRules, peer: string): Promise<Login | null> {
    const nowMs = this.#parts.clock.monotonicMs();
    if (this.#cached.size >= CACHED_MAX) this.#cached.clear();
    const cached = this.#cached.get(header);
    if (cached !== undefined && nowMs - cached.atMs < CACHED_MS_MAX) return cached.login;
    const pending = this.#pendingAddresses;
    const isBusy =
      pending.length >= PENDING_MAX || pending.filter((each) => each === peer).length >= PENDING_PER_ADDRESS_MAX;
    // Wrong passwords from the same address must not lock out a client whose login is only due for renewal.
    if (isBusy && cached === undefined) {
      throw new RegistryError(RegistryCode.TOO_MANY_REQUESTS, "Too many logins at once: retry in a moment");
    }
    pending.push(peer);
    const login = this.#verify(header, sasl).finally(() => pending.splice(pending.indexOf(peer), 1));
    this.#cached.set(header, { login, atMs: nowMs });
    return login;
  }

  async #verify(header: string, { failureDelayMs, mechanisms }: SaslRules): Promise<Login | null> {
    for (const mechanism of mechanisms.values()) {
      const credentials = credentialsIn(header, mechanism.name);
      const login = credentials && (await this.#exchange(mechanism, credentials));
      if (login?.isValid() === true) return login;
    }
    await sleep(this.#parts.clock, failureDelayMs);
    this.#cached.delete(header);
    return null;
  }

  /** Plays the client's part against the listener's mechanism. Resolves to null if that refuses. */
  async #exchange(mechanism: Mechanism, credentials: Credentials): Promise<Login | null> {
    const { clock, auth } = this.#parts;
    const isUnchanged = watchCredential(auth, mechanism.name, "user" in credentials ? credentials.user : "");
    const exchange = mechanism.begin();
    let login: Login | null = null;
    const send = async (token: Uint8Array): Promise<Uint8Array> => {
      const step = await exchange.take(token);
      if (step.kind === "failed") throw new KafkaError(ErrorCode.SASL_AUTHENTICATION_FAILED, step.reason);
      if (step.kind === "done") {
        const { expiresAtMs = Infinity, user } = step;
        login = { user, credentials, isValid: () => clock.wallMs() < expiresAtMs && isUnchanged() };
      }
      return step.token;
    };
    try {
      await logIn(credentials, send, this.#derive);
      return login;
    } catch (error) {
      if (error instanceof KafkaError) return null;
      throw error;
    }
  }

  /** Keys are derived one at a time, so that wrong passwords cannot take every core. */
  readonly #derive: DeriveKey = (...inputs) => {
    const derived = this.#lastDerivation.then(() => saltedPasswordOffLoop(...inputs));
    this.#lastDerivation = derived.then(ignore, ignore);
    return derived;
  };
}

/** Returns null if the Authorization header has no credentials for this mechanism. */
function credentialsIn(header: string, mechanism: string): Credentials | null {
  const [, scheme = "", text = ""] = /^(\w+) +([!-~]+)$/.exec(header) ?? [];
  if (mechanism === "OAUTHBEARER") {
    return scheme.toLowerCase() === "bearer" ? { mechanism, token: () => Promise.resolve(text) } : null;
  }
  const [, user, password] = /^([^:\0]+):([^\0]+)$/.exec(Buffer.from(text, "base64").toString()) ?? [];
  if (scheme.toLowerCase() !== "basic" || user === undefined || password === undefined) return null;
  return { mechanism: mechanism as MechanismName, user, password };
}

function unauthenticated(message: string): RegistryError {
  return new RegistryError(RegistryCode.UNAUTHENTICATED, message);
}
