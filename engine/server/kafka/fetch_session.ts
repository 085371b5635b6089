import { assert } from "../../core/base/assert.ts";
import { eachSteps, finishNow } from "../../core/base/steps.ts";
import type { Stepwise } from "../../core/base/steps.ts";
import type { Uuid } from "../../core/base/uuid.ts";
import type { Cancel, Clock } from "../../io/clock.ts";
import type { StateMemory } from "../../io/state_memory.ts";
import type { Random } from "../../io/random.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { TOPIC_NAME_LENGTH_MAX } from "../../core/model/limits.ts";
import type { MonotonicMs } from "../../core/model/offsets.ts";
import type { FetchSource } from "../../storage/partition/leadership.ts";
import type { Partition } from "../../storage/partition/partition.ts";
import {
  FETCHED_AT_ONCE_PARTITIONS_MAX, FETCH_SESSION_IDLE_MS, FETCH_SESSION_PARTITIONS_MAX, FETCH_SESSION_STRAYS_MAX,
  FETCH_SESSION_PARTITION_BYTES,
} from "../net/broker_limits.ts";
import { requestTurn } from "./turns.ts";

/** Session id and epochs of a request (KIP-227). */
export const NO_SESSION = 0;
const FINAL_EPOCH = -1;
const INITIAL_EPOCH = 0;
const EPOCH_MAX = 2 ** 31 - 1;

/** What a client asks of one partition, in the terms of the declared message. */
export interface AskedPartition {
  readonly partition: number;
  readonly currentLeaderEpoch: number;
  readonly fetchOffset: number;
  readonly lastFetchedEpoch: number;
  /** Of a follower's log. */
  readonly logStartOffset?: number;
  readonly partitionMaxBytes: number;
}

/** A topic by name, or by id from version 13 on. */
interface TopicKey {
  readonly topic: string;
  readonly topicId: Uuid;
}

export interface AskedTopic extends TopicKey {
  readonly partitions: readonly AskedPartition[];
}

export interface ForgottenTopic extends TopicKey {
  readonly partitions: readonly number[];
}

/** The part of a request that sessions are about. */
export interface FetchSessionRequest {
  readonly sessionId: number;
  readonly sessionEpoch: number;
  readonly topics: readonly AskedTopic[];
  readonly forgottenTopicsData: readonly ForgottenTopic[];
}

/** One partition of a fetch, with what the client was told last. */
export class FetchPartition implements FetchSource {
  readonly topic: string;
  readonly topicId: Uuid;
  asked: AskedPartition;
  /** -1: nothing was told yet. */
  toldHighWatermark = -1;
  toldLogStartOffset = -1;
  /** While it rests: lets go of the partition that would wake it. */
  unwatch: Cancel | null = null;
  /** That partition. */
  restsOn: Partition | null = null;
  /** Null: of a request without a session, or forgotten. */
  session: FetchSession | null = null;

  constructor(topic: string, topicId: Uuid, asked: AskedPartition) {
    this.topic = topic;
    this.topicId = topicId;
    this.asked = asked;
  }

  get index(): number {
    return this.asked.partition;
  }

  get askedAtMs(): MonotonicMs {
    return this.session?.usedAt ?? (-Infinity as MonotonicMs);
  }
}

/** What one request is to fetch, and what may be left out of its answer. */
export interface FetchContext {
  readonly errorCode: ErrorCode;
  /** For the answer; 0: no session. */
  readonly sessionId: number;
  /** Partitions without news are left out. */
  readonly isIncremental: boolean;
  /** Of an incremental fetch those that may have news. */
  readonly partitions: Iterable<FetchPartition>;
  /** Null: nothing is remembered. */
  readonly session: FetchSession | null;
}

/** Whether the topic exists, and the client may read it. */
export type IsReadable = (topic: TopicKey) => boolean;
const ALWAYS: IsReadable = () => true;

/** A partition that rested has moved, or is gone. */
export type WakeListener = (fetched: FetchPartition, partition: Partition) => void;

