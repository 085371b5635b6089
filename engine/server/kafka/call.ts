import type { Semaphore } from "../../io/async/semaphore.ts";
import { endOfTick } from "../../io/async/turn.ts";
import type { MetadataAccess } from "../../cluster/store/metadata_changes.ts";
import { assert } from "../../core/base/assert.ts";
import type { GroupCoordinator } from "../coordinators/group/group_coordinator.ts";
import type { Clock } from "../../io/clock.ts";
import type { Logger } from "../../io/logger.ts";
import type { Random } from "../../io/random.ts";
import type { Codecs } from "../../core/model/compression.ts";
import type { MonotonicMs } from "../../core/model/offsets.ts";
import type { OpenToOthers } from "../../core/model/opening.ts";
import type { Principal } from "../../core/model/principal.ts";
import type { Shares } from "../coordinators/share/shares.ts";
import type { Store } from "../../cluster/store/store.ts";
import { describeError } from "../../core/model/errors.ts";
import type { TransactionCoordinator } from "../coordinators/transaction/transaction_coordinator.ts";
import type { Api } from "../../core/wire/apis.ts";
import { responseHeaderVersion } from "../../core/wire/apis.ts";
import { decode, encodeInto } from "../../core/wire/codec.ts";
import type { Frame } from "../../core/wire/frame_splitter.ts";
import { joinFrame } from "../../core/wire/frame_splitter.ts";
import type { saslHandshakeResponse } from "../../core/wire/api/17_sasl_handshake.ts";
import type { saslAuthenticateResponse } from "../../core/wire/api/36_sasl_authenticate.ts";
import type { Fields, InputOf, InputOfFields, Message, ValueOfFields } from "../../core/wire/schema.ts";
import { WireError } from "../../core/wire/wire_error.ts";
import type { Writer } from "../../core/wire/writer.ts";
import type { Exchange, Expiry } from "../net/exchange.ts";
import type { Authorizer, Permissions } from "../security/authorizer.ts";
import type { DatabaseService } from "./database_service.ts";
import type { DeletedTopics } from "./deleted_topics.ts";
import type { FetchSessionCache } from "./fetch_session.ts";
import { refusalIn } from "./refusal_lines.ts";
import type { RegistryService } from "./registry_service.ts";
import type { ListenerTls } from "../security/listener_tls.ts";
import type { ReplicationThrottle } from "./replication_throttle.ts";
import type { ColdCopies } from "./cold_copies.ts";
import type { FirstBatches } from "./first_batches.ts";
import type { ProduceQueues } from "./produce_queues.ts";
import type { PoolKey } from "../net/request_memory.ts";
import type { ServerMemory } from "../net/server.ts";
import { decodeInSteps, encodeInSteps, hasMoreElements } from "../../core/wire/step_codec.ts";
import { DECODED_AT_ONCE_BYTES_MAX, ENCODED_AT_ONCE_ELEMENTS_MAX } from "../net/broker_limits.ts";
import { requestTurn } from "./turns.ts";

/** What the handlers on every listener work with, a broker's or a controller's. */
export interface NodeServices {
  readonly store: MetadataAccess;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** Coarse monotonic time: that of the last sweep over deadlines. */
  readonly sweptAt: MonotonicMs;
  /** What ApiVersions tells. */
  readonly apis: readonly ListedApi[];
  /** What it tells only to Millrace's library. Absent on a controller. */
  readonly ownApis?: readonly ListedApi[];
  /** Null: everybody may do everything. */
  readonly access: Access | null;
  /** Null: no client has a quota. */
  readonly quotas: Quotas | null;
  /** Null: nobody wants to know. */
  readonly requestMeter: RequestMeter | null;
  /** Absent on a controller, which creates no topics on demand. */
  readonly deletedTopics?: Pick<DeletedTopics, "add">;
  /** By listener. Absent on a controller. */
  readonly listenerAuth?: ReadonlyMap<string, { readonly tls: ListenerTls | null }>;
  /** By the start of a request. Absent on a controller, which has one lane. */
  poolOf?(head: Uint8Array): PoolKey;
}

