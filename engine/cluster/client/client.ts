import { assert } from "../../core/base/assert.ts";
import type { Lifetime } from "../../io/async/lifetime.ts";
import type { Cancel, Clock } from "../../io/clock.ts";
import { findApi, requestHeaderVersion, responseHeaderVersion } from "../../core/wire/apis.ts";
import { saslHandshakeRequest, saslHandshakeResponse } from "../../core/wire/api/17_sasl_handshake.ts";
import { apiVersionsRequest, apiVersionsResponse } from "../../core/wire/api/18_api_versions.ts";
import {
  saslAuthenticateRequest, saslAuthenticateResponse,
} from "../../core/wire/api/36_sasl_authenticate.ts";
import { decodeFrom, encodeInto } from "../../core/wire/codec.ts";
import { OTHER_CLUSTER, OTHER_NODE } from "../../core/wire/expected_node.ts";
import type { NodeIdentity } from "../../core/wire/expected_node.ts";
import { FrameSplitter, copyFrame, joinFrame } from "../../core/wire/frame_splitter.ts";
import type { Frame } from "../../core/wire/frame_splitter.ts";
import { requestHeader, responseHeader } from "../../core/wire/headers.ts";
import { Reader } from "../../core/wire/reader.ts";
import type { Fields, InputOfFields, Message, ValueOfFields } from "../../core/wire/schema.ts";
import { decodeInSteps } from "../../core/wire/step_codec.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { VersionRange } from "../../core/wire/version_range.ts";
import {
  ConnectionClosed,
  ConnectionLost,
  HandshakeFailed,
  HostUnknown,
  LookupTimedOut,
  NoKafkaAnswer,
  WrongNode,
} from "./connection_lost.ts";
import { RESPONSE_HEAP_BYTES_MAX } from "./client_limits.ts";
import { logIn } from "./sasl_login.ts";
import type { Credentials } from "./sasl_login.ts";
import { Writer } from "../../core/wire/writer.ts";
import { SYSTEM_DIALER } from "../../io/runtime/dialer.ts";
import type { Dialer, TcpStream } from "../../io/tcp_stream.ts";
import { PUSH_CORRELATION_ID } from "../../core/wire/own_tags.ts";
import { readInt32 } from "../../core/base/int64.ts";
import type { Turn } from "../../io/async/turn.ts";
import { Pins } from "../../io/pins.ts";

/** A request and the response that belongs to it, as declared in wire/api. */
export interface Call<Q extends Fields, S extends Fields> {
  readonly request: Message<Q>;
  readonly response: Message<S>;
}

export interface ClientOptions {
  readonly host: string;
  readonly port: number;
  readonly clientId: string;
  /** With it, a peer that does not answer at all is given up after ten seconds. */
  readonly clock?: Clock;
  /** Its stop aborts the connection, or the attempt to connect. */
  readonly lifetime?: Lifetime;
  /** Absent: the system's. */
  readonly dialer?: Dialer;
  /**
   * With a clock: a connection that is silent for longer while a response is due is given up. A machine that
   * lost its power does not say goodbye.
   */
  readonly answerMsMax?: number;
  /** Absent: the listener asks nobody. With a clock, the login is renewed before it ends. */
  readonly login?: Credentials;
  /** Absent: ordinary requests. */
  readonly traffic?: Traffic | undefined;
  /** Any other node refuses the connection, unless it is Apache Kafka or an earlier release. Absent: any will do. */
  readonly expected?: NodeIdentity | undefined;
  /** `versionOf` then also knows the APIs that only Millrace serves. */
  readonly asksOwnApis?: boolean;
}

/** How a follower receives records. "stream": it will `subscribe`, so frames may stay in the socket's buffers. */
export type Traffic = "stream" | "fetches";

/** A login is renewed when this part of its life is over. */
const LOGIN_SHARE = 0.85;

/** A broker that is busy recovering answers within this. */
const CONNECT_MS_MAX = 10_000;

/** Half a megabit. */
const UPLOAD_BYTES_PER_SECOND_MIN = 64 * 1024;

/** A frame that arrives slowly is spread over many buffers. It is copied once it pins this much beyond its size. */
const PINNED_EXCESS_BYTES_MAX = 4 * 1024 * 1024;

