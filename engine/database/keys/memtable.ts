import { partitionPoint } from "../../core/base/partition_point.ts";
import type { BinaryKey, HistoryQuery, IndexPart, KeyRange, KeyWalk, SearchKey } from "./index_part.ts";
import type { RecordLocation } from "./record_location.ts";

const FIELDS = 6;
/** Up to this many new keys are inserted into the sorted ones, which is cheaper than sorting again. */
const INSERTED_KEYS_MAX = 32;

/** The locations of the newest records, which are not in a run yet. */
export class Memtable implements IndexPart {
  count = 0;
  /** Counts a key once for each of its records, as a run stores it. */
  keyBytes = 0;
  /** The rows of each key, oldest first. Most keys have one, and need no array. */
  readonly #rows = new Map<BinaryKey, number | number[]>();
  #fields = new Float64Array(8 * FIELDS);
  #sorted: BinaryKey[] = [];
  #unsorted: BinaryKey[] = [];

  get keyCount(): number {
    return this.#rows.size;
  }

  add(key: BinaryKey, location: RecordLocation): void {
    const row = this.#addRow(location);
    const rows = this.#rows.get(key);
    if (rows === undefined) this.#unsorted.push(key);
    if (typeof rows === "object") rows.push(row);
    else this.#rows.set(key, rows === undefined ? row : [rows, row]);
    this.keyBytes += key.length;
  }

  latest({ binary }: Pick<SearchKey, "binary">): RecordLocation | null {
    const rows = this.#rows.get(binary);
    return rows === undefined ? null : this.#locationOf(typeof rows === "number" ? rows : rows.at(-1)!);
  }

  history({ count, from, isReverse, key, to }: HistoryQuery, found: RecordLocation[]): void {
    const rows = this.#rowsOf(key.binary);
    const countBelow = (offset: number) =>
      partitionPoint(rows.length, (at) => this.#fields[rows[at]! * FIELDS]! < offset);
    for (let low = countBelow(from), high = countBelow(to); low < high && found.length < count;) {
      found.push(this.#locationOf(rows[isReverse ? --high : low++]!));
    }
  }

  keys({ from, isReverse, to }: KeyRange): KeyWalk {
    const sorted = this.#sortedKeys();
    let at = isReverse ? (to === null ? sorted.length : this.#countBelow(to)) - 1 : this.#countBelow(from);
    const walk = {
      key: sorted[at] ?? null,
      take: (): RecordLocation => {
        const location = this.latest({ binary: walk.key! })!;
        at += isReverse ? -1 : 1;
        walk.key = sorted[at] ?? null;
        return location;
      },
    };
    return walk;
  }

  /** In the order of a run. */
  forEach(visit: (key: BinaryKey, location: RecordLocation) => void): void {
    for (const key of this.#sortedKeys()) for (const row of this.#rowsOf(key)) visit(key, this.#locationOf(row));
  }

  #sortedKeys(): readonly BinaryKey[] {
    if (this.#unsorted.length > INSERTED_KEYS_MAX) this.#sorted = this.#sorted.concat(this.#unsorted).sort();
    else for (const key of this.#unsorted) this.#sorted.splice(this.#countBelow(key), 0, key);
    this.#unsorted = [];
    return this.#sorted;
  }

  #countBelow(key: BinaryKey): number {
    return partitionPoint(this.#sorted.length, (at) => this.#sorted[at]! < key);
  }

  #rowsOf(key: BinaryKey): readonly number[] {
    const rows = this.#rows.get(key) ?? [];
    return typeof rows === "number" ? [rows] : rows;
  }

  #addRow({ checksum, isTombstone, length, offset, position, timestamp }: RecordLocation): number {
    const at = this.count * FIELDS;
    if (at === this.#fields.length) {
      const larger = new Float64Array(2 * at);
      larger.set(this.#fields);
      this.#fields = larger;
    }
    const fields = this.#fields;
    fields[at] = offset;
    fields[at + 1] = timestamp;
    fields[at + 2] = position;
    fields[at + 3] = length;
    fields[at + 4] = checksum;
    fields[at + 5] = Number(isTombstone);
    return this.count++;
  }

  #locationOf(row: number): RecordLocation {
    const fields = this.#fields;
    const at = row * FIELDS;
    return {
      offset: fields[at]!,
      timestamp: fields[at + 1]!,
      position: fields[at + 2]!,
      length: fields[at + 3]!,
      checksum: fields[at + 4]!,
      isTombstone: fields[at + 5] === 1,
    };
  }
}
