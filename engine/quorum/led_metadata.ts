import { assert } from "../base/assert.ts";
import type { Clock } from "../io/clock.ts";
import type { MetadataImage } from "../metadata/image.ts";
import { ImageDelta } from "../metadata/image_delta.ts";
import { encodeRaftBatch } from "../metadata/raft_batch.ts";
import type { MetadataRecord } from "../metadata/records.ts";
import { ErrorCode } from "../model/error_code.ts";
import { KafkaError } from "../model/errors.ts";
import { METADATA_BATCH_BYTES_MAX } from "../model/limits.ts";
import type { LeaderEpoch, Offset } from "../model/offsets.ts";
import type { Crc32c } from "../model/records.ts";
import type { FollowedLog } from "./followed_log.ts";
import type { LedLog } from "./metadata_quorum.ts";

export interface LedMetadataOptions {
  readonly clock: Clock;
  readonly crc32c: Crc32c;
  readonly log: FollowedLog;
  readonly epoch: LeaderEpoch;
  /** Puts a batch at the end of the log, and returns its last offset. */
  readonly write: (batch: Uint8Array) => Offset;
}

interface Operation {
  readonly image: MetadataImage;
  readonly resolve: (image: MetadataImage) => void;
  readonly reject: (error: Error) => void;
}

/**
 * LedMetadata: operations of the active controller on their way through the quorum.
 *
 *   append -> one batch, `latest` -> on the devices of a majority -> resolved, in order
 *
 * Owner: the leader, for its epoch; `end` when it leads no more. Errors: KafkaError from `append`.
 */
export class LedMetadata implements LedLog {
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
    return new Promise((resolve, reject) => this.#pending.push({ image, resolve, reject }));
  }

  async settled(): Promise<MetadataImage> {
    if (this.#isEnded) throw deposed();
    const image = this.latest;
    if (this.#pending.length === 0) return image;
    return new Promise((resolve, reject) => this.#pending.push({ image, resolve, reject }));
  }

  /** More is committed: `log.image` has it. */
  committed(): void {
    const { offset } = this.#options.log.image.position;
    const count = this.#pending.findIndex(({ image }) => image.position.offset > offset);
    const done = this.#pending.splice(0, count < 0 ? this.#pending.length : count);
    for (const { image, resolve } of done) resolve(image);
  }

  end(): void {
    this.#isEnded = true;
    for (const { reject } of this.#pending.splice(0)) reject(deposed());
  }
}

function deposed(): KafkaError {
  return new KafkaError(ErrorCode.NOT_CONTROLLER, "this node is not the active controller any more");
}
