import { METADATA_TOPIC_ID } from "../../core/base/uuid.ts";
import type { Clock } from "../../io/clock.ts";
import type { Logger } from "../../io/logger.ts";
import type { StallWatch } from "../../storage/segment/stall_watch.ts";
import { RaftBatchError, readRawBatches } from "./raft_batch.ts";
import { batchesIn } from "../../core/model/batch_run.ts";
import { ErrorCode, errorName } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { LeaderEpoch, Offset } from "../../core/model/offsets.ts";
import { baseOffsetOf, leaderEpochOf } from "../../core/model/record_batch.ts";
import type { Crc32c } from "../../core/model/records.ts";
import { METADATA_TOPIC_NAME } from "../../core/model/topic_name.ts";
import { fetchRequest, fetchResponse } from "../../core/wire/api/01_fetch.ts";
import type { ValueOf } from "../../core/wire/schema.ts";
import type { ElectionEvent, ReplicaKey } from "./election.ts";
import type { RaftLog } from "./raft_log.ts";
import { isOfPeer, isRefused } from "./peers.ts";
import type { Peers } from "./peers.ts";
import { takeSnapshot } from "./take_snapshot.ts";

export interface FollowingOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly crc32c: Crc32c;
  readonly clusterId: string;
  readonly self: ReplicaKey;
  readonly leaderId: number;
  readonly epoch: LeaderEpoch;
  readonly log: RaftLog;
  readonly peers: Peers;
  readonly stall: StallWatch;
  /** Resolves when this voter's knowledge of `epoch` is durable. */
  readonly epochStored: Promise<void>;
  readonly fetchBytesMax: number;
  readonly snapshotBytesMax: number;
  readonly retryMs: number;
  /** Nobody else touches the log until this is done. */
  readonly exclusively: (work: () => Promise<void>) => Promise<void>;
  /** The leader has answered as one. */
  readonly served: () => void;
  /** True: it has applied all that the leader had committed. False: it needs a snapshot. */
  readonly caughtUp: (isCaughtUp: boolean) => void;
  /** The leader's process has died: others may be elected at once. */
  readonly deserted: () => void;
  readonly heard: (event: ElectionEvent) => void;
  /** This node cannot follow that leader, whatever it does. */
  readonly failed: (error: Error) => void;
}

type PartitionAnswer = ValueOf<typeof fetchResponse>["responses"][number]["partitions"][number];

const FETCH = { request: fetchRequest, response: fetchResponse };
/** How long the leader may hold an answer back while nothing happens. */
const WAIT_MS_MAX = 500;
/** A leader that was there and turns away so many connections in a row is dead. */
const REFUSALS_MIN = 2;
/** Before that a replica only says its id. */
const REPLICA_STATE_SINCE = 15;
const ANONYMOUS = -1;

/**
 * Following: a voter that copies the log of its leader.
 *
 *   Fetch -> on the device -> the next Fetch says so -> the leader counts it
 *
 * Invariants:
 *  F1  a fetch offset acknowledges everything below it: it is on this device
 *  F2  nothing is taken from a leader after its epoch
 *
 * While the disk is stalled the voter fetches without its id, which acknowledges nothing. Its broker then
 * still learns who leads its partitions, and does not send clients back to itself.
 *
 * Owner: one RaftVoter, for one leader, until `end`. Errors: whatever may pass is tried again until the
 * owner has waited long enough.
 */
export class Following {
  readonly #options: FollowingOptions;
  #isOver = false;
  #hasWarned = false;
  /** Resolves when the epoch and the whole log are durable. Null: they are. */
  #storing: Promise<void> | null = null;

  constructor(options: FollowingOptions) {
    this.#options = options;
    this.#store(options.epochStored);
  }

