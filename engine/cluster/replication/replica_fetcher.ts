import { assert } from "../../core/base/assert.ts";
import { probe } from "../../core/base/probes.ts";
import type { Uuid } from "../../core/base/uuid.ts";
import type { Client } from "../client/client.ts";
import { ConnectionLost } from "../client/connection_lost.ts";
import { nextBackoffMs, within } from "../../io/async/wait.ts";
import { Lifetime } from "../../io/async/lifetime.ts";
import { ErrorCode, errorName } from "../../core/model/error_code.ts";
import { DiskFault, KafkaError } from "../../core/model/errors.ts";
import { NO_EPOCH } from "../../core/model/offsets.ts";
import type { LeaderEpoch, MonotonicMs, Offset } from "../../core/model/offsets.ts";
import type { Problem } from "../../core/model/problem.ts";
import { fetchRequest, fetchResponse } from "../../core/wire/api/01_fetch.ts";
import {
  EARLIEST,
  EARLIEST_LOCAL,
  LATEST,
  listOffsetsRequest,
  listOffsetsResponse,
} from "../../core/wire/api/02_list_offsets.ts";
import {
  offsetForLeaderEpochRequest,
  offsetForLeaderEpochResponse,
} from "../../core/wire/api/23_offset_for_leader_epoch.ts";
import type { ValueOf } from "../../core/wire/schema.ts";
import { copiedSpans, damageText } from "./batch_order.ts";
import { FetchConnection } from "./fetch_connection.ts";
import type { ConnectionOptions } from "./fetch_connection.ts";
import { FetchOutage } from "./fetch_outage.ts";
import { FetchSessionClient } from "./fetch_session_client.ts";
import type { FetchPosition } from "./fetch_session_client.ts";
import { NO_SCANS, scanFetched } from "./fetched_scans.ts";
import type { FetchedScans } from "./fetched_scans.ts";
import { onceWritten } from "./followed_partition.ts";
import type { FollowedPartition } from "./followed_partition.ts";
import { truncationOffset, rangeStep } from "./log_truncation.ts";
import { standstillOf } from "./standstill.ts";
import type { Cause, Standstill, StandstillReport, WatchedReplica } from "./standstill.ts";

/** replica.fetch.* and related configs. */
export interface FetcherSettings {
  readonly waitMsMax: number;
  readonly minBytes: number;
  readonly responseBytesMax: number;
  readonly partitionBytesMax: number;
  readonly backoffMs: number;
  /** What one leader may stream before it is durable here. Null: this node only fetches. */
  readonly streamWindowBytes: number | null;
  /** Overrides SYNC_WAIT_MS_MAX. */
  readonly syncWaitMsMax?: number;
}

export interface FetcherOptions extends ConnectionOptions {
  readonly settings: FetcherSettings;
  readonly nodeId: number;
  /** The epoch of this broker's registration. A replica that fetches with a stale one cannot join the ISR. */
  readonly brokerEpoch: () => number;
  /** Called when nothing is in flight for the partition, so that another connection may take it over. */
  readonly took?: (partition: FollowedPartition) => void;
}

type TopicResponse = ValueOf<typeof fetchResponse>["responses"][number];
type PartitionResponse = TopicResponse["partitions"][number];

interface Followed extends WatchedReplica {
  readonly leaderEpoch: LeaderEpoch;
  readonly key: string;
  /** The last requested position. The object is reused while the position is unchanged. */
  position: FetchPosition | null;
  /** The earliest time of the next fetch after a failure. */
  notBeforeMs: MonotonicMs;
  /** The last backoff; 0 after a successful response. */
  backoffMs: number;
  /** When to log the next warning about rejected fetches; null after a successful response. */
  warnAtMs: MonotonicMs | null;
  standstill: Standstill | null;
  busySinceMs: number | null;
}

/** The first version of Fetch that carries the broker epoch. */
const EPOCH_SINCE = 15;
/** After this time the other partitions continue, and the slow one rejoins when its fsync completes. */
const SYNC_WAIT_MS_MAX = 50;
/** How long a fetch without such a partition may be parked, if `#nudge` may not be able to end it. */
const PARTIAL_WAIT_MS_MAX = 20;
/**
 * Doubled after each failure, up to replica.fetch.backoff.ms. Usually the leader has just learned of its election a
 * moment later than this node, and producers wait meanwhile.
 */