/** What a broker's handlers work with, the same for all its connections. */
export interface Services extends NodeServices {
  readonly store: Store;
  readonly codecs: Codecs;
  readonly sessions: FetchSessionCache;
  readonly replicationThrottle: ReplicationThrottle;
  readonly coldCopies: ColdCopies;
  readonly writes: ProduceQueues;
  readonly firstBatches: FirstBatches;
  readonly memory: ServerMemory;
  /** Partitions that parked fetches watch. */
  parkedPartitions: number;
  readonly deletedTopics: DeletedTopics<Call>;
  readonly transactions: TransactionCoordinator;
  readonly groups: GroupCoordinator;
  readonly shares: Shares;
  /** Null: neither this node nor its cluster runs a schema registry. */
  readonly registry: RegistryService | null;
  readonly database: DatabaseService<Call>;
  /** For records on their way from the page cache into an answer; used within one call. */
  readonly scratch: Uint8Array;
  /** Absent: this node is one of several already, or cannot become one. */
  readonly openToOthers?: OpenToOthers | undefined;
}

/** A request on any listener. */
export type NodeCall = Call<NodeServices>;

/** Counts requests and their times (request_times.ts). */
export interface RequestMeter {
  /** For how many requests the time of this one stands; 0: it is not timed. */
  weightOf(call: NodeCall): number;
  responded(call: NodeCall): void;
  readCold(): void;
}

/** What clients with quotas have to wait for (quotas/client_quotas.ts). Times are in milliseconds. */
export interface Quotas {
  /** Counts a request that is about to be answered. Returns how long its client has to wait. */
  charge(call: NodeCall): number;
  /**
   * Counts records on their way to a client. Above 0: they are not counted, and sent only after so long.
   * Below: they go, being the first for long, and the client waits for so long then.
   */
  chargeFetched(call: NodeCall, byteCount: number): number;
  /** Counts records that go to a share consumer in any case. Returns how long it has to wait. */
  chargeAcquired(call: NodeCall, byteCount: number): number;
  /** More at a time would never be let through. */
  fetchBytesMax(call: NodeCall): number;
  /** For changes of topics and partitions; null: they have no quota. */
  mutationsOf(call: NodeCall): MutationQuota | null;
  /** Time of the processor that a connection took. */
  worked(caller: Caller, clientId: string | null, workedMs: number): void;
}

export interface MutationQuota {
  /** 0: the next change may come. */
  waitMs(): number;
  take(partitions: number): void;
}

/** Stands before the handlers where not everybody may do everything (access/table.ts). */
export interface Access {
  readonly authorizer: Authorizer;
  permissionsOf(call: Pick<NodeCall, "caller">): Permissions;
  /** Gives the handler what is allowed of the request, and answers the rest. */
  serve<Request, Answer, Asked extends NodeCall>(
    request: Request,
    call: Asked,
    handle: (request: Request, call: Asked) => Answer | Promise<Answer>,
  ): Promise<Answer>;
}

/** An address that clients are told. */
export interface Endpoint {
  readonly host: string;
  readonly port: number;
  /** Of the listener: other brokers are told of by theirs of the same name. */
  readonly listenerName: string;
}

