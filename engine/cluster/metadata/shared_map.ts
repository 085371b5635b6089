import { assert } from "../../core/base/assert.ts";

/** Powers of two. At 100,000 entries an edit copies 272 references and one shard of about 25 entries. */
const GROUP_COUNT = 256;
const GROUP_SHARDS = 16;
type Shard<Value> = ReadonlyMap<string, Value>;
type Group<Value> = readonly Shard<Value>[];
const EMPTY_SHARD: Shard<never> = new Map<string, never>();
const EMPTY_GROUP: Group<never> = new Array<Shard<never>>(GROUP_SHARDS).fill(EMPTY_SHARD);

/** Undefined: there is no value under the key. */
export interface Difference<Value> {
  readonly key: string;
  readonly before: Value | undefined;
  readonly now: Value | undefined;
}

/**
 * SharedMap: an immutable map by string whose next version shares all but the shards that changed.
 *
 *   groups   [ 16 shards | [ {} | { a, q } | ... ] | ... 256 ]      an edit copies the path to each shard it touches
 *
 * Invariants:
 *  M1  nothing reachable from a SharedMap changes once `finish` returned it
 *  M2  `size` is the number of entries of all shards
 *
 * Owner: whoever holds an image; freely shared. Errors: none.
 */
export class SharedMap<Value> {
  static readonly #EMPTY = new SharedMap<never>(new Array<Group<never>>(GROUP_COUNT).fill(EMPTY_GROUP), 0);
  readonly #groups: readonly Group<Value>[];
  readonly size: number;

  private constructor(groups: readonly Group<Value>[], size: number) {
    this.#groups = groups;
    this.size = size;
  }

  static empty<Value>(): SharedMap<Value> {
    return SharedMap.#EMPTY as unknown as SharedMap<Value>;
  }

  get(key: string): Value | undefined {
    return shardAt(this.#groups, shardOf(key)).get(key);
  }

  has(key: string): boolean {
    return shardAt(this.#groups, shardOf(key)).has(key);
  }

  *entries(): IterableIterator<[string, Value]> {
    for (const shard of this.#usedShards()) for (const entry of shard) yield entry;
  }

  *values(): IterableIterator<Value> {
    for (const shard of this.#usedShards()) for (const value of shard.values()) yield value;
  }

  *#usedShards(): IterableIterator<Shard<Value>> {
    for (const group of this.#groups) {
      if (group !== EMPTY_GROUP) for (const shard of group) if (shard !== EMPTY_SHARD) yield shard;
    }
  }

  /** What is not the very same value as in `earlier` (null: an empty map). Shared shards cost nothing. */
  *differencesFrom(earlier: SharedMap<Value> | null): IterableIterator<Difference<Value>> {
    const olds = earlier === null ? null : earlier.#groups;
    if (olds === this.#groups) return;
    for (const [groupIndex, group] of this.#groups.entries()) {
      const oldGroup = olds?.[groupIndex] ?? EMPTY_GROUP;
      if (group === oldGroup) continue;
      for (const [index, shard] of group.entries()) yield* differences(oldGroup[index]!, shard);
    }
  }

  edit(): SharedMapEdit<Value> {
    return new SharedMapEdit<Value>(this, this.#groups, (groups, size) => new SharedMap(groups, size));
  }
}

function* differences<Value>(old: Shard<Value>, shard: Shard<Value>): IterableIterator<Difference<Value>> {
  if (shard === old) return;
  for (const [key, before] of old) if (!shard.has(key)) yield { key, before, now: undefined };
  for (const [key, now] of shard) {
    const before = old.get(key);
    if (before !== now) yield { key, before, now };
  }
}

/** Changes on the way to the next SharedMap. Reads see what was set. */
export class SharedMapEdit<Value> {
  readonly #base: SharedMap<Value>;
  readonly #make: (groups: readonly Group<Value>[], size: number) => SharedMap<Value>;
  readonly #groups: readonly Group<Value>[];
  /** Copied in this edit, so that they may be changed (M1). */
  readonly #owned = new Map<number, Map<string, Value>>();
  #size: number;
  #finished = false;

  constructor(
    base: SharedMap<Value>,
    groups: readonly Group<Value>[],
    make: (groups: readonly Group<Value>[], size: number) => SharedMap<Value>,
  ) {
    this.#base = base;
    this.#groups = groups;
    this.#make = make;
    this.#size = base.size;
  }

  get(key: string): Value | undefined {
    const index = shardOf(key);
    return (this.#owned.get(index) ?? shardAt(this.#groups, index)).get(key);
  }

  set(key: string, value: Value): void {
    const shard = this.#own(key);
    if (!shard.has(key)) this.#size++;
    shard.set(key, value);
  }

  delete(key: string): void {
    if (this.get(key) === undefined) return;
    if (this.#own(key).delete(key)) this.#size--;
  }

  /** The next map; the very same one when nothing was changed. */
  finish(): SharedMap<Value> {
    assert(!this.#finished, "an edit is finished once");
    this.#finished = true;
    if (this.#owned.size === 0) return this.#base;
    if (this.#size === 0) return SharedMap.empty();
    const groups = [...this.#groups];
    for (const [index, shard] of this.#owned) {
      const at = index % GROUP_COUNT;
      groups[at] = groups[at]!.with(Math.floor(index / GROUP_COUNT), shard.size === 0 ? EMPTY_SHARD : shard);
    }
    return this.#make(groups, this.#size);
  }

  #own(key: string): Map<string, Value> {
    assert(!this.#finished, "a finished edit changes nothing");
    const index = shardOf(key);
    const owned = this.#owned.get(index);
    if (owned !== undefined) return owned;
    const copy = new Map(shardAt(this.#groups, index));
    this.#owned.set(index, copy);
    return copy;
  }
}

function shardAt<Value>(groups: readonly Group<Value>[], index: number): Shard<Value> {
  return groups[index % GROUP_COUNT]![Math.floor(index / GROUP_COUNT)]!;
}

/** FNV-1a, folded: topic names often differ in their last characters only. */
function shardOf(key: string): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < key.length; at++) hash = Math.imul(hash ^ key.charCodeAt(at), 0x01000193);
  return (hash ^ (hash >>> 16) ^ (hash >>> 8)) & (GROUP_COUNT * GROUP_SHARDS - 1);
}
