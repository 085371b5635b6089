import { readInt16 } from "../../core/base/int64.ts";
import { sleep } from "../../io/async/wait.ts";
import type { Cancel } from "../../io/clock.ts";
import type { Socket } from "../../io/net.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { USER, formatPrincipal } from "../../core/model/principal.ts";
import type { Principal } from "../../core/model/principal.ts";
import type { saslHandshakeResponse } from "../../core/wire/api/17_sasl_handshake.ts";
import type { saslAuthenticateResponse } from "../../core/wire/api/36_sasl_authenticate.ts";
import { findApi } from "../../core/wire/apis.ts";
import type { Frame } from "../../core/wire/frame_splitter.ts";
import { joinFrame } from "../../core/wire/frame_splitter.ts";
import { FRAME_PREFIX_BYTES } from "../../core/wire/wire_limits.ts";
import type { Writer } from "../../core/wire/writer.ts";
import { Call } from "./call.ts";
import type { AnswerOf, Caller, Login, NodeCall, NodeServices, Reply } from "./call.ts";
import { NO_ANSWER } from "../net/exchange.ts";
import type { SaslExchange, SaslStep } from "../security/sasl_exchange.ts";
import type { Dispatcher, KafkaConnection } from "./kafka_connection.ts";

/** The authentication timeout, measured from the start of the connection. */
const LOGIN_MS_MAX = 30_000;
/** Clients retry ApiVersions if their version is too new. The cap limits a 50-fold traffic amplification. */
const GREETINGS_MAX = 4;
/** The shortest time between two logins on one connection. */
const LOGIN_AGAIN_MS_MIN = 1_000;
/**
 * Under TLS, Kafka's Java client (4.3.1) overlooks already decrypted bytes during re-authentication. If the handshake
 * response arrives together with the previous response, the client waits until its request times out.
 */
const LOGIN_AGAIN_PAUSE_MS = 100;
/** Longer sessions are reported as unlimited, because clients count nanoseconds in 64 bits. */
const REPORTED_SESSION_MS_MAX = 100 * 365 * 24 * 3_600_000;
/** A credential issued further in the future indicates a wrong clock, which would delay every expiry. */
const CLOCK_SKEW_MS_MAX = 10 * 60_000;

/** Only an OAuth token needs a larger request. With TLS, any other client holds under 64 KiB. */
const SMALL_REQUEST_BYTES_MAX = 32 * 1024;

const API_VERSIONS = 18;
const SASL_HANDSHAKE = 17;
const SASL_AUTHENTICATE = 36;

export interface Mechanism {
  readonly name: string;
  /** The maximum session lifetime. 0 means unlimited. */
  readonly sessionMsMax: number;
  begin(): SaslExchange;
  /** Secret bytes that change with the user's credential, and are the same on every node. Null if there is none. */
  stampOf(user: string): Uint8Array | null;
}

export interface SaslRules {
  readonly mechanisms: ReadonlyMap<string, Mechanism>;
  readonly failureDelayMs: number;
  readonly requestBytesMax: number;
}

/** What all connections of one listener share. */
export interface AuthSettings {
  readonly listener: string;
  /** Null if clients authenticate by certificate. */
  readonly sasl: SaslRules | null;
  /** Maps a certificate subject to a user name, or to null if no rule matches. */
  userOf(subject: string): string | null;
}

/**
 * Authenticates one connection. Listeners without authentication have no Authenticator, and so no overhead.
 *
 *   greeting: ApiVersions, SaslHandshake -> tokens: SaslAuthenticate, or bare -> open (-> tokens -> open)
 *
 * Invariants:
 *  G1  only the ApiVersions and SASL handlers see a request while the state is not "open"
 *  G2  `principal` of the connection is set before the state is "open" for the first time, and never after
 *  G3  an unauthenticated client holds at most `requestBytesMax`, and is disconnected after LOGIN_MS_MAX
 *
 * Owner: the Broker, for the connection's lifetime. Errors: none; an out-of-order request closes the connection.
 */
export class Authenticator implements Dispatcher, Login {
  readonly #router: Dispatcher;
  readonly #auth: AuthSettings;
  readonly #socket: Socket;
  readonly #cancelDeadline: Cancel;
  #connection: KafkaConnection | null = null;
  #mayStay: () => boolean = () => true;
  #state: "greeting" | "tokens" | "bareTokens" | "open" = "greeting";
  #mechanism: Mechanism | null = null;
  #exchange: SaslExchange | null = null;
  #startedAt = -Infinity;
  /** The session lifetime reported to the client. 0 means unlimited. */
  #sessionMs = 0;
  #sessionEndsAt = Infinity;
  #hasLoggedIn = false;
  #greetings = 0;

  constructor(router: Dispatcher, auth: AuthSettings, socket: Socket) {
    this.#router = router;
    this.#auth = auth;
    this.#socket = socket;
    const late = () => this.#connection?.abort("the client did not authenticate in time");
    this.#cancelDeadline = auth.sasl === null ? () => {} : this.services.clock.after(LOGIN_MS_MAX, late);
  }

