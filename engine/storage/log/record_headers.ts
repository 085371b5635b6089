import { VarintCursor } from "../../core/base/varint.ts";
import { CompressionError } from "../../core/model/compression.ts";

/** Length, attributes, timestamp delta and offset delta. */
const HEADER_BYTES_MAX = 5 + 1 + 10 + 5;

export type OnRecord = (offsetDelta: number, timestampDelta: number) => void;

/** Parses the header of each record in a batch that is decompressed in chunks, without retaining the chunks. */
export class RecordHeaderParser {
  largestRecordBytes = 0;
  /** Without the length field, as max.decompressed.message.bytes counts. */
  largestBodyBytes = 0;
  isDamaged = false;
  /** The bytes of the current record that are in later chunks. */
  #skipBytes = 0;
  /** An incomplete header at the end of the previous chunk. */
  #partial: Uint8Array | null = null;

  /** The pieces so far consist of whole records. */
  get isComplete(): boolean {
    return !this.isDamaged && this.#skipBytes === 0 && this.#partial === null;
  }

  take(piece: Uint8Array, onRecord?: OnRecord): void {
    const bytes = this.#partial === null ? piece : Buffer.concat([this.#partial, piece]);
    const cursor = new VarintCursor(bytes, 0, bytes.length);
    let at = this.#skipBytes;
    this.#partial = null;
    while (at < bytes.length && !this.isDamaged) {
      cursor.at = at;
      const length = cursor.readVarint();
      const end = cursor.at++ + length; // the increment skips the attributes
      const timestampDelta = cursor.readVarlong();
      const offsetDelta = cursor.readVarint();
      if (cursor.bad && bytes.length - at < HEADER_BYTES_MAX) {
        this.#partial = new Uint8Array(bytes.subarray(at));
        break;
      }
      this.isDamaged = cursor.bad || cursor.at > end;
      if (this.isDamaged) break;
      this.largestRecordBytes = Math.max(this.largestRecordBytes, end - at);
      this.largestBodyBytes = Math.max(this.largestBodyBytes, length);
      onRecord?.(offsetDelta, timestampDelta);
      at = end;
    }
    this.#skipBytes = Math.max(0, at - bytes.length);
  }
}

export function recordTooLarge(bytesMax: number): CompressionError {
  const problem = `a record decompresses to more than ${bytesMax} bytes, which compaction cannot hold`;
  return new CompressionError("TOO_LARGE", `${problem}: raise the broker's memory.budget.bytes`);
}
