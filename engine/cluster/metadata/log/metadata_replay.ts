import { DataDirectoryError } from "../../../core/model/errors.ts";
import type { Offset } from "../../../core/model/offsets.ts";
import type { LogPosition } from "../../raft/position.ts";
import type { MetadataImage } from "../image.ts";
import { ImageDelta } from "../image_delta.ts";
import type { ControlRecord, RaftBatch } from "../../raft/log/raft_batch.ts";
import { isOfVoters } from "../../raft/log/raft_batch.ts";
import type { MetadataRecord } from "../records.ts";
import type { Snapshot } from "./snapshot.ts";

/** Some batches of the metadata log, replayed. */
export interface Replayed {
  readonly image: MetadataImage;
  readonly delta: ImageDelta;
}

/**
 * MetadataReplay: applies batches to images. A metadata transaction (KIP-868) is buffered until it ends, so that it
 * applies atomically.
 *
 * Owner: the log's reader, which passes each batch once, in order. Errors: DataDirectoryError DAMAGED.
 */
export class MetadataReplay {
  #delta: ImageDelta;
  /** Records since BeginTransaction. */
  #transaction: MetadataRecord[] | null = null;
  #position: LogPosition;
  readonly #controls: Map<number, ControlRecord>;
  #endOffset: Offset;

  constructor({ controls, image }: Snapshot) {
    this.#delta = new ImageDelta(image);
    this.#position = image.position;
    this.#controls = new Map(controls.map((control) => [control.type, control]));
    this.#endOffset = (image.position.offset + 1) as Offset;
  }

  /** The offset after the last batch. */
  get endOffset(): Offset {
    return this.#endOffset;
  }

  /** Raft's kraft.version and voters, the latest of each; none in a quorum that cannot change. */
  get controls(): readonly ControlRecord[] {
    return [...this.#controls.values()];
  }

  /** Inside a metadata transaction, whose records are in no image yet. */
  get isInTransaction(): boolean {
    return this.#transaction !== null;
  }

  take(batch: RaftBatch<MetadataRecord>): void {
    if (batch.baseOffset > this.#endOffset) {
      throw new DataDirectoryError(
        "DAMAGED",
        `the metadata log has a gap: offset ${batch.baseOffset} follows ${this.#endOffset - 1}`,
      );
    }
    for (const control of batch.controls) {
      if (isOfVoters(control)) {
        this.#controls.set(control.type, { type: control.type, value: control.value.slice() });
      }
    }
    const skipped = this.#endOffset - batch.baseOffset;
    for (const record of batch.records.slice(skipped)) this.#replay(record);
    this.#endOffset = (batch.lastOffset + 1) as Offset;
    this.#position = { offset: batch.lastOffset, epoch: batch.epoch, timestamp: batch.timestamp };
  }

  /** Changes the next image by a record that is not in the log. */
  amend(record: MetadataRecord): void {
    this.#delta.replay(record);
  }

  /** The image after the batches so far; those that follow build on it. */
  next(): Replayed {
    const delta = this.#delta;
    const image = delta.apply(this.#position);
    this.#delta = new ImageDelta(image);
    return { image, delta };
  }

  #replay(record: MetadataRecord): void {
    switch (record.kind) {
      case "beginTransaction":
        this.#transaction = [];
        return;
      case "abortTransaction":
        this.#transaction = null;
        return;
      case "endTransaction":
        for (const pending of this.#transaction ?? []) this.#delta.replay(pending);
        this.#transaction = null;
        return;
      default:
        if (this.#transaction !== null) this.#transaction.push(record);
        else this.#delta.replay(record);
    }
  }
}
