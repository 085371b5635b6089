import { assert } from "../../../core/base/assert.ts";
import { probe } from "../../../core/base/probes.ts";
import type { LeaderEpoch, MonotonicMs, Offset } from "../../../core/model/offsets.ts";
import type { replicaStreamRequest } from "../../../core/wire/api/1002_replica_stream.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import type { Cancel, Clock } from "../../../io/clock.ts";
import type { Partition } from "../../../storage/partition/partition.ts";
import type { Uuid } from "../../../core/base/uuid.ts";
import { PartitionFeed } from "./partition_feed.ts";
import type { FeedOwner, FrameEntry } from "./partition_feed.ts";
import { TransitWindow } from "./transit_window.ts";

export type StreamRequest = ValueOf<typeof replicaStreamRequest>;
type Attachment = StreamRequest["attached"][number];

export interface PlannedFrame {
  readonly wantsReceipt: boolean;
  readonly entries: readonly FrameEntry[];
  readonly detached: readonly number[];
}

export interface LeaderStreamOptions {
  readonly clock: Clock;
  readonly findPartition: (topicId: Uuid, index: number) => Partition | undefined;
  /** A new high watermark or log start offset waits this long for records of its partition, and as long for a frame. */
  readonly offsetsDelayMs: number;
  /** Asks for one call of `takeFrame`, as soon as the connection can send. */
  readonly onReady: () => void;
  /** The owner must close the connection. */
  readonly onOverrun: () => void;
}

/** A frame takes no more entries once it has this size, because a follower processes only whole frames. */
const FRAME_BYTES = 512 * 1024;
/** A receipt costs both nodes a request, which only a frame that can hold up others is worth. */
const RECEIPT_BYTES_MIN = 128 * 1024;
/** This exceeds any follower's partition count, so only a follower that reads no frames reaches it. */
const UNSENT_DETACHES_MAX = 1 << 18;

/**
 * LeaderStream: plans the frames for one follower.
 *
 *   partition moves -> changed -- offsets alone --> the next frame
 *                              `-> backlog -- in turns, while both windows are open --> frames
 *
 * Invariants:
 *  S1  an ack counts only for the leadership in which its handle was attached, and only for what was sent
 *  S2  the window is exceeded by one range at most
 *  S3  a partition has one handle at most, and the memory of a stream is bounded whatever the follower sends
 *
 * Owner: the follower's connection. Errors: none; any surprise detaches the partition, and the follower fetches it.
 */
export class LeaderStream implements FeedOwner {
  readonly brokerId: number;
  readonly brokerEpoch: number;
  heardAtMs = -Infinity as MonotonicMs;
  freeBytes: number;
  readonly #options: LeaderStreamOptions;
  readonly #windowBytes: number;
  readonly #rangeBytesMax: number;
  readonly #transit: TransitWindow;
  readonly #feeds = new Map<number, PartitionFeed>();
  readonly #byPartition = new Map<Partition, PartitionFeed>();
  /** Feeds for the next frame, and those with new offsets alone. Their flags tell whether they are still due. */
  #changed: PartitionFeed[] = [];
  #delayed: PartitionFeed[] = [];
  readonly #backlog = new Set<PartitionFeed>();
  #detached: number[] = [];
  #isReady = false;
  #cancelDelay: Cancel | null = null;

  constructor(first: StreamRequest, options: LeaderStreamOptions) {
    const windowBytes = Math.max(1, first.windowBytes);
    this.brokerId = first.replicaId;
    this.brokerEpoch = first.replicaEpoch;
    this.#options = options;
    this.#rangeBytesMax = Math.min(first.partitionMaxBytes, windowBytes, FRAME_BYTES);
    this.freeBytes = this.#windowBytes = windowBytes;
    this.#transit = new TransitWindow(windowBytes);
  }

