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

/** How long a stranger may take to say who he is, from the connection on. */
const LOGIN_MS_MAX = 30_000;
/** A client asks again when its version is too new. Each answer is fifty times as long as its question. */
const GREETINGS_MAX = 4;
/** The shortest time between two logins on one connection. */
const LOGIN_AGAIN_MS_MIN = 1_000;
/**
 * Under TLS, Kafka's Java client (4.3.1) forgets what it has decrypted while it logs in again: if the answer
 * to the handshake comes with that of the request before, it waits until its request times out.
 */
const LOGIN_AGAIN_PAUSE_MS = 100;
/** A longer session is told as one without end: clients count nanoseconds, in 64 bits. */
const SESSION_MS_TOLD_MAX = 100 * 365 * 24 * 3_600_000;
/** A credential that was made so far in the future shows a wrong clock, by which none would end in time. */
const CLOCK_OFF_MS_MAX = 10 * 60_000;

/** Only an OAuth token needs a larger request. With TLS, any other client holds under 64 KiB. */
const SMALL_REQUEST_BYTES_MAX = 32 * 1024;

const API_VERSIONS = 18;
const SASL_HANDSHAKE = 17;
const SASL_AUTHENTICATE = 36;

export interface Mechanism {
  readonly name: string;
  /** How long a login holds; 0: for as long as the connection. */
  readonly sessionMsMax: number;
  begin(): SaslExchange;
}

export interface SaslRules {
  readonly mechanisms: ReadonlyMap<string, Mechanism>;
  readonly failureDelayMs: number;
  readonly requestBytesMax: number;
}

/** What all connections of one listener share. */
export interface Gate {
  readonly listener: string;
  /** Null: a certificate says who comes. */
  readonly sasl: SaslRules | null;
  /** Whom a certificate of this subject is for; null: nobody. */
  userOf(subject: string): string | null;
}

/**
 * Guard: stands between one connection and the broker where clients say who they are. A listener that asks
 * nobody has none, so that its requests take no step more.
 *
 *   greeting: ApiVersions, SaslHandshake -> tokens: SaslAuthenticate, or bare -> open (-> tokens -> open)
 *
 * Invariants:
 *  G1  no handler but those of logins sees a request while the state is not "open"
 *  G2  `principal` of the connection is set before the state is "open" for the first time, and never after
 *  G3  a stranger holds no more than `requestBytesMax`, and is gone after LOGIN_MS_MAX
 *
 * Owner: the Broker, as long as the connection. Errors: none; whoever does not keep to the order is closed.
 */
export class Guard implements Dispatcher, Login {
  readonly #router: Dispatcher;
  readonly #gate: Gate;
  readonly #socket: Socket;
  readonly #cancelDeadline: Cancel;
  #connection: KafkaConnection | null = null;
  #state: "greeting" | "tokens" | "bareTokens" | "open" = "greeting";
  #mechanism: Mechanism | null = null;
  #exchange: SaslExchange | null = null;
  #startedAt = -Infinity;
  /** As clients are told: 0 is without end. */
  #sessionMs = 0;
  #sessionEndsAt = Infinity;
  #hasLoggedIn = false;
  #greetings = 0;

  constructor(router: Dispatcher, gate: Gate, socket: Socket) {
    this.#router = router;
    this.#gate = gate;
    this.#socket = socket;
    const late = () => this.#connection?.abort("the client did not authenticate in time");
    this.#cancelDeadline = gate.sasl === null ? () => {} : this.services.clock.after(LOGIN_MS_MAX, late);
  }

  /** Before the first byte. */
  watch(connection: KafkaConnection): void {
    this.#connection = connection;
    connection.login = this;
    const { sasl } = this.#gate;
    connection.restrict(sasl && Math.min(sasl.requestBytesMax, SMALL_REQUEST_BYTES_MAX));
  }

