import { assert } from "../../../core/base/assert.ts";
import { probe } from "../../../core/base/probes.ts";
import { ErrorCode, errorName } from "../../../core/model/error_code.ts";
import { DiskFault, KafkaError } from "../../../core/model/errors.ts";
import type { Offset } from "../../../core/model/offsets.ts";
import { replicaStreamRequest, replicaStreamResponse } from "../../../core/wire/api/1002_replica_stream.ts";
import type { InputOf } from "../../../core/wire/schema.ts";
import type { Cancel, Clock } from "../../../io/clock.ts";
import type { Successor } from "../../../storage/partition/partition.ts";
import type { Client } from "../../client/client.ts";
import { onceWritten } from "../followed_partition.ts";
import type { FollowedPartition } from "../followed_partition.ts";
import type { Disk } from "../../../io/disk.ts";
import type { StreamEntry, StreamFrame } from "../../../core/wire/stream_frame.ts";
import { FrameQueue } from "./frame_queue.ts";
import type { ArrivedFrame } from "./frame_queue.ts";

type Request = InputOf<typeof replicaStreamRequest>;

export interface StreamOwner {
  /** The partition has appended this many bytes of one frame. The owner may take it out of the stream. */
  readonly took: (partition: FollowedPartition, bytes: number) => void;
  /** The partition's disk makes no progress. Repeated with each heartbeat until the owner takes it out. */
  readonly onStalled: (partition: FollowedPartition) => void;
  /** The partition has left the stream, and must be fetched again. */
  readonly handBack: (partition: FollowedPartition) => void;
  /** Called once, before all partitions are handed back, but not after `close`. */
  readonly onEnd: (error: Error) => void;
}

export interface FollowerStreamOptions extends StreamOwner {
  readonly clock: Clock;
  readonly nodeId: number;
  readonly brokerEpoch: () => number;
  readonly windowBytes: number;
  readonly partitionBytesMax: number;
}

interface Streamed {
  readonly handle: number;
  readonly partition: FollowedPartition;
  readonly stopWatching: Cancel;
  /** Where the leader's next records start. */
  endOffset: Offset;
  ackedOffset: Offset;
  ackedLogStart: Offset;
  /** The last heartbeat found it waiting for the disk, and nothing has become durable since. */
  isSlow: boolean;
  /** The next request has an ack for it. */
  hasMoved: boolean;
}

/** Where a partition stood at some time. */
type Position = Readonly<Pick<Streamed, "partition" | "endOffset" | "ackedOffset">>;

const STREAM = { request: replicaStreamRequest, response: replicaStreamResponse };
const VERSION = 0;
const HEARTBEAT_MS = 500;

/**
 * FollowerStream: appends the frames of one leader, and acknowledges in one request all that an fsync made durable.
 * Acks name offsets, not frames, so that they never wait for another partition's disk.
 *
 * Invariants:
 *  R1  an ack covers only records that are as durable as `flush.mode` requires
 *  R2  frames for a partition that has left are dropped, so its fetcher may truncate it at once
 *  R3  the stream ends with the broker epoch in which it began
 *
 * Owner: StreamConnection. Errors: none; any surprise hands the partition back, and the fetcher reports what is wrong.
 */
export class FollowerStream {
  readonly #client: Client;
  readonly #options: FollowerStreamOptions;
  readonly #brokerEpoch: number;
  readonly #byHandle = new Map<number, Streamed>();
  readonly #byPartition = new Map<FollowedPartition, Streamed>();
  #moved: Streamed[] = [];
  /** For each stalled disk, a partition that was waiting for it. */
  readonly #stalls = new Map<Disk, Position>();
  readonly #stopHeartbeats: Cancel;
  #attached: Request["attached"][number][] = [];
  #detached: number[] = [];
  #successors: NonNullable<Request["successors"]>[number][] = [];
  #receipts = 0;
  #nextHandle = 0;
  #isFlushPlanned = false;
  #isBeating = false;
  /** The client's `receivedBytes` when a heartbeat was last due. */
  #heardBytes = 0;
  /** The interval before that passed with a heartbeat in flight and no bytes from the leader. */
  #isBeatLate = false;
  #isClosed = false;

