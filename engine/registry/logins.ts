import type { MetadataImage } from "../cluster/metadata/image.ts";
import { ANONYMOUS, USER } from "../core/model/principal.ts";
import type { Principal } from "../core/model/principal.ts";
import { ignore, sleep } from "../io/async/wait.ts";
import type { Clock } from "../io/clock.ts";
import { secretBytes } from "../io/crypto/hmac.ts";
import { SCRAM_HASHES, clientKeyOf, maskedKey, saltedPasswordOffLoop, storedKeyOf } from "../io/crypto/scram_keys.ts";
import type { Logger } from "../io/logger.ts";
import type { Gate, Mechanism, SaslRules } from "../server/kafka/guard.ts";
import type { HttpRequest } from "../server/net/http.ts";
import type { SaslStep } from "../server/security/sasl_exchange.ts";
import { RegistryCode, RegistryError } from "./state/errors.ts";

export interface LoginParts {
  readonly gate: Gate;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly image: () => MetadataImage;
}

type Login = Extract<SaslStep, { kind: "done" }>;

const CACHED_MAX = 1_000;
/** A cached token is verified again after this long, in case its signing key was withdrawn. */
const CACHED_MS_MAX = 60_000;
const PENDING_PER_ADDRESS_MAX = 8;
const PENDING_MAX = 256;

/**
 * Logins: authenticates HTTP requests as a listener authenticates its clients, by running its SASL exchanges. Basic
 * credentials go to PLAIN and SCRAM, and a bearer token to OAUTHBEARER.
 *
 * Invariant: a cached login ends when the listener's settings or the stored credentials change.
 *
 * Owner: the registry's port. Errors: `principalOf` rejects with RegistryError.
 */
export class Logins {
  readonly #parts: LoginParts;
  /** By the Authorization header. Concurrent requests share one verification. */
  readonly #cached = new Map<string, { readonly login: Promise<Login | null>; readonly atMs: number }>();
  #cachedUnder: readonly [SaslRules | null, object | null] = [null, null];
  readonly #pendingAddresses: string[] = [];
  #lastDerivation: Promise<unknown> = Promise.resolve();

  constructor(parts: LoginParts) {
    this.#parts = parts;
  }

  async principalOf({ clientSubject, headers, remoteAddress: peer }: HttpRequest): Promise<Principal> {
    const { clock, gate, logger } = this.#parts;
    const { sasl } = gate;
    if (sasl === null) {
      if (clientSubject === null) return ANONYMOUS;
      const name = gate.userOf(clientSubject);
      if (name === null) throw unauthenticated("No rule of ssl.principal.mapping.rules matches the certificate");
      return { type: USER, name };
    }
    const header = headers.get("authorization");
    if (header === undefined) throw unauthenticated(`Log in as a user of the broker's listener ${gate.listener}`);
    const login = await this.#loginOf(header, sasl, peer);
    if (login !== null && clock.wallMs() < (login.expiresAtMs ?? Infinity)) return { type: USER, name: login.user };
    logger.warn("a login to the schema registry failed", { peer });
    throw unauthenticated("Invalid user name, password or token");
  }

  #loginOf(header: string, sasl: SaslRules, peer: string): Promise<Login | null> {
    const { preserved } = this.#parts.image().parts;
    const nowMs = this.#parts.clock.monotonicMs();
    if (sasl !== this.#cachedUnder[0] || preserved !== this.#cachedUnder[1] || this.#cached.size >= CACHED_MAX) {
      this.#cached.clear();
      this.#cachedUnder = [sasl, preserved];
    }
    const cached = this.#cached.get(header);
    if (cached !== undefined && nowMs - cached.atMs < CACHED_MS_MAX) return cached.login;
    const pending = this.#pendingAddresses;
    if (pending.length >= PENDING_MAX || pending.filter((each) => each === peer).length >= PENDING_PER_ADDRESS_MAX) {
      throw new RegistryError(RegistryCode.TOO_MANY_REQUESTS, "Too many logins at once: retry in a moment");
    }
    pending.push(peer);
    const login = this.#verify(header, sasl).finally(() => pending.splice(pending.indexOf(peer), 1));
    this.#cached.set(header, { login, atMs: nowMs });
    return login;
  }

  async #verify(header: string, { failureDelayMs, mechanisms }: SaslRules): Promise<Login | null> {
    const [, scheme = "", credentials = ""] = /^(\w+) +([!-~]+)$/.exec(header) ?? [];
    for (const mechanism of mechanisms.values()) {
      const step = await this.#exchange(mechanism, scheme.toLowerCase(), credentials);
      if (step?.kind === "done") return step;
    }
    await sleep(this.#parts.clock, failureDelayMs);
    this.#cached.delete(header);
    return null;
  }

  /** Returns null if the mechanism does not take such credentials. */
  async #exchange(mechanism: Mechanism, scheme: string, credentials: string): Promise<SaslStep | null> {
    if (mechanism.name === "OAUTHBEARER") {
      if (scheme !== "bearer") return null;
      return mechanism.begin().take(Buffer.from(`n,,\x01auth=Bearer ${credentials}\x01\x01`));
    }
    const [, user, password] = /^([^:\0]+):([^\0]+)$/.exec(Buffer.from(credentials, "base64").toString()) ?? [];
    if (scheme !== "basic" || user === undefined || password === undefined) return null;
    if (mechanism.name === "PLAIN") return mechanism.begin().take(Buffer.from(`\0${user}\0${password}`));
    return this.#scram(mechanism, user, password);
  }

  /** Plays the client's part. Keys are derived one at a time, so that wrong passwords cannot take every core. */
  async #scram(mechanism: Mechanism, user: string, password: string): Promise<SaslStep> {
    const hash = SCRAM_HASHES.get(mechanism.name)!;
    const exchange = mechanism.begin();
    const name = user.replaceAll("=", "=3D").replaceAll(",", "=2C");
    const first = `n=${name},r=${Buffer.from(secretBytes(16)).toString("hex")}`;
    const step = await exchange.take(Buffer.from(`n,,${first}`));
    if (step.kind !== "goesOn") return step;
    const challenge = Buffer.from(step.token).toString();
    const [nonce, salt, iterations] = challenge.split(",").map((field) => field.slice("r=".length));
    const derived = this.#lastDerivation.then(() =>
      saltedPasswordOffLoop(hash, password, Buffer.from(salt!, "base64"), Number(iterations)),
    );
    this.#lastDerivation = derived.then(ignore, ignore);
    const clientKey = clientKeyOf(hash, await derived);
    const final = `c=biws,r=${nonce}`;
    const proof = maskedKey(hash, storedKeyOf(hash, clientKey), `${first},${challenge},${final}`, clientKey);
    return exchange.take(Buffer.from(`${final},p=${Buffer.from(proof).toString("base64")}`));
  }
}

function unauthenticated(message: string): RegistryError {
  return new RegistryError(RegistryCode.UNAUTHENTICATED, message);
}