/**
 * FetchSession: the partitions that one consumer fetches, remembered so that it names only changes.
 *
 *   order   | a-0 | a-1 | b-0 | b-1 ... |     awake   | b-0 |     the others rest: they are not looked at
 *
 * Most partitions of a large session have no news most of the time. One that was found without any rests
 * until its partition moves, so that a fetch costs what there is to tell, and not what there is.
 *
 * Invariants:
 *  F1  `order` holds exactly the partitions in `byTopic`; those that were answered last stand last
 *  F2  the next request carries `epoch`; after 2^31 - 1 comes 1
 *  F3  each partition is awake, or watches a Partition that has not moved since it was found without news
 *
 * Owner: the cache. Concurrency: a second request while one is parked carries a wrong epoch or comes
 * after it on the same connection.
 */
export class FetchSession {
  readonly id: number;
  readonly usesTopicIds: boolean;
  readonly isOfFollower: boolean;
  readonly createdAt: MonotonicMs;
  usedAt: MonotonicMs;
  epoch = 1;
  readonly #byTopic = new Map<string, Map<number, FetchPartition>>();
  readonly #order = new Set<FetchPartition>();
  readonly #awake = new Set<FetchPartition>();
  readonly #listeners = new Set<WakeListener>();
  #view = "";
  #brokerEpoch = -1;
  #isClosed = false;
  #strayCount = 0;

  constructor(id: number, usesTopicIds: boolean, now: MonotonicMs, isOfFollower = false) {
    this.id = id;
    this.isOfFollower = isOfFollower;
    this.usesTopicIds = usesTopicIds;
    this.createdAt = now;
    this.usedAt = now;
  }

  get size(): number {
    return this.#order.size;
  }

  get partitions(): Iterable<FetchPartition> {
    return this.#order;
  }

  get awakeCount(): number {
    return this.#awake.size;
  }

  /** Those that may have news. */
  get awake(): Iterable<FetchPartition> {
    return this.#awake;
  }