const BACKOFF_MS_FIRST = 5;
/** Errors that end sooner are normal during a leader election. */
const WARN_AFTER_MS = 5_000;
const WARN_AGAIN_MS = 60_000;
/** How often idle partitions are examined for local changes, such as retention or a closed log. */
const SWEEP_MS = 1_000;
/** With more partitions than this, a round of sweeps examines them all. */
const SWEEP_PARTITIONS_MAX = 1_000;
/** A leader learns of its election sooner, so a peer that denies it for this long may be another broker. */
const WRONG_PEER_MS = 5_000;
const WRONG_PEER_ERRORS: ReadonlySet<number> = new Set([
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.UNKNOWN_LEADER_EPOCH,
  ErrorCode.UNKNOWN_TOPIC_ID,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
]);
const NO_RECORDS = new Uint8Array(0);
const FETCH = { request: fetchRequest, response: fetchResponse };
export const TRUNCATION_MESSAGE = "truncated records that the leader does not have";

/**
 * ReplicaFetcher: follows one leader in some of its partitions, with one request at a time.
 *
 *   wanted positions -> Fetch (session) -> records: append, and fsync if the leader counts this replica
 *                                      `-> divergence, out of range: truncate or restart the log, then retry
 *
 * Invariants:
 *  F1  an offset is fetched only when everything below it is as durable as the leader assumes
 *  F2  a response counts only for the leader epoch and the offset of its request
 *  F3  a partition that was added, was in a response or has ended its work is examined before the next fetch
 *
 * Owner: LeaderConnections, which assigns the partitions. Errors: none; failures are logged and retried.
 */
export class ReplicaFetcher {
  readonly #options: FetcherOptions;
  readonly #followed = new Map<FollowedPartition, Followed>();
  readonly #byKey = new Map<string, Followed>();
  readonly #session = new FetchSessionClient();
  /** F3. The cost of a round depends on this set, not on the number of idle partitions. */
  #changed = new Set<Followed>();
  /** None of these is due before `#retryAtMs`. */
  readonly #postponed = new Set<Followed>();
  #retryAtMs = Infinity;
  #busyCount = 0;
  #sweepAtMs = -Infinity;
  #unswept: Iterator<Followed> = this.#followed.values();
  readonly #connection: FetchConnection;
  /** The connection to which the session belongs. */
  #sessionClient: Client | null = null;
  #wake: (() => void) | null = null;
  readonly #lifetime: Lifetime;
  #isRunning = false;
  #isStreamOffered = false;
  /** When the peer last served a partition, or an attempt to replace it began. */
  #trustedAtMs = -Infinity;
  /** The last backoff; 0 after a successful response. */
  #backoffMs = 0;
  #outage: FetchOutage | null = null;

  constructor(options: FetcherOptions) {
    this.#lifetime = new Lifetime(options.clock);
    this.#options = options;
    this.#connection = new FetchConnection(options);
  }

  get isIdle(): boolean {
    return this.#followed.size === 0;
  }

  get isWorking(): boolean {
    return this.#connection.isWorking;
  }

  /** According to the leader's last response. */
  get isStreamOffered(): boolean {
    return this.#isStreamOffered;
  }

  get problem(): Problem | null {
    return this.#outage?.problem(this.#options.leaderId) ?? null;
  }

