import { Lifetime } from "../../io/async/lifetime.ts";
import type { Cancel, Clock } from "../../io/clock.ts";
import type { Logger } from "../../io/logger.ts";
import type { EpochEnd } from "../../storage/log/epoch_history.ts";
import type { StallWatch } from "../../storage/segment/stall_watch.ts";
import type { Client } from "../client/client.ts";
import { NO_REPLICA, errorOf, fetchLog, partitionOf } from "./log/fetch_log.ts";
import type { FetchedPartition } from "./log/fetch_log.ts";
import type { History } from "./history/history.ts";
import { decodeHistory } from "./history/history_file.ts";
import type { HistoryGuard } from "./history/history_guard.ts";
import { RaftBatchError, readRawBatches } from "./log/raft_batch.ts";
import { batchesIn } from "../../core/model/batch_run.ts";
import { ErrorCode, errorName } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { NO_OFFSET } from "../../core/model/offsets.ts";
import type { LeaderEpoch, Offset } from "../../core/model/offsets.ts";
import { baseOffsetOf, leaderEpochOf } from "../../core/model/record_batch.ts";
import type { Crc32c } from "../../core/model/records.ts";
import type { ReplicaKey } from "./election/election.ts";
import type { RaftLog } from "./log/raft_log.ts";
import { isPeerError, isRefused } from "./peers.ts";
import type { Peers } from "./peers.ts";
import type { ProgressWatch } from "./progress_watch.ts";
import type { SnapshotId } from "./snapshots/snapshot_file.ts";
import type { VoterStatus } from "./voters/voter_status.ts";
import { sendHeartbeat, takeSnapshot } from "./snapshots/take_snapshot.ts";

export interface FollowingOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly crc32c: Crc32c;
  readonly clusterId: string;
  readonly self: ReplicaKey;
  /** See HolderCheck. Absent: true. */
  readonly isHolder?: () => boolean;
  readonly leaderId: number;
  readonly epoch: LeaderEpoch;
  readonly log: RaftLog;
  readonly peers: Peers;
  readonly guard: HistoryGuard;
  readonly stall: StallWatch;
  readonly progress: ProgressWatch;
  /** Resolves when this voter's knowledge of `epoch` is durable. Null for a broker, which awaits no fsync. */
  readonly epochStored: Promise<void> | null;
  readonly fetchBytesMax: number;
  readonly snapshotBytesMax: number;
  readonly retryMs: number;
  /** Runs `work` with exclusive access to the log. */
  readonly exclusively: (work: () => Promise<void>) => Promise<void>;
  /** Called when the peer responds as the leader. */
  readonly served: () => void;
  /** True: the replica has applied all that the leader had committed. False: it needs a snapshot. */
  readonly caughtUp: (isCaughtUp: boolean) => void;
  /** A fetch has failed, and is retried. `isDead`: the leader's process has just been found dead. */
  readonly interrupted: (error: Error, isDead: boolean) => void;
  readonly heard: (epoch: number, leaderId: number) => void;
  /** Called on an error that no retry can fix. */
  readonly failed: (error: Error) => void;
}

/** How long the leader may park an idle fetch. */
const WAIT_MS_MAX = 500;
/** A previously reachable leader counts as dead after this many refused connections in a row. */
const REFUSALS_MIN = 2;
/** How often a response that is still arriving counts as a sign of life. */
const PROGRESS_MS = 300;

/**
 * Following: a voter or observer that copies the log of its leader.
 *
 *   Fetch -> durable -> the next Fetch acknowledges it -> the leader counts it
 *
 * Invariants:
 *  F1  a fetch offset acknowledges everything below it: it is durable
 *  F2  nothing is taken from a leader after its epoch
 *  F3  nothing is taken on a connection before the leader has compared both histories on it
 *  F4  a replica is durably "copying" while it has part of the log, and a "member" before a commit counts it
 *
 * While the disk is stalled the voter fetches without its id, which acknowledges nothing. Its broker then still learns
 * who leads its partitions, and does not send clients back to itself.
 *
 * Owner: one RaftVoter or QuorumObserver, for one leader, until `end`. Errors: transient errors are retried until the
 * owner times out.
 */
export class Following {
  readonly #options: FollowingOptions;
  readonly #cancelProgress: Cancel;
  #client: Client | null = null;
  #seenBytes = 0;
  /** What the connection had received before the current fetch. */
  #bytesBeforeFetch = 0;
  /** The connection on which the leader has accepted this replica's history. */
  #verified: Client | null = null;
  readonly #lifetime: Lifetime;
  #hasWarned = false;
  /** Resolves when the epoch and the whole log are durable. Null: they are. */
  #storing: Promise<void> | null = null;
  /** The log is known to be committed below this offset, and is applied up to it in the background. */
  #commitOffset = NO_OFFSET;
  #leaderWatermark = NO_OFFSET;
  #isApplyDue = false;

