import type { DirectReader, DiskFile, FileReader, Soon } from "../../io/disk.ts";

/** Bytes [from, to) of a file that are only in memory so far. It is empty once the file has them. */
export interface FileTail {
  readonly from: number;
  readonly to: number;
  /** At least one and at most `length` bytes. They are valid until the caller returns to the event loop. */
  viewAt(position: number, length: number): Uint8Array;
  /** Writes all its bytes to the file. After a DiskFault it still has them. */
  writeOut(): Soon<void>;
}

/**
 * The batches of one segment, wherever they are: the last ones may be only in memory. Every read finds them, and
 * whatever needs them in the file writes them out first.
 */
export interface SegmentFile extends FileReader {
  /** How many of these bytes the file has, for sendfile. If none, `viewAt` has them. */
  storedLength(position: number, length: number): number;
  /** See FileTail. */
  viewAt(position: number, length: number): Uint8Array;
  /** `reader` has this file's path. */
  readFromDevice(reader: DirectReader, position: number, length: number): Promise<Uint8Array>;
  /** Overwrites bytes that `readFromDevice` has read, and fsyncs them. */
  patch(bytes: Uint8Array, position: number): Promise<void>;
}

/** A SegmentFile as its segment sees it, which alone gives it a tail. */
export class TailedFile implements SegmentFile {
  readonly #file: DiskFile;
  #tail: FileTail | null = null;

  constructor(file: DiskFile) {
    this.#file = file;
  }

  get path(): string {
    return this.#file.path;
  }

  get isClosed(): boolean {
    return this.#file.isClosed;
  }

  get tail(): FileTail | null {
    const tail = this.#tail;
    return tail !== null && tail.from < tail.to ? tail : null;
  }

  set tail(tail: FileTail | null) {
    this.#tail = tail;
  }

  writeOut(): Soon<void> {
    return this.tail?.writeOut();
  }

  /** With the tail, it ends where the batches do. Without, preallocated zeros count too. */
  size(): number {
    return this.tail?.to ?? this.#file.size();
  }

  storedLength(position: number, length: number): number {
    const { tail } = this;
    return tail === null ? length : Math.max(0, Math.min(length, tail.from - position));
  }

  viewAt(position: number, length: number): Uint8Array {
    return this.#tail!.viewAt(position, length);
  }

  read(target: Uint8Array, targetAt: number, length: number, position: number): number {
    if (this.tail === null) return this.#file.read(target, targetAt, length, position);
    const stored = this.storedLength(position, length);
    const count = stored > 0 ? this.#file.read(target, targetAt, stored, position) : 0;
    return count < stored ? count : count + this.#readTail(target, targetAt + count, length - count, position + count);
  }

  readCached(target: Uint8Array, targetAt: number, length: number, position: number): number {
    if (this.tail === null) return this.#file.readCached(target, targetAt, length, position);
    const stored = this.storedLength(position, length);
    const count = stored > 0 ? this.#file.readCached(target, targetAt, stored, position) : 0;
    return count < stored ? count : count + this.#readTail(target, targetAt + count, length - count, position + count);
  }

  #readTail(target: Uint8Array, targetAt: number, length: number, position: number): number {
    const wanted = Math.min(length, this.#tail!.to - position);
    let count = 0;
    while (count < wanted) {
      const view = this.viewAt(position + count, wanted - count);
      target.set(view, targetAt + count);
      count += view.length;
    }
    return count;
  }

  isResident(position: number, length: number): boolean {
    const stored = this.storedLength(position, length);
    return (stored === 0 && length > 0) || this.#file.isResident(position, stored);
  }

  warm(position: number, length: number, isExact?: boolean): Promise<void> {
    return this.#file.warm(position, length, isExact);
  }

  borrow(): number {
    return this.#file.borrow();
  }

  giveBack(): void {
    this.#file.giveBack();
  }

  async readFromDevice(reader: DirectReader, position: number, length: number): Promise<Uint8Array> {
    if (this.tail !== null) await this.writeOut();
    return reader.read(position, length);
  }

  patch(bytes: Uint8Array, position: number): Promise<void> {
    this.#file.write([bytes], position);
    return this.#file.sync();
  }
}
