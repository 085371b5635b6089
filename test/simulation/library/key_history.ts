/**
 * What the library's clients did and saw, checked against the final log. The offsets give the order of each key's
 * versions, so linearizability needs no search.
 */
import type { RecordAddress } from "../../../engine/embed/database/api.ts";
import { Violation } from "../history.ts";

/** A committed record. */
export interface Version {
  readonly key: string;
  /** The id of its write. */
  readonly write: number;
  readonly partition: number;
  readonly offset: number;
}

export interface Write {
  readonly id: number;
  readonly keys: readonly string[];
  /** The last offset that each of these keys must have. A key that is not written is a `check`. */
  readonly conditions: ReadonlyMap<string, number | null>;
  readonly calledAt: number;
  returnedAt: number;
  outcome: readonly Pick<RecordAddress, "offset" | "partition">[] | "conflict" | "refused" | "unknown";
}

/** What one operation has shown of one key. */
export interface Sight {
  readonly what: string;
  readonly key: string;
  /** A follower may lag, so it has -Infinity. */
  readonly calledAt: number;
  readonly returnedAt: number;
  /** Null if the key had no record. */
  readonly last: number | null;
  /** The write whose value came with `last`. */
  readonly write?: number | undefined;
  /** The offsets of a read or a follow, which begins at the key's first record. */
  readonly all?: readonly number[];
}

export class KeyHistory {
  readonly writes: Write[] = [];
  readonly sights: Sight[] = [];
  #moments = 0;

  /** Simulated time would not order two steps of one event. */
  now(): number {
    return ++this.#moments;
  }

  begin(keys: readonly string[], conditions: Write["conditions"]): Write {
    const id = this.writes.length;
    const calledAt = this.now();
    this.writes.push({ id, keys, conditions, calledAt, returnedAt: Infinity, outcome: "unknown" });
    return this.writes[id]!;
  }

  /** `log` has each partition's records in order. Throws Violation. */
  check(log: readonly Version[]): void {
    const byKey = Map.groupBy(log, ({ key }) => key);
    const byWrite = Map.groupBy(log, ({ write }) => write);
    const versionsOf = (key: string): readonly Version[] => byKey.get(key) ?? [];
    for (const write of this.writes) checkOutcome(write, byWrite.get(write.id) ?? []);
    // From this moment on, every operation must see all parts of the write.
    const knownAt = this.writes.map(({ outcome, returnedAt }) => (Array.isArray(outcome) ? returnedAt : Infinity));
    for (const sight of this.sights) {
      for (const { write } of this.#seenBy(sight, versionsOf(sight.key)))
        knownAt[write] = Math.min(knownAt[write]!, sight.returnedAt);
    }
    const requireFresh = (what: string, key: string, last: number | null, calledAt: number): void => {
      const missed = versionsOf(key).find(({ offset, write }) => offset > (last ?? -1) && knownAt[write]! < calledAt);
      if (missed === undefined) return;
      throw new Violation(`${what} is stale: it has ${key} at ${last}, after ${missed.offset} had been seen`);
    };
    for (const { calledAt, key, last, what } of this.sights) requireFresh(what, key, last, calledAt);
    for (const { key, offset, write } of log) requireFresh(`write ${write}`, key, offset, this.writes[write]!.calledAt);
    for (const write of this.writes) {
      if (write.outcome === "conflict") this.#checkConflict(write, versionsOf);
      for (const [key, expected] of byWrite.has(write.id) ? write.conditions : []) {
        const next = versionsOf(key).find(({ offset }) => offset > (expected ?? -1));
        if (!write.keys.includes(key)) requireFresh(`the check of write ${write.id}`, key, expected, write.calledAt);
        else if (next?.write !== write.id)
          throw new Violation(`write ${write.id} expects ${key} at ${expected}, and follows ${next?.offset}`);
      }
    }
    const committed = this.writes.filter(({ id }) => byWrite.has(id));
    checkSerializable(committed, byKey);
  }

  /** The versions that the client has had in its hands. */
  #seenBy({ all, key, last, returnedAt, what, write }: Sight, versions: readonly Version[]): readonly Version[] {
    const upToLast = versions.filter(({ offset }) => offset <= (last ?? -1));
    const found = upToLast.at(-1);
    const offsets = upToLast.map(({ offset }) => offset);
    if ((found?.offset ?? null) !== last || (write !== undefined && write !== found?.write))
      throw new Violation(`${what} has ${key} at ${last}, which the log does not have`);
    if (found !== undefined && this.writes[found.write]!.calledAt > returnedAt)
      throw new Violation(`${what} has ${key} at ${last}, which was written later`);
    if (all !== undefined && all.join() !== offsets.join())
      throw new Violation(`${what} has ${key} at ${all.join()}, and the log at ${offsets.join()}`);
    return all === undefined ? upToLast.slice(-1) : upToLast;
  }

  #checkConflict({ conditions, id, returnedAt }: Write, versionsOf: (key: string) => readonly Version[]): void {
    const hasMoved = ([key, expected]: [string, number | null]): boolean =>
      versionsOf(key).some(
        ({ offset, write }) => offset > (expected ?? -1) && this.writes[write]!.calledAt < returnedAt,
      );
    if (!conditions.entries().some(hasMoved)) throw new Violation(`write ${id} has a conflict with nobody`);
  }
}

function checkOutcome({ id, keys, outcome }: Write, stored: readonly Version[]): void {
  const fail = (what: string): never => {
    throw new Violation(`write ${id} of ${keys.join()} ${what}: ${JSON.stringify({ outcome, stored })}`);
  };
  if (stored.length === 0) return Array.isArray(outcome) ? fail("is lost") : undefined;
  if (outcome === "conflict" || outcome === "refused") return fail("is rejected and written");
  if (stored.length > keys.length) fail("is doubled");
  keys.forEach((key, at) => {
    const { offset, partition } = stored.find((version) => version.key === key) ?? fail("is written in part");
    if (outcome !== "unknown" && (outcome[at]!.offset !== offset || outcome[at]!.partition !== partition))
      fail("has moved");
  });
}

/** A cycle among the versions and the conditions is write skew. */
function checkSerializable(writes: readonly Write[], byKey: ReadonlyMap<string, readonly Version[]>): void {
  const earlier = new Map(writes.map(({ id }) => [id, new Set<number>()]));
  const order = (first: number | undefined, second: number | undefined): void => {
    if (first !== undefined && second !== undefined && first !== second) earlier.get(second)!.add(first);
  };
  for (const versions of byKey.values()) versions.forEach(({ write }, at) => order(versions[at - 1]?.write, write));
  for (const { conditions, id } of writes) {
    for (const [key, expected] of conditions) {
      order(byKey.get(key)?.find(({ offset }) => offset === expected)?.write, id);
      order(id, byKey.get(key)?.find(({ offset }) => offset > (expected ?? -1))?.write);
    }
  }
  for (let count = Infinity; earlier.size < count;) {
    count = earlier.size;
    for (const [id, before] of earlier) if (before.isDisjointFrom(earlier)) earlier.delete(id);
  }
  if (earlier.size > 0) throw new Violation(`the writes ${[...earlier.keys()].join()} have no serial order`);
}
