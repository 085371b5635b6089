/** The file `committed-offset`: an int64 and its CRC-32C. */
import { readInt64, readUint32, writeInt32, writeInt64 } from "../../../core/base/int64.ts";
import { DiskFault } from "../../../core/model/errors.ts";
import type { Disk, DiskFile } from "../../../io/disk.ts";
import { scans } from "../../../io/scans.ts";
import { COMMIT_MARK_FILE } from "../../../storage/log/directory_names.ts";

const OFFSET_BYTES = 8;
const MARK_BYTES = OFFSET_BYTES + 4;

/** Returns 0 if the file is missing or torn. */
export function readCommitMark(disk: Disk, folder: string): number {
  const bytes = disk.readAll(`${folder}/${COMMIT_MARK_FILE}`);
  if (bytes === null || bytes.length < MARK_BYTES) return 0;
  return readUint32(bytes, OFFSET_BYTES) === scans().crc32c(bytes, 0, OFFSET_BYTES) ? readInt64(bytes, 0) : 0;
}

/**
 * CommitMark: records an offset below which the log is committed and fsynced. The next start then knows that an
 * unreadable batch below it is damage and not a torn write.
 *
 * The file is overwritten in place and never fsynced, because an older value is still true.
 *
 * Owner: one log, until `close`. Errors: none; the log detects a failing disk itself.
 */
export class CommitMark {
  readonly #file: DiskFile;
  #offset = 0;
  #writtenOffset = 0;
  #writing: Promise<void> | null = null;
  #isClosed = false;

  constructor(disk: Disk, folder: string) {
    this.#file = disk.file(`${folder}/${COMMIT_MARK_FILE}`);
  }

  advance(offset: number): void {
    if (offset <= this.#offset || this.#isClosed) return;
    this.#offset = offset;
    // Deferred, so that a write that fails at once still finds `#writing` set.
    this.#writing ??= Promise.resolve().then(() => this.#write());
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    await this.#writing;
    this.#file.close();
  }

  async #write(): Promise<void> {
    try {
      if (this.#writtenOffset === 0) await this.#file.createSoon("keep");
      while (this.#writtenOffset < this.#offset) {
        const bytes = new Uint8Array(MARK_BYTES);
        writeInt64(bytes, 0, (this.#writtenOffset = this.#offset));
        writeInt32(bytes, OFFSET_BYTES, scans().crc32c(bytes, 0, OFFSET_BYTES) | 0);
        await this.#file.writeSoon([bytes], 0);
      }
    } catch (error) {
      if (!(error instanceof DiskFault)) throw error;
    } finally {
      this.#writing = null;
    }
  }
}
