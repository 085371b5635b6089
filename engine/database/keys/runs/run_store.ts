import { partitionPoint } from "../../../core/base/partition_point.ts";
import { DiskFault } from "../../../core/model/errors.ts";
import type { DiskFile } from "../../../io/disk.ts";
import { scans } from "../../../io/scans.ts";
import { PendingRead } from "../../../storage/segment/pending_read.ts";
import type { QuickReads } from "../quick_reads.ts";

/** A file of the index is missing, unreadable or corrupt. The log has all that is needed to rebuild it. */
export class CorruptIndex extends Error {}

export interface Extent {
  readonly position: number;
  readonly length: number;
  readonly checksum: number;
}

/** The bytes of one run. */
export interface RunStore {
  /** Null if the run is in memory. */
  readonly file: DiskFile | null;
  /** Writes follow each other without gaps. Throws DiskFault. */
  write(bytes: Uint8Array, position: number): void;
  /** The extent lies within one write. Throws PendingRead and CorruptIndex. */
  read(extent: Extent, target: Uint8Array): void;
}

export class FileStore implements RunStore {
  readonly file: DiskFile;
  readonly #reads: QuickReads;
  /** Of a load. The next read reports it, so that the index is rebuilt. */
  #fault: unknown = null;

  constructor(file: DiskFile, reads: QuickReads) {
    this.file = file;
    this.#reads = reads;
  }

  write(bytes: Uint8Array, position: number): void {
    if (position === 0) this.file.create();
    this.file.write([bytes], position);
  }

  read({ checksum, length, position }: Extent, target: Uint8Array): void {
    try {
      if (this.#fault !== null) throw this.#fault;
      const count = this.#reads.read(this.file, target, length, position);
      if (count === length && scans().crc32c(target, 0, length) === checksum) return;
    } catch (error) {
      if (error instanceof PendingRead) {
        throw PendingRead.onDisk(() => error.loadOrFail().catch((fault: unknown) => void (this.#fault = fault)));
      }
      throw error instanceof DiskFault ? new CorruptIndex(error.message) : error;
    }
    throw new CorruptIndex(`${this.file.path} is corrupt at byte ${position}`);
  }
}

/** For a read-only database, and for a full disk. */
export class MemoryStore implements RunStore {
  readonly file = null;
  readonly #chunks: { readonly position: number; readonly bytes: Uint8Array }[] = [];

  write(bytes: Uint8Array, position: number): void {
    this.#chunks.push({ position, bytes: new Uint8Array(bytes) });
  }

  read({ length, position }: Extent, target: Uint8Array): void {
    const chunks = this.#chunks;
    const chunk = chunks[partitionPoint(chunks.length, (at) => chunks[at]!.position <= position) - 1]!;
    target.set(chunk.bytes.subarray(position - chunk.position, position - chunk.position + length));
  }
}
