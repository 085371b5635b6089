import { assert } from "../../core/base/assert.ts";
import { NO_EPOCH } from "../../core/model/offsets.ts";
import type { Offset } from "../../core/model/offsets.ts";
import type { EpochLine } from "../log/epoch_checkpoint.ts";
import { agreesWithEpochs } from "../log/batch_header.ts";
import type { BatchHeader } from "../log/batch_header.ts";
import type { DamagedRange } from "../log/damage.ts";
import { isStrayEpoch } from "../segment/segment_lookup.ts";

type OpenRange = Omit<DamagedRange, "endPosition" | "to">;

/** The last batch that passed validation. */
interface Accepted {
  readonly header: BatchHeader;
  readonly position: number;
  /** Where the batch before it ended. */
  readonly expected: Offset;
  readonly epochBefore: number;
  readonly agreesWithEpochs: boolean;
  /** It disagrees with the epoch history, and the batch before it does not. */
  readonly isEpochSuspect: boolean;
}

const OUT_OF_ORDER = "an offset is out of order";

/**
 * Turns the scan results of one segment, in file order, into damaged ranges. It validates the two
 * fields that no checksum covers:
 *
 *  - Offsets must ascend within the segment's span. Gaps are legal, because compaction makes them; so an
 *    offset that became too high shows only at the next batch.
 *  - A leader epoch is damaged if the batch alone disagrees with the epoch history. If its neighbours
 *    disagree too, the history is wrong, and no copy of the batches would help. Whatever the history
 *    says, an epoch that stops a reader is damaged too.
 */
export class DamageTracker {
  readonly #endOffset: Offset;
  readonly #epochs: readonly EpochLine[];
  readonly #ranges: DamagedRange[] = [];
  #next: Offset;
  #open: OpenRange | null = null;
  #last: Accepted | null = null;

  constructor(baseOffset: Offset, endOffset: Offset, epochs: readonly EpochLine[]) {
    this.#next = baseOffset;
    this.#endOffset = endOffset;
    this.#epochs = epochs;
  }

  /** Whether the checksum is worth computing. Inside a damaged range, most apparent headers are false matches. */
  mayBeBatch(header: BatchHeader): boolean {
    return this.#open === null || this.#fits(header);
  }

  /** Records a batch with a valid checksum. */
  batch(header: BatchHeader, position: number): void {
    assert(position > (this.#last?.position ?? -1), "batches are not scanned in file order", position);
    const isAccepted = header.baseOffset >= this.#next || this.#resolveOverlap(header);
    if (!isAccepted || !this.#fits(header)) return this.damaged(position, OUT_OF_ORDER);
    const agrees = agreesWithEpochs(this.#epochs, header);
    if (agrees) this.#blameEpoch();
    const isEpochSuspect = !agrees && this.#last?.agreesWithEpochs !== false;
    const last = this.#last;
    if (last !== null && isStrayEpoch(last.epochBefore, last.header.epoch, header.epoch)) {
      this.#reject("a leader epoch is out of order");
    }
    this.#close(position, header.baseOffset);
    const epochBefore = this.#last?.header.epoch ?? NO_EPOCH;
    this.#last = { header, position, expected: this.#next, epochBefore, agreesWithEpochs: agrees, isEpochSuspect };
    this.#next = (header.lastOffset + 1) as Offset;
  }

  /** No valid batch starts at `position`. */
  damaged(position: number, reason: string, isUnreadable = false): void {
    this.#blameEpoch();
    this.#last = null;
    this.#open ??= { position, from: this.#next, reason, isUnreadable };
    if (isUnreadable && !this.#open.isUnreadable) this.#open = { ...this.#open, reason, isUnreadable };
  }

  finish(sizeBytes: number): readonly DamagedRange[] {
    this.#blameEpoch();
    this.#close(sizeBytes, this.#endOffset);
    return this.#ranges;
  }

  #fits({ baseOffset, lastOffset }: BatchHeader): boolean {
    return this.#next <= baseOffset && baseOffset <= lastOffset && lastOffset < this.#endOffset;
  }

  /**
   * `header` begins below the end of the last batch. That one is suspect if it followed a gap and would have
   * room before `header`. Returns false if either of the two could be wrong, so that `header` is rejected too.
   */
  #resolveOverlap(header: BatchHeader): boolean {
    const last = this.#last;
    if (last === null) return false;
    const endWithoutGap = last.expected + last.header.lastOffset - last.header.baseOffset + 1;
    if (last.header.baseOffset === last.expected || header.baseOffset < endWithoutGap) return false;
    const followsDamage = this.#ranges.at(-1)?.endPosition === last.position;
    this.#reject(OUT_OF_ORDER);
    return header.baseOffset === endWithoutGap && !followsDamage;
  }

  #blameEpoch(): void {
    if (this.#last?.isEpochSuspect === true) this.#reject("a leader epoch contradicts the epoch history");
  }

  /** Marks the last accepted batch as damaged, and reopens the range that it had closed, if any. */
  #reject(reason: string): void {
    assert(this.#open === null, "an accepted batch is inside an open damaged range", reason);
    const { expected, position } = this.#last!;
    const isAdjacent = this.#ranges.at(-1)?.endPosition === position;
    this.#open = isAdjacent ? this.#ranges.pop()! : { position, from: expected, reason, isUnreadable: false };
    this.#next = expected;
    this.#last = null;
  }

  #close(endPosition: number, to: Offset): void {
    assert(this.#open === null || this.#open.position < endPosition, "a damaged range is empty", endPosition);
    if (this.#open !== null) this.#ranges.push({ ...this.#open, endPosition, to });
    this.#open = null;
  }
}
