import type { Uuid } from "../../core/base/uuid.ts";
import { assert } from "../../core/base/assert.ts";
import { PendingRead } from "../segment/pending_read.ts";
import { ignore } from "../../io/async/wait.ts";
import type { Cancel, Clock } from "../../io/clock.ts";
import type { ScannedBatch } from "../../io/batch_scanner.ts";
import type { AppendResult, AppendSource, Appended, BatchRefusal } from "../log/append_result.ts";
import type { Prepared } from "../log/batch_preparation.ts";
import type { TransactionEnd } from "../segment/control_record.ts";
import type { EpochEnd } from "../log/epoch_history.ts";
import type { Log } from "../log/log.ts";
import { totalBytes } from "../segment/pieces.ts";
import { DamagedSegment } from "../segment/segment_lookup.ts";
import { isOutOfRange } from "../segment/read_plan.ts";
import { NO_RANGES } from "../read/log_source.ts";
import type { AbortedProducer, Isolation, RecordsPlan } from "../read/log_source.ts";
import type { ProducerBatch, ProducerRefusal } from "../producers/producer_state.ts";
import type { TimestampHit } from "../log/timestamp_lookup.ts";
import type { VerificationGuard } from "../segment/verification.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { NO_OFFSET } from "../../core/model/offsets.ts";
import type { LeaderEpoch, Offset, TimestampMs } from "../../core/model/offsets.ts";
import { OffsetWaiters, SETTLED, rejectedWith } from "../log/write/offset_waiters.ts";
import type { AckWaiter } from "../log/write/offset_waiters.ts";
import { CopyingFollowers } from "./copying_followers.ts";
import type { CopyPosition } from "./copying_followers.ts";
import { Leadership } from "./leadership.ts";
import type { BrokerWatch, FollowerFetch, LeadershipOptions, LogEnds, ReplicaState } from "./leadership.ts";
import type { RemotePart, RemoteRead } from "./remote_part.ts";
import { Traffic } from "./traffic.ts";
import { isCompacted } from "../../core/config/log_config.ts";
import { RELEASE_ADVICE } from "../../core/config/registry_configs.ts";

/** A second writer would assign ids that the registry has assigned too. */
const REGISTRY_WRITES_ONLY: BatchRefusal = {
  errorCode: ErrorCode.INVALID_RECORD,
  message: `Only the built-in schema registry writes to this topic. ${RELEASE_ADVICE}`,
};

export interface ReplicaWatch extends BrokerWatch {
  appended(bytes: number): void;
  /** Somebody waits for the records below `endOffset` to be stored, by the whole ISR or by this node alone. */
  awaited(partition: Partition, endOffset: Offset, by: "isr" | "leader"): void;
}

/** Decides when a leader may acknowledge an `acks=1` write that its followers lack. */
export interface AckLeases {
  acknowledge(partition: Partition, appended: Appended, waiter: AckWaiter): void;
}

/** How a partition with several replicas is led. */
export interface LeadingOptions extends ReplicaState {
  readonly nodeId: number;
  readonly clock: Clock;
  readonly lagMsMax: number;
  readonly isEligible: LeadershipOptions["isEligible"];
  readonly watch?: ReplicaWatch | undefined;
  /** Absent: it always may. */
  readonly leases?: AckLeases | undefined;
  /** They have all committed records, like the ISR. Absent: none. */
  readonly eligibleLeaderReplicas?: readonly number[];
  /** As this node last knew it, for a partition that it has not served since its start. */
  readonly highWatermark: Offset | null;
  /** A replica that is not in sync has fetched: it may be by now. */
  readonly onOutsider: (partition: Partition) => void;
}

/** What one partition contributes to a fetch answer. */
export interface FetchPlan extends RecordsPlan {
  readonly highWatermark: Offset;
  readonly lastStableOffset: Offset;
  readonly logStartOffset: Offset;
}

export interface PartitionWaiter {
  /** High watermark, last stable offset, log start or leader epoch moved, or the partition went away. */
  onProgress(): void;
}

/** Hears of each end of a transaction in a partition, once it is stable. */
export type TransactionEndListener = (
  producerId: number,
  producerEpoch: number,
  committed: boolean,
) => void;

