import { assert } from "../../core/base/assert.ts";
import type { DiskFile, FileReader, Soon } from "../../io/disk.ts";
import * as step from "../../io/file_steps.ts";
import type { Steps } from "../../io/file_steps.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { DiskFault, KafkaError } from "../../core/model/errors.ts";
import type { Offset, TimestampMs } from "../../core/model/offsets.ts";
import type { LogConfig } from "../../core/config/log_config.ts";
import { segmentSettings } from "../log/log_segments.ts";
import { ActiveSegment, SEGMENT_OFFSET_SPAN_MAX } from "../segment/active_segment.ts";
import type { LogEnvironment } from "../segment/log_environment.ts";
import type { SealedSegment } from "../segment/sealed_segment.ts";
import { SegmentFiles } from "../segment/segment_files.ts";
import { CLEANED_SUFFIX } from "../segment/segment_names.ts";
import type { AbortedTransaction } from "../segment/txn_index.ts";
import type { CleaningPace } from "./clean_pace.ts";

export interface CleanedOutputOptions {
  readonly environment: LogEnvironment;
  readonly dir: string;
  readonly baseOffset: Offset;
  readonly config: LogConfig;
  /** Collected before they are written. */
  readonly bufferBytes: number;
}

/**
 * CleanedOutput: the segment that a cleaning writes, under `.cleaned` names: log, indexes, transaction
 * index. Nothing looks at it before `seal`ed, synced and renamed; a start finds it by its names and removes
 * it.
 *
 * Owner: one cleaning, which waits for each call. Errors: DiskFault; whoever meets one calls `discard`.
 */
export class CleanedOutput {
  readonly #environment: LogEnvironment;
  readonly #segment: ActiveSegment;
  readonly #buffer: Uint8Array;
  #buffered = 0;
  #dirtyBytes = 0;
  /** What the buffer had no room for, where the caller has it. */
  readonly #beyond: Uint8Array[] = [];

  constructor(options: CleanedOutputOptions) {
    const { baseOffset, config, dir, environment } = options;
    const settings = { ...segmentSettings(config), reserve: "nothing", syncsBeforeAck: false } as const;
    this.#environment = environment;
    const files = new SegmentFiles(environment.disk, dir, baseOffset, CLEANED_SUFFIX);
    const nowMs = environment.clock.wallMs();
    this.#segment = ActiveSegment.rebuild(files, settings, nowMs, null);
    this.#buffer = new Uint8Array(options.bufferBytes);
  }

  /** Makes its log file. */
  begin(): Soon<void> {
    return step.runSoon(this.#begin());
  }

  *#begin(): Steps {
    yield* this.#removeFiles(); // of a cleaning that was called off
    yield* step.create(this.#segment.files.log, "refuse");
  }

  /** `flush` has to come before the bytes of the last batch change. */
  get isFull(): boolean {
    return this.#beyond.length > 0;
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

  /** Takes the batch in bytes [start, start + sizeBytes). */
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
    segment.account(sizeBytes, lastOffset, maxTimestamp);
    if (this.isFull || this.#buffered + sizeBytes > this.#buffer.length) {
      this.#beyond.push(bytes.subarray(start, start + sizeBytes));
      return;
    }
    this.#buffer.set(bytes.subarray(start, start + sizeBytes), this.#buffered);
    this.#buffered += sizeBytes;
  }

  /** Its marker is kept, and comes next. */
  addAborted(aborted: AbortedTransaction): void {
    this.#segment.addAborted(aborted);
  }

  flush(): Soon<void> {
    const segment = this.#segment;
    const { readableBytes: from, sizeBytes: to } = segment;
    if (from === to) return;
    const pieces = [this.#buffer.subarray(0, this.#buffered), ...this.#beyond.splice(0)];
    this.#buffered = 0;
    return segment.write({ pieces, from, to, accounts: segment.accounts(), route: "file" }, this.#environment, false);
  }

  /** Also writes back, so that the fsync at the end has little to do. Rejects with CleaningAborted too. */
  async flushAt(pace: CleaningPace): Promise<void> {
    const { files, readableBytes, sizeBytes } = this.#segment;
    await this.flush();
    if (!pace.yieldsToAcks) return;
    this.#dirtyBytes = await pace.writeBack(files.log, this.#dirtyBytes + sizeBytes - readableBytes);
  }

  /**
   * Writes what is left, for a segment that ends where the next one starts. It gets the time of `like`, on
   * which retention falls back where records carry none.
   */
  async seal(nextOffset: Offset, like: FileReader): Promise<SealedSegment> {
    const { disk } = this.#environment;
    await this.flush();
    assert(this.#segment.nextOffset <= nextOffset, "cleaned beyond the end", nextOffset);
    const sealed = await step.runSoon(this.#segment.seal(this.#environment.indexCache, nextOffset));
    const old = await disk.statSoon(like.path);
    if (old !== null) await disk.setModifiedMsSoon(sealed.file.path, old.modifiedMs);
    return sealed;
  }

  /** Removes what was written; what cannot be removed is left to the next start. */
  async discard(): Promise<void> {
    try {
      if (this.#environment.disk.fault === null) await step.runSoon(this.#removeFiles());
    } catch (error) {
      if (!(error instanceof DiskFault)) throw error;
    }
    this.#segment.files.close();
  }

  *#removeFiles(): Steps {
    for (const { path } of this.#segment.files) yield* step.remove(this.#environment.disk.file(path));
  }
}
