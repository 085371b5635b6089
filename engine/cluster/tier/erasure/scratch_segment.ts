import type { Offset, TimestampMs } from "../../../core/model/offsets.ts";
import { NO_TIMESTAMP } from "../../../core/model/offsets.ts";
import type { DiskFile } from "../../../io/disk.ts";
import type { BatchOutput } from "../../../storage/cleaner/purging_copy.ts";
import { ActiveOffsetIndex, OFFSET_ENTRY_BYTES } from "../../../storage/segment/offset_index.ts";
import { ActiveTimeIndex, TIME_ENTRY_BYTES } from "../../../storage/segment/time_index.ts";
import type { Indexes } from "../objects/object_layout.ts";

/** A segment that is written only to be uploaded. Its indexes stay in memory. Errors: DiskFault. */
export class ScratchSegment implements BatchOutput {
  sizeBytes = 0;
  readonly file: DiskFile;
  readonly #intervalBytes: number;
  readonly #offsets: ActiveOffsetIndex;
  readonly #times: ActiveTimeIndex;
  #largest: [TimestampMs, Offset];
  /** They are the caller's until `flushAt`. */
  readonly #unwritten: Uint8Array[] = [];
  #writtenBytes = 0;

  constructor(file: DiskFile, baseOffset: Offset, intervalBytes: number) {
    this.file = file;
    this.#intervalBytes = intervalBytes;
    this.#offsets = new ActiveOffsetIndex(baseOffset, Infinity, new Uint8Array(0));
    this.#times = new ActiveTimeIndex(baseOffset, Infinity, new Uint8Array(0));
    this.#largest = [NO_TIMESTAMP, baseOffset];
  }

  add(bytes: Uint8Array, start: number, sizeBytes: number, lastOffset: Offset, maxTimestamp: TimestampMs): void {
    if (maxTimestamp > this.#largest[0]) this.#largest = [maxTimestamp, lastOffset];
    if (this.sizeBytes - this.#offsets.lastPosition > this.#intervalBytes) {
      this.#offsets.append(lastOffset, this.sizeBytes);
      this.#times.appendIfLater(...this.#largest);
    }
    this.#unwritten.push(bytes.subarray(start, start + sizeBytes));
    this.sizeBytes += sizeBytes;
  }

  async flushAt(): Promise<void> {
    if (this.#unwritten.length === 0) return;
    await this.file.writeSoon([Buffer.concat(this.#unwritten.splice(0))], this.#writtenBytes);
    this.#writtenBytes = this.sizeBytes;
  }

  async seal(): Promise<Pick<Indexes<Uint8Array>, "offset" | "timestamp">> {
    await this.flushAt();
    this.#times.appendIfLater(...this.#largest);
    const offsets = this.#offsets.entries;
    const times = this.#times.entries;
    return {
      offset: offsets.bytes.subarray(0, offsets.count * OFFSET_ENTRY_BYTES),
      timestamp: times.bytes.subarray(0, times.count * TIME_ENTRY_BYTES),
    };
  }
}