  async run(): Promise<void> {
    const { clock, deserted, failed, retryMs } = this.#options;
    let refusals = 0;
    while (!this.#isOver) {
      try {
        await this.#fetch();
        refusals = 0;
      } catch (error) {
        if (this.#isOver) return;
        if (!isOfPeer(error) && !(error instanceof RaftBatchError)) return failed(error as Error);
        refusals = isRefused(error) ? refusals + 1 : 0;
        if (refusals === REFUSALS_MIN) deserted();
        if (error instanceof RaftBatchError) this.#warn(error);
        if (this.#isOver) return;
        await new Promise<void>((resolve) => clock.after(retryMs, resolve));
      }
    }
  }

  /** Once for each leader: what is wrong with its answers will not pass, most likely. */
  #warn({ message }: Error): void {
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    const { leaderId, logger } = this.#options;
    logger.warn("the leader's metadata cannot be appended: retrying", { leaderId, reason: message });
  }

  end(): void {
    this.#isOver = true;
  }

  async #fetch(): Promise<void> {
    const { clusterId, epoch, fetchBytesMax, heard, leaderId, log, peers, self, served } = this.#options;
    await this.#storedOrStalled();
    if (this.#isOver) return;
    const client = await peers.connected(leaderId, "log");
    if (this.#isOver) return;
    const replicaId = this.#storing === null ? self.id : ANONYMOUS; // F1
    const isStateful = client.versionOf(fetchRequest) >= REPLICA_STATE_SINCE;
    const answer = await client.call(FETCH, {
      clusterId,
      ...(isStateful ? { replicaState: { replicaId, replicaEpoch: -1 } } : { replicaId }),
      maxWaitMs: WAIT_MS_MAX,
      minBytes: 0,
      maxBytes: fetchBytesMax,
      topics: [{
        topic: METADATA_TOPIC_NAME,
        topicId: METADATA_TOPIC_ID,
        partitions: [{
          partition: 0,
          currentLeaderEpoch: epoch,
          fetchOffset: log.endOffset, // F1
          lastFetchedEpoch: log.lastEpoch,
          logStartOffset: -1,
          partitionMaxBytes: 0,
          replicaDirectoryId: self.directoryId,
          highWatermark: log.appliedOffset,
        }],
      }],
      forgottenTopicsData: [],
    });
    if (this.#isOver) return; // F2
    peers.learn(answer.nodeEndpoints);
    const partition = answer.responses[0]?.partitions[0];
    const partitionError = partition?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR;
    const errorCode = (answer.errorCode || partitionError) as ErrorCode;
    if (partition !== undefined) {
      const { currentLeader } = partition;
      heard({ kind: "heard", epoch: currentLeader.leaderEpoch, leaderId: currentLeader.leaderId });
    }
    if (this.#isOver) return;
    if (partition === undefined || errorCode !== ErrorCode.NONE) {
      throw new KafkaError(errorCode, `node ${leaderId} answers ${errorName(errorCode)}`);
    }
    served();
    await this.#take(partition);
  }

  async #take({ divergingEpoch, highWatermark, records, snapshotId }: PartitionAnswer): Promise<void> {
    const { caughtUp, exclusively, log } = this.#options;
    if (snapshotId.endOffset >= 0) {
      caughtUp(false);
      return this.#takeSnapshot(snapshotId.endOffset as Offset, snapshotId.epoch as LeaderEpoch);
    }
    if (divergingEpoch.endOffset >= 0) {
      const { endOffset, epoch } = divergingEpoch;
      return exclusively(() => log.cutAt({ endOffset: endOffset as Offset, epoch: epoch as LeaderEpoch }));
    }
    const batches = records === null ? NO_RECORDS : this.#wholeBatches(records as Uint8Array);
    return exclusively(async () => {
      if (batches.length > 0) {
        log.append(batches);
        this.#store(this.#storing);
        // Clients of this node may wait for what is committed: that need not wait for the new batches.
        log.commitTo(Math.min(highWatermark, log.syncedOffset) as Offset);
        await this.#storedOrStalled();
      }
      log.commitTo(highWatermark as Offset);
      if (highWatermark >= 0 && log.appliedOffset >= highWatermark) caughtUp(true);
    });
  }

  #store(earlier: Promise<void> | null): void {
    const storing = this.#storing = Promise.all([earlier, this.#options.log.flush()]).then(() => {
      if (this.#storing === storing) this.#storing = null;
    });
    storing.catch(() => {}); // the next fetch meets the fault
  }

  async #storedOrStalled(): Promise<void> {
    if (this.#storing !== null) await this.#options.stall.unlessStalled(this.#storing);
  }

  /** What may be appended. Throws RaftBatchError. */
  #wholeBatches(records: Uint8Array): Uint8Array {
    const { crc32c, epoch, log } = this.#options;
    let length = 0;
    for (const { end, start } of batchesIn(records, 0, records.length)) {
      if (leaderEpochOf(records, start) > epoch) break; // F2: its log was replaced while it answered
      length = end;
    }
    if (length === 0) return NO_RECORDS;
    if (baseOffsetOf(records, 0) !== log.endOffset) {
      const text = `it begins at ${baseOffsetOf(records, 0)}, where ${log.endOffset} was asked for`;
      throw new RaftBatchError(0, text);
    }
    const whole = records.subarray(0, length);
    // Only checked: they are read when they are committed.
    for (const _ of readRawBatches(whole, crc32c, { from: Infinity }));
    return whole;
  }

  async #takeSnapshot(endOffset: Offset, epoch: LeaderEpoch): Promise<void> {
    const { clusterId, exclusively, leaderId, log, logger, peers, self, served } = this.#options;
    logger.info("metadata is too far behind: fetching a snapshot", { endOffset });
    const snapshotId = { endOffset, epoch };
    const bytes = await takeSnapshot({
      connected: () => peers.connected(leaderId, "log"),
      clusterId,
      replica: self,
      leaderEpoch: () => this.#options.epoch,
      snapshotId,
      bytesMax: this.#options.snapshotBytesMax,
      progressed: served,
    });
    if (!this.#isOver) await exclusively(() => log.beginWith(snapshotId, bytes));
  }
}

const NO_RECORDS = new Uint8Array(0);