  reportStandstills(report: StandstillReport): void {
    for (const followed of this.#followed.values()) report.add(followed);
  }

  open(): void {
    this.#connection.open();
  }

  follow(partition: FollowedPartition): void {
    const notBeforeMs = -Infinity as MonotonicMs;
    const { leaderEpoch } = partition;
    const key = keyOf(partition.topicId, partition.index);
    const followed: Followed = {
      partition,
      leaderEpoch,
      key,
      position: null,
      notBeforeMs,
      backoffMs: 0,
      warnAtMs: null,
      standstill: null,
      busySinceMs: null,
    };
    this.#followed.set(partition, followed);
    this.#byKey.set(key, followed);
    this.#changed.add(followed);
    this.#resume();
  }

  forget(partition: FollowedPartition): void {
    const followed = this.#followed.get(partition);
    if (followed === undefined) return;
    this.#followed.delete(partition);
    this.#changed.delete(followed);
    this.#postponed.delete(followed);
    if (this.#byKey.get(followed.key) !== followed) return;
    this.#byKey.delete(followed.key);
    this.#session.remove(followed.key);
  }

  stop(): void {
    this.#lifetime.stop();
    this.#options.lostLeaders.remove(this.#options.leaderId);
    this.#followed.clear();
    this.#byKey.clear();
    this.#connection.stop();
    this.#resume();
  }

  /** Another connection to the leader has failed. */
  verifyConnection(): void {
    this.#connection.verify();
  }

  #resume(): void {
    this.#wake?.();
    if (this.#isRunning || this.#lifetime.isStopped) return;
    this.#isRunning = true;
    void this.#run();
  }

  async #run(): Promise<void> {
    while (!this.#lifetime.isStopped && this.#followed.size > 0) {
      const { client } = this.#connection;
      if (client !== this.#sessionClient) this.#session.reset();
      this.#sessionClient = client;
      const dueMs = this.#updateSession();
      if (this.#session.isEmpty) {
        await this.#pause(dueMs);
        continue;
      }
      try {
        // Loop again after connecting, because more partitions may be ready by then.
        if (client === null) await this.#connection.connect();
        else await this.#fetch(client, dueMs);
      } catch (error) {
        if (!(error instanceof ConnectionLost || error instanceof KafkaError)) throw error;
        const isReplaced = this.#connection.client !== null && this.#connection.client !== client;
        if (isReplaced) continue;
        this.#lost(error);
        await this.#pause(this.#backoffMs);
      }
    }
    this.#isRunning = false;
    this.#outage = null;
  }

  /** Returns the time until the first postponed partition is due. */
  #updateSession(): number {
    const nowMs = this.#options.clock.monotonicMs();
    const isSweep = this.#session.isNew || nowMs >= this.#sweepAtMs;
    if (isSweep) this.#sweepAtMs = nowMs + SWEEP_MS;
    if (isSweep || nowMs >= this.#retryAtMs) {
      for (const followed of this.#postponed) this.#changed.add(followed);
      this.#postponed.clear();
      this.#retryAtMs = Infinity;
    }
    const isWhole = this.#session.isNew || (isSweep && this.#followed.size <= SWEEP_PARTITIONS_MAX);
    if (isSweep && !isWhole) this.#sweepSome();
    const changed = this.#changed;
    this.#changed = new Set();
    for (const followed of isWhole ? this.#followed.values() : changed) {
      if (this.#byKey.get(followed.key) !== followed) continue;
      if (this.#prepare(followed, nowMs)) this.#session.put(this.#position(followed));
      else this.#session.remove(followed.key);
    }
    return this.#retryAtMs - nowMs;
  }

  #sweepSome(): void {
    for (let count = 0; count < SWEEP_PARTITIONS_MAX; count++) {
      const next = this.#unswept.next();
      if (next.done === true) this.#unswept = this.#followed.values();
      else this.#changed.add(next.value);
    }
  }

  /** Whether the partition may be fetched now. If not, arranges for it to be examined again. */
  #prepare(followed: Followed, nowMs: MonotonicMs): boolean {
    if (followed.busySinceMs !== null) return false;
    const { leaderEpoch, notBeforeMs, partition } = followed;
    // A truncation, even one for the previous leader, closes the log only temporarily, so retry later.
    if (notBeforeMs <= nowMs && !partition.isFollowing(leaderEpoch)) this.#postpone(followed);
    if (followed.notBeforeMs > nowMs) {
      this.#postponed.add(followed);
      this.#retryAtMs = Math.min(this.#retryAtMs, followed.notBeforeMs);
      return false;
    }
    const pendingWrites = partition.pendingWrites(); // F1
    if (pendingWrites !== null) {
      void this.#whileBusy(followed, pendingWrites);
      return false;
    }
    if (!partition.isBehind) return true;
    // A lagging replica skips fsyncs only until the metadata puts it in the ISR, which no response announces.
    this.#changed.add(followed);
    // A session's response omits a partition for which the leader sends nothing.
    if (followed.standstill?.offset !== partition.logEndOffset) this.#note(followed, "withheld");
    return true;
  }

  /** Sleeps for `ms`, or until a partition changes. */
  #pause(ms: number): Promise<void> {
    this.#wake = () => this.#lifetime.wake();
    return this.#lifetime.sleep(ms);
  }

  #lost(error: Error): void {
    const { clock, leaderId, logger, lostLeaders } = this.#options;
    if (!this.#lifetime.isStopped) {
      if (this.#backoffMs === 0 && error instanceof ConnectionLost) lostLeaders.add(leaderId);
      const isNews = (this.#outage ??= new FetchOutage(clock)).note(error.message);
      if (isNews) logger.warn("cannot fetch from a leader", { leaderId, reason: error.message });
    }
    this.#backoffMs = this.#longer(this.#backoffMs);
    this.#connection.close();
  }

  async #fetch(client: Client, dueMs: number): Promise<void> {
    const { asked, forgotten, sessionEpoch, sessionId } = this.#session.next();
    const { settings } = this.#options;
    const { replicaId, replicaState } = this.#identity(client);
    // Only a Millrace leader offers streams.
    const rejoinMs = this.#busyCount > 0 && !this.#isStreamOffered ? PARTIAL_WAIT_MS_MAX : Infinity;
    this.#wake = this.#nudge;
    const response = await client.call(FETCH, {
      replicaId,
      replicaState,
      maxWaitMs: Math.min(settings.waitMsMax, Math.ceil(dueMs), rejoinMs),
      minBytes: settings.minBytes,
      maxBytes: settings.responseBytesMax,
      sessionId,
      sessionEpoch,
      topics: byTopic(asked, (position) => position),
      forgottenTopicsData: byTopic(forgotten, ({ partition }) => partition),
    });
    this.#wake = null;
    if (response.errorCode !== ErrorCode.NONE) {
      // The leader has dropped the session: the next request begins a new one.
      if (sessionId !== 0) return this.#session.reset();
      const errorCode = response.errorCode as ErrorCode;
      throw new KafkaError(errorCode, `the leader responds to fetches with ${errorName(errorCode)}`);
    }
    this.#backoffMs = 0;
    this.#outage = null;
    this.#isStreamOffered = response.offersStream;
    this.#session.responded(response.sessionId);
    const fetched = recordsOf(response.responses);
    const scanning = this.#scan(fetched);
    const scans = scanning === null ? NO_SCANS : await scanning; // before F2 is checked
    const syncs: Promise<void>[] = [];
    const takers: FollowedPartition[] = [];
    for (const { partitions, topicId } of response.responses) {
      for (const part of partitions) {
        const followed = this.#byKey.get(keyOf(topicId, part.partitionIndex));
        if (followed !== undefined) this.#changed.add(followed);
        if (followed === undefined || !this.#isCurrent(followed)) continue; // F2
        if (part.records !== null && part.records.length > 0) {
          this.#moveToEnd(followed);
          takers.push(followed.partition);
        }
        const sync = this.#take(followed, part, scans);
        if (sync !== null) syncs.push(this.#whileBusy(followed, sync));
        else if (followed.backoffMs === 0) this.#took(followed);
      }
    }
    if (fetched.length > 0) onceWritten(takers, () => client.giveBack(fetched[0]!));
    const { syncWaitMsMax = SYNC_WAIT_MS_MAX } = this.#options.settings;
    if (syncs.length > 0) await within(this.#options.clock, syncWaitMsMax, Promise.all(syncs));
  }

  /** Any partition's disk will do, because a scan does no file I/O. */
  #scan(fetched: readonly Uint8Array[]): Promise<FetchedScans> | null {
    const [partition] = this.#followed.keys();
    return partition === undefined ? null : scanFetched(partition.disk, fetched);
  }

  /** A leader fills its response in the order of a full request, so the others come first next time. */
  #moveToEnd(followed: Followed): void {
    this.#followed.delete(followed.partition);
    this.#followed.set(followed.partition, followed);
  }

  #identity(client: Client) {
    const { brokerEpoch, nodeId } = this.#options;
    return client.versionOf(fetchRequest) < EPOCH_SINCE
      ? { replicaId: nodeId, replicaState: undefined }
      : { replicaId: undefined, replicaState: { replicaId: nodeId, replicaEpoch: brokerEpoch() } };
  }

  /**
   * Called when a partition becomes ready that the in-flight fetch lacks. An empty fetch after it makes a Millrace
   * leader respond to both at once. Apache Kafka keeps the first one parked, as for its own followers.
   */
  readonly #nudge = (): void => {
    this.#wake = null;
    const nothing = { maxWaitMs: 0, minBytes: 0, topics: [], forgottenTopicsData: [] };
    const { client } = this.#connection;
    // If it fails, so does the request before it.
    client?.call(FETCH, { ...this.#identity(client), ...nothing }).catch(() => {});
  };

  #position(followed: Followed): FetchPosition {
    const { key, leaderEpoch, partition, position } = followed;
    assert(followed.busySinceMs === null, "a fetch during a truncation or an fsync", key); // F1
    const isThere =
      position !== null &&
      position.fetchOffset === partition.logEndOffset &&
      position.lastFetchedEpoch === lastEpochOf(partition) &&
      position.logStartOffset === partition.logStartOffset;
    if (isThere) return position;
    followed.position = {
      key,
      topicId: partition.topicId,
      partition: partition.index,
      currentLeaderEpoch: leaderEpoch,
      fetchOffset: partition.logEndOffset,
      lastFetchedEpoch: lastEpochOf(partition),
      logStartOffset: partition.logStartOffset,
      partitionMaxBytes: this.#options.settings.partitionBytesMax,
    };
    return followed.position;
  }

  #isCurrent({ leaderEpoch, partition, position }: Followed): boolean {
    return partition.isFollowing(leaderEpoch) && partition.logEndOffset === position?.fetchOffset;
  }

