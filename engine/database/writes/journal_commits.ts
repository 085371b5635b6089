import type { Store } from "../../cluster/store/store.ts";
import { assert } from "../../core/base/assert.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { TimestampMs } from "../../core/model/offsets.ts";
import { maxTimestampOf } from "../../core/model/record_batch.ts";
import { JointCommit, MEMBER_BYTES } from "../../storage/log/write/joint_commit.ts";
import { fitsJointCommit } from "../../storage/log/write/joint_part.ts";
import type { Partition } from "../../storage/partition/partition.ts";
import { incrementSequence } from "../../storage/producers/producer_entry.ts";
import type { JointSyncer } from "../../storage/segment/syncer.ts";
import type { RecordAddress } from "../records.ts";
import { appendBatch, makeTransactional } from "./batches.ts";
import type { Producer, Write } from "./write.ts";

const MARKER_BYTES = 78;
/** Covers the framing of a position's record, and its batch's header and codec. */
const OFFSET_OVERHEAD_BYTES = 160;

/** What a write adds to one partition, at most. */
interface Share {
  bytes: number;
  maxTimestamp: number;
  readonly source: "client" | "coordinator";
}

export interface JournalPlan {
  readonly shares: ReadonlyMap<Partition, Share>;
  readonly bytes: number;
}

/**
 * Commits atomic writes with one fsync. One journal block has a write's batches, their commit markers and its
 * positions, so no segment ever holds an undecided transaction and no coordinator has to know of it. The writes that
 * arrive while a block is being written share the next one.
 */
export class JournalCommits {
  readonly #store: Store;
  readonly #syncer: JointSyncer;
  /** A log forgets an idle producer, whose sequence must continue all the same. */
  readonly #lastSequences = new WeakMap<Partition, number>();
  #producer: Producer | null = null;
  #initializing: Promise<void> | null = null;
  readonly #running = new Set<JointCommit>();
  #newest: JointCommit | null = null;

  constructor(store: Store) {
    this.#store = store;
    this.#syncer = store.environment.syncer.joint!;
  }

  get isInitialized(): boolean {
    return this.#producer !== null;
  }

  initialize(): Promise<void> {
    return (this.#initializing ??= this.#store
      .allocateProducerId()
      .then((producerId) => void (this.#producer = { producerId, producerEpoch: 0 }))
      .finally(() => (this.#initializing = null)));
  }

  /** Resolves when the commits that have begun have ended. */
  async idle(): Promise<void> {
    await Promise.allSettled(Array.from(this.#running, ({ done }) => done));
  }

  /** For a verified write. Null if it is too large for a block, or a topic's configs rule the journal out. */
  plan({ batches, saves }: Write): JournalPlan | null {
    const shares = new Map<Partition, Share>();
    const add = (partition: Partition, source: Share["source"], bytes: number, timestamp: number): void => {
      const share = shares.get(partition) ?? { bytes: MARKER_BYTES, maxTimestamp: timestamp, source };
      share.bytes += bytes;
      share.maxTimestamp = Math.max(share.maxTimestamp, timestamp);
      shares.set(partition, share);
    };
    for (const { bytes, target } of batches) add(target.partition, "client", bytes.length, maxTimestampOf(bytes, 0));
    for (const save of saves) {
      const { partition, records } = save.planned();
      const bytes = records.reduce((sum, { key, value }) => sum + key.length + (value?.length ?? 0), 0);
      // Incompressible records grow a little when they are compressed.
      add(partition, "coordinator", 2 * bytes + records.length * OFFSET_OVERHEAD_BYTES, this.#store.clock.wallMs());
    }
    let bytes = 0;
    for (const [{ log }, share] of shares) {
      if (log.disk !== this.#store.disk || !fitsJointCommit(log.config, share.bytes)) return null;
      bytes += share.bytes + MEMBER_BYTES;
    }
    return bytes <= this.#syncer.jointBytesMax ? { shares, bytes } : null;
  }

  /** Appends the write and fills in its addresses, or throws KafkaError. The result resolves when it is committed. */
  commit(write: Write, { bytes, shares }: JournalPlan, addresses: RecordAddress[]): Promise<void> {
    for (const [{ leaderEpoch, log }, share] of shares) {
      log.appender.prepareJoint(share.bytes, share.maxTimestamp as TimestampMs, leaderEpoch, share.source);
    }
    const joint = this.#newest?.accepts(bytes) === true ? this.#newest : this.#begin();
    joint.append(() => {
      for (const { log } of shares.keys()) log.appender.join(joint);
      this.#append(write, shares, addresses);
    });
    return joint.done.catch(async (error: unknown) => {
      // A retry must not find this write's position, or queue behind a part that is about to be undone.
      await Promise.all(Array.from(shares.keys(), ({ log }) => log.written()));
      throw error;
    });
  }

  #append({ batches, saves }: Write, shares: JournalPlan["shares"], addresses: RecordAddress[]): void {
    const producers = new Map<Partition, Producer>();
    for (const batch of batches) {
      const { partition } = batch.target;
      const producer = batch.sender ?? this.#producer;
      assert(producer !== null, "a joint commit without a producer id");
      assert(shares.has(partition), "a batch would get no commit marker", partition.topic);
      const sequence = batch.sender?.sequence ?? this.#takeSequence(partition, batch.resultIndexes.length);
      makeTransactional(batch.bytes, producer, sequence);
      appendBatch(batch, addresses);
      producers.set(partition, producer);
    }
    // A restore truncates all logs at one time, so the markers and positions of a write have one timestamp.
    const timestamp = this.#store.clock.wallMs();
    for (const save of saves) void save.append(null, timestamp);
    const end = { coordinatorEpoch: 0, committed: true, transactionVersion: 0, timestamp };
    for (const [partition, { producerEpoch, producerId }] of producers) {
      const result = partition.appendMarker({ ...end, producerId, producerEpoch });
      if (!result.ok) throw new KafkaError(result.errorCode, result.message);
    }
  }

  #takeSequence(partition: Partition, recordCount: number): number {
    const known = partition.log.producers.lastOf(this.#producer!.producerId);
    const first = incrementSequence(known?.lastSequence ?? this.#lastSequences.get(partition) ?? -1, 1);
    this.#lastSequences.set(partition, incrementSequence(first, recordCount - 1));
    return first;
  }

  #begin(): JointCommit {
    const previous = this.#newest;
    const joint = new JointCommit(this.#syncer);
    previous?.seal();
    const seal = (): void => joint.seal();
    (previous?.done ?? Promise.resolve()).then(seal, seal);
    const forget = (): boolean => this.#running.delete(joint);
    this.#running.add(joint);
    joint.done.then(forget, forget);
    return (this.#newest = joint);
  }
}
