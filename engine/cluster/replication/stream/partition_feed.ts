import { assert } from "../../../core/base/assert.ts";
import { DiskFault, KafkaError } from "../../../core/model/errors.ts";
import type { MonotonicMs, Offset } from "../../../core/model/offsets.ts";
import type { Cancel } from "../../../io/clock.ts";
import type { BatchRange } from "../../../storage/log/batch_range.ts";
import type { FetchSource, Leadership } from "../../../storage/partition/leadership.ts";
import type { Partition, PartitionWaiter } from "../../../storage/partition/partition.ts";
import { PendingRead } from "../../../storage/segment/pending_read.ts";

export interface FrameEntry {
  readonly handle: number;
  readonly partition: Partition;
  readonly highWatermark: Offset;
  readonly logStartOffset: Offset;
  readonly range: BatchRange | null;
}

export interface FeedOwner {
  readonly brokerId: number;
  readonly brokerEpoch: number;
  readonly heardAtMs: MonotonicMs;
  /** What is left of the follower's window. Bytes count from when they are sent until they are durable there. */
  freeBytes: number;
  moved(feed: PartitionFeed): void;
}

/** The leader's cursor in one partition for one follower. It holds file positions, never records. */
export class PartitionFeed implements FetchSource, PartitionWaiter {
  readonly handle: number;
  readonly partition: Partition;
  /** For the owner, whose lists these save a lookup in. */
  isChanged = false;
  isDelayed = false;
  readonly #owner: FeedOwner;
  /** A new epoch or a replaced log brings a new one. */
  readonly #leadership: Leadership;
  readonly #unacked: BatchRange[] = [];
  #stopWatching: Cancel | null;
  #sentOffset: Offset;
  #sentRange: BatchRange | null = null;
  #sentHighWatermark = -1;
  #sentLogStart = -1;

  constructor(owner: FeedOwner, handle: number, partition: Partition, offset: Offset) {
    this.handle = handle;
    this.#owner = owner;
    this.partition = partition;
    this.#leadership = partition.leadership!;
    this.#sentOffset = offset;
    this.#stopWatching = partition.wait(this);
  }

  get isOpen(): boolean {
    return this.#stopWatching !== null;
  }

  get askedAtMs(): MonotonicMs {
    return this.isOpen ? this.#owner.heardAtMs : (-Infinity as MonotonicMs);
  }

  /** Also false once a fetch has reported the follower's offset: the follower may have abandoned this connection. */
  get isValid(): boolean {
    const { brokerId } = this.#owner;
    const leadership = this.#leadership;
    if (this.partition.leadership !== leadership || this.partition.isGone) return false;
    return leadership.isr.includes(brokerId) && leadership.isReportedBy(brokerId, this);
  }

  get sentOffset(): Offset {
    return this.#sentOffset;
  }

  /** Only written records count, because the log assigns the offsets of a failed write again in the same epoch. */
  get hasRecords(): boolean {
    return this.#sentOffset < this.partition.log.writtenOffset;
  }

  get hasNewOffsets(): boolean {
    const { highWatermark, log } = this.partition;
    return highWatermark !== this.#sentHighWatermark || log.logStartOffset !== this.#sentLogStart;
  }

  onProgress(): void {
    this.#owner.moved(this);
  }

  /** Null if the records are cold, damaged or deleted. The fetch path handles all of these. */
  nextRange(maxBytes: number): BatchRange | null {
    try {
      return this.partition.log.batchRange(this.#sentOffset, maxBytes, this.#sentRange);
    } catch (error) {
      if (error instanceof PendingRead || error instanceof KafkaError || error instanceof DiskFault) return null;
      throw error;
    }
  }

  send(range: BatchRange | null): FrameEntry {
    const { partition } = this;
    const highWatermark = (this.#sentHighWatermark = partition.highWatermark);
    const logStartOffset = (this.#sentLogStart = partition.log.logStartOffset);
    if (range !== null) {
      const { endOffset } = range;
      const { writtenOffset } = partition.log;
      assert(endOffset > this.#sentOffset, "records are sent twice", endOffset, this.#sentOffset);
      assert(endOffset <= writtenOffset, "records are sent before they are written", endOffset, writtenOffset);
      assert(this.#owner.freeBytes > 0, "records are sent into a full window", this.#owner.freeBytes); // S2
      this.#sentRange = range;
      this.#sentOffset = endOffset;
      this.#unacked.push(range);
      this.#owner.freeBytes -= range.length;
    }
    return { handle: this.handle, partition, highWatermark, logStartOffset, range };
  }

  acknowledge(offset: Offset, logStartOffset: Offset): void {
    const { brokerEpoch, brokerId } = this.#owner;
    assert(this.partition.leadership === this.#leadership, "an ack for another leadership", brokerId); // S1
    assert(offset <= this.#sentOffset, "an ack for records that were not sent", offset, this.#sentOffset); // S1
    this.#release(offset);
    this.partition.fetchedBy({ source: this, brokerId, brokerEpoch, offset, logStartOffset });
  }

  close(): void {
    this.#stopWatching?.();
    this.#stopWatching = null;
    this.#release(this.#sentOffset);
  }

  #release(upTo: Offset): void {
    while (this.#unacked.length > 0 && this.#unacked[0]!.endOffset <= upTo) {
      this.#owner.freeBytes += this.#unacked.shift()!.length;
    }
  }
}
