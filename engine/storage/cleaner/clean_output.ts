import { assert } from "../../core/base/assert.ts";
import type { DiskFile } from "../../io/disk.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { DiskFault, KafkaError } from "../../core/model/errors.ts";
import type { Offset, TimestampMs } from "../../core/model/offsets.ts";
import { ActiveSegment, SEGMENT_OFFSET_SPAN_MAX } from "../segment/active_segment.ts";
import type { SegmentSettings } from "../segment/active_segment.ts";
import type { LogEnvironment } from "../segment/log_environment.ts";
import { SealedSegment } from "../segment/sealed_segment.ts";
import { SegmentFiles } from "../segment/segment_files.ts";
import { CLEANED_SUFFIX } from "../segment/segment_names.ts";
import type { AbortedTransaction } from "../segment/txn_index.ts";

export interface CleanedOutputOptions {
  readonly environment: LogEnvironment;
  readonly dir: string;
  readonly baseOffset: Offset;
  readonly settings: SegmentSettings;
  /** Collected before they are written; a larger batch is written by itself. */
  readonly bufferBytes: number;
}

/**
 * CleanedOutput: the segment that a cleaning writes, under `.cleaned` names: log, indexes, transaction
 * index. Nothing looks at it before `seal`ed, synced and renamed; a start finds it by its names and removes
 * it.
 *
 * Owner: one cleaning. Errors: DiskFault; whoever meets one calls `discard`.
 */
export class CleanedOutput {
  readonly #environment: LogEnvironment;
  readonly #segment: ActiveSegment;
  readonly #buffer: Uint8Array;
  #buffered = 0;

  constructor(options: CleanedOutputOptions) {
    const { baseOffset, dir, environment, settings } = options;
    this.#environment = environment;
    const files = new SegmentFiles(environment.disk, dir, baseOffset, CLEANED_SUFFIX);
    for (const file of files) environment.disk.remove(file.path); // of a cleaning that was called off
    files.log.create();
    const nowMs = environment.clock.wallMs();
    this.#segment = ActiveSegment.rebuild(files, settings, environment.stagePool, nowMs, null);
    this.#buffer = new Uint8Array(options.bufferBytes);
  }

  get sizeBytes(): number {
    return this.#segment.sizeBytes;
  }

  /** Behind its last batch. */
  get endOffset(): Offset {
    return this.#segment.nextOffset;
  }

  /** Its files, as far as they exist: what has to be synced. */
  get writtenFiles(): DiskFile[] {
    const { log, offsetIndex, timeIndex, txnIndex } = this.#segment.files;
    const files = [log, offsetIndex, timeIndex];
    return this.#segment.hasTxnIndex ? [...files, txnIndex] : files;
  }

  /** Copies the batch in bytes [start, start + sizeBytes). */
  add(
    bytes: Uint8Array,
    start: number,
    sizeBytes: number,
    lastOffset: Offset,
    maxTimestamp: TimestampMs,
  ): void {
    const segment = this.#segment;
    if (lastOffset - segment.baseOffset > SEGMENT_OFFSET_SPAN_MAX) {
      throw new KafkaError(
        ErrorCode.CORRUPT_MESSAGE,
        `offset ${lastOffset} is too far from its segment's base, ${segment.baseOffset}`,
      );
    }
    if (this.#buffered + sizeBytes > this.#buffer.length) this.flush();
    segment.account(sizeBytes, lastOffset, maxTimestamp);
    if (sizeBytes > this.#buffer.length) {
      segment.write([bytes.subarray(start, start + sizeBytes)]);
      return;
    }
    this.#buffer.set(bytes.subarray(start, start + sizeBytes), this.#buffered);
    this.#buffered += sizeBytes;
  }

  /** Its marker is kept, and comes next. */
  addAborted(aborted: AbortedTransaction): void {
    this.#segment.addAborted(aborted);
  }

  flush(): void {
    if (this.#buffered === 0) return;
    this.#segment.write([this.#buffer.subarray(0, this.#buffered)]);
    this.#buffered = 0;
  }

  /** Writes what is left, for a segment that ends where the next one starts. */
  seal(nextOffset: Offset): SealedSegment {
    this.flush();
    assert(this.#segment.nextOffset <= nextOffset, "cleaned beyond the end", nextOffset);
    this.#segment.finish();
    return new SealedSegment({
      files: this.#segment.files,
      cache: this.#environment.indexCache,
      nextOffset,
      sizeBytes: this.#segment.readableBytes,
      hasTxnIndex: this.#segment.hasTxnIndex,
    });
  }

  /** Removes what was written; what cannot be removed is left to the next start. */
  discard(): void {
    const { disk } = this.#environment;
    const { files } = this.#segment;
    try {
      if (disk.fault === null) for (const file of files) disk.remove(file.path);
    } catch (error) {
      if (!(error instanceof DiskFault)) throw error;
    }
    files.close();
  }
}
