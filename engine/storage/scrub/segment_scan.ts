import { DIRECT_BLOCK_BYTES } from "../../io/disk.ts";
import { DiskFault } from "../../core/model/errors.ts";
import type { Offset } from "../../core/model/offsets.ts";
import { ATTRIBUTES_AT, BATCH_HEADER_BYTES, crcOf } from "../../core/model/record_batch.ts";
import type { Scans } from "../../io/scans.ts";
import type { EpochLine } from "../log/epoch_checkpoint.ts";
import { LEGACY_BYTES_MAX, headerAt } from "../log/batch_header.ts";
import { hasValidChecksum } from "../segment/batch_checksum.ts";
import type { BatchHeader } from "../log/batch_header.ts";
import type { DamagedRange } from "../log/damage.ts";
import { DamageTracker } from "./damage_tracker.ts";

/** One segment, as far as it was written when its scan began. */
export interface ScanTarget {
  readonly baseOffset: Offset;
  /** Exclusive upper bound of the segment's offsets. */
  readonly endOffset: Offset;
  readonly sizeBytes: number;
  readonly epochs: readonly EpochLine[];
}

/** Bytes of the segment, valid until the next call; fewer where the file ends. Rejects with a DiskFault. */
export type ReadBytes = (position: number, length: number) => Promise<Uint8Array>;

/** The size of one read. Verifying it blocks the event loop for tens of microseconds. */
export const SCAN_CHUNK_BYTES = 256 * 1024;

/** The errors that a device or a checksumming file system returns for a bad block. */
const BAD_BLOCK_CODES: ReadonlySet<string> = new Set(["EIO", "EBADMSG", "ENODATA", "EUCLEAN"]);

/**
 * Verifies every batch of a segment. After damage, it searches byte by byte for the next valid batch, so a
 * range covers no more than what is lost. Rejects as `read` does, except for bad blocks, which are damage.
 */
export function scanSegment(native: Scans, target: ScanTarget, read: ReadBytes): Promise<readonly DamagedRange[]> {
  return new SegmentScan(native, target, read).run();
}

class SegmentScan {
  readonly #native: Scans;
  readonly #sizeBytes: number;
  readonly #read: ReadBytes;
  readonly #tracker: DamageTracker;
  #window: Uint8Array = new Uint8Array(0);
  #windowStart = 0;
  /** The end of a chunk that failed to read. Below it, the scan uses minimal reads to isolate the bad block. */
  #carefulUntil = 0;
  #hasBadBlock = false;

  constructor(native: Scans, { baseOffset, endOffset, epochs, sizeBytes }: ScanTarget, read: ReadBytes) {
    this.#native = native;
    this.#sizeBytes = sizeBytes;
    this.#read = read;
    this.#tracker = new DamageTracker(baseOffset, endOffset, epochs);
  }

  async run(): Promise<readonly DamagedRange[]> {
    const tracker = this.#tracker;
    for (let position = 0; position < this.#sizeBytes;) {
      const headerBytes = Math.min(BATCH_HEADER_BYTES, this.#sizeBytes - position);
      if (!this.#has(position, headerBytes) && !(await this.#load(position, headerBytes))) {
        this.#noteDamage(position, "the file ends early");
        position += DIRECT_BLOCK_BYTES - (position % DIRECT_BLOCK_BYTES);
        continue;
      }
      const header = headerAt(this.#window, position - this.#windowStart);
      if (header === null || position + header.sizeBytes > this.#sizeBytes || !tracker.mayBeBatch(header)) {
        this.#noteDamage(position++, "no batch starts there");
        continue;
      }
      const isValid = this.#has(position, header.sizeBytes)
        ? this.#isValid(header, position)
        : await this.#loadAndVerify(header, position);
      if (isValid) tracker.batch(header, position);
      else this.#noteDamage(position, "a checksum does not match");
      position += isValid ? header.sizeBytes : 1;
    }
    return tracker.finish(this.#sizeBytes);
  }

  #noteDamage(position: number, reason: string): void {
    if (this.#hasBadBlock) this.#tracker.damaged(position, "the disk cannot read it", true);
    else this.#tracker.damaged(position, reason);
    this.#hasBadBlock = false;
  }

  #isValid(header: BatchHeader, position: number): boolean {
    return hasValidChecksum(this.#native, this.#window, position - this.#windowStart, header);
  }

  /** Reads in chunks, because a corrupt length may claim a gigabyte. */
  async #loadAndVerify(header: BatchHeader, position: number): Promise<boolean> {
    if (header.isLegacy) {
      if (header.sizeBytes > LEGACY_BYTES_MAX || !(await this.#load(position, header.sizeBytes))) return false;
      return this.#isValid(header, position);
    }
    const expected = crcOf(this.#window, position - this.#windowStart);
    const end = position + header.sizeBytes;
    let crc = 0;
    for (let at = position + ATTRIBUTES_AT; at < end;) {
      if (!this.#has(at, 1) && !(await this.#load(at, 1))) return false;
      const upTo = Math.min(end, this.#windowStart + this.#window.length);
      crc = this.#native.crc32c(this.#window, at - this.#windowStart, upTo - this.#windowStart, crc);
      at = upTo;
    }
    return crc === expected;
  }

  #has(position: number, length: number): boolean {
    return position >= this.#windowStart && position + length <= this.#windowStart + this.#window.length;
  }

  /** False: `needed` bytes from `position` on cannot be read. */
  async #load(position: number, needed: number): Promise<boolean> {
    const isCareful = position < this.#carefulUntil;
    const reach = position + Math.max(needed, isCareful ? 0 : SCAN_CHUNK_BYTES);
    const end = Math.min(Math.ceil(reach / DIRECT_BLOCK_BYTES) * DIRECT_BLOCK_BYTES, this.#sizeBytes);
    this.#windowStart = position;
    this.#window = new Uint8Array(0);
    try {
      this.#window = await this.#read(position, end - position);
      return this.#window.length >= needed;
    } catch (error) {
      if (!(error instanceof DiskFault) || !BAD_BLOCK_CODES.has(error.systemCode)) throw error;
      this.#hasBadBlock = isCareful;
      if (isCareful) return false;
      this.#carefulUntil = end;
      return this.#load(position, needed);
    }
  }
}
