import { assert } from "../../core/base/assert.ts";
import type { Clock } from "../../io/clock.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { METADATA_BATCH_BYTES_MAX } from "../../core/model/limits.ts";
import type { LeaderEpoch, Offset } from "../../core/model/offsets.ts";
import type { Crc32c } from "../../core/model/records.ts";
import type { MetadataImage } from "./image.ts";
import { ImageDelta } from "./image_delta.ts";
import { encodeRaftBatch } from "./log/metadata_batch.ts";
import type { MetadataRecord } from "./records.ts";

export interface LedMetadataOptions {
  readonly clock: Clock;
  readonly crc32c: Crc32c;
  /** `image` is the committed state. */
  readonly log: { readonly image: MetadataImage; readonly endOffset: Offset };
  readonly epoch: LeaderEpoch;
  /** Puts a batch at the end of the log, and returns its last offset. May throw KafkaError. */
  readonly write: (batch: Uint8Array) => Offset;
}

/** What one operation does to the metadata. */
export interface Change {
  readonly image: MetadataImage;
  readonly delta: ImageDelta;
  /** The size of the operation's batch. */
  readonly bytes: number;
  /** A replay of the batch would give the same image. Other kinds of records may lose fields when they are encoded. */
  readonly isExact: boolean;
}

interface Operation {
  readonly image: MetadataImage;
  /** Null if the caller only waits for earlier operations. */
  readonly change: Change | null;
  readonly resolve: (image: MetadataImage) => void;
  readonly reject: (error: unknown) => void;
}

/**
 * LedMetadata: the active controller's uncommitted operations, also in a quorum of one.
 *
 *   append -> one batch, `latest` -> durable on a majority -> resolved, in order
 *
 * Owner: the leader, for its epoch; `end` when it loses leadership. Errors: KafkaError from `append`.
 */
export class LedMetadata {
  readonly #options: LedMetadataOptions;
  #pending: Operation[] = [];
  #isEnded = false;

  constructor(options: LedMetadataOptions) {
    this.#options = options;
  }

  get latest(): MetadataImage {
    return this.#pending.at(-1)?.image ?? this.#options.log.image;
  }

  get nextOffset(): Offset {
    return this.#options.log.endOffset;
  }

  async append(records: readonly MetadataRecord[]): Promise<MetadataImage> {
    assert(records.length > 0, "an operation without records");
    if (this.#isEnded) throw deposed();
    const { clock, crc32c, epoch, write } = this.#options;
    const nowMs = clock.wallMs();
    const delta = new ImageDelta(this.latest);
    for (const record of records) delta.replay(record);
    const batch = encodeRaftBatch(records, nowMs, crc32c);
    if (batch.length > METADATA_BATCH_BYTES_MAX) {
      const text = `the operation takes ${batch.length} bytes of metadata`;
      throw new KafkaError(ErrorCode.POLICY_VIOLATION, `${text}; ${METADATA_BATCH_BYTES_MAX} is the limit`);
    }
    const image = delta.apply({ offset: write(batch), epoch, timestamp: nowMs });
    const change = { image, delta, bytes: batch.length, isExact: records.every(isPartitionChange) };
    return new Promise((resolve, reject) => this.#pending.push({ image, change, resolve, reject }));
  }

  async drained(): Promise<MetadataImage> {
    if (this.#isEnded) throw deposed();
    const image = this.latest;
    if (this.#pending.length === 0) return image;
    return new Promise((resolve, reject) => this.#pending.push({ image, change: null, resolve, reject }));
  }

  /** The uncommitted change whose batch ends at this offset. */
  changeAt(lastOffset: Offset): Change | undefined {
    return this.#pending.find(({ change }) => change?.image.position.offset === lastOffset)?.change ?? undefined;
  }

  /** Everything up to `lastOffset` is committed. `apply` brings a change into `log.image`, if that lacks it. */
  committed(lastOffset: Offset, apply?: (change: Change) => void): void {
    for (const { change, image, reject, resolve } of this.#pending.splice(0, this.#countUpTo(lastOffset))) {
      try {
        if (change !== null) apply?.(change);
        resolve(image);
      } catch (error) {
        reject(error);
      }
    }
  }

  /** Rejects the operation whose batch the log has lost, and all later ones, which were planned on top of it. */
  takeBack(lastOffset: Offset, error: unknown): void {
    for (const { reject } of this.#pending.splice(this.#countUpTo(lastOffset - 1))) reject(error);
  }

  #countUpTo(lastOffset: number): number {
    const count = this.#pending.findIndex(({ image }) => image.position.offset > lastOffset);
    return count < 0 ? this.#pending.length : count;
  }

  end(): void {
    this.#isEnded = true;
    for (const { reject } of this.#pending.splice(0)) reject(deposed());
  }
}

function isPartitionChange({ kind }: MetadataRecord): boolean {
  return kind === "partitionChange";
}

function deposed(): KafkaError {
  return new KafkaError(ErrorCode.NOT_CONTROLLER, "this node is no longer the active controller");
}