  /**
   * Must be called before the connection receives data. `mayStay` is called once the principal is known, and returns
   * false if it has closed the connection.
   */
  watch(connection: KafkaConnection, mayStay: () => boolean): void {
    this.#connection = connection;
    this.#mayStay = mayStay;
    connection.login = this;
    const { sasl } = this.#auth;
    connection.restrict(sasl && Math.min(sasl.requestBytesMax, SMALL_REQUEST_BYTES_MAX));
  }

  dispatch(connection: Caller, frame: Frame): NodeCall | null {
    if (this.#state === "open") {
      const isOver = this.#sessionEndsAt < Infinity && this.#now > this.#sessionEndsAt;
      if (!isOver || apiKeyOf(frame) === SASL_HANDSHAKE) return this.#router.dispatch(connection, frame);
      return this.#refuse("its session expired, and the client did not re-authenticate");
    }
    if (this.#auth.sasl === null) return this.#authenticateByCertificate(connection, frame);
    if (this.#state === "bareTokens") return this.#takeBareToken(connection, frame);
    const key = apiKeyOf(frame);
    const expected = this.#state === "tokens" ? SASL_AUTHENTICATE : SASL_HANDSHAKE;
    const isGreeting = key === API_VERSIONS && !this.#hasLoggedIn && ++this.#greetings <= GREETINGS_MAX;
    if (key === expected || isGreeting) return this.#router.dispatch(connection, frame);
    const name = findApi(key)?.name ?? `a request with API key ${key}`;
    return this.#refuse(`${name} before the client has authenticated: is its security.protocol SASL_*?`);
  }

  // --- Login ---------------------------------------------------------------------------------------

  get isAuthenticated(): boolean {
    return this.#state === "open";
  }

  async handshake(name: string, version: number): Promise<AnswerOf<typeof saslHandshakeResponse>> {
    if (this.#auth.sasl === null) return ILLEGAL_HANDSHAKE;
    const { mechanisms, requestBytesMax } = this.#auth.sasl;
    if (this.#state === "open") {
      const isDue = this.#sessionEndsAt < Infinity && this.#now - this.#startedAt >= LOGIN_AGAIN_MS_MIN;
      if (!isDue) return ILLEGAL_HANDSHAKE;
    }
    const mechanism = mechanisms.get(name);
    // Re-authentication must use the same mechanism, which prevents a change of identity or a downgrade.
    if (mechanism === undefined || (this.#hasLoggedIn && name !== this.#mechanism!.name)) {
      const what = mechanism === undefined ? "a mechanism that is not offered" : "another mechanism now";
      this.#logFailure(`the client asks for ${what}`);
      this.#connection!.end();
      return { errorCode: ErrorCode.UNSUPPORTED_SASL_MECHANISM, mechanisms: [...mechanisms.keys()] };
    }
    if (name === "OAUTHBEARER" && !this.#hasLoggedIn) this.#connection!.restrict(requestBytesMax);
    this.#startedAt = this.#now;
    this.#mechanism = mechanism;
    this.#exchange = mechanism.begin();
    this.#state = version === 0 ? "bareTokens" : "tokens";
    if (this.#hasLoggedIn && this.#socket.identity != null) await sleep(this.services.clock, LOGIN_AGAIN_PAUSE_MS);
    return { errorCode: ErrorCode.NONE, mechanisms: [...mechanisms.keys()] };
  }

  async authenticate(token: Uint8Array): Promise<AnswerOf<typeof saslAuthenticateResponse>> {
    if (this.#state !== "tokens") return ILLEGAL_TOKEN;
    const step = await this.#take(token);
    if (step.kind === "failed") {
      await this.#failLate();
      const errorCode = ErrorCode.SASL_AUTHENTICATION_FAILED;
      return { errorCode, errorMessage: step.reason, authBytes: NOTHING };
    }
    const sessionLifetimeMs = step.kind === "done" ? this.#sessionMs : 0;
    return { errorCode: ErrorCode.NONE, errorMessage: null, authBytes: step.token, sessionLifetimeMs };
  }

  /** After a version 0 handshake, both sides send length-prefixed tokens without a header. */
  #takeBareToken(connection: Caller, frame: Frame): NodeCall {
    const { bytes, end, start } = joinFrame(frame);
    const call = new BareCall(this.services, connection, {
      api: findApi(SASL_AUTHENTICATE)!,
      version: 0,
      correlationId: 0,
      clientId: null,
      frameBytes: frame.length + FRAME_PREFIX_BYTES,
    });
    void this.#take(bytes.subarray(start, end))
      .then(async (step) => {
        if (step.kind === "failed") await this.#failLate();
        call.answer(step.kind === "failed" ? NO_ANSWER : new BareReply(step.token));
      })
      .catch((error: unknown) => {
        this.#logFailure(String(error));
        this.#refuse("its login failed");
      });
    return call;
  }

  async #take(token: Uint8Array): Promise<SaslStep> {
    const taken = await this.#exchange!.take(token);
    const reason = taken.kind === "done" ? this.#logIn(taken) : null;
    const step: SaslStep = reason === null ? taken : { kind: "failed", reason };
    if (step.kind === "failed") this.#logFailure(step.detail ?? step.reason);
    return step;
  }

  /** Completes a login with a verified credential. Returns the reason if it is still rejected, or null. */
  #logIn({ expiresAtMs, issuedAtMs, owner, user }: SaslStep & { readonly kind: "done" }): string | null {
    const principal = owner ?? { type: USER, name: user };
    if (this.#hasLoggedIn && !isSameLogin(principal, this.#connection!.principal)) {
      return "Cannot change principals during re-authentication";
    }
    if ((issuedAtMs ?? 0) > this.services.clock.wallMs() + CLOCK_SKEW_MS_MAX) {
      return "Authentication failed: the credential was issued in the future: a clock is far off";
    }
    const holds = this.#beginSession(expiresAtMs ?? Infinity);
    if (!holds) return "Authentication failed: the credential has expired";
    this.#open(principal);
    return null;
  }

  /** Returns false if the credential has already expired. */
  #beginSession(expiresAtMs: number): boolean {
    const { sessionMsMax } = this.#mechanism!;
    const leftMs = Math.floor(expiresAtMs - this.services.clock.wallMs());
    const lifetimeMs = Math.min(sessionMsMax > 0 ? sessionMsMax : Infinity, leftMs);
    this.#sessionMs = lifetimeMs > REPORTED_SESSION_MS_MAX ? 0 : lifetimeMs;
    this.#sessionEndsAt = this.#now + lifetimeMs;
    return lifetimeMs > 0;
  }

  #open(principal: Principal): void {
    this.#exchange = null;
    if (!this.#hasLoggedIn) {
      this.#connection!.principal = principal;
      if (!this.#mayStay()) return;
    }
    this.#hasLoggedIn = true;
    this.#admit();
  }

  #admit(): void {
    this.#state = "open";
    this.#cancelDeadline();
    this.#connection!.restrict(null);
  }

  /** Maps the certificate, which the TLS handshake has validated, to a principal. */
  #authenticateByCertificate(connection: Caller, frame: Frame): NodeCall | null {
    const subject = this.#socket.identity?.subject ?? null;
    if (subject !== null) {
      const name = this.#auth.userOf(subject);
      if (name === null) {
        this.#logFailure(`no rule of ssl.principal.mapping.rules matches the certificate of ${subject}`);
        return this.#refuse("its certificate has no subject");
      }
      this.#connection!.principal = { type: USER, name };
    }
    if (!this.#mayStay()) return null;
    this.#admit();
    return this.#router.dispatch(connection, frame);
  }

  /** Delays the failure to slow password guessing. The connection closes after the response. */
  async #failLate(): Promise<void> {
    await sleep(this.services.clock, this.#auth.sasl!.failureDelayMs);
    this.#connection!.end();
  }

  #refuse(reason: string): null {
    this.#connection!.abort(reason);
    return null;
  }

  #logFailure(reason: string): void {
    const fields = { listener: this.#auth.listener, peer: this.#socket.remoteAddress };
    this.services.logger.warn(`a login failed: ${reason}`, fields);
  }

  get #now(): number {
    return this.services.clock.monotonicMs();
  }