/** The connection as a handler sees it. */
export interface Caller {
  /** This node's address for clients that came the same way. */
  readonly endpoint: Endpoint;
  readonly remoteAddress: string;
  /** Absent: the request came in an envelope. */
  readonly openedAt?: MonotonicMs;
  /** The client has asked for Millrace's own APIs. */
  knowsOwnTags?: boolean;
  /** The same for all requests of a connection. */
  readonly principal: Principal;
  /** Null: nobody logs in on this listener. */
  readonly login: Login | null;
  /**
   * Set while a produce request is not appended whole, because it waits for a disk or a transaction
   * coordinator, or names many partitions: the requests behind it must not overtake it. Never rejects.
   */
  produceHold: Promise<void> | null;
  /** Set while a large fetch is on its way to its session: later fetches must not overtake it. Never rejects. */
  fetchHold?: Promise<void> | undefined;
  /** See Connection. Absent: the request came in an envelope. */
  appended?(call: NodeCall): void;
  giveBackBytes?(): void;
  push?(call: NodeCall): void;
  /** The call has its reply. */
  answered(call: NodeCall): void;
  /** Takes up no other request for so long. What is asked already is answered. */
  mute(delayMs: number): void;
  /** Ends the connection without an answer. */
  abort(reason: string): void;
  /** Of its principal, once somebody asked; null without an authorizer. */
  permissions: Permissions | null;
  /** Calls `action` once, when the connection has closed. It replaces an earlier action of the same owner. */
  onceClosed(owner: string, action: () => void): void;
}

/** How the client of one connection says who he is. */
export interface Login {
  readonly isAuthenticated: boolean;
  handshake(mechanism: string, version: number): Promise<AnswerOf<typeof saslHandshakeResponse>>;
  authenticate(token: Uint8Array): Promise<AnswerOf<typeof saslAuthenticateResponse>>;
}

/** Writes the body of an answer, when its turn to leave has come. */
export interface Reply {
  writeBody(writer: Writer, call: NodeCall): void;
}

/** What a request says of itself, and what it takes. */
export interface CallHeader {
  readonly api: Api;
  readonly version: number;
  readonly correlationId: number;
  readonly clientId: string | null;
  /** What the request counts for in its connection's budget. */
  readonly frameBytes: number;
}

/** One request of one connection, from its header to its reply. */
export class Call<S extends NodeServices = Services> implements Exchange {
  readonly services: S;
  readonly caller: Caller;
  readonly header: CallHeader;
  /** As of the last sweep. */
  readonly takenUpAt: MonotonicMs;
  /** See RequestMeter; 0 without one. */
  readonly weight: number;
  /** Exactly; 0 when it is not timed. */
  readonly beganAt: number;
  /** See ServedApi. */
  isPipelined = false;
  /** A fetch, and not that of a replica. */
  isOfConsumer = false;
  /** False: somebody still needs the request's bytes when it is answered. */
  isDoneWithBytes = true;
  holdsBytes = true;
  write: "queued" | "appended" | null = null;
  /** Where its frame begins among all bytes of its connection. */
  streamAt = 0;
  /** Set by a handler that waits: answer now with what there is; and: the client is gone, let go. */
  onHurry: (() => void) | null = null;
  onAbandoned: (() => void) | null = null;
  givesWay = false;
  expiry: Expiry | null = null;
  /** What the client is told to wait, in milliseconds. */
  throttleMs = 0;
  #reply: Reply | null = null;

  constructor(services: S, caller: Caller, header: CallHeader) {
    this.services = services;
    this.caller = caller;
    this.header = header;
    this.takenUpAt = services.sweptAt;
    this.weight = services.requestMeter?.weightOf(this) ?? 0;
    this.beganAt = this.weight === 0 ? 0 : services.clock.monotonicMs();
  }

  get api(): Api {
    return this.header.api;
  }

  get version(): number {
    return this.header.version;
  }

  get correlationId(): number {
    return this.header.correlationId;
  }

  get clientId(): string | null {
    return this.header.clientId;
  }

  /** Who asks. */
  get principal(): Principal {
    return this.caller.principal;
  }

  get reply(): Reply | null {
    return this.#reply;
  }