  constructor(options: FollowingOptions) {
    this.#lifetime = new Lifetime(options.clock);
    this.#options = options;
    if (this.#mayVote) this.#store(options.epochStored);
    this.#cancelProgress = options.clock.every(PROGRESS_MS, () => this.#reportProgress());
  }

  async run(): Promise<void> {
    const { failed, interrupted, leaderId, progress, retryMs } = this.#options;
    let refusals = 0;
    while (!this.#lifetime.isStopped) {
      try {
        await this.#fetch();
        refusals = 0;
      } catch (error) {
        if (this.#lifetime.isStopped) return;
        if (!isPeerError(error) && !(error instanceof RaftBatchError)) return failed(error as Error);
        refusals = isRefused(error) ? refusals + 1 : 0;
        progress.hindered(`cannot fetch from node ${leaderId}: ${error.message}`);
        interrupted(error, refusals === REFUSALS_MIN);
        if (error instanceof RaftBatchError) this.#warn(error);
        await this.#lifetime.sleep(retryMs);
      }
    }
  }

  /** Warns once per leader, because invalid responses are likely to repeat. */
  #warn({ message }: Error): void {
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    const { leaderId, logger } = this.#options;
    logger.warn("the leader's metadata cannot be appended: retrying", { leaderId, reason: message });
  }

  end(): void {
    this.#lifetime.stop();
    this.#cancelProgress();
  }

  async #fetch(): Promise<void> {
    const { clusterId, epoch, fetchBytesMax, guard, heard, leaderId, log, peers, self } = this.#options;
    await this.#storedOrStalled();
    if (this.#lifetime.isStopped) return;
    const client = await this.#connected();
    if (this.#lifetime.isStopped) return;
    this.#bytesBeforeFetch = client.receivedBytes;
    const mayAcknowledge = this.#storing === null && this.#options.isHolder?.() !== false; // F1
    const response = await fetchLog(client, {
      clusterId,
      replica: mayAcknowledge ? self : NO_REPLICA,
      leaderEpoch: epoch,
      fetchOffset: log.endOffset, // F1
      lastFetchedEpoch: log.lastEpoch,
      highWatermark: Math.max(log.appliedOffset, this.#commitOffset) as Offset,
      maxBytes: fetchBytesMax,
      maxWaitMs: WAIT_MS_MAX,
      history: client === this.#verified ? null : guard.encoded(), // F3
    });
    this.#seenBytes = client.receivedBytes;
    if (this.#lifetime.isStopped) return; // F2
    guard.responded(client, response.errorCode);
    peers.learn(response.nodeEndpoints);
    const partition = partitionOf(response);
    const errorCode = errorOf(response);
    if (partition !== undefined) heard(partition.currentLeader.leaderEpoch, partition.currentLeader.leaderId);
    if (this.#lifetime.isStopped) return;
    if (partition === undefined || errorCode !== ErrorCode.NONE) {
      throw new KafkaError(errorCode, `node ${leaderId} responds with ${errorName(errorCode)}`);
    }
    this.#options.served();
    if (log.history.voterStatus === "new") await this.#setVoterStatus("copying"); // F4
    if (this.#lifetime.isStopped) return;
    const snapshotId = partition.snapshotId as SnapshotId;
    const theirs = decodeHistory(response.history);
    if (snapshotId.endOffset >= 0) return this.#takeSnapshot(snapshotId, theirs);
    if (theirs !== null && partition.divergingEpoch.endOffset < 0) log.history.complete(theirs);
    this.#verified = client;
    const { endOffset } = log;
    await this.#take(partition);
    this.#noteProgress(log.endOffset !== endOffset, partition);
  }

  #noteProgress(hasChanged: boolean, { divergingEpoch, highWatermark }: FetchedPartition): void {
    const { leaderId, log, progress, stall } = this.#options;
    const hasAll = divergingEpoch.endOffset < 0 && log.endOffset >= highWatermark;
    if (this.#storing !== null && stall.reason !== null) progress.hindered(stall.reason);
    else if (hasAll || hasChanged) progress.advanced();
    else progress.hindered(`node ${leaderId} sends nothing that follows offset ${log.endOffset}`);
  }

  async #connected(): Promise<Client> {
    const client = await this.#options.peers.connected(this.#options.leaderId, "log");
    this.#client = client;
    this.#seenBytes = client.receivedBytes;
    return client;
  }

  /** On a slow link one response can outlast the timeouts of both sides, although neither is silent. */
  #reportProgress(): void {
    const { clusterId, epoch, leaderId, peers, progress, self, served } = this.#options;
    const receivedBytes = this.#client?.receivedBytes ?? 0;
    if (receivedBytes === this.#seenBytes) return;
    this.#seenBytes = receivedBytes;
    served();
    progress.receiving(receivedBytes - this.#bytesBeforeFetch);
    const connected = (): Promise<Client> => peers.connected(leaderId, "elections");
    void sendHeartbeat({ connected, clusterId, replica: self, leaderEpoch: () => epoch });
  }

  async #take({ divergingEpoch, highWatermark, records }: FetchedPartition): Promise<void> {
    const { epoch, exclusively, log } = this.#options;
    if (divergingEpoch.endOffset >= 0) return this.#replaceLog(() => log.truncateAt(divergingEpoch as EpochEnd));
    const batches = records === null ? NO_RECORDS : this.#wholeBatches(records as Uint8Array);
    return exclusively(async () => {
      this.#leaderWatermark = NO_OFFSET;
      if (batches.length > 0) log.append(batches);
      if (batches.length > 0 && this.#mayVote) {
        this.#store(this.#storing);
        // Local clients may be waiting for committed records, so apply those before the fsync of the new batches.
        this.#commitTo(Math.min(highWatermark, log.syncedOffset));
        await this.#storedOrStalled();
      }
      this.#leaderWatermark = highWatermark as Offset;
      this.#commitTo(highWatermark);
      const hasAll = log.lastEpoch === epoch && log.endOffset >= highWatermark;
      if (hasAll && log.history.voterStatus !== "member") await this.#setVoterStatus("member"); // F4
    });
  }

  /** Fetching goes on while a backlog is applied, or the leader would miss this replica. */
  #commitTo(offset: number): void {
    this.#commitOffset = Math.max(this.#commitOffset, Math.min(offset, this.#options.log.endOffset)) as Offset;
    if (!this.#isApplyDue) this.#apply();
  }

  #apply(): void {
    const { caughtUp, clock, failed, log } = this.#options;
    this.#isApplyDue = log.commitTo(this.#commitOffset);
    if (this.#leaderWatermark >= 0 && log.appliedOffset >= this.#leaderWatermark) caughtUp(true);
    if (!this.#isApplyDue) return;
    clock.atEndOfTick(() => {
      try {
        if (!this.#lifetime.isStopped) this.#apply();
      } catch (error) {
        failed(error as Error);
      }
    });
  }

  /** Nothing may be applied while the log is closed. */
  #replaceLog(change: () => Promise<void>): Promise<void> {
    this.#commitOffset = NO_OFFSET;
    this.#leaderWatermark = NO_OFFSET;
    return this.#options.exclusively(change);
  }

  get #mayVote(): boolean {
    return this.#options.epochStored !== null;
  }

  async #setVoterStatus(voterStatus: VoterStatus): Promise<void> {
    if (!this.#mayVote) return;
    const { history } = this.#options.log;
    await this.#storing;
    if (this.#lifetime.isStopped) return;
    history.setVoterStatus(voterStatus);
    await history.persisted();
  }

  #store(earlier: Promise<void> | null): void {
    const storing = (this.#storing = Promise.all([earlier, this.#options.log.flush()]).then(() => {
      if (this.#storing === storing) this.#storing = null;
    }));
    storing.catch(() => {}); // the next fetch rethrows the fault
  }

  async #storedOrStalled(): Promise<void> {
    if (this.#storing !== null) await this.#options.stall.unlessStalled(this.#storing);
  }

  /** The prefix of `records` that may be appended. Throws RaftBatchError. */
  #wholeBatches(records: Uint8Array): Uint8Array {
    const { crc32c, epoch, log } = this.#options;
    let length = 0;
    for (const { end, start } of batchesIn(records, 0, records.length)) {
      if (leaderEpochOf(records, start) > epoch) break; // F2: the leader's log was replaced during the fetch
      length = end;
    }
    if (length === 0) return NO_RECORDS;
    if (baseOffsetOf(records, 0) !== log.endOffset) {
      const text = `it begins at ${baseOffsetOf(records, 0)}, where ${log.endOffset} was asked for`;
      throw new RaftBatchError(0, text);
    }
    const whole = records.subarray(0, length);
    // This only validates the batches. They are decoded on commit.
    for (const _ of readRawBatches(whole, crc32c, { from: Infinity }));
    return whole;
  }

  async #takeSnapshot(snapshotId: SnapshotId, theirs: History | null): Promise<void> {
    const { caughtUp, clusterId, log, logger, self, served } = this.#options;
    this.#leaderWatermark = NO_OFFSET;
    caughtUp(false);
    logger.info("the log is too far behind: fetching a snapshot", { endOffset: snapshotId.endOffset });
    const bytes = await takeSnapshot({
      connected: () => this.#connected(),
      clusterId,
      replica: self,
      leaderEpoch: () => this.#options.epoch,
      snapshotId,
      bytesMax: this.#options.snapshotBytesMax,
      progressed: () => this.#lifetime.isStopped || served(),
    });
    if (this.#lifetime.isStopped) return;
    await this.#replaceLog(() => log.beginWith(snapshotId, bytes, theirs));
    this.#options.progress.advanced();
  }
}

const NO_RECORDS = new Uint8Array(0);
