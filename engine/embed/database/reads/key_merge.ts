import { partitionPoint } from "../../../core/base/partition_point.ts";
import type { Turn } from "../../../io/async/turn.ts";
import type { BinaryKey, KeyRange } from "../../../database/keys/index_part.ts";
import { SHORT_PAGE_KEYS } from "../../../database/keys/key_pages.ts";
import type { KeyEntry, KeysQuery, Target } from "../backend.ts";

const FIRST_PAGE_KEYS_MIN = 16;
const PAGE_KEYS_MAX = 512;

/** A key's latest record in one partition. */
export interface FoundKey {
  readonly target: Target;
  readonly entry: KeyEntry;
  /** The rest of its page, with the next key last. */
  readonly upcoming: readonly KeyEntry[];
  /** Another partition has a record of the key too. */
  readonly isShared?: true;
}

interface Cursor {
  readonly target: Target;
  readonly endOffset: number;
  /** The next key comes last. */
  entries: KeyEntry[];
  rest: KeyRange | null;
  pageKeys: number;
}

export interface KeyMergeOptions extends Pick<KeysQuery, "range" | "withRecords" | "stop"> {
  readonly targets: readonly Target[];
  /** For each target, the offset below which no record may be missed. */
  readonly ends: readonly number[];
  readonly limit: number;
}

/** Merges the key indexes of partitions, a page of each at a time. */
export class KeyMerge {
  readonly #options: KeyMergeOptions;
  /** The cursor whose key is next comes last. */
  readonly #queue: Cursor[] = [];
  /** No key is known to be next until these have a page again. */
  readonly #drained: Cursor[];

  constructor(options: KeyMergeOptions) {
    const { ends, limit, range: rest, targets } = options;
    const pageKeys = Math.max(FIRST_PAGE_KEYS_MIN, Math.ceil(Math.min(limit, SHORT_PAGE_KEYS) / targets.length));
    this.#options = options;
    this.#drained = targets.map((target, at) => ({ target, endOffset: ends[at]!, entries: [], rest, pageKeys }));
  }

  get needsPage(): boolean {
    return this.#drained.length > 0;
  }

  async readPage(turn: Turn): Promise<void> {
    const cursor = this.#drained.pop()!;
    const { endOffset, pageKeys: count, rest, target } = cursor;
    const { stop, withRecords } = this.#options;
    const page = await target.keys({ range: rest!, count, endOffset, withRecords, stop });
    cursor.entries = page.entries.reverse();
    cursor.rest = page.rest;
    cursor.pageKeys = Math.min(PAGE_KEYS_MAX, 2 * cursor.pageKeys);
    this.#enqueue(cursor);
    if (turn.isOver) await turn.next();
  }

  /** Null at the end, and while it needs a page. */
  next(): FoundKey | null {
    if (this.needsPage || this.#queue.length === 0) return null;
    let found = this.#take();
    const key = found.entry[0];
    while (
      this.#options.targets.length > 1 &&
      this.#queue.length > 0 &&
      nextKeyOf(this.#queue[this.#queue.length - 1]!) === key
    ) {
      found = { ...this.#take(), isShared: true };
    }
    return found;
  }

  #take(): FoundKey {
    const queue = this.#queue;
    const { entries, target } = queue[queue.length - 1]!;
    const entry = entries.pop()!;
    if (queue.length > 1 || entries.length === 0) this.#enqueue(queue.pop()!);
    return { target, entry, upcoming: entries };
  }

  #enqueue(cursor: Cursor): void {
    const queue = this.#queue;
    if (cursor.entries.length === 0) return void (cursor.rest !== null && this.#drained.push(cursor));
    if (queue.length === 0) return void queue.push(cursor);
    const key = nextKeyOf(cursor);
    const { isReverse } = this.#options.range;
    const place = partitionPoint(queue.length, (at) => nextKeyOf(queue[at]!) > key !== isReverse);
    queue.splice(place, 0, cursor);
  }
}

function nextKeyOf({ entries }: Cursor): BinaryKey {
  return entries[entries.length - 1]![0];
}