  dispatch(connection: Caller, frame: Frame): NodeCall | null {
    if (this.#state === "open") {
      const isOver = this.#sessionEndsAt < Infinity && this.#now > this.#sessionEndsAt;
      if (!isOver || apiKeyOf(frame) === SASL_HANDSHAKE) return this.#router.dispatch(connection, frame);
      return this.#refuse("its session expired, and the client did not re-authenticate");
    }
    if (this.#gate.sasl === null) return this.#seeCertificate(connection, frame);
    if (this.#state === "bareTokens") return this.#takeBareToken(connection, frame);
    const key = apiKeyOf(frame);
    const expected = this.#state === "tokens" ? SASL_AUTHENTICATE : SASL_HANDSHAKE;
    const isGreeting = key === API_VERSIONS && !this.#hasLoggedIn && ++this.#greetings <= GREETINGS_MAX;
    if (key === expected || isGreeting) return this.#router.dispatch(connection, frame);
    const name = findApi(key)?.name ?? `a request with API key ${key}`;
    return this.#refuse(`${name} before the client has authenticated: is its security.protocol SASL_*?`);
  }

  // --- Login ---------------------------------------------------------------------------------------

  async handshake(name: string, version: number): Promise<AnswerOf<typeof saslHandshakeResponse>> {
    if (this.#gate.sasl === null) return ILLEGAL_HANDSHAKE;
    const { mechanisms, requestBytesMax } = this.#gate.sasl;
    if (this.#state === "open") {
      const isDue = this.#sessionEndsAt < Infinity && this.#now - this.#startedAt >= LOGIN_AGAIN_MS_MIN;
      if (!isDue) return ILLEGAL_HANDSHAKE;
    }
    const mechanism = mechanisms.get(name);
    // Nobody becomes somebody else on a connection, nor logs in in a weaker way.
    if (mechanism === undefined || (this.#hasLoggedIn && name !== this.#mechanism!.name)) {
      const what = mechanism === undefined ? "a mechanism that is not offered" : "another mechanism now";
      this.#tellFailure(`the client asks for ${what}`);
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

  /** After a handshake of version 0: a token behind its length, no header, and the same back. */
  #takeBareToken(connection: Caller, frame: Frame): NodeCall {
    const { bytes, end, start } = joinFrame(frame);
    const call = new BareCall(this.services, connection, {
      api: findApi(SASL_AUTHENTICATE)!,
      version: 0,
      correlationId: 0,
      clientId: null,
      frameBytes: frame.length + FRAME_PREFIX_BYTES,
    });
    void this.#take(bytes.subarray(start, end)).then(async (step) => {
      if (step.kind === "failed") await this.#failLate();
      call.answer(step.kind === "failed" ? NO_ANSWER : new BareReply(step.token));
    }).catch((error: unknown) => {
      this.#tellFailure(String(error));
      this.#refuse("its login failed");
    });
    return call;
  }

  async #take(token: Uint8Array): Promise<SaslStep> {
    const taken = await this.#exchange!.take(token);
    const reason = taken.kind === "done" ? this.#logIn(taken) : null;
    const step: SaslStep = reason === null ? taken : { kind: "failed", reason };
    if (step.kind === "failed") this.#tellFailure(step.detail ?? step.reason);
    return step;
  }

  /** The credential is right. Returns why it is not taken all the same, or null. */
  #logIn({ expiresAtMs, issuedAtMs, owner, user }: SaslStep & { readonly kind: "done" }): string | null {
    const principal = owner ?? { type: USER, name: user };
    if (this.#hasLoggedIn && !isSameLogin(principal, this.#connection!.principal)) {
      return "Cannot change principals during re-authentication";
    }
    if ((issuedAtMs ?? 0) > this.services.clock.wallMs() + CLOCK_OFF_MS_MAX) {
      return "Authentication failed: the credential was issued in the future: a clock is far off";
    }
    const holds = this.#beginSession(expiresAtMs ?? Infinity);
    if (!holds) return "Authentication failed: the credential has expired";
    this.#open(principal);
    return null;
  }

  /** False: it would be over already. */
  #beginSession(expiresAtMs: number): boolean {
    const { sessionMsMax } = this.#mechanism!;
    const leftMs = Math.floor(expiresAtMs - this.services.clock.wallMs());
    const lifetimeMs = Math.min(sessionMsMax > 0 ? sessionMsMax : Infinity, leftMs);
    this.#sessionMs = lifetimeMs > SESSION_MS_TOLD_MAX ? 0 : lifetimeMs;
    this.#sessionEndsAt = this.#now + lifetimeMs;
    return lifetimeMs > 0;
  }

  #open(principal: Principal): void {
    this.#exchange = null;
    if (!this.#hasLoggedIn) this.#connection!.principal = principal;
    this.#hasLoggedIn = true;
    this.#letIn();
  }

  #letIn(): void {
    this.#state = "open";
    this.#cancelDeadline();
    this.#connection!.restrict(null);
  }

  /** The certificate was judged with the handshake; here it gets the name that others know. */
  #seeCertificate(connection: Caller, frame: Frame): NodeCall | null {
    const subject = this.#socket.identity?.subject ?? null;
    if (subject !== null) {
      const name = this.#gate.userOf(subject);
      if (name === null) {
        this.#tellFailure(`no rule of ssl.principal.mapping.rules matches the certificate of ${subject}`);
        return this.#refuse("its certificate has no subject");
      }
      this.#connection!.principal = { type: USER, name };
    }
    this.#letIn();
    return this.#router.dispatch(connection, frame);
  }

  /** Who guesses passwords waits; then the answer is the last one. */
  async #failLate(): Promise<void> {
    await sleep(this.services.clock, this.#gate.sasl!.failureDelayMs);
    this.#connection!.end();
  }

  #refuse(reason: string): null {
    this.#connection!.abort(reason);
    return null;
  }

  #tellFailure(reason: string): void {
    const fields = { listener: this.#gate.listener, peer: this.#socket.remoteAddress };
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

/** -1: there is none. */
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
