/** Decides from record digests where replicas differ. Pure. */
import type { RecordDigest } from "../../../core/wire/api/1001_replica_digests.ts";

const SUSPECTS_MAX = 1_000_000;

/** All offsets at which the replicas disagree in the same way. */
export interface Difference {
  readonly firstOffset: number;
  readonly lastOffset: number;
  readonly offsetCount: number;
  /** The brokers in one group have the same records. The largest group is first. */
  readonly groups: readonly (readonly number[])[];
  /** The brokers that have no record at these offsets. */
  readonly missing: readonly number[];
}

/** One offset at which some replica has a record. */
export interface Row {
  readonly offset: number;
  readonly held: readonly (RecordDigest & { readonly broker: number })[];
  readonly missing: readonly number[];
}

interface ReplicaRecords {
  readonly broker: number;
  readonly records: readonly RecordDigest[];
}

/** Aligns the records below `end` by offset. */
export function rowsOf(replicas: readonly ReplicaRecords[], end: number): Row[] {
  const brokers = replicas.map(({ broker }) => broker);
  const all = replicas.flatMap(({ broker, records }) =>
    records.filter(({ offset }) => offset < end).map((record) => ({ broker, ...record })),
  );
  return Array.from(
    Map.groupBy(all, ({ offset }) => offset),
    ([offset, held]) => {
      return { offset, held, missing: brokers.filter((id) => !held.some(({ broker }) => broker === id)) };
    },
  ).sort((one, other) => one.offset - other.offset);
}

/**
 * Collects the differences of one partition from its rows, in offset order. In a compacted log, a record that some
 * replicas lack is only a suspect: it is lost unless a later record has its key.
 */
export class Differences {
  /** The first missing record for which there was no room among the suspects. */
  uncheckedFrom: number | null = null;
  readonly #found = new Map<string, Difference>();
  /** By key digest, in offset order. */
  readonly #suspects = new Map<number, Omit<Row, "held">>();

  get all(): Difference[] {
    return [...this.#found.values()].sort((one, other) => one.firstOffset - other.firstOffset);
  }

  get hasSuspects(): boolean {
    return this.#suspects.size > 0;
  }

  get suspectOffsets(): number[] {
    return Array.from(this.#suspects.values(), ({ offset }) => offset);
  }

  compare(row: Row, isCompacted: boolean): void {
    const { held, missing, offset } = row;
    this.supersede(row);
    if (held.some(({ digest }) => digest !== held[0]!.digest)) return this.#add(row, isCompacted ? [] : missing);
    if (missing.length === 0) return;
    if (!isCompacted) return this.#add(row, missing);
    if (held.some(({ isRemovable }) => isRemovable)) return;
    if (this.#suspects.size < SUSPECTS_MAX) this.#suspects.set(held[0]!.keyDigest, { offset, missing });
    else this.uncheckedFrom ??= offset;
  }

  supersede({ held }: Row): void {
    for (const { keyDigest } of held) this.#suspects.delete(keyDigest);
  }

  /** Takes a suspect's row as read a second time. Its holders may have compacted it away with its successor since. */
  confirm(row: Row): void {
    const suspect = this.#suspects.get(row.held[0]!.keyDigest);
    if (suspect?.offset !== row.offset || row.held.some(({ isRemovable }) => isRemovable)) return;
    const missing = row.missing.filter((broker) => suspect.missing.includes(broker));
    if (missing.length > 0) this.#add(row, missing);
  }

  #add({ held, offset }: Row, missing: readonly number[]): void {
    const versions = Map.groupBy(held, ({ digest }) => digest).values();
    const groups = Array.from(versions, (same) => same.map(({ broker }) => broker));
    groups.sort((one, other) => other.length - one.length);
    const pattern = JSON.stringify([groups, missing]);
    const { firstOffset, offsetCount } = this.#found.get(pattern) ?? { firstOffset: offset, offsetCount: 0 };
    this.#found.set(pattern, { firstOffset, lastOffset: offset, offsetCount: offsetCount + 1, groups, missing });
  }
}