interface Waiting {
  readonly requestBytes: number;
  readonly answered: (reader: Reader) => void;
  readonly failed: (error: Error) => void;
  readonly headerVersion: number;
}

export interface Subscriber {
  /** The frame begins with its response header. It is valid during the call, and for as long as it is pinned. */
  readonly onFrame: (frame: Frame) => void;
  readonly onEnd: (error: Error) => void;
}

export { ConnectionLost };

/**
 * One connection to one broker: requests go out at once, pipelined, and answers are matched by
 * correlation id. What the command line, the benchmarks and the tests speak with; not a consumer or
 * producer library: no retries, no routing between brokers.
 *
 * Owner: whoever connected it; `close` it. Errors: ConnectionLost for everything unanswered at the
 * end; WireError for an answer that cannot be read.
 */
export class Client {
  readonly host: string;
  readonly port: number;
  readonly #clientId: string;
  readonly #dialer: Dialer;
  readonly #clock: Clock | null;
  readonly #answerMsMax: number;
  readonly #login: Credentials | null;
  #renewAt = Infinity;
  /** What waits until the login is renewed; null: it is not being renewed. */
  #held: Uint8Array[] | null = null;
  readonly #splitter = new FrameSplitter();
  readonly #waiting = new Map<number, Waiting>();
  readonly #serverVersions = new Map<number, VersionRange>();
  #features: ReadonlyMap<string, number> = new Map();
  #stream: TcpStream | null = null;
  #nextCorrelationId = 1;
  #receivedBytes = 0;
  #activeAtMs = 0;
  #lost: Error | null = null;
  #isLookingUp = false;
  /** It has sent requests without a response, which only an orderly close delivers. */
  #hasTold = false;
  #subscriber: Subscriber | null = null;
  /** Of the incomplete frame. Null: received bytes belong to this client. */
  readonly #pins: Pins | null;
  /** A subscriber sends many small requests, which share the slabs of one writer. */
  #ackWriter: Writer | null = null;
  #leaveLifetime: Cancel | undefined;

  private constructor(options: ClientOptions) {
    this.host = options.host;
    this.port = options.port;
    this.#clientId = options.clientId;
    this.#dialer = options.dialer ?? SYSTEM_DIALER;
    this.#clock = options.clock ?? null;
    this.#answerMsMax = options.answerMsMax ?? Infinity;
    this.#login = options.login ?? null;
    this.#pins = options.traffic === "stream" ? new Pins() : null;
  }

  /** Connects and asks for the versions that the broker serves. Rejects with ConnectionLost. */
  static async connect(options: ClientOptions): Promise<Client> {
    const stopping = () => new ConnectionLost("this node is stopping");
    if (options.lifetime?.isStopped === true) throw stopping();
    const client = new Client(options);
    const late = Promise.withResolvers<never>();
    late.promise.catch(() => {});
    const cancel = options.clock?.after(CONNECT_MS_MAX, () => {
      const what = `${client.#address} does not respond like a Kafka broker`;
      client.#abort(null);
      const lookup = `the lookup of the name ${options.host} gets no answer`;
      late.reject(client.#isLookingUp ? new LookupTimedOut(lookup) : new NoKafkaAnswer(what));
    });
    client.#leaveLifetime = options.lifetime?.onStop(() => {
      client.#abort(null);
      late.reject(stopping());
    });
    try {
      await Promise.race([client.#greet(options), late.promise]);
      return client;
    } catch (error) {
      client.#leaveLifetime?.();
      client.close(); // a refused login leaves the connection open
      throw error;
    } finally {
      cancel?.();
    }
  }

  get #address(): string {
    return this.#dialer.peer ?? `${this.host}:${this.port}`;
  }

