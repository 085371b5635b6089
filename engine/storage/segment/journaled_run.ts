import type { FileTail } from "./segment_file.ts";

/** For readers in other processes: bytes at the end of a segment that they found only in the journal. */
export class JournaledRun implements FileTail {
  readonly from: number;
  readonly to: number;
  readonly bytes: Uint8Array;

  constructor(from: number, bytes: Uint8Array) {
    this.from = from;
    this.to = from + bytes.length;
    this.bytes = bytes;
  }

  viewAt(position: number, length: number): Uint8Array {
    return this.bytes.subarray(position - this.from, position - this.from + length);
  }

  /** Only the process that owns the directory writes to it. */
  writeOut(): void {}

  /**
   * The part that the file still lacks, given what it has in [from, to). Its first byte is not zero.
   * "conflict": the file is shorter or has other bytes, after a truncation or a power loss.
   */
  restAfter(stored: Uint8Array): JournaledRun | "complete" | "conflict" {
    if (stored.length < this.bytes.length) return "conflict";
    // The owner may have been writing while `stored` was read.
    if (stored.some((byte, at) => byte !== 0 && byte !== this.bytes[at])) return "conflict";
    const first = stored.findIndex((byte, at) => byte !== this.bytes[at]);
    return first < 0 ? "complete" : new JournaledRun(this.from + first, this.bytes.subarray(first));
  }
}
