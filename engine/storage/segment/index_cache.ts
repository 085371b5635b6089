import { probe } from "../../core/base/probes.ts";
import { assert } from "../../core/base/assert.ts";
import type { Clock } from "../../io/clock.ts";
import type { DiskFile } from "../../io/disk.ts";
import type { MappedFile } from "../../../native/mapped_file.ts";
import { DiskFault } from "../../core/model/errors.ts";
import { HeaderScanner } from "./header_scanner.ts";
import { readCachedOrThrow } from "./pending_read.ts";

/**
 * Maps held at once. Linux allows 65,530 per process (vm.max_map_count), and the runtime wants some;
 * a node with 10,000 partitions would hold 20,000 if every last sealed segment were looked up.
 */
export const INDEX_MAPS_MAX = 4096;

/** Such a run lies in one page or two. */
const RUN_BYTES_MAX = 4096;

/** The kernel is unlikely to evict a page that was in use so recently, and a check costs more than a lookup. */
export const CACHED_FOR_MS = 1000;

const NOTHING = new Uint8Array(0);
const DISCARDED = new Uint8Array(2 * RUN_BYTES_MAX);

/** One index file of a sealed segment: whole entries, never changed again. */
export interface SealedIndexFile {
  readonly file: DiskFile;
  readonly sizeBytes: number;
}

/**
 * Copies of the entries at which searches have halved an index, since each load of a page is a system call.
 * They form a binary tree: the root is 1, and the children of n are 2n and 2n + 1.
 */
interface Pivots {
  readonly entries: Uint8Array;
  readonly isCopied: Uint8Array;
}

/**
 * IndexCache: memory maps of sealed indexes, made on first use, the least recently used given up.
 *
 * Invariants:
 *  X1  at most `mapsMax` files are mapped
 *  X2  a file is never truncated, renamed or removed while mapped: its owner calls `drop` first
 *
 * Owner: one per data directory. Concurrency: bytes are valid until the next call of any kind; nobody
 * keeps them across one.
 */
export class IndexCache {
  /** While it is set, a page that is not in the page cache is a PendingRead instead of a page fault. */
  requireCached: ((file: DiskFile, at: number, length: number) => void) | null = null;
  readonly #mapsMax: number;
  /** In order of last use. */
  readonly #maps = new Map<SealedIndexFile, MappedFile>();
  readonly #pivots = new WeakMap<MappedFile, Pivots>();

  constructor(mapsMax: number = INDEX_MAPS_MAX) {
    assert(mapsMax >= 2, "a segment has two indexes", mapsMax);
    this.#mapsMax = mapsMax;
  }

  get size(): number {
    return this.#maps.size;
  }

  /**
   * A run of entries that includes the last one that `isBefore` accepts and the one after it, where they
   * exist. Only the pages that this search needs are loaded. Throws DiskFault.
   */
  entriesAround(
    index: SealedIndexFile,
    entryBytes: number,
    isBefore: (bytes: Uint8Array, entry: number) => boolean,
  ): Uint8Array {
    if (index.sizeBytes === 0) return NOTHING;
    const map = this.#mapOf(index);
    const bytes = map.bytes();
    let first = 0;
    let last = index.sizeBytes / entryBytes - 1;
    let pivots: Pivots | undefined;
    for (let node = 1; (last - first) * entryBytes > RUN_BYTES_MAX; ) {
      pivots ??= this.#pivotsOf(map, entryBytes);
      const middle = (first + last) >>> 1;
      if (pivots.isCopied[node] !== 1) {
        const at = middle * entryBytes;
        this.#load(index.file, map, at, entryBytes);
        pivots.entries.set(bytes.subarray(at, at + entryBytes), node * entryBytes);
        pivots.isCopied[node] = 1;
      }
      const goesRight = isBefore(pivots.entries, node);
      if (goesRight) first = middle;
      else last = middle;
      node = 2 * node + Number(goesRight);
    }
    const start = first * entryBytes;
    const length = (last + 1) * entryBytes - start;
    this.#load(index.file, map, start, length);
    return length === bytes.length ? bytes : bytes.subarray(start, start + length);
  }

  /** Empty if there is none. Throws DiskFault. */
  lastEntry(index: SealedIndexFile, entryBytes: number): Uint8Array {
    if (index.sizeBytes === 0) return NOTHING;
    const map = this.#mapOf(index);
    this.#load(index.file, map, index.sizeBytes - entryBytes, entryBytes);
    return map.bytes().subarray(index.sizeBytes - entryBytes);
  }

  #pivotsOf(map: MappedFile, entryBytes: number): Pivots {
    let pivots = this.#pivots.get(map);
    if (pivots === undefined) {
      const count = 2 * Math.ceil(map.length / (RUN_BYTES_MAX - entryBytes));
      pivots = { entries: new Uint8Array(count * entryBytes), isCopied: new Uint8Array(count) };
      this.#pivots.set(map, pivots);
    }
    return pivots;
  }

  #mapOf(index: SealedIndexFile): MappedFile {
    let map = this.#maps.get(index);
    if (map === undefined) {
      map = index.file.map(index.sizeBytes);
      if (this.#maps.size >= this.#mapsMax) this.#dropOldest();
    } else {
      this.#maps.delete(index);
    }
    this.#maps.set(index, map);
    return map;
  }

  /** Unmaps it, if mapped. */
  drop(index: SealedIndexFile): void {
    const map = this.#maps.get(index);
    if (map === undefined) return;
    this.#maps.delete(index);
    map.unmap();
  }

  #dropOldest(): void {
    probe("index cache evicts a map");
    const oldest = this.#maps.keys().next();
    assert(oldest.done === false, "an index cache that is full and empty");
    this.drop(oldest.value);
  }

  #load(file: DiskFile, map: MappedFile, at: number, length: number): void {
    this.requireCached?.(file, at, length);
    if (map.load(at, length)) return;
    // A failed page has no error code. A read gets the device's, and latches the disk like any other.
    const count = file.read(new Uint8Array(length), 0, length, at);
    if (!map.load(at, length)) throw new DiskFault("read", file.path, count < length ? "ENODATA" : "EIO");
  }
}

/** A walk that may not wait for batch headers does not wait for the pages of these indexes either. */
export class IndexedScanner extends HeaderScanner {
  readonly #indexes: IndexCache;
  readonly #clock: Clock;
  /** The ranges that were found in the page cache since `#sinceMs`. */
  #cached = new WeakMap<DiskFile, Set<number>>();
  #sinceMs = -Infinity;

  constructor(indexes: IndexCache, clock: Clock) {
    super();
    this.#clock = clock;
    this.#indexes = indexes;
  }

  override run<Result>(mayWait: boolean, walk: () => Result): Result {
    this.#indexes.requireCached = mayWait ? null : this.#requireCached;
    try {
      return super.run(mayWait, walk);
    } finally {
      this.#indexes.requireCached = null;
    }
  }

  readonly #requireCached = (file: DiskFile, at: number, length: number): void => {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#sinceMs >= CACHED_FOR_MS) {
      this.#cached = new WeakMap();
      this.#sinceMs = nowMs;
    }
    const key = at * DISCARDED.length + length;
    const keys = this.#cached.get(file) ?? new Set();
    if (keys.has(key)) return;
    // Unlike `isResident`, a read also misses a page that is still on its way from the disk.
    readCachedOrThrow(file, DISCARDED, length, at);
    this.#cached.set(file, keys.add(key));
  };
}