  receive({ acks, attached, detached, receipts }: StreamRequest): void {
    this.heardAtMs = this.#options.clock.monotonicMs();
    if (receipts > 0) this.#transit.received(receipts, this.heardAtMs);
    for (const attachment of attached) this.#attach(attachment);
    for (const { handle, logStartOffset, offset } of acks) {
      const feed = this.#feeds.get(handle);
      if (feed === undefined) continue;
      if (feed.isValid && offset <= feed.sentOffset) feed.acknowledge(offset as Offset, logStartOffset as Offset);
      else this.#detach(handle); // S1
    }
    for (const handle of detached) this.#remove(handle);
    if (this.#detached.length > UNSENT_DETACHES_MAX) return this.#options.onOverrun(); // S3
    if (this.#maySendRecords) this.#ready();
  }

  moved(feed: PartitionFeed): void {
    if ((feed.hasRecords && !this.#backlog.has(feed)) || !feed.isValid) {
      this.#change(feed);
      this.#ready();
    } else if (!feed.isDelayed && feed.hasNewOffsets) {
      feed.isDelayed = true;
      this.#delayed.push(feed);
      this.#cancelDelay ??= this.#options.clock.after(this.#options.offsetsDelayMs, this.#delayEnded);
    }
  }

  /** The caller must send it. Null: there is nothing to send. */
  takeFrame(): PlannedFrame | null {
    const entries: FrameEntry[] = [];
    this.#sortChanged(entries);
    const bytes = this.#maySendRecords ? this.#takeRecords(entries) : 0;
    const wantsReceipt = bytes >= RECEIPT_BYTES_MIN;
    if (wantsReceipt) this.#transit.sent(bytes, this.#options.clock.monotonicMs());
    const detached = this.#detached;
    this.#detached = [];
    this.#isReady = false;
    if (this.#maySendRecords) this.#ready();
    return entries.length > 0 || detached.length > 0 ? { wantsReceipt, entries, detached } : null;
  }

  close(): void {
    this.#cancelDelay?.();
    for (const handle of this.#feeds.keys()) this.#remove(handle);
    assert(this.freeBytes === this.#windowBytes, "the window has leaked", this.freeBytes, this.#windowBytes); // S2
  }

  get #maySendRecords(): boolean {
    return this.#backlog.size > 0 && this.freeBytes > 0 && this.#transit.isOpen;
  }

  #change(feed: PartitionFeed): void {
    if (!feed.isChanged) this.#changed.push(feed);
    feed.isChanged = true;
  }

  /** A busy partition's next records have carried its offsets by now, which spares both nodes an entry. */
  readonly #delayEnded = (): void => {
    const { clock, offsetsDelayMs } = this.#options;
    const isOverdue = this.#changed.length > 0;
    for (const feed of this.#delayed) {
      feed.isDelayed = false;
      if (feed.isOpen && feed.hasNewOffsets) this.#change(feed);
    }
    this.#delayed = [];
    this.#cancelDelay = null;
    if (isOverdue) this.#ready();
    else if (this.#changed.length > 0) this.#cancelDelay = clock.after(offsetsDelayMs, this.#delayEnded);
  };

  #ready(): void {
    if (this.#isReady) return;
    this.#isReady = true;
    this.#options.onReady();
  }

  #sortChanged(entries: FrameEntry[]): void {
    const changed = this.#changed;
    this.#changed = [];
    for (const feed of changed) {
      feed.isChanged = false;
      if (!feed.isOpen) continue;
      if (!feed.isValid) this.#detach(feed.handle);
      else if (feed.hasRecords) this.#backlog.add(feed);
      else if (feed.hasNewOffsets) entries.push(feed.send(null));
    }
  }

  /** Returns their size. */
  #takeRecords(entries: FrameEntry[]): number {
    let bytes = 0;
    for (const feed of this.#backlog) {
      const range = feed.isValid ? feed.nextRange(this.#rangeBytesMax) : null;
      if (range === null) {
        this.#detach(feed.handle);
        continue;
      }
      entries.push(feed.send(range));
      bytes += range.length;
      this.#backlog.delete(feed);
      if (feed.hasRecords) this.#backlog.add(feed);
      if (bytes >= FRAME_BYTES || this.freeBytes <= 0) break; // S2
    }
    if (this.freeBytes <= 0) probe("stream window is full");
    return bytes;
  }

  #attach(attachment: Attachment): void {
    const { handle, logStartOffset, offset } = attachment;
    const partition = this.#options.findPartition(attachment.topicId, attachment.partition);
    if (partition === undefined || this.#feeds.has(handle) || !matches(partition, attachment)) {
      return this.#detach(handle);
    }
    const earlier = this.#byPartition.get(partition);
    if (earlier !== undefined) this.#detach(earlier.handle); // S3
    const feed = new PartitionFeed(this, handle, partition, offset as Offset);
    this.#feeds.set(handle, feed);
    this.#byPartition.set(partition, feed);
    this.#assertFeeds();
    feed.acknowledge(offset as Offset, logStartOffset as Offset);
    this.moved(feed);
  }

  #detach(handle: number): void {
    probe("leader detaches a partition from a stream");
    this.#remove(handle);
    this.#detached.push(handle);
    this.#ready();
  }

  #remove(handle: number): void {
    const feed = this.#feeds.get(handle);
    if (feed === undefined) return;
    this.#feeds.delete(handle);
    this.#byPartition.delete(feed.partition);
    this.#backlog.delete(feed);
    feed.close();
    // Closed feeds leave the lists when a frame is sent, which a follower that reads nothing prevents (S3).
    if (this.#changed.length + this.#delayed.length > 2 * (2 * this.#feeds.size + 1)) {
      this.#changed = this.#changed.filter(({ isOpen }) => isOpen);
      this.#delayed = this.#delayed.filter(({ isOpen }) => isOpen);
    }
    this.#assertFeeds();
  }

  /** S3 */
  #assertFeeds(): void {
    const { size } = this.#feeds;
    assert(size === this.#byPartition.size, "a partition has two handles", size, this.#byPartition.size);
    assert(this.#backlog.size <= size, "a closed feed is in the backlog", this.#backlog.size, size);
  }
}

/** Whether this node leads in the follower's epoch, and the follower's log is a prefix of its own. */
function matches(partition: Partition, { lastEpoch, leaderEpoch, offset }: Attachment): boolean {
  if (partition.leadership === null || partition.isGone || partition.leaderEpoch !== leaderEpoch) return false;
  const end = partition.endOffsetFor(lastEpoch as LeaderEpoch);
  const { localStartOffset, writtenOffset } = partition.log;
  return end?.epoch === lastEpoch && offset >= localStartOffset && offset <= Math.min(end.endOffset, writtenOffset);
}