  /** Returns the work that must finish before the partition's next fetch, or null. */
  #take(followed: Followed, response: PartitionResponse, scans: FetchedScans): Promise<void> | null {
    const { partition } = followed;
    const { divergingEpoch, errorCode } = response;
    if (errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) return this.#findRange(followed);
    if (errorCode === ErrorCode.OFFSET_MOVED_TO_TIERED_STORAGE) return this.#beginFromRemote(followed);
    if (errorCode === ErrorCode.CORRUPT_MESSAGE) {
      this.#failed(followed, new KafkaError(errorCode, damageText(partition.logEndOffset)));
      return null;
    }
    if (errorCode !== ErrorCode.NONE) {
      this.#refused(followed, errorName(errorCode as ErrorCode));
      if (WRONG_PEER_ERRORS.has(errorCode)) this.#doubtPeer(followed.standstill!);
      return null;
    }
    this.#trustedAtMs = this.#options.clock.monotonicMs();
    try {
      if (response.mustStartOver) return this.#startOver(partition, response.logStartOffset as Offset);
      if (divergingEpoch.epoch >= 0 || divergingEpoch.endOffset >= 0) {
        const { endOffset, epoch } = divergingEpoch;
        const end = { epoch: epoch as LeaderEpoch, endOffset: endOffset as Offset };
        const offset = truncationOffset(partition, end);
        // The same fetch would get the same response, at once.
        if (offset >= partition.logEndOffset) this.#refused(followed, `a diverging epoch ${epoch}`);
        return this.#truncate(partition, offset, response.logStartOffset as Offset);
      }
      // A write can fail after `take`, which moves the log's end back to here.
      if ((response.records?.length ?? 0) > 0) this.#note(followed, "failed", "the write fails");
      else if (response.highWatermark > partition.logEndOffset) this.#note(followed, "withheld");
      else followed.standstill = null;
      const work = takeFetched(partition, response, scans);
      followed.backoffMs = 0;
      followed.warnAtMs = null;
      return work;
    } catch (error) {
      this.#failed(followed, error);
      return null;
    }
  }

  /** A stale name can lead to another broker, and Apache Kafka's brokers do not say who they are. */
  #doubtPeer({ sinceMs }: Standstill): void {
    const nowMs = this.#options.clock.monotonicMs();
    if (nowMs - Math.max(sinceMs, this.#trustedAtMs) < WRONG_PEER_MS) return;
    this.#trustedAtMs = nowMs;
    this.#connection.replace();
  }

  async #startOver(partition: FollowedPartition, leaderStart: Offset): Promise<void> {
    const { index, logEndOffset: offset, topic } = partition;
    probe("follower has missed a purge");
    await partition.beginAnew(leaderStart);
    const { leaderId, logger } = this.#options;
    const text = "the replica is copied again: compaction has removed tombstones or markers that it lacks";
    logger.info(text, { topic, partition: index, leaderId, offset });
  }

  /** Handles OFFSET_OUT_OF_RANGE by looking up the leader's start and end offsets. */
  async #findRange(followed: Followed): Promise<void> {
    const { leaderEpoch, partition } = followed;
    const leaderStart = await this.#leaderOffset(partition, leaderEpoch, EARLIEST);
    const leaderEnd = await this.#leaderOffset(partition, leaderEpoch, LATEST);
    if (!partition.isFollowing(leaderEpoch)) return;
    // An epoch above the leader's is damage in the last batch, where recovery cannot detect it.
    const unreal = partition.epochs.entries.find(({ epoch }) => epoch > leaderEpoch);
    if (unreal !== undefined) return this.#truncate(partition, unreal.startOffset, leaderStart);
    switch (rangeStep(partition.logEndOffset, leaderStart, leaderEnd)) {
      case "truncate":
        return this.#truncate(partition, leaderEnd, leaderStart);
      case "begin anew":
        return partition.beginAnew(leaderStart);
      case "ask again":
        return this.#refused(followed, errorName(ErrorCode.OFFSET_OUT_OF_RANGE));
    }
  }

  async #beginFromRemote({ leaderEpoch, partition }: Followed): Promise<void> {
    const logStartOffset = await this.#leaderOffset(partition, leaderEpoch, EARLIEST);
    const localStartOffset = await this.#leaderOffset(partition, leaderEpoch, EARLIEST_LOCAL);
    if (!partition.isFollowing(leaderEpoch)) return;
    if (logStartOffset >= localStartOffset) return partition.beginAnew(logStartOffset);
    const endOfEpoch = (epoch: LeaderEpoch): Promise<Offset> => this.#endOfEpoch(partition, epoch);
    await partition.beginFromRemote({ logStartOffset, localStartOffset, endOfEpoch });
    const fields = { topic: partition.topic, partition: partition.index, offset: partition.logEndOffset };
    this.#options.logger.info("replica starts after the records in remote storage", fields);
  }

  async #endOfEpoch({ index, leaderEpoch, topic }: FollowedPartition, epoch: LeaderEpoch): Promise<Offset> {
    const { client } = this.#connection;
    if (client === null) throw new ConnectionLost("the leader is gone");
    const partitions = [{ partition: index, currentLeaderEpoch: leaderEpoch, leaderEpoch: epoch }];
    const call = { request: offsetForLeaderEpochRequest, response: offsetForLeaderEpochResponse };
    const request = { replicaId: this.#options.nodeId, topics: [{ topic, partitions }] };
    const found = (await client.call(call, request)).topics[0]!.partitions[0]!;
    if (found.errorCode !== ErrorCode.NONE) {
      throw new KafkaError(found.errorCode as ErrorCode, `the leader returns no epochs of ${topic}-${index}`);
    }
    return (found.leaderEpoch === epoch ? found.endOffset : -1) as Offset;
  }

  async #truncate(partition: FollowedPartition, offset: Offset, leaderStart: Offset): Promise<void> {
    const { index, logEndOffset, topic } = partition;
    await partition.truncate(offset, leaderStart);
    if (offset >= logEndOffset) return;
    const { leaderId, logger } = this.#options;
    logger.info(TRUNCATION_MESSAGE, { topic, partition: index, leaderId, from: offset, to: logEndOffset });
  }

  async #leaderOffset(
    { index, topic }: FollowedPartition,
    leaderEpoch: LeaderEpoch,
    timestamp: number,
  ): Promise<Offset> {
    const { client } = this.#connection;
    if (client === null) throw new ConnectionLost("the leader is gone");
    const partitions = [{ partitionIndex: index, currentLeaderEpoch: leaderEpoch, timestamp }];
    const response = await client.call(
      { request: listOffsetsRequest, response: listOffsetsResponse },
      { replicaId: this.#options.nodeId, isolationLevel: 0, topics: [{ name: topic, partitions }] },
    );
    const { errorCode, offset } = response.topics[0]!.partitions[0]!;
    if (errorCode !== ErrorCode.NONE) {
      throw new KafkaError(errorCode as ErrorCode, `the leader returns no offsets for ${topic}-${index}`);
    }
    return offset as Offset;
  }

  async #whileBusy(followed: Followed, work: Promise<void>): Promise<void> {
    followed.busySinceMs = this.#options.clock.monotonicMs();
    this.#busyCount++;
    try {
      await work;
      this.#took(followed);
    } catch (error) {
      this.#failed(followed, error);
    } finally {
      followed.busySinceMs = null;
      this.#busyCount--;
      if (this.#has(followed)) this.#changed.add(followed);
      this.#wake?.();
    }
  }

  #has(followed: Followed): boolean {
    return this.#followed.get(followed.partition) === followed;
  }

  #took(followed: Followed): void {
    if (this.#has(followed)) this.#options.took?.(followed.partition);
  }

  #failed(followed: Followed, error: unknown): void {
    const isExpected = error instanceof KafkaError || error instanceof ConnectionLost || error instanceof DiskFault;
    if (!isExpected) throw error;
    const { index: partition, topic } = followed.partition;
    const { leaderId, logger } = this.#options;
    const fields = { topic, partition, leaderId, reason: error.message };
    if (!this.#lifetime.isStopped) logger.warn("a partition could not be replicated", fields);
    this.#note(followed, "failed", error.message);
    followed.backoffMs = this.#options.settings.backoffMs; // this error will not clear quickly
    this.#postpone(followed);
  }

  #refused(followed: Followed, response: string): void {
    const { clock, leaderId, logger } = this.#options;
    const nowMs = clock.monotonicMs();
    this.#note(followed, "refused", response);
    this.#postpone(followed);
    followed.warnAtMs ??= (nowMs + WARN_AFTER_MS) as MonotonicMs;
    if (nowMs < followed.warnAtMs) return;
    followed.warnAtMs = (nowMs + WARN_AGAIN_MS) as MonotonicMs;
    const { index: partition, logEndOffset: offset, topic } = followed.partition;
    logger.warn("replica fetches keep failing", { topic, partition, leaderId, offset, response });
  }

  #note(followed: Followed, cause: Cause, detail = ""): void {
    followed.standstill = standstillOf(followed, cause, detail, this.#options.clock.monotonicMs());
  }

  #postpone(followed: Followed): void {
    followed.backoffMs = this.#longer(followed.backoffMs);
    followed.notBeforeMs = (this.#options.clock.monotonicMs() + followed.backoffMs) as MonotonicMs;
  }

  #longer(backoffMs: number): number {
    return Math.max(1, nextBackoffMs(backoffMs, BACKOFF_MS_FIRST, this.#options.settings.backoffMs));
  }
}

