import { partitionPoint } from "../../../core/base/partition_point.ts";
import { DiskFault } from "../../../core/model/errors.ts";
import { ignore } from "../../../io/async/wait.ts";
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
  /** Resolves when the file has all writes so far. Rejects with DiskFault, but the run stays readable. */
  written(): Promise<void>;
  /** The extent lies within one write. Throws PendingRead and CorruptIndex. */
  read(extent: Extent, target: Uint8Array): void;
}

interface Chunk {
  readonly position: number;
  readonly bytes: Uint8Array;
}

export class FileStore implements RunStore {
  readonly file: DiskFile;
  readonly #reads: QuickReads;
  /** Of a load. The next read reports it, so that the index is rebuilt. */
  #fault: unknown = null;
  /** What a thread has still to write, oldest first. */
  readonly #unwritten: Chunk[] = [];
  #writing: Promise<void> = Promise.resolve();

  constructor(file: DiskFile, reads: QuickReads) {
    this.file = file;
    this.#reads = reads;
  }

  write(bytes: Uint8Array, position: number): void {
    if (this.#reads.isServing || this.#unwritten.length > 0) return this.#writeBehind(new Uint8Array(bytes), position);
    if (position === 0) this.file.create();
    this.file.write([bytes], position);
  }

  written(): Promise<void> {
    return this.#writing;
  }

  #writeBehind(bytes: Uint8Array, position: number): void {
    this.#unwritten.push({ position, bytes });
    this.#writing = this.#writing.then(async () => {
      if (position === 0) await this.file.createSoon();
      await this.file.writeSoon([bytes], position, true);
      this.#unwritten.shift();
    });
    this.#writing.catch(ignore); // `written` reports it
  }

  read({ checksum, length, position }: Extent, target: Uint8Array): void {
    if (position >= (this.#unwritten[0]?.position ?? Infinity))
      return copyFrom(this.#unwritten, position, length, target);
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
  readonly #chunks: Chunk[] = [];

  write(bytes: Uint8Array, position: number): void {
    this.#chunks.push({ position, bytes: new Uint8Array(bytes) });
  }

  async written(): Promise<void> {}

  read({ length, position }: Extent, target: Uint8Array): void {
    copyFrom(this.#chunks, position, length, target);
  }
}

function copyFrom(chunks: readonly Chunk[], position: number, length: number, target: Uint8Array): void {
  const chunk = chunks[partitionPoint(chunks.length, (at) => chunks[at]!.position <= position) - 1]!;
  target.set(chunk.bytes.subarray(position - chunk.position, position - chunk.position + length));
}
