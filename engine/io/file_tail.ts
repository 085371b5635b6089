/** Bytes [from, to) of a file that are only in memory so far. Readers see the file end at `to`. */
export interface FileTail {
  readonly from: number;
  readonly to: number;
  /** At least one and at most `length` bytes. They are valid until the caller returns to the event loop. */
  viewAt(position: number, length: number): Uint8Array;
  /** Writes all buffered bytes to the file. On a DiskFault the bytes stay buffered. */
  writeOut(): Promise<void> | void;
}

/** TailedFile: implements DiskFile reads that continue into the in-memory tail after the stored bytes. */
export abstract class TailedFile {
  tail: FileTail | null = null;

  /** As `DiskFile.read`, or `readCached` unless it `mayWait`. */
  protected abstract readStored(
    target: Uint8Array,
    targetAt: number,
    length: number,
    position: number,
    mayWait: boolean,
  ): number;

  protected abstract isCached(position: number, length: number): boolean;

  read(target: Uint8Array, targetAt: number, length: number, position: number): number {
    return this.#read(target, targetAt, length, position, true);
  }

  readCached(target: Uint8Array, targetAt: number, length: number, position: number): number {
    return this.#read(target, targetAt, length, position, false);
  }

  isResident(position: number, length: number): boolean {
    const from = this.tail?.from ?? Infinity;
    return position >= from || this.isCached(position, Math.min(length, from - position));
  }

  #read(target: Uint8Array, targetAt: number, length: number, position: number, mayWait: boolean): number {
    const { tail } = this;
    if (tail === null) return this.readStored(target, targetAt, length, position, mayWait);
    const stored = Math.min(length, tail.from - position);
    let count = stored > 0 ? this.readStored(target, targetAt, stored, position, mayWait) : 0;
    if (count < stored) return count;
    for (const wanted = Math.min(length, tail.to - position); count < wanted;) {
      const view = tail.viewAt(position + count, wanted - count);
      target.set(view, targetAt + count);
      count += view.length;
    }
    return count;
  }
}