  async #greet({ asksOwnApis = false, expected, traffic }: ClientOptions): Promise<void> {
    const address = this.#address;
    try {
      this.#stream = await this.#dialer.connect(this.host, this.port, {
        borrows: traffic === "stream",
        isBulk: traffic !== undefined,
        onData: (bytes) => this.#received(bytes),
        onEnd: (error) => this.#ended(error),
        onLookup: (isPending) => {
          this.#isLookingUp = isPending;
        },
      });
    } catch (error) {
      const isUnknown = (error as { syscall?: string }).syscall === "getaddrinfo";
      if (isUnknown) throw new HostUnknown(`the name ${this.host} cannot be resolved`, { cause: error });
      const isRefused = (error as Error).name === "TlsRefused";
      if (isRefused) throw new HandshakeFailed(`${address}: ${(error as Error).message}`, { cause: error });
      const text = this.#dialer.peer === undefined ? `no broker responds at ${address}` : `${address} does not respond`;
      throw new ConnectionLost(text, { cause: error });
    }
    if (this.#lost !== null) this.#stream.reset(); // given up meanwhile
    const versions = await this.call(
      { request: apiVersionsRequest, response: apiVersionsResponse },
      {
        clientSoftwareName: "millrace",
        clientSoftwareVersion: "0",
        expectedClusterId: expected?.clusterId ?? null,
        expectedNodeId: expected?.nodeId ?? -1,
        asksOwnApis,
      },
      3,
    );
    if (expected !== undefined && (versions.errorCode === OTHER_NODE || versions.errorCode === OTHER_CLUSTER)) {
      const who = versions.errorCode === OTHER_NODE ? "another node of this cluster" : "a node of another cluster";
      const advice = `check where ${this.host} leads, and the address that node ${expected.nodeId} advertises`;
      throw new WrongNode(`${address} is not node ${expected.nodeId}, but ${who}: ${advice}`);
    }
    this.#features = new Map(versions.finalizedFeatures.map(({ maxVersionLevel, name }) => [name, maxVersionLevel]));
    for (const key of [...versions.apiKeys, ...versions.ownApiKeys]) {
      this.#serverVersions.set(key.apiKey, { first: key.minVersion, last: key.maxVersion });
    }
    if (this.#login !== null) await this.#logIn(this.#login);
  }

  /** Rejects with KafkaError when the broker refuses. */
  async #logIn(login: Credentials): Promise<void> {
    const handshake = { request: saslHandshakeRequest, response: saslHandshakeResponse };
    const { errorCode, mechanisms } = await this.call(handshake, { mechanism: login.mechanism });
    if (errorCode !== ErrorCode.NONE) {
      const text = mechanisms.length === 0
        ? "this listener has no SASL mechanism: connect without a user"
        : `the broker has no ${login.mechanism} there, but ${mechanisms.join(", ")}`;
      throw new KafkaError(errorCode as ErrorCode, text);
    }
    let lifetimeMs = 0;
    await logIn(login, async (token) => {
      const step = { request: saslAuthenticateRequest, response: saslAuthenticateResponse };
      const answer = await this.call(step, { authBytes: token });
      if (answer.errorCode !== ErrorCode.NONE) {
        const text = answer.errorMessage ?? "the broker refused the authentication";
        throw new KafkaError(answer.errorCode as ErrorCode, text);
      }
      lifetimeMs = answer.sessionLifetimeMs;
      return answer.authBytes;
    });
    if (lifetimeMs > 0 && this.#clock !== null) {
      this.#renewAt = this.#clock.monotonicMs() + lifetimeMs * LOGIN_SHARE;
    }
  }

  /** Requests that come meanwhile wait: the broker takes none between the steps of a login. */
  async #renewLogin(login: Credentials): Promise<void> {
    this.#held = [];
    this.#renewAt = Infinity;
    try {
      await this.#logIn(login);
      for (const bytes of this.#held) this.#stream!.write(bytes);
    } catch (error) {
      this.#abort(error as Error);
    }
    this.#held = null;
  }

  /** By API key. */
  get serverVersions(): ReadonlyMap<number, VersionRange> {
    return this.#serverVersions;
  }

  /** The cluster's finalized level of a feature, as of the connect. */
  featureLevel(name: string): number {
    return this.#features.get(name) ?? 0;
  }

  /** The highest version that both sides know; -1 when there is none. */
  versionOf(request: Message): number {
    const server = this.#serverVersions.get(request.apiKey);
    if (server === undefined) return -1;
    const version = Math.min(server.last, request.versions.last);
    return version >= Math.max(server.first, request.versions.first) ? version : -1;
  }

  call<Q extends Fields, S extends Fields>(
    call: Call<Q, S>,
    value: InputOfFields<Q>,
    version = this.versionOf(call.request),
  ): Promise<ValueOfFields<S>> {
    return this.#exchange(call, value, version, (reader) => decodeFrom(call.response, version, reader));
  }

  /** Like `call`, for a node that asks for a response which grows with the cluster. Later calls may resolve first. */
  async callInTurns<Q extends Fields, S extends Fields>(
    call: Call<Q, S>,
    value: InputOfFields<Q>,
    turn: Turn,
  ): Promise<ValueOfFields<S>> {
    const version = this.versionOf(call.request);
    const { at, bytes, end, heapLeft } = await this.#exchange(call, value, version, (reader) => reader);
    return turn.finish(decodeInSteps(call.response, version, bytes, at, end, heapLeft));
  }

  async #exchange<Q extends Fields, S extends Fields, Result>(
    call: Call<Q, S>,
    value: InputOfFields<Q>,
    version: number,
    read: (body: Reader) => Result,
  ): Promise<Result> {
    assert(call.request.apiKey === call.response.apiKey, "a response to another request");
    const api = findApi(call.request.apiKey);
    assert(api !== undefined, "no such api", call.request.apiKey);
    if (version < 0) throw new ConnectionLost(`the broker does not serve ${api.name}`);
    if (this.#lost !== null) throw this.#lost;
    const correlationId = this.#nextCorrelationId++;
    const requestBytes = this.#send(call.request, version, value, correlationId);
    const answered = new Promise<Result>((resolve, reject) => {
      this.#waiting.set(correlationId, {
        answered: (reader) => resolve(read(reader)),
        failed: reject,
        requestBytes,
        headerVersion: responseHeaderVersion(api, version),
      });
    });
    return this.#answerMsMax === Infinity ? answered : this.#inTime(answered);
  }

  /** Also counts the part of a response that is still arriving. */
  get receivedBytes(): number {
    return this.#receivedBytes + (this.#stream?.heldBytes ?? 0);
  }

  get awaitsResponse(): boolean {
    return this.#waiting.size > 0;
  }

  /** The kernel does not tell how much of a request has arrived, so a long one gets time for its size. */
  get #silenceMsMax(): number {
    const [oldest] = this.#waiting.values();
    return this.#answerMsMax + Math.floor((oldest?.requestBytes ?? 0) / UPLOAD_BYTES_PER_SECOND_MIN) * 1000;
  }

  /** The deadline measures silence: it starts again whenever bytes arrive. */
  async #inTime<Answer>(answered: Promise<Answer>): Promise<Answer> {
    const clock = this.#clock!;
    let cancel!: Cancel;
    const watch = (ms: number): void => {
      const heldBytes = this.#stream!.heldBytes ?? 0;
      cancel = clock.after(ms, () => {
        if ((this.#stream!.heldBytes ?? 0) > heldBytes) this.#activeAtMs = clock.monotonicMs();
        const restMs = this.#activeAtMs + this.#silenceMsMax - clock.monotonicMs();
        if (restMs >= 1) watch(restMs);
        else this.#abort(new Error(`no response within ${this.#answerMsMax} ms`));
      });
    };
    if (this.#waiting.size === 1) this.#activeAtMs = clock.monotonicMs();
    watch(this.#answerMsMax);
    try {
      return await answered;
    } finally {
      cancel();
    }
  }

  /** For requests that have no answer (produce with acks=0). */
  tell<Q extends Fields>(
    request: Message<Q>,
    value: InputOfFields<Q>,
    version = this.versionOf(request),
  ): void {
    if (this.#lost !== null) throw this.#lost;
    this.#hasTold = true;
    this.#send(request, version, value, this.#nextCorrelationId++);
  }

  /** Receives the frames that the broker pushes. Throws if the connection has ended. */
  subscribe(subscriber: Subscriber): void {
    if (this.#lost !== null) throw this.#lost;
    this.#subscriber = subscriber;
    this.#ackWriter = new Writer();
  }

  /** Resolves when everything sent has left this process; rejects when the connection is gone. */
  async drained(): Promise<void> {
    while (this.#lost === null && this.#stream!.pendingBytes > 0) await this.#stream!.drained();
    if (this.#lost !== null) throw this.#lost;
  }

  /** See TcpStream. */
  giveBack(bytes: Uint8Array): void {
    this.#stream!.giveBack?.(bytes);
  }

  /** Nothing can be asked any more: another connection is needed. */
  get isLost(): boolean {
    return this.#lost !== null;
  }

  /** Requests in flight fail, and are not delivered afterwards. */
  close(): void {
    if (this.#subscriber !== null || (this.#waiting.size > 0 && !this.#hasTold)) this.#abort(null);
    else this.#stream?.close();
  }

  /**
   * After an orderly close the kernel retransmits unacknowledged bytes for minutes, so a request that its
   * caller saw fail could arrive after the caller's retry.
   */
  #abort(error: Error | null): void {
    this.#ended(error);
    this.#stream?.reset();
  }

  #send<Q extends Fields>(
    request: Message<Q>,
    version: number,
    value: InputOfFields<Q>,
    correlationId: number,
  ): number {
    const api = findApi(request.apiKey)!;
    const writer = this.#ackWriter ?? new Writer();
    writer.rollBack(0, 0); // after a value that could not be encoded
    writer.beginFrame();
    encodeInto(writer, requestHeader, requestHeaderVersion(api, version), {
      requestApiKey: request.apiKey,
      requestApiVersion: version,
      correlationId,
      clientId: this.#clientId,
    });
    encodeInto(writer, request, version, value);
    writer.endFrame();
    const isOfLogin = request.apiKey === saslHandshakeRequest.apiKey ||
      request.apiKey === saslAuthenticateRequest.apiKey;
    const bytes = writer.take();
    const isDue = !isOfLogin && this.#renewAt < Infinity && this.#clock!.monotonicMs() >= this.#renewAt;
    if (isDue) void this.#renewLogin(this.#login!);
    if (isOfLogin || this.#held === null) this.#stream!.write(bytes);
    else this.#held.push(bytes);
    return bytes.length;
  }

  #received(bytes: Uint8Array): void {
    this.#receivedBytes += bytes.length;
    if (this.#answerMsMax !== Infinity) this.#activeAtMs = this.#clock!.monotonicMs();
    try {
      this.#splitter.push(bytes);
      for (let frame = this.#splitter.next(); frame !== null; frame = this.#splitter.next()) {
        if (this.#isPushed(frame)) this.#subscriber!.onFrame(frame);
        else this.#answer(this.#pins === null ? joinFrame(frame) : copyFrame(frame));
        this.#pins?.release();
      }
      if (this.#pins !== null && this.#lost === null) this.#pinIncomplete(this.#pins, bytes);
    } catch (error) {
      this.#abort(error as Error);
    }
  }

  #isPushed({ bytes, length, start }: Frame): boolean {
    return this.#subscriber !== null && length >= 4 && readInt32(bytes, start) === PUSH_CORRELATION_ID;
  }

  #pinIncomplete(pins: Pins, chunk: Uint8Array): void {
    const { heldBytes } = this.#splitter;
    if (heldBytes > 0) pins.add(chunk);
    if (pins.bytes <= 2 * heldBytes + PINNED_EXCESS_BYTES_MAX) return;
    this.#splitter.detach();
    pins.release();
  }

  #answer(frame: Frame): void {
    const reader = new Reader(frame.bytes, frame.start, frame.end, RESPONSE_HEAP_BYTES_MAX);
    const { correlationId } = decodeFrom(responseHeader, 0, reader);
    const waiting = this.#waiting.get(correlationId);
    if (waiting === undefined) throw new Error(`a response without a request: ${correlationId}`);
    this.#waiting.delete(correlationId);
    try {
      const body = new Reader(frame.bytes, frame.start, frame.end, RESPONSE_HEAP_BYTES_MAX);
      decodeFrom(responseHeader, waiting.headerVersion, body);
      waiting.answered(body);
    } catch (error) {
      waiting.failed(error as Error);
    }
  }

  #ended(error: Error | null): void {
    if (this.#lost !== null) return;
    this.#leaveLifetime?.();
    this.#pins?.release();
    this.#lost = new ConnectionClosed(`the connection to ${this.#address} is closed`, { cause: error });
    const waiting = [...this.#waiting.values()];
    this.#waiting.clear();
    for (const one of waiting) one.failed(this.#lost);
    this.#subscriber?.onEnd(this.#lost);
  }
}