  /**
   * Nothing is to be told of it before `partition` moves. To be called in the tick that found this out.
   * False: the session has ended, and wakes nobody; or it has moved just now, by the very fetch of a follower
   * that has to hear of it.
   */
  rest(fetched: FetchPartition, partition: Partition): boolean {
    if (this.#isClosed || partition.highWatermark !== fetched.toldHighWatermark) return false;
    if (!this.#awake.delete(fetched)) return true;
    fetched.restsOn = partition;
    fetched.unwatch = partition.wait({ onProgress: () => this.#rouse(fetched, partition) });
    return true;
  }

  #rouse(fetched: FetchPartition, partition: Partition): void {
    this.#wake(fetched);
    for (const listener of this.#listeners) listener(fetched, partition);
  }

  /** Hears of those that no longer rest. */
  onWake(listener: WakeListener): Cancel {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /**
   * Who looks otherwise, at another isolation level say, finds other news. And each partition has to hear of
   * a follower that has registered again: under its old epoch it gets into no in-sync set.
   */
  lookAs(view: string, brokerEpoch = -1): void {
    const isOther = view !== this.#view || brokerEpoch !== this.#brokerEpoch;
    if (isOther) for (const fetched of this.#order) this.#wake(fetched);
    this.#brokerEpoch = brokerEpoch;
    this.#view = view;
  }

  /** Nobody asks for it any more. A fetch that is parked hears of all that rests, and watches it itself. */
  close(): Stepwise {
    this.#isClosed = true;
    return eachSteps(this.#order, (fetched) => {
      fetched.session = null;
      if (fetched.restsOn !== null) this.#rouse(fetched, fetched.restsOn);
    });
  }

  #wake(fetched: FetchPartition): void {
    fetched.unwatch?.();
    fetched.unwatch = null;
    fetched.restsOn = null;
    this.#awake.add(fetched);
  }

  put({ topic, topicId, partitions }: AskedTopic, isReadable: IsReadable = ALWAYS): void {
    if (partitions.length === 0) return;
    const key = this.#keyOf(topic, topicId);
    let ofTopic = this.#byTopic.get(key);
    if (ofTopic === undefined) this.#byTopic.set(key, (ofTopic = new Map()));
    const sizeBefore = ofTopic.size;
    for (const asked of partitions) {
      const known = ofTopic.get(asked.partition);
      if (known !== undefined) {
        // A client drops a response that was in flight when the epoch changed.
        if (asked.currentLeaderEpoch !== known.asked.currentLeaderEpoch) known.toldHighWatermark = -1;
        known.asked = asked;
        this.#wake(known);
        continue;
      }
      const partition = new FetchPartition(topic, topicId, asked);
      partition.session = this;
      ofTopic.set(asked.partition, partition);
      this.#order.add(partition);
      this.#awake.add(partition);
    }
    if (ofTopic.size === sizeBefore || isReadable({ topic, topicId })) return;
    this.#strayCount += topic.length > TOPIC_NAME_LENGTH_MAX ? Infinity : ofTopic.size - sizeBefore;
  }

  /** It has been given so much that its client cannot read that it is not worth its memory. */
  get isStray(): boolean {
    return this.#strayCount > FETCH_SESSION_STRAYS_MAX;
  }

  forget({ topic, topicId, partitions }: ForgottenTopic): void {
    const key = this.#keyOf(topic, topicId);
    const ofTopic = this.#byTopic.get(key);
    if (ofTopic === undefined) return;
    for (const index of partitions) {
      const partition = ofTopic.get(index);
      if (partition === undefined) continue;
      ofTopic.delete(index);
      partition.session = null;
      this.#order.delete(partition);
      this.#wake(partition);
      this.#awake.delete(partition);
    }
    if (ofTopic.size === 0) this.#byTopic.delete(key);
  }

  /** Partitions that were answered go to the end, so that the others come first next time (F1). */
  rotate(partition: FetchPartition): void {
    // A request that came in between may have forgotten it.
    if (this.#order.delete(partition)) this.#order.add(partition);
    if (this.#awake.delete(partition)) this.#awake.add(partition);
  }

  nextEpoch(): void {
    this.epoch = this.epoch >= EPOCH_MAX ? 1 : this.epoch + 1;
  }

  #keyOf(topic: string, topicId: Uuid): string {
    return this.usesTopicIds ? topicId : topic;
  }
}

/**
 * All fetch sessions of a broker, the least recently used first. A full cache gives up a session that
 * was idle for two minutes, or an old one with fewer partitions than the new one; else the client gets
 * no session, which is always legal: it names everything each time. A follower displaces consumers, and is
 * displaced by none: replication must not depend on how many clients there are.
 */
export class FetchSessionCache {
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #sessions = new Map<number, FetchSession>();
  #slots: number;
  #partitionCount = 0;
  readonly #memory: StateMemory | null;
  readonly #untrack: Cancel | undefined;

  constructor(slots: number, clock: Clock, random: Random, memory: StateMemory | null = null) {
    this.#slots = slots;
    this.#clock = clock;
    this.#random = random;
    this.#memory = memory;
    this.#untrack = memory?.track("fetch_sessions", () => FETCH_SESSION_PARTITION_BYTES * this.#partitionCount);
  }

  get #partitionsMax(): number {
    const bytes = this.#memory?.limits.bytesOf("fetch_sessions") ?? Infinity;
    return Math.min(FETCH_SESSION_PARTITIONS_MAX, bytes / FETCH_SESSION_PARTITION_BYTES);
  }

  get size(): number {
    return this.#sessions.size;
  }

  get partitionCount(): number {
    return this.#partitionCount;
  }

  /**
   * Updates or makes the session that the request speaks of, and says what to fetch. From version 13 on
   * topics are named by id.
   */
  open(
    request: FetchSessionRequest,
    usesTopicIds: boolean,
    isOfFollower = false,
    isReadable = ALWAYS,
    draft?: FetchSession,
  ): FetchContext {
    const { sessionId, sessionEpoch } = request;
    if (sessionEpoch === FINAL_EPOCH || sessionEpoch === INITIAL_EPOCH) {
      if (sessionId !== NO_SESSION) this.#remove(sessionId);
      const isWanted = sessionEpoch === INITIAL_EPOCH;
      const session = isWanted ? this.#create(request, usesTopicIds, isOfFollower, isReadable, draft) : null;
      if (session === null) return contextOf(NO_SESSION, false, partitionsOf(request), null);
      return contextOf(session.id, false, session.partitions, session);
    }
    const session = this.#sessions.get(sessionId);
    if (session === undefined) return failed(ErrorCode.FETCH_SESSION_ID_NOT_FOUND);
    if (session.usesTopicIds !== usesTopicIds) {
      return failed(ErrorCode.FETCH_SESSION_TOPIC_ID_ERROR);
    }
    if (session.epoch !== sessionEpoch) return failed(ErrorCode.INVALID_FETCH_SESSION_EPOCH);
    if (draft !== session) {
      for (const topic of request.forgottenTopicsData) this.#forget(session, topic);
      for (const topic of request.topics) this.#put(session, topic, isReadable);
    }
    this.#use(session);
    if (!this.#keepWithinLimits(session)) return failed(ErrorCode.FETCH_SESSION_ID_NOT_FOUND);
    if (session.size === 0) {
      this.#remove(session.id);
      return contextOf(NO_SESSION, false, [], null);
    }
    return contextOf(session.id, true, session.awake, session);
  }

  /**
   * The long part of `open`, in steps. A new session counts for nothing here until `open` takes it. One that exists is
   * changed in place, which is safe if the request gets no further: its client then opens another.
   */
  *draft(
    request: FetchSessionRequest,
    usesTopicIds: boolean,
    isOfFollower: boolean,
    isReadable: IsReadable,
  ): Generator<void, FetchSession | undefined, undefined> {
    if (request.sessionEpoch !== INITIAL_EPOCH) {
      const known = this.#sessions.get(request.sessionId);
      if (known?.epoch !== request.sessionEpoch || known.usesTopicIds !== usesTopicIds) return undefined;
      for (const steps = this.#change(known, request, isReadable); steps.next().done !== true;) {
        if (!this.#keepWithinLimits(known)) return undefined;
        yield;
        if (this.#sessions.get(known.id) !== known || known.epoch !== request.sessionEpoch) return undefined;
      }
      return known;
    }
    const session = new FetchSession(this.#freeId(), usesTopicIds, this.#clock.monotonicMs(), isOfFollower);
    for (const topic of request.topics) {
      session.put(topic, isReadable);
      yield;
    }
    return session;
  }

  #freeId(): number {
    let id: number;
    do id = 1 + this.#random.below(EPOCH_MAX - 1);
    while (this.#sessions.has(id));
    return id;
  }

  /** Returns false if the session had to go. Its client begins anew, and names everything each time. */
  #keepWithinLimits(session: FetchSession): boolean {
    if (session.isOfFollower && this.#partitionCount > this.#partitionsMax) this.#displaceConsumers(0, 0);
    if (this.#partitionCount <= this.#partitionsMax && !session.isStray) return true;
    this.#evict(session.id);
    return false;
  }

  *#change(session: FetchSession, request: FetchSessionRequest, isReadable: IsReadable): Stepwise {
    for (const topic of request.forgottenTopicsData) yield this.#forget(session, topic);
    for (const topic of request.topics) yield this.#put(session, topic, isReadable);
  }

  #forget(session: FetchSession, topic: ForgottenTopic): void {
    this.#partitionCount -= session.size;
    session.forget(topic);
    this.#partitionCount += session.size;
  }

  #put(session: FetchSession, topic: AskedTopic, isReadable: IsReadable): void {
    this.#partitionCount -= session.size;
    session.put(topic, isReadable);
    this.#partitionCount += session.size;
  }

  #use(session: FetchSession): void {
    session.nextEpoch();
    session.usedAt = this.#clock.monotonicMs();
    this.#sessions.delete(session.id);
    this.#sessions.set(session.id, session);
  }

  #create(
    request: FetchSessionRequest,
    usesTopicIds: boolean,
    isOfFollower: boolean,
    isReadable: IsReadable,
    draft: FetchSession | undefined,
  ): FetchSession | null {
    const wanted = request.topics.reduce((sum, topic) => sum + topic.partitions.length, 0);
    if (wanted === 0 || this.#slots === 0) return null;
    if (isOfFollower) this.#displaceConsumers(1, wanted);
    if (this.#partitionCount + wanted > this.#partitionsMax) return null;
    const now = this.#clock.monotonicMs();
    if (this.#sessions.size >= this.#slots && !this.#makeRoom(wanted, now)) return null;
    const session = draft ?? new FetchSession(this.#freeId(), usesTopicIds, now, isOfFollower);
    if (draft === undefined) for (const topic of request.topics) session.put(topic, isReadable);
    if (session.isStray || this.#sessions.has(session.id)) return null;
    this.#sessions.set(session.id, session);
    this.#partitionCount += session.size;
    return session;
  }

  /** The least recently used first, until so many more sessions and partitions fit. */
  #displaceConsumers(sessions: number, partitions: number): void {
    for (const { id, isOfFollower } of this.#sessions.values()) {
      const hasSlot = this.#sessions.size + sessions <= this.#slots;
      if (hasSlot && this.#partitionCount + partitions <= this.#partitionsMax) return;
      if (!isOfFollower) this.#evict(id);
    }
  }

  #makeRoom(wanted: number, now: MonotonicMs): boolean {
    const oldest = this.#sessions.values().next().value;
    assert(oldest !== undefined, "a full cache without sessions");
    if (now - oldest.usedAt > FETCH_SESSION_IDLE_MS) {
      this.#evict(oldest.id);
      return true;
    }
    let smallest: FetchSession | null = null;
    for (const session of this.#sessions.values()) {
      const isYoung = now - session.createdAt <= FETCH_SESSION_IDLE_MS;
      if (isYoung || session.isOfFollower || session.size >= wanted) continue;
      if (smallest === null || session.size < smallest.size) smallest = session;
    }
    if (smallest === null) return false;
    this.#evict(smallest.id);
    return true;
  }

  #evict(id: number): void {
    if (this.#memory !== null) this.#memory.dropped.fetch_sessions++;
    this.#remove(id);
  }

  #remove(id: number): void {
    const session = this.#sessions.get(id);
    if (session === undefined) return;
    this.#sessions.delete(id);
    this.#partitionCount -= session.size;
    if (session.size <= FETCHED_AT_ONCE_PARTITIONS_MAX) finishNow(session.close());
    else void requestTurn(this.#clock).finish(session.close());
  }

  /** The broker stops: nothing of it is to hang on partitions that go on. */
  close(): void {
    for (const id of [...this.#sessions.keys()]) this.#remove(id);
    this.#untrack?.();
  }
}

function partitionsOf(request: FetchSessionRequest): FetchPartition[] {
  const partitions: FetchPartition[] = [];
  for (const { topic, topicId, partitions: asked } of request.topics) {
    for (const one of asked) partitions.push(new FetchPartition(topic, topicId, one));
  }
  return partitions;
}

function contextOf(
  sessionId: number,
  isIncremental: boolean,
  partitions: Iterable<FetchPartition>,
  session: FetchSession | null,
): FetchContext {
  return { errorCode: ErrorCode.NONE, sessionId, isIncremental, partitions, session };
}

function failed(errorCode: ErrorCode): FetchContext {
  return { errorCode, sessionId: NO_SESSION, isIncremental: false, partitions: [], session: null };
}
