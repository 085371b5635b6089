import { isSameSecret } from "../../core/base/constant_time.ts";
import type { Broker } from "../../server/kafka/broker.ts";
import { watchCredential } from "../../server/kafka/credential_watch.ts";
import type { IsValid } from "../../server/kafka/credential_watch.ts";
import { secretBytes } from "../../io/crypto/hmac.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { MechanismName } from "../../core/config/listener_security.ts";
import type { ApiRequest } from "./browser/api.ts";
import type { Entrance } from "./entrance.ts";
import { Link } from "./link.ts";
import { Refusal } from "./refusal.ts";

const LOGINS_MAX = 64;
const LOGIN_IDLE_MS = 3_600_000;
const LOGIN_MS_MAX = 12 * 3_600_000;
const LINK_IDLE_MS = 120_000;
const TOKEN_BYTES = 24;

export interface UserSession {
  /** Null for an anonymous user. */
  readonly user: string | null;
  readonly mayChange: boolean;
  readonly link: Link;
  readonly cameAt: number;
  seenAt: number;
}

interface LoginSession extends UserSession {
  readonly isValid: IsValid;
}

/** The web UI's sessions, keyed by bearer token. A login session keeps its password in memory. */
export class UserSessions {
  readonly #broker: Broker;
  readonly #entrance: Entrance;
  readonly #token: Uint8Array;
  readonly #reader: UserSession;
  readonly #holder: UserSession;
  readonly #logins = new Map<string, LoginSession>();

  constructor(broker: Broker, entrance: Entrance, token: string) {
    this.#broker = broker;
    this.#entrance = entrance;
    this.#token = Buffer.from(token);
    this.#reader = this.#newSession(null, false, new Link(broker, entrance, null));
    this.#holder = this.#newSession(null, true, new Link(broker, entrance, null));
  }

  /** Returns null if the client must authenticate first. */
  find(token: string): UserSession | null {
    const { entry, isOpen } = this.#entrance;
    const nowMs = this.#broker.clock.monotonicMs();
    this.#endIfOver(token, nowMs);
    const holdsToken = entry === "token" && isSameSecret(Buffer.from(token), this.#token);
    const session = holdsToken ? this.#holder : isOpen ? this.#reader : (this.#logins.get(token) ?? null);
    if (session !== null) session.seenAt = nowMs;
    return session;
  }

  /** The broker verifies the password. Resolves with the session token. */
  async logIn({ mechanism: name, password, user }: ApiRequest<"login">): Promise<string> {
    // Try SCRAM first, because it does not transmit the password.
    const mechanisms = this.#entrance.mechanisms
      .filter((each) => name === "" || each === name)
      .sort((one, other) => Number(one === "PLAIN") - Number(other === "PLAIN"));
    if (mechanisms.length === 0) {
      throw new Refusal("bad", `this broker takes no password${name === "" ? "" : ` by ${name}`}`);
    }
    // PLAIN separates fields with NUL, so the broker could otherwise authenticate a different user name.
    if (`${user}${password}`.includes("\0")) throw new Refusal("bad", "user name and password must not contain NUL");
    const session = await this.#verify(user, password, mechanisms);
    if (this.#logins.size >= LOGINS_MAX) {
      const all = [...this.#logins];
      this.logOut((all.find(([, other]) => other.user === user) ?? all[0]!)[0]);
    }
    const token = Buffer.from(secretBytes(TOKEN_BYTES)).toString("hex");
    this.#logins.set(token, session);
    return token;
  }

  logOut(token: string): void {
    this.#logins.get(token)?.link.close();
    this.#logins.delete(token);
  }

  /** Closes idle connections and ends the sessions that are over by `nowMs`. */
  sweep(nowMs: number): void {
    for (const { link, seenAt } of [this.#reader, this.#holder, ...this.#logins.values()]) {
      if (nowMs - seenAt > LINK_IDLE_MS) link.close();
    }
    for (const token of this.#logins.keys()) this.#endIfOver(token, nowMs);
  }

  #endIfOver(token: string, nowMs: number): void {
    const session = this.#logins.get(token);
    if (session === undefined) return;
    const hasExpired = nowMs - session.seenAt > LOGIN_IDLE_MS || nowMs - session.cameAt > LOGIN_MS_MAX;
    if (hasExpired || !session.isValid()) this.logOut(token);
  }

  /** Tries each mechanism, because each has its own credentials and users seldom know which one holds theirs. */
  async #verify(user: string, password: string, mechanisms: readonly MechanismName[]): Promise<LoginSession> {
    const [mechanism, ...others] = mechanisms;
    const isValid = watchCredential(this.#broker.listenerAuth.get(this.#entrance.listener)!, mechanism, user);
    const link = new Link(this.#broker, this.#entrance, { mechanism, password, user });
    try {
      await link.cluster();
      return { ...this.#newSession(user, true, link), isValid };
    } catch (error) {
      if (others.length === 0 || !isWrongPassword(error)) throw error;
      return this.#verify(user, password, others);
    }
  }

  #newSession(user: string | null, mayChange: boolean, link: Link): UserSession {
    const nowMs = this.#broker.clock.monotonicMs();
    return { user, mayChange, link, cameAt: nowMs, seenAt: nowMs };
  }
}

export function isWrongPassword(error: unknown): boolean {
  return error instanceof KafkaError && error.errorCode === ErrorCode.SASL_AUTHENTICATION_FAILED;
}
