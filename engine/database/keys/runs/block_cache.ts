import { Block } from "./block.ts";

/** Enough for about 1.4 million records with short keys. The system provides its pages as they are first used. */
const SHARED_BYTES = 64 << 20;

/** A ring of verified blocks, in which the newest overwrite the oldest. A hit saves a system call and a checksum. */
export class BlockCache {
  static #shared: BlockCache | undefined;
  readonly bytes: Buffer;
  /** Reads in place. */
  readonly block: Block;
  /** Counts the bytes of all laps. It starts in the second, so that the address 0 is never valid. */
  #head: number;

  /** One for all indexes, so that memory does not grow with the number of partitions. */
  static get shared(): BlockCache {
    return (BlockCache.#shared ??= new BlockCache(SHARED_BYTES));
  }

  constructor(capacity: number) {
    this.bytes = Buffer.from(new ArrayBuffer(capacity));
    this.block = new Block(this.bytes);
    this.#head = capacity + 1;
  }

  /** Returns the address of the copy, or 0 if the block would displace too many others. */
  add(block: Uint8Array): number {
    const capacity = this.bytes.length;
    if (block.length > capacity / 16) return 0;
    const room = capacity - (this.#head % capacity);
    const address = block.length > room ? this.#head + room : this.#head;
    this.bytes.set(block, address % capacity);
    this.#head = address + block.length;
    return address;
  }

  /** Where the block is in `bytes` until the next `add`, or -1 if it has been overwritten. */
  startOf(address: number): number {
    return this.#head - address > this.bytes.length ? -1 : address % this.bytes.length;
  }
}