/** A leader that has replaced this node, according to a peer's metadata. */
export interface Successor {
  readonly leaderId: number;
  readonly leaderEpoch: LeaderEpoch;
}

type Role =
  | { readonly kind: "alone" | "following" }
  | { readonly kind: "leading"; readonly leadership: Leadership; readonly options: LeadingOptions };

const ALONE: Role = { kind: "alone" };
const FOLLOWING: Role = { kind: "following" };

/**
 * Partition: a log, who leads it, and who waits for it.
 *
 *   alone       the high watermark is the log's stable offset: nothing is read that could still vanish
 *   leading     it is what all in-sync replicas have; appends are committed when it has passed them
 *   following   it is what the leader said, as far as the log goes; only the leader's records are appended
 *
 * Invariants:
 *  P1  logStartOffset <= lastStableOffset <= highWatermark <= logEndOffset
 *  P2  a waiter hears of every move of the high watermark, before the append that moved it is settled
 *
 * Owner: the store. The log is opened and closed by others; `retire` is the end of the partition.
 */
export class Partition {
  readonly topic: string;
  readonly topicId: Uuid;
  readonly index: number;
  #remote: RemotePart | null = null;
  #log: Log;
  #leaderEpoch: LeaderEpoch;
  #role: Role = ALONE;
  /** Of a partition with several replicas. */
  #sharedHighWatermark: Offset | null = null;
  /** They wait for `#sharedHighWatermark`. */
  #commits: OffsetWaiters | null = null;
  /** Null until a follower outside the ISR has fetched. */
  #copying: CopyingFollowers | null = null;
  #isGone = false;
  #yielded: { readonly successor: Successor; readonly inEpoch: LeaderEpoch } | null = null;
  /** Of its whole topic. */
  readonly traffic: Traffic;
  #waiters: Set<PartitionWaiter> | null = null;
  #endListeners: Set<TransactionEndListener> | null = null;
  #appendListener: ((records: readonly Uint8Array[]) => void) | null = null;
  /** Appends that are being prepared, in order: later ones queue behind. */
  #preparing: Promise<unknown> | null = null;

  /** `leaderEpoch` as the metadata says. */
  constructor(log: Log, leaderEpoch: LeaderEpoch, traffic = new Traffic()) {
    this.#log = log;
    this.traffic = traffic;
    this.topic = log.topic;
    this.topicId = log.topicId;
    this.index = log.partition;
    this.#leaderEpoch = leaderEpoch;
    this.#listenTo(log);
  }