  constructor(client: Client, options: FollowerStreamOptions) {
    this.#client = client;
    this.#options = options;
    this.#brokerEpoch = options.brokerEpoch();
    const frames = new FrameQueue({ diskOf: (frame) => this.#diskOf(frame), take: (frame) => this.#receive(frame) });
    client.subscribe({ onFrame: (frame) => frames.add(frame), onEnd: (error) => this.#end(error) });
    this.#stopHeartbeats = options.clock.every(HEARTBEAT_MS, () => this.#beat());
  }

  /** A heartbeat's response can wait behind frames, so any bytes count. */
  get isResponsive(): boolean {
    return !this.#isBeatLate || this.#client.receivedBytes > this.#heardBytes;
  }

  /** The whole log must be durable (R1), and no fetch for it in flight. */
  attach(partition: FollowedPartition): void {
    const { epochs, index, leaderEpoch, logEndOffset: offset, logStartOffset, topicId } = partition;
    assert(partition.durableOffset === offset, "attached before it is durable", partition.durableOffset, offset); // R1
    assert(!this.#byPartition.has(partition), "a partition is attached twice", topicId, index); // R2
    const handle = this.#nextHandle++;
    const streamed: Streamed = {
      handle,
      partition,
      stopWatching: partition.watch({ onProgress: () => this.#progressed(streamed) }),
      endOffset: offset,
      ackedOffset: offset,
      ackedLogStart: logStartOffset,
      isSlow: false,
      hasMoved: false,
    };
    this.#byHandle.set(handle, streamed);
    this.#byPartition.set(partition, streamed);
    const lastEpoch = epochs.latestEpoch;
    this.#attached.push({ handle, topicId, partition: index, leaderEpoch, lastEpoch, offset, logStartOffset });
    this.#planFlush();
  }

  isStalled(disk: Disk): boolean {
    const witness = this.#stalls.get(disk);
    if (witness === undefined) return false;
    if (isCurrent(witness) && witness.partition.durableOffset === witness.ackedOffset) return true;
    this.#stalls.delete(disk);
    return false;
  }

  announce({ index, topicId }: FollowedPartition, successor: Successor): void {
    this.#successors.push({ topicId, partition: index, ...successor });
    this.#planFlush();
  }

  forget(partition: FollowedPartition): void {
    const streamed = this.#byPartition.get(partition);
    if (streamed === undefined) return;
    streamed.stopWatching();
    this.#byPartition.delete(partition);
    this.#byHandle.delete(streamed.handle); // R2
    streamed.hasMoved = false;
    this.#detached.push(streamed.handle);
    this.#planFlush();
  }

  close(): void {
    this.#isClosed = true;
    this.#stopHeartbeats();
    for (const partition of this.#byPartition.keys()) this.forget(partition);
    this.#client.close();
  }

  #end(error: Error): void {
    if (this.#isClosed) return;
    const partitions = [...this.#byPartition.keys()];
    this.close();
    this.#options.onEnd(error);
    for (const partition of partitions) this.#options.handBack(partition);
  }

  #handBack({ partition }: Streamed): void {
    this.forget(partition);
    this.#options.handBack(partition);
  }

  #diskOf({ entries }: StreamFrame): Disk | undefined {
    const entry = entries.find(({ handle }) => this.#byHandle.has(handle));
    return entry && this.#byHandle.get(entry.handle)!.partition.disk;
  }

  #receive(arrived: ArrivedFrame): void {
    const { frame, pins } = arrived;
    const takers: FollowedPartition[] = [];
    if (frame.wantsReceipt) {
      this.#receipts++;
      this.#planFlush();
    }
    for (const entry of frame.entries) {
      const streamed = this.#byHandle.get(entry.handle);
      if (streamed === undefined) probe("frame arrives for a partition that has left the stream");
      else this.#append(streamed, entry, arrived);
      if (streamed !== undefined && entry.recordBytes > 0) takers.push(streamed.partition);
    }
    if (pins !== null) onceWritten(takers, () => pins.release());
    for (const handle of frame.detached) {
      const streamed = this.#byHandle.get(handle);
      if (streamed !== undefined) this.#handBack(streamed);
    }
  }

  #append(streamed: Streamed, entry: StreamEntry, arrived: ArrivedFrame): void {
    const { handle, partition } = streamed;
    assert(this.#byPartition.get(partition) === streamed, "records for a partition that has left", handle); // R2
    if (!isCurrent(streamed) || !tryTake(partition, entry, arrived)) return this.#handBack(streamed);
    streamed.endOffset = partition.logEndOffset;
    if (entry.recordBytes > 0) this.#options.took(partition, entry.recordBytes);
  }

  #progressed(streamed: Streamed): void {
    const { ackedLogStart, ackedOffset, hasMoved, partition } = streamed;
    if (hasMoved) return;
    const isSame = partition.durableOffset === ackedOffset && partition.logStartOffset === ackedLogStart;
    if (isSame && partition.isFollowing(partition.leaderEpoch)) return;
    streamed.hasMoved = true;
    this.#moved.push(streamed);
    this.#planFlush();
  }

  #planFlush(): void {
    if (this.#isFlushPlanned) return;
    this.#isFlushPlanned = true;
    queueMicrotask(this.#flush);
  }

  readonly #flush = (): void => {
    if (!this.#checkEpoch()) return;
    const request = this.#takeRequest(false);
    this.#isFlushPlanned = false;
    this.#client.tell(replicaStreamRequest, request, VERSION);
  };

  /** R3. Returns whether the stream is still open. */
  #checkEpoch(): boolean {
    if (this.#options.brokerEpoch() !== this.#brokerEpoch) {
      this.#end(new KafkaError(ErrorCode.STALE_BROKER_EPOCH, "this broker has registered again"));
    }
    return !this.#isClosed;
  }

  #takeRequest(isHeartbeat: boolean): Request {
    const brokerEpoch = this.#options.brokerEpoch();
    assert(brokerEpoch === this.#brokerEpoch, "a stream outlives its epoch", this.#brokerEpoch, brokerEpoch); // R3
    const acks: Request["acks"][number][] = [];
    for (const streamed of this.#moved) {
      if (!streamed.hasMoved) continue;
      streamed.hasMoved = false;
      if (isCurrent(streamed)) acks.push(this.#acknowledge(streamed));
      else this.#handBack(streamed);
    }
    const { nodeId, partitionBytesMax, windowBytes } = this.#options;
    const request = {
      replicaId: nodeId,
      replicaEpoch: this.#brokerEpoch,
      windowBytes,
      partitionMaxBytes: partitionBytesMax,
      isHeartbeat,
      receipts: this.#receipts,
      attached: this.#attached,
      acks,
      detached: this.#detached,
      successors: this.#successors,
    };
    this.#moved = [];
    this.#receipts = 0;
    this.#attached = [];
    this.#detached = [];
    this.#successors = [];
    return request;
  }

  #acknowledge(streamed: Streamed): Request["acks"][number] {
    const { durableOffset: offset, logStartOffset } = streamed.partition; // R1
    assert(offset <= streamed.endOffset, "an ack beyond the appended records", offset, streamed.endOffset);
    if (offset > streamed.ackedOffset) streamed.isSlow = false;
    streamed.ackedOffset = offset;
    streamed.ackedLogStart = logStartOffset;
    return { handle: streamed.handle, offset, logStartOffset };
  }

  /** While a heartbeat has no response, the client's deadline measures the leader's silence. */
  #beat(): void {
    if (!this.#checkEpoch()) return;
    const { receivedBytes } = this.#client;
    this.#isBeatLate = this.#isBeating && receivedBytes === this.#heardBytes;
    this.#heardBytes = receivedBytes;
    this.#reportStalled();
    if (this.#isBeating) return;
    this.#isBeating = true;
    this.#client.call(STREAM, this.#takeRequest(true), VERSION).then(
      (response) => {
        const errorCode = response.errorCode as ErrorCode;
        this.#isBeating = false;
        if (errorCode !== ErrorCode.NONE) this.#end(new KafkaError(errorCode, errorName(errorCode)));
      },
      (error: Error) => this.#end(error),
    );
  }

  /** The partitions of a stalled or full disk would otherwise fill the window that they share with healthy ones. */
  #reportStalled(): void {
    for (const streamed of this.#byHandle.values()) {
      if (streamed.isSlow && isCurrent(streamed)) this.#stalls.set(streamed.partition.disk, { ...streamed });
    }
    for (const streamed of this.#byHandle.values()) {
      if (streamed.isSlow || this.isStalled(streamed.partition.disk)) this.#options.onStalled(streamed.partition);
      streamed.isSlow = streamed.ackedOffset < streamed.endOffset;
    }
  }
}

function tryTake(partition: FollowedPartition, entry: StreamEntry, { frame, scanned }: ArrivedFrame): boolean {
  try {
    void partition.take(entry, frame.batches, scanned ?? null, "stream");
    return true;
  } catch (error) {
    if (error instanceof KafkaError || error instanceof DiskFault) return false;
    throw error;
  }
}

/** A failed write takes the log's end back. */
function isCurrent({ endOffset, partition }: Position): boolean {
  return partition.isFollowing(partition.leaderEpoch) && partition.logEndOffset === endOffset;
}
