/**
 * Lets partitions share equal lists of brokers and directories, which would otherwise be most of an image's memory.
 * Each table remembers the last list of every slot, so the contents of a result never depend on it.
 */
import type { Uuid } from "../../core/base/uuid.ts";

const SLOTS = 2 ** 12;
const NONE: readonly never[] = [];
const BROKER_LISTS = new Array<readonly number[]>(SLOTS).fill(NONE);
const DIRECTORY_LISTS = new Array<readonly Uuid[]>(SLOTS).fill(NONE);

export function sharedBrokers(ids: readonly number[] | null): readonly number[] {
  return ids === null || ids.length === 0 ? NONE : shared(BROKER_LISTS, slotOf(ids), ids);
}

/** `replicas` are the brokers that have the directories. */
export function sharedDirectories(directories: readonly Uuid[], replicas: readonly number[]): readonly Uuid[] {
  return shared(DIRECTORY_LISTS, slotOf(replicas), directories);
}

function shared<Item>(table: (readonly Item[])[], slot: number, list: readonly Item[]): readonly Item[] {
  const known = table[slot]!;
  if (isSameList(known, list)) return known;
  table[slot] = list;
  return list;
}

export function isSameList(one: readonly unknown[], other: readonly unknown[]): boolean {
  if (one === other) return true;
  if (one.length !== other.length) return false;
  for (let index = 0; index < one.length; index++) if (one[index] !== other[index]) return false;
  return true;
}

function slotOf(ids: readonly number[]): number {
  let hash = 1;
  for (const id of ids) hash = Math.imul(hash ^ id, 0x9e3779b1) + 1;
  return (hash >>> 16) & (SLOTS - 1);
}
