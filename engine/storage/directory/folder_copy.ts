import type { Clock } from "../../io/clock.ts";
import type { Disk, DiskFile } from "../../io/disk.ts";
import { Turn } from "../../io/async/turn.ts";
import { sleep } from "../../io/async/wait.ts";
import type { Background, Sleep } from "../../io/volume/background.ts";
import { CLEANED_SUFFIX, DELETED_SUFFIX, LOG_SUFFIX } from "../segment/segment_names.ts";

export interface FolderPlace {
  readonly disk: Disk;
  readonly background: Background;
  readonly path: string;
}

/** The state of the source file when it was copied. */
interface CopiedFile {
  readonly size: number;
  readonly modifiedMs: number;
}

const PIECE_BYTES = 1 << 20;

/** Obsolete and temporary files are not copied. */
const TRANSIENT_SUFFIXES = [DELETED_SUFFIX, CLEANED_SUFFIX, ".tmp"];

/**
 * Copies a log's folder to another directory: sealed segments while the log is in use, then all remaining or changed
 * files once it is closed. Without compaction, a sealed segment is immutable, except that its preallocated tail may be
 * truncated.
 *
 * Owner: one move. Errors: DiskFault from either disk.
 */
export class FolderCopy {
  readonly #from: FolderPlace;
  readonly #to: FolderPlace;
  readonly #turn: Turn;
  readonly #sleep: Sleep;
  readonly #checkWanted: () => void;
  readonly #copied = new Map<string, CopiedFile>();
  #bytesCopied = 0;

  /** `checkWanted` runs between chunks and throws to cancel the copy. */
  constructor(from: FolderPlace, to: FolderPlace, clock: Clock, checkWanted: () => void) {
    this.#from = from;
    this.#to = to;
    this.#turn = new Turn(clock);
    this.#sleep = (ms) => sleep(clock, ms);
    this.#checkWanted = checkWanted;
  }

  get bytesCopied(): number {
    return this.#bytesCopied;
  }

  has(name: string): boolean {
    return this.#copied.has(name);
  }

  /** Makes the folder. */
  begin(): void {
    this.#to.disk.makeDirectory(this.#to.path);
  }

  /** Copies and fsyncs one file. Does nothing if the source no longer exists. */
  async copy(name: string, yieldsToAcks = false): Promise<void> {
    const from = `${this.#from.path}/${name}`;
    const to = `${this.#to.path}/${name}`;
    const size = this.#from.disk.fileSize(from);
    if (size < 0) return;
    const modifiedMs = this.#from.disk.modifiedMs(from);
    this.#to.disk.remove(to);
    const source = this.#from.disk.file(from);
    const target = this.#to.disk.file(to);
    try {
      target.create();
      await this.#copyBytes(source, target, size, yieldsToAcks);
      await target.sync();
    } finally {
      source.close();
      target.close();
    }
    // Retention uses the modification time when records have no timestamp.
    this.#to.disk.setModifiedMs(to, modifiedMs);
    this.#copied.set(name, { size, modifiedMs });
  }

  async #copyBytes(source: DiskFile, target: DiskFile, size: number, yieldsToAcks: boolean): Promise<void> {
    const piece = new Uint8Array(Math.min(size, PIECE_BYTES));
    const reads = this.#from.background;
    const writes = this.#to.background;
    for (let position = 0, dirtyBytes = 0; position < size;) {
      this.#checkWanted();
      const stepBytes = yieldsToAcks && writes.isPacing ? writes.writeBytes : Infinity;
      const wanted = Math.min(piece.length, stepBytes, size - position);
      if (yieldsToAcks) await reads.warm({ file: source, readableBytes: size }, position, wanted, this.#sleep);
      else if (!source.isResident(position, wanted)) await source.warm(position, wanted);
      const count = source.read(piece, 0, wanted, position);
      if (count === 0) break; // truncated concurrently
      target.write([piece.subarray(0, count)], position);
      if (yieldsToAcks) dirtyBytes = await writes.writeBack(target, dirtyBytes + count, this.#sleep);
      position += count;
      this.#bytesCopied += count;
      if (this.#turn.isOver) await this.#turn.next();
    }
  }

  /** Requires a closed log. Afterwards the copy is identical and fsynced, except for the folder's own name. */
  async finish(): Promise<void> {
    const { disk, path } = this.#from;
    const names = disk.list(path).filter((name) => !TRANSIENT_SUFFIXES.some((suffix) => name.endsWith(suffix)));
    for (const name of names) {
      const size = disk.fileSize(`${path}/${name}`);
      const copied = this.#copied.get(name);
      const isSame = copied?.size === size && copied.modifiedMs === disk.modifiedMs(`${path}/${name}`);
      if (copied !== undefined && name.endsWith(LOG_SUFFIX) && size <= copied.size) {
        await this.#shorten(name, size, copied);
      } else if (!isSame) await this.copy(name);
    }
    const wanted = new Set(names);
    for (const name of this.#to.disk.list(this.#to.path)) {
      if (!wanted.has(name)) this.#to.disk.remove(`${this.#to.path}/${name}`);
    }
    await this.#to.disk.syncDirectoryLater(this.#to.path);
  }

  async #shorten(name: string, size: number, copied: CopiedFile): Promise<void> {
    if (size === copied.size) return;
    const file = this.#to.disk.file(`${this.#to.path}/${name}`);
    try {
      file.truncate(size);
      await file.sync();
    } finally {
      file.close();
    }
    this.#to.disk.setModifiedMs(`${this.#to.path}/${name}`, copied.modifiedMs);
  }
}