function takeFetched(
  partition: FollowedPartition,
  response: PartitionResponse,
  scans: FetchedScans,
): Promise<void> | null {
  const records = (response.records ?? NO_RECORDS) as Uint8Array;
  const batches: Uint8Array[][] = [];
  let wholeBytes = 0;
  for (const { end, start } of copiedSpans(records)) {
    batches.push([records.subarray(start, end)]);
    wholeBytes = end;
  }
  const delivery = {
    highWatermark: response.highWatermark as Offset,
    logStartOffset: response.logStartOffset as Offset,
    firstBatch: 0,
    endBatch: batches.length,
    recordBytes: records.length,
  };
  // The header of a partial batch helps to evaluate the order of the one before it.
  if (wholeBytes < records.length) batches.push([records.subarray(wholeBytes)]);
  return partition.take(delivery, batches, scans.get(records) ?? null, "fetch");
}

function recordsOf(topics: readonly TopicResponse[]): Uint8Array[] {
  const fetched: Uint8Array[] = [];
  for (const { partitions } of topics) {
    for (const { records } of partitions) if (records !== null && records.length > 0) fetched.push(records);
  }
  return fetched;
}

/** An empty log cannot diverge, and what it remembers of deleted records may differ from the leader's. */
function lastEpochOf({ epochs, logEndOffset, logStartOffset }: FollowedPartition): LeaderEpoch {
  return logStartOffset === logEndOffset ? NO_EPOCH : epochs.latestEpoch;
}

function keyOf(topicId: Uuid, index: number): string {
  return `${topicId} ${index}`;
}

function byTopic<Item extends { readonly topicId: FetchPosition["topicId"] }, Part>(
  items: readonly Item[],
  partOf: (item: Item) => Part,
): { topicId: FetchPosition["topicId"]; partitions: Part[] }[] {
  const topics = Map.groupBy(items, ({ topicId }) => topicId);
  return Array.from(topics, ([topicId, parts]) => ({ topicId, partitions: parts.map(partOf) }));
}
