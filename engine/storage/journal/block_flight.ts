import { probe } from "../../core/base/probes.ts";
import type { AppendedBytes, Journaled } from "../segment/syncer.ts";
import type { JournalBlock } from "./journal_block.ts";
import type { JournalFile } from "./journal_file.ts";

export interface BlockEntry {
  readonly tail: AppendedBytes;
}

/** `error` is null if the block and all before it are durable. */
export type BlockEnded = (error: Error | null) => void;

interface FlyingBlock {
  readonly block: JournalBlock;
  readonly entries: readonly BlockEntry[];
  readonly ended: BlockEnded;
  readonly end: number;
  hasReturned: boolean;
  error: Error | null;
}

/**
 * BlockFlight: the journal blocks that are being written, all to one file. They may reach the device in any order, and
 * end in the order in which they began. Replay stops at a missing block, so all behind one that fails fail too.
 */
export class BlockFlight {
  readonly #journaled: Journaled;
  readonly #newBlock: () => JournalBlock;
  readonly #onEnded: () => void;
  readonly #flying: FlyingBlock[] = [];
  #spare: JournalBlock[] = [];
  /** A block has failed or must be the last, so none may follow until all have ended. */
  #isClosed = false;
  #failedCount = 0;

  constructor(journaled: Journaled, newBlock: () => JournalBlock, onEnded: () => void) {
    this.#journaled = journaled;
    this.#newBlock = newBlock;
    this.#onEnded = onEnded;
  }

  get isEmpty(): boolean {
    return this.#flying.length === 0;
  }

  admits(depth: number): boolean {
    return !this.#isClosed && this.#flying.length < depth;
  }

  /** `fill` adds the entries to the block. If it throws, nothing has begun. */
  begin(
    file: JournalFile,
    entries: readonly BlockEntry[],
    fill: (block: JournalBlock) => void,
    ended: BlockEnded,
  ): void {
    const block = this.#spare.pop() ?? this.#newBlock();
    try {
      if (!this.isEmpty) block.overlap(file.durableBytes);
      fill(block);
    } catch (error) {
      this.#giveBack(block);
      throw error;
    }
    if (!this.isEmpty) this.#journaled.overlapping++;
    for (const { tail } of entries) file.tellOf(tail.log);
    const { end, isLast, written } = file.append(block.seal(file.use));
    const flying: FlyingBlock = { block, entries, ended, end, hasReturned: false, error: null };
    this.#flying.push(flying);
    this.#isClosed = isLast;
    written.then(
      () => this.#returned(file, flying, null),
      (error: Error) => this.#returned(file, flying, error),
    );
  }

  freeBuffers(): void {
    this.#spare = [];
  }

  #returned(file: JournalFile, flying: FlyingBlock, error: Error | null): void {
    const all = this.#flying;
    flying.hasReturned = true;
    if (flying !== all[0]) probe("a journal block overtakes another");
    if (error !== null) {
      this.#isClosed = true;
      for (const later of all.slice(all.indexOf(flying))) later.error ??= error;
    }
    while (all[0]?.hasReturned === true) this.#end(file, all.shift()!);
    this.#onEnded();
  }

  #end(file: JournalFile, { block, end, ended, entries, error }: FlyingBlock): void {
    if (error === null) {
      file.landed(end, entries);
      this.#journaled.blocks++;
      this.#journaled.entries += entries.length;
      this.#journaled.bytes += block.pageBytes;
    } else {
      this.#failedCount++;
    }
    this.#giveBack(block);
    if (this.isEmpty) {
      if (this.#failedCount > 0) file.failed(this.#failedCount);
      this.#failedCount = 0;
      this.#isClosed = false;
    }
    ended(error);
  }

  #giveBack(block: JournalBlock): void {
    block.clear();
    this.#spare.push(block);
  }
}