  #listenTo(log: Log): void {
    log.progress.listen(this);
  }

  /** For the log. */
  onLogMoved(): void {
    this.#advance();
    this.#wake();
  }

  /** For the log. */
  onLogUndone(error: Error): void {
    this.#commits?.rejectBeyond(this.#log.logEndOffset, error);
  }

  /** Another one after a cut. */
  get log(): Log {
    return this.#log;
  }

  /** Null unless the node has tiered storage. */
  get remote(): RemotePart | null {
    return this.#remote;
  }

  attachRemote(remote: RemotePart): void {
    this.#remote = remote;
  }

  get leaderEpoch(): LeaderEpoch {
    return this.#leaderEpoch;
  }

  get highWatermark(): Offset {
    return this.#sharedHighWatermark ?? this.#log.stableOffset;
  }

  /**
   * Where read_committed readers end: below the first transaction whose outcome they cannot see, or at the
   * log's start where that has been deleted in part.
   */
  get lastStableOffset(): Offset {
    const { firstUnstableOffset, logStartOffset } = this.#log;
    const { highWatermark } = this;
    if (firstUnstableOffset === null) return highWatermark;
    return Math.min(highWatermark, Math.max(firstUnstableOffset, logStartOffset)) as Offset;
  }

  /** Deleted, or its log was closed: every call answers NOT_LEADER_OR_FOLLOWER. */
  get isGone(): boolean {
    return this.#isGone || !this.log.isOpen;
  }

  /** For good: a log that is cut is closed for a while only. */
  get isRetired(): boolean {
    return this.#isGone;
  }

  /** This node answers clients for it. */
  get isLed(): boolean {
    return !this.isFollowing && !this.isGone;
  }

  /**
   * A newer epoch from the metadata. It enters the epoch history with the first batch written under it,
   * so that a restart of ten thousand partitions writes nothing.
   */
  becomeLeader(leaderEpoch: LeaderEpoch): void {
    assert(leaderEpoch >= this.#leaderEpoch, "leader epoch goes back", leaderEpoch);
    this.#leaderEpoch = leaderEpoch;
    this.#role = ALONE;
    this.#copying = null;
    // A closed log may be under truncation, so `replaceLog` commits what remains of it.
    if (this.#log.isOpen) this.#commitAlone();
    this.#wake();
  }

  /** The only replica commits all that it has stored. */
  #commitAlone(): void {
    if (this.#sharedHighWatermark === null) return;
    this.#sharedHighWatermark = null;
    this.#log.progress.commitAlone();
    for (const waiter of this.#commits?.takeAll() ?? []) this.#log.whenSettled(waiter);
  }

  /** Leads one replica of several, from a new epoch on or with another state of the same one. */
  lead(leaderEpoch: LeaderEpoch, options: LeadingOptions): void {
    assert(leaderEpoch >= this.#leaderEpoch, "leader epoch goes back", leaderEpoch);
    if (leaderEpoch === this.#leaderEpoch && this.#role.kind === "leading") {
      this.#role = { ...this.#role, options };
      this.#role.leadership.follow(options, options.clock.monotonicMs());
      this.#advance();
      this.#wake();
      return;
    }
    if (leaderEpoch > this.#leaderEpoch + 1) this.#copying = null; // another broker may have led in between
    this.#leaderEpoch = leaderEpoch;
    this.#begin(options, this.#share(options.highWatermark));
  }

  /** The epoch starts where the log ends. */
  #begin(options: LeadingOptions, highWatermark: Offset): void {
    const nowMs = options.clock.monotonicMs();
    const epochStart = this.#log.logEndOffset;
    const leadership = new Leadership({ ...options, epochStart, highWatermark, nowMs });
    this.#role = { kind: "leading", leadership, options };
    this.#advance();
    this.#wake();
  }

  /** Another replica leads: what is parked here is answered so. `highWatermark` as for `lead`. */
  follow(leaderEpoch: LeaderEpoch, highWatermark: Offset | null): void {
    assert(leaderEpoch >= this.#leaderEpoch, "leader epoch goes back", leaderEpoch);
    if (leaderEpoch === this.#leaderEpoch && this.isFollowing) return;
    this.#leaderEpoch = leaderEpoch;
    this.#share(highWatermark);
    this.#role = FOLLOWING;
    this.#copying = null;
    this.#rejectCommits();
    this.#wake();
  }

  /** Stops leading in the current epoch, before this node's own metadata has a later one. */
  yieldTo(successor: Successor): void {
    this.#yielded = { successor, inEpoch: this.#leaderEpoch };
    this.follow(this.#leaderEpoch, null);
  }

  /** Whom `yieldTo` has named, until the metadata brings any later epoch. */
  get successor(): Successor | null {
    return this.#yielded?.inEpoch === this.#leaderEpoch ? this.#yielded.successor : null;
  }

  get isFollowing(): boolean {
    return this.#role === FOLLOWING;
  }

  /** What followers told, while this node leads one of several replicas. */
  get leadership(): Leadership | null {
    return this.#role.kind === "leading" ? this.#role.leadership : null;
  }

  /** While this node leads: the other replicas that a clean election could choose. */
  get electableReplicas(): number[] {
    if (this.#role.kind !== "leading") return [];
    const { leadership, options } = this.#role;
    const isElectable = (id: number): boolean =>
      leadership.counts(id) || options.eligibleLeaderReplicas?.includes(id) === true;
    return leadership.replicas.filter((id) => id !== options.nodeId && isElectable(id));
  }

  /** What one replica alone had stored was committed; of several, only what was known to be. */
  #share(recalled: Offset | null): Offset {
    if (this.#sharedHighWatermark === null) {
      const { localStartOffset, stableOffset } = this.#log;
      const known = Math.min(recalled ?? stableOffset, stableOffset);
      // Retention deletes only committed records, also where the object store keeps them.
      this.#sharedHighWatermark = Math.max(known, localStartOffset) as Offset;
      this.#log.progress.sharesCommits = true;
    }
    return this.#sharedHighWatermark;
  }

  /** Which followers count for the high watermark may have changed. */
  isrMoved(): void {
    this.#advance();
  }

  /** After anything that a follower, the log or the controller has moved. */
  #advance(): void {
    if (!this.#log.isOpen) return; // it may be under truncation, and `replaceLog` commits what remains of it
    if (this.leadership?.advance(this.logEnds) === true) this.#commitTo(this.leadership.highWatermark);
  }

  get logEnds(): LogEnds {
    const { stableOffset: durable, writtenOffset: written } = this.#log;
    assert(this.#role.kind === "leading", "only a leader tracks followers");
    return { nowMs: this.#role.options.clock.monotonicMs(), durable, written };
  }

  /** P2 */
  #commitTo(highWatermark: Offset): void {
    if (highWatermark <= this.#sharedHighWatermark!) return;
    assert(highWatermark <= this.#log.stableOffset, "a commit beyond what is durable", highWatermark); // P1
    this.#sharedHighWatermark = highWatermark;
    this.#log.progress.commitTo(highWatermark);
    this.#wake();
    this.#commits?.release(highWatermark);
  }

  /** Compaction has removed tombstones or transaction markers, or will. */
  get mayPurge(): boolean {
    const { compaction, config } = this.#log;
    return !config.remoteStorageEnable && (compaction.purgedBelow > 0 || isCompacted(config));
  }

  /** Whether a follower may continue a log that `mayPurge`. If not, it has to start over: see CopyingFollowers. */
  admitsCopy(position: CopyPosition): boolean {
    if (this.#role.kind !== "leading") return true;
    const { leadership, options } = this.#role;
    const { compaction } = this.#log;
    const { brokerId } = position;
    if (leadership.counts(brokerId) || options.eligibleLeaderReplicas?.includes(brokerId) === true) {
      this.#copying?.forget(brokerId);
      return true;
    }
    const { clock } = options;
    if (this.#copying === null) {
      this.#copying = new CopyingFollowers();
      compaction.purgeLimit = () => this.#copying?.purgeLimit(compaction, clock.monotonicMs()) ?? Infinity;
    }
    return this.#copying.admit(position, compaction, clock.monotonicMs());
  }

  /** A follower has read up to where it asks, unless its log parts from this one. */
  fetchedBy(follower: FollowerFetch): void {
    if (this.#role.kind !== "leading") return;
    const { leadership, options } = this.#role;
    if (!leadership.hasFollower(follower.brokerId)) return;
    const ends = this.logEnds;
    const isNews = leadership.fetched(follower, ends);
    if (leadership.advance(ends)) this.#commitTo(leadership.highWatermark);
    if (isNews) this.#wake();
    if (leadership.isr.includes(follower.brokerId)) return this.#copying?.forget(follower.brokerId);
    if (leadership.isStuck(follower.brokerId)) this.#log.damage.suspect(follower.offset);
    options.onOutsider(this);
  }

  /** Records below it are gone from every replica in service. */
  get lowWatermark(): Offset {
    const { logStartOffset } = this.log;
    return this.leadership?.lowWatermark(logStartOffset) ?? logStartOffset;
  }

  /** Tells the waiter when this replica has stored the batch (acks=1), or all in-sync replicas have (acks=all). */
  whenAcked(appended: Appended, by: "isr" | "leader", waiter: AckWaiter): void {
    const role = this.#role;
    if (role === ALONE) return appended.whenSettled(waiter);
    if (by === "leader" && role.kind === "leading") {
      const { leases } = role.options;
      return leases === undefined ? this.whenStored(appended, waiter) : leases.acknowledge(this, appended, waiter);
    }
    const outcome = this.#awaitCommit(appended);
    if (outcome === "pending") (this.#commits ??= new OffsetWaiters()).add(waiter);
    else waiter.onAck(outcome);
  }

  /** Tells the waiter when this replica has stored the batch, whoever leads by then. */
  whenStored(appended: Appended, waiter: AckWaiter): void {
    if (appended.isPending) this.noteAwaited(appended.endOffset, "leader");
    appended.whenSettled(waiter);
  }

  /** `whenAcked` by the ISR as a promise, which the appends of one write share. */
  committed(appended: Appended): Promise<void> {
    if (this.#role === ALONE) return appended.settled;
    const outcome = this.#awaitCommit(appended);
    const { endOffset, write } = appended;
    if (outcome === "pending") return (this.#commits ??= new OffsetWaiters()).promiseFor(endOffset, write);
    return outcome === null ? SETTLED : rejectedWith(outcome);
  }

  /** The caller may come a microtask after the append, when its write is undone or another replica leads. */
  #awaitCommit(appended: Appended): Error | "pending" | null {
    if (appended.write?.error != null) return appended.write.error;
    if (this.isFollowing || this.#isGone) return this.#notLeading();
    if (appended.endOffset <= this.#sharedHighWatermark!) return null;
    this.noteAwaited(appended.endOffset, "isr");
    return "pending";
  }

  noteAwaited(endOffset: Offset, by: "isr" | "leader"): void {
    if (this.#role.kind === "leading") this.#role.options.watch?.awaited(this, endOffset, by);
  }

  /** An error takes long to make, and thousands of idle partitions may stop leading at once. */
  #rejectCommits(): void {
    if (this.#commits?.isEmpty === false) this.#commits.rejectAll(this.#notLeading());
  }

  #notLeading(): KafkaError {
    const reason = this.#isGone ? "is no longer on this broker" : "has another leader";
    return new KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER, `${this.topic}-${this.index} ${reason}`);
  }

  /** Too few are in sync for an append that is to be committed: NOT_ENOUGH_REPLICAS. */
  get lacksReplicas(): boolean {
    return this.leadership?.hasEnoughInSync === false;
  }

  // Following

  /** Appends one batch of the leader's, as it is. */
  replicate(records: readonly Uint8Array[], scanned?: ScannedBatch): AppendResult {
    if (this.#isGone || !this.isFollowing) return this.#refuseGone();
    this.traffic.replicationBytesIn += totalBytes(records);
    return this.#log.appender.appendAsFollower(records, scanned);
  }

  /** What the leader says is committed, and where its log begins. */
  followOffsets(highWatermark: Offset, logStartOffset: Offset): void {
    if (!this.isFollowing) return;
    this.#commitTo(Math.min(highWatermark, this.#log.stableOffset) as Offset);
    const start = Math.min(logStartOffset, this.#log.stableOffset) as Offset;
    if (start > this.#log.logStartOffset) this.#log.deleteRecordsBefore(start);
  }

  /** The log was cut: this one has taken its place. Meanwhile this node may have begun to lead. */
  replaceLog(log: Log): void {
    assert(log.topicId === this.topicId && log.partition === this.index, "a log of another partition");
    this.#log.producers.orphanGuards();
    this.#log = log;
    this.#copying = null;
    this.#listenTo(log);
    const lost = new KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER, `${this.topic}-${this.index} was truncated`);
    this.#commits?.rejectBeyond(log.logEndOffset, lost);
    if (this.#role === ALONE) this.#commitAlone();
    if (this.#sharedHighWatermark === null) return;
    log.progress.sharesCommits = true;
    const { localStartOffset, logEndOffset } = log;
    const highWatermark = Math.min(this.#sharedHighWatermark, logEndOffset);
    this.#sharedHighWatermark = Math.max(highWatermark, localStartOffset) as Offset;
    log.progress.commitTo(this.#sharedHighWatermark);
    if (this.#role.kind === "leading") this.#begin(this.#role.options, this.#sharedHighWatermark);
  }

  /** Synchronous: offsets are decided when it returns. See LogAppender.appendAsLeader. */
  append(
    records: readonly Uint8Array[],
    source: AppendSource,
    guard: VerificationGuard | null = null,
    scanned?: ScannedBatch,
  ): AppendResult {
    if (this.#isGone || this.isFollowing || guard?.isOrphaned === true) return this.#refuseGone();
    if (source === "client" && this.log.config.schemaRegistryManaged) return this.#refused(REGISTRY_WRITES_ONLY);
    const result = this.log.appender.appendAsLeader(records, this.#leaderEpoch, source, guard, scanned);
    if (!result.ok || result.duplicate) return result;
    const { traffic } = this;
    traffic.batchesIn++;
    traffic.messagesIn += result.lastOffset - result.baseOffset + 1;
    const bytes = totalBytes(records);
    traffic.bytesIn += bytes;
    if (this.#role.kind === "leading") this.#role.options.watch?.appended(bytes);
    this.#appendListener?.(records);
    return result;
  }

  /** The one listener gets each batch of records as soon as it has its offsets, and must not keep the arrays. */
  onAppend(listener: (records: readonly Uint8Array[]) => void): Cancel {
    assert(this.#appendListener === null, "a partition has one append listener", this.topic);
    this.#appendListener = listener;
    return () => (this.#appendListener = null);
  }

  /**
   * Ends a transaction here, with or without data of it. INVALID_PRODUCER_EPOCH: the producer has gone
   * on; TRANSACTION_COORDINATOR_FENCED: another coordinator has; NOT_ENOUGH_REPLICAS: it could not commit.
   */
  appendMarker(end: TransactionEnd): AppendResult {
    if (this.#isGone || this.isFollowing) return this.#refuseGone();
    if (this.lacksReplicas) {
      const message = "fewer replicas are in sync than min.insync.replicas";
      const { logStartOffset } = this.log;
      return { ok: false, errorCode: ErrorCode.NOT_ENOUGH_REPLICAS, message, logStartOffset };
    }
    const result = this.log.appender.appendMarker(end, this.#leaderEpoch);
    if (result.ok && (this.#endListeners?.size ?? 0) > 0) {
      void this.committed(result).then(() => this.#tellEnd(end), ignore);
    }
    return result;
  }

  /** Called for every marker from now on, when it is stable and before its append is settled. */
  onTransactionEnd(listener: TransactionEndListener): Cancel {
    const listeners = (this.#endListeners ??= new Set()).add(listener);
    return () => listeners.delete(listener);
  }

  #tellEnd({ producerId, producerEpoch, committed }: TransactionEnd): void {
    for (const listener of this.#endListeners ?? []) listener(producerId, producerEpoch, committed);
  }

  /** See LogAppender.startVerification. */
  startVerification(
    batch: Pick<ProducerBatch, "producerId" | "producerEpoch" | "baseSequence">,
    bumpsEpoch: boolean,
  ): VerificationGuard | ProducerRefusal {
    return this.log.appender.startVerification(batch, bumpsEpoch);
  }

  /** Nobody will append with it. */
  dropVerification(producerId: number, guard: VerificationGuard): void {
    this.log.producers.dropVerification(producerId, guard);
  }

  /**
   * For batches of clients: like `append`, but compressed batches are unpacked and judged first, large ones
   * off the loop. Appends to one partition keep the order of the calls, whichever of them had to wait.
   * `isOwn`: this process has encoded it, so that its head is right.
   */
  appendInOrder(
    records: readonly Uint8Array[],
    guard: VerificationGuard | null = null,
    isOwn = false,
    scanned?: ScannedBatch,
  ): AppendResult | Promise<AppendResult> {
    const { log } = this;
    const before = this.#preparing;
    if (before === null) {
      if (!log.appender.needsPreparation(records, isOwn)) return this.append(records, "client", guard, scanned);
      const prepared = log.appender.prepareNow(records, isOwn, scanned);
      if (prepared !== null) return this.#appendPrepared(prepared, guard);
    }
    return this.#holdBackLater(this.#prepareAndAppend(records, guard, isOwn, before, scanned));
  }

  /** Like `appendInOrder`, for a batch that `check` may refuse. The checks of one partition run one at a time. */
  appendChecked(
    records: readonly Uint8Array[],
    guard: VerificationGuard | null,
    check: () => Promise<BatchRefusal | null>,
  ): AppendResult | Promise<AppendResult> {
    if (this.#isGone || this.isFollowing) return this.#refuseGone();
    const checked = (this.#preparing ?? SETTLED).then(check);
    return this.#holdBackLater(checked.then((refusal) =>
      refusal === null ? this.#prepareAndAppend(records, guard, false, null) : this.#refused(refusal)));
  }

  #refused(refusal: BatchRefusal): AppendResult {
    return { ...refusal, ok: false, logStartOffset: this.log.logStartOffset };
  }

  #holdBackLater(result: Promise<AppendResult>): Promise<AppendResult> {
    const settled = result.then(ignore, ignore);
    this.#preparing = settled;
    void settled.then(() => {
      if (this.#preparing === settled) this.#preparing = null;
    });
    return result;
  }

  async #prepareAndAppend(
    records: readonly Uint8Array[],
    guard: VerificationGuard | null,
    isOwn: boolean,
    before: Promise<unknown> | null,
    scanned?: ScannedBatch,
  ): Promise<AppendResult> {
    const prepared = await this.log.appender.prepare(records, isOwn, scanned);
    await before;
    return this.#appendPrepared(prepared, guard);
  }

  #appendPrepared(prepared: Prepared, guard: VerificationGuard | null): AppendResult {
    if (!prepared.ok) return { ...prepared, logStartOffset: this.log.logStartOffset };
    return this.append(prepared.records, "client", guard, prepared.scanned);
  }

  /** For a LogCursor. A follower gives what it knows to be committed (KIP-392). Throws DiskFault. */
  planRead(from: Offset, maxBytes: number, isolation: Isolation, minOneBatch: boolean): FetchPlan {
    if (this.isGone) return this.#refusedPlan(ErrorCode.NOT_LEADER_OR_FOLLOWER);
    const { highWatermark, lastStableOffset, log } = this;
    const upTo = this.#bound(isolation);
    try {
      if (from < log.localStartOffset && from >= log.logStartOffset) {
        if (isolation === "written") return this.#refusedPlan(ErrorCode.OFFSET_MOVED_TO_TIERED_STORAGE);
        const isCommitted = isolation === "committed";
        return this.#planRemote({ from, upTo, maxBytes, minOneBatch, isCommitted });
      }
      const plan = log.planRead(from, upTo, maxBytes, minOneBatch);
      if (plan instanceof PendingRead) return { ...this.#emptyPlan(isolation === "committed"), pending: plan };
      if (isOutOfRange(plan)) return this.#refusedPlan(ErrorCode.OFFSET_OUT_OF_RANGE);
      return {
        errorCode: ErrorCode.NONE,
        ranges: plan.ranges,
        byteCount: plan.byteCount,
        highWatermark,
        lastStableOffset,
        logStartOffset: log.logStartOffset,
        abortedTransactions: isolation === "committed"
          ? this.#abortedIn(plan.startOffset, plan.endOffset, plan.byteCount)
          : null,
      };
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      if (error.errorCode !== ErrorCode.CORRUPT_MESSAGE) return this.#refusedPlan(error.errorCode);
      log.damage.suspect(from, error instanceof DamagedSegment);
      return this.#refusedPlan(this.#damageCode(isolation));
    }
  }

  reportDamage(offset: Offset, isolation: Isolation): ErrorCode {
    if (offset >= this.#log.localStartOffset) this.#log.damage.suspect(offset, true);
    return this.#damageCode(isolation);
  }

  /** Another replica will repair this one, and consumers retry after a storage error. */
  #damageCode(isolation: Isolation): ErrorCode {
    const mayRetry = this.#sharedHighWatermark !== null && isolation !== "written";
    return mayRetry ? ErrorCode.KAFKA_STORAGE_ERROR : ErrorCode.CORRUPT_MESSAGE;
  }

  #emptyPlan(isCommitted: boolean): FetchPlan {
    return { ...this.#refusedPlan(ErrorCode.NONE), abortedTransactions: isCommitted ? [] : null };
  }

  #planRemote(read: RemoteRead): FetchPlan {
    const nothing = this.#emptyPlan(read.isCommitted);
    if (read.from >= read.upTo || (read.maxBytes === 0 && !read.minOneBatch)) return nothing;
    const plan = this.remote!.planRead(read);
    if (plan instanceof PendingRead) {
      const wake = (): void => this.#wake();
      void plan.loadOrFail().then(wake, wake);
      return { ...nothing, pending: plan };
    }
    const { aborted, byteCount, ranges } = plan;
    return { ...nothing, ranges, byteCount, abortedTransactions: read.isCommitted ? aborted : null };
  }

  /**
   * Where `epoch` ends. The current one counts even before anything was written under it: it ends the log,
   * and begins where all others end. A replica with records of an epoch in between could not know otherwise
   * that they are of nobody any more.
   */
  endOffsetFor(epoch: LeaderEpoch): EpochEnd | null {
    const { epochs, logEndOffset: endOffset } = this.log;
    if (epoch === this.#leaderEpoch) return { epoch, endOffset };
    const { latestEpoch } = epochs;
    const isUnwritten = epoch >= 0 && epoch > latestEpoch && epoch < this.#leaderEpoch;
    if (!isUnwritten) return epochs.endOffsetFor(epoch, endOffset);
    // A log without records cannot tell of which epoch those were that it has deleted.
    const isEmpty = latestEpoch < 0 || this.log.logStartOffset === endOffset;
    return { epoch: isEmpty ? epoch : latestEpoch, endOffset };
  }

  offsetForTimestamp(
    timestamp: TimestampMs,
    isolation: Isolation,
  ): TimestampHit | null | Promise<TimestampHit | null> {
    if (this.#hasRemoteRecords) return this.remote!.recordByTime(timestamp, this.#bound(isolation));
    return this.log.offsetForTimestamp(timestamp, this.#bound(isolation));
  }

  offsetOfMaxTimestamp(isolation: Isolation): TimestampHit | null | Promise<TimestampHit | null> {
    if (this.#hasRemoteRecords) return this.remote!.recordByTime("largest", this.#bound(isolation));
    return this.log.offsetOfMaxTimestamp(this.#bound(isolation));
  }

  get #hasRemoteRecords(): boolean {
    return this.#log.logStartOffset < this.#log.localStartOffset;
  }

  /** Offset -1 stands for the high watermark. Null: beyond it. Else the new log start offset. */
  deleteRecordsBefore(offset: Offset): Offset | null {
    const { highWatermark } = this;
    const target = offset === NO_OFFSET ? highWatermark : offset;
    if (target < 0 || target > highWatermark) return null;
    return this.log.deleteRecordsBefore(target);
  }

  /** Called after every progress from now on, until cancelled; once more when the partition goes. */
  wait(waiter: PartitionWaiter): Cancel {
    const waiters = (this.#waiters ??= new Set()).add(waiter);
    return () => waiters.delete(waiter);
  }

  /** The end: wakes every waiter for the last time. Closing or discarding the log is the caller's. */
  retire(): void {
    this.#isGone = true;
    this.#rejectCommits();
    this.#wake();
    this.#waiters?.clear();
    this.#endListeners?.clear();
  }

  /** For a change that the partition does not see itself, such as records that have reached the page cache. */
  wakeWaiters(): void {
    this.#wake();
  }

  #wake(): void {
    if (this.#waiters === null) return;
    for (const waiter of this.#waiters) waiter.onProgress();
  }

  #bound(isolation: Isolation): Offset {
    if (isolation === "uncommitted") return this.highWatermark;
    return isolation === "committed" ? this.lastStableOffset : this.#log.writtenOffset;
  }

  #abortedIn(from: Offset, upTo: Offset, byteCount: number): AbortedProducer[] {
    if (byteCount === 0) return [];
    return this.log.abortedTransactions(from, upTo)
      .map(({ producerId, firstOffset }) => ({ producerId, firstOffset }));
  }

  #refusedPlan(errorCode: ErrorCode): FetchPlan {
    const { highWatermark, lastStableOffset, log } = this;
    return {
      errorCode,
      ranges: NO_RANGES,
      byteCount: 0,
      highWatermark,
      lastStableOffset,
      logStartOffset: log.logStartOffset,
      abortedTransactions: null,
    };
  }

  #refuseGone(): AppendResult {
    return {
      ok: false,
      errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER,
      message: `${this.topic}-${this.index} is no longer on this broker`,
      logStartOffset: this.log.logStartOffset,
    };
  }
}