  /** Exactly once, now or later. */
  answer(reply: Reply): void {
    assert(this.#reply === null, "a call answered twice", this.api.name);
    this.#reply = reply;
    this.onHurry = null;
    this.onAbandoned = null;
    this.expiry = null;
    this.caller.answered(this);
  }

  /** The client is over a quota: it is told, and not listened to meanwhile. */
  throttle(delayMs: number): void {
    if (delayMs <= this.throttleMs) return;
    this.throttleMs = delayMs;
    this.caller.mute(delayMs);
  }

  /** The answer, framed. */
  writeAnswer(writer: Writer): void {
    assert(this.#reply !== null, "a call without a reply", this.api.name);
    const { quotas, requestMeter } = this.services;
    if (quotas !== null) this.throttle(quotas.charge(this));
    if (requestMeter !== null) requestMeter.responded(this);
    writer.beginFrame();
    writer.int32(this.correlationId);
    if (responseHeaderVersion(this.api, this.version) > 0) writer.uvarint(0);
    this.#reply.writeBody(writer, this);
    writer.endFrame();
  }
}

/** One API key as ApiVersions lists it. */
export interface ListedApi {
  readonly api: Api;
  /** False: answered when it is asked, but no client is told. Absent: advertised. */
  readonly isAdvertised?: boolean;
  /** In a cluster a broker forwards it to the active controller (KIP-590). */
  readonly isForwarded?: boolean;
}

/** One API key as a listener with these services serves it. */
export interface ServedApi<S extends NodeServices = Services> extends ListedApi {
  /**
   * Later requests of the connection may be taken up before the answer is there. Anything else waits
   * until all before it are answered, and holds up what comes after it.
   */
  readonly isPipelined: boolean;
  /** The handler needs no more than NodeServices. */
  readonly isShared?: boolean;
  /** The body starts at `bodyAt` of the frame's first array. Throws WireError for bad bytes. */
  readonly serve: (call: Call<S>, frame: Frame, bodyAt: number) => void;
}

/** A message as the answer to a call. */
export class MessageReply<F extends Fields> implements Reply {
  readonly #message: Message<F>;
  readonly #value: InputOfFields<F>;

  constructor(message: Message<F>, value: InputOfFields<F>) {
    this.#message = message;
    this.#value = value;
  }

  writeBody(writer: Writer, call: NodeCall): void {
    const { throttleMs } = call;
    const value = throttleMs === 0 ? this.#value : { ...this.#value, throttleTimeMs: throttleMs };
    encodeInto(writer, this.#message, call.version, value);
  }
}

/** What a handler answers: the response without the throttle time, which is the broker's to say. */
export type AnswerOf<M> = Omit<InputOf<M>, "throttleTimeMs">;

type Handler<Q extends Fields, R extends Fields, S extends NodeServices> =
  (request: ValueOfFields<Q>, call: Call<S>) => AnswerOf<Message<R>> | Promise<AnswerOf<Message<R>>>;

/** The queue in which a request waits before it is handled and encoded, or null if it need not wait. */
type QueueOf<Q extends Fields, S extends NodeServices> = (request: ValueOfFields<Q>, call: Call<S>) => Semaphore | null;

/** A handler that controllers can run too: it reads the metadata, and changes it by `store.change`. */
export function sharedApi<Q extends Fields, R extends Fields>(
  api: Api | undefined,
  request: Message<Q>,
  response: Message<R>,
  handle: Handler<Q, R, NodeServices>,
): ServedApi<NodeServices> {
  return { ...declaredApi(api, request, response, handle), isShared: true };
}

/** A broker's handler: a request in, a response out, now or later. */
export function servedApi<Q extends Fields, R extends Fields>(
  api: Api | undefined,
  request: Message<Q>,
  response: Message<R>,
  handle: Handler<Q, R, Services>,
  queueOf?: QueueOf<Q, Services>,
): ServedApi {
  return declaredApi(api, request, response, handle, queueOf);
}

function declaredApi<Q extends Fields, R extends Fields, S extends NodeServices>(
  api: Api | undefined,
  request: Message<Q>,
  response: Message<R>,
  handle: Handler<Q, R, S>,
  queueOf?: QueueOf<Q, S>,
): ServedApi<S> {
  assert(api !== undefined && api.key === request.apiKey, "an API that is not declared", request.name);
  const respondNow = (asked: ValueOfFields<Q>, call: Call<S>): Promise<void> | void => {
    const { access } = call.services;
    const answer = access === null ? handle(asked, call) : access.serve(asked, call, handle);
    const send = (value: AnswerOf<Message<R>>) => {
      tellRefusal(call, value, asked);
      const whole = { ...value, throttleTimeMs: 0 } as unknown as InputOfFields<R>;
      if (!hasMoreElements(whole, ENCODED_AT_ONCE_ELEMENTS_MAX)) return call.answer(new MessageReply(response, whole));
      return encodeReplyInTurns(call, response, whole)
        .then((reply) => call.answer(reply))
        .catch((error: unknown) => failCall(call, error));
    };
    return answer instanceof Promise ? answer.then(send, (error: unknown) => failCall(call, error)) : send(answer);
  };
  const respond = (asked: ValueOfFields<Q>, call: Call<S>): void => {
    const queue = queueOf?.(asked, call) ?? null;
    if (queue === null) return void respondNow(asked, call);
    let isAbandoned = false;
    call.onAbandoned = () => (isAbandoned = true);
    const respondInTurn = async (): Promise<void> => {
      await endOfTick(call.services.clock);
      if (!isAbandoned) await respondNow(asked, call);
    };
    queue.run(respondInTurn).catch((error: unknown) => failCall(call, error));
  };
  return {
    api,
    isPipelined: false,
    serve(call, frame, bodyAt) {
      // Later requests would overtake a pipelined one, and its bytes are only lent.
      const isAtOnce = frame.length <= DECODED_AT_ONCE_BYTES_MAX || call.isPipelined;
      if (isAtOnce) return respond(decodeBody(request, call, frame, bodyAt), call);
      const { bytes, end, start } = joinFrame(frame);
      const steps = decodeInSteps(request, call.version, bytes, start + bodyAt - frame.start, end);
      requestTurn(call.services.clock).finish(steps)
        .then((asked) => respond(asked, call))
        .catch((error: unknown) => failCall(call, error));
    },
  };
}

/** For a large response: encodes it first, and yields meanwhile. */
export async function encodeReplyInTurns<F extends Fields>(
  call: NodeCall,
  message: Message<F>,
  value: InputOfFields<F>,
): Promise<Reply> {
  const { clock, quotas } = call.services;
  // The throttle time is part of the bytes, so it cannot wait until they are sent.
  if (quotas !== null) call.throttle(quotas.charge(call));
  const steps = encodeInSteps(message, call.version, { ...value, throttleTimeMs: call.throttleMs });
  const segments = await requestTurn(clock).finish(steps);
  return { writeBody: (writer) => segments.forEach((segment) => writer.insert(segment)) };
}

/** Takes the arguments of `ServedApi.serve`. Throws WireError. */
export function decodeBody<Q extends Fields>(
  request: Message<Q>,
  call: NodeCall,
  frame: Frame,
  bodyAt: number,
): ValueOfFields<Q> {
  const whole = joinFrame(frame);
  return decode(request, call.version, whole.bytes, whole === frame ? bodyAt : bodyAt - frame.start, whole.end);
}

function tellRefusal({ api, caller, clientId, services }: NodeCall, answer: object, request: object): void {
  const refusal = refusalIn(answer, request);
  if (refusal === null) return;
  const from = { client: clientId, peer: caller.remoteAddress };
  services.logger.info(`${api.name} was refused`, { ...refusal, ...from });
}

/** For what no handler foresaw: the client learns nothing but the end of its connection. */
export function failCall(call: NodeCall, error: unknown): void {
  const { logger } = call.services;
  if (error instanceof WireError) {
    const fields = { peer: call.caller.remoteAddress, reason: error.code };
    logger.warn(`closing a connection: ${error.message}`, fields);
    call.caller.abort(error.message);
    return;
  }
  logger.error(`${call.api.name} request failed: ${describeError(error)}`, {
    version: call.version,
    client: call.clientId,
    peer: call.caller.remoteAddress,
  });
  call.caller.abort("a request failed");
}