  // --- Dispatcher ----------------------------------------------------------------------------------

  get services(): NodeServices {
    return this.#router.services;
  }

  isPipelined(apiKey: number): boolean {
    return this.#state === "open" && this.#router.isPipelined(apiKey); // a bare token has no API key
  }

  closed(): void {
    this.#cancelDeadline();
  }
}

const NOTHING = new Uint8Array(0);

const ILLEGAL_HANDSHAKE = { errorCode: ErrorCode.ILLEGAL_SASL_STATE, mechanisms: [] };

const ILLEGAL_TOKEN = {
  errorCode: ErrorCode.ILLEGAL_SASL_STATE,
  errorMessage: "SaslAuthenticate request received after successful authentication",
  authBytes: NOTHING,
};

function isSameLogin(one: Principal, other: Principal): boolean {
  const isSameWay = one.tokenAuthenticated === other.tokenAuthenticated;
  return isSameWay && formatPrincipal(one) === formatPrincipal(other);
}

/** Returns -1 if the frame is too short. */
function apiKeyOf({ bytes, end, start }: Frame): number {
  return end - start < 2 ? -1 : readInt16(bytes, start);
}

class BareCall extends Call<NodeServices> {
  override writeAnswer(writer: Writer): void {
    writer.beginFrame();
    this.reply!.writeBody(writer, this);
    writer.endFrame();
  }
}

class BareReply implements Reply {
  readonly #token: Uint8Array;

  constructor(token: Uint8Array) {
    this.#token = token;
  }

  writeBody(writer: Writer): void {
    writer.raw(this.#token);
  }
}
