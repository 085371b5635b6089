import type { Uuid } from "../../../../core/base/uuid.ts";

/**
 * Partitions by topic, or by what else has partitions; no key without a partition. Nobody changes one: a
 * change makes another.
 */
export type Partitions<Key = Uuid> = ReadonlyMap<Key, ReadonlySet<number>>;

/** Partitions, each with the epoch in which its owner was given it (KIP-1251). */
export type OwnedPartitions<Key = Uuid> = ReadonlyMap<Key, ReadonlyMap<number, number>>;

/** Partitions in the making. */
export type MutablePartitions<Key = Uuid> = Map<Key, Set<number>>;
export type MutableOwned<Key = Uuid> = Map<Key, Map<number, number>>;

export const NO_PARTITIONS: Partitions = new Map();
export const NO_OWNED: OwnedPartitions = new Map();

/** What requests and records carry. */
export interface TopicPartitions {
  readonly topicId: Uuid;
  readonly partitions: readonly number[];
}

export function copyPartitions(partitions: Partitions): MutablePartitions {
  const copy: MutablePartitions = new Map();
  for (const [topicId, numbers] of partitions) copy.set(topicId, new Set(numbers));
  return copy;
}

export function addPartition<Key>(partitions: MutablePartitions<Key>, key: Key, partition: number): void {
  const numbers = partitions.get(key);
  if (numbers === undefined) partitions.set(key, new Set([partition]));
  else numbers.add(partition);
}

export function addOwned<Key>(owned: MutableOwned<Key>, key: Key, partition: number, epoch: number): void {
  const epochs = owned.get(key);
  if (epochs === undefined) owned.set(key, new Map([[partition, epoch]]));
  else epochs.set(partition, epoch);
}

export function hasPartition<Key>(
  partitions: Partitions<Key> | OwnedPartitions<Key>,
  key: Key,
  partition: number,
): boolean {
  return partitions.get(key)?.has(partition) ?? false;
}

export function countPartitions(partitions: Partitions | OwnedPartitions): number {
  let count = 0;
  for (const numbers of partitions.values()) count += numbers.size;
  return count;
}

export function samePartitions<Key>(one: Partitions<Key>, other: Partitions<Key>): boolean {
  if (one === other) return true;
  if (one.size !== other.size) return false;
  for (const [topicId, numbers] of one) {
    const counterpart = other.get(topicId);
    if (counterpart === undefined || counterpart.size !== numbers.size) return false;
    for (const partition of numbers) if (!counterpart.has(partition)) return false;
  }
  return true;
}

export function sameOwned<Key>(one: OwnedPartitions<Key>, other: OwnedPartitions<Key>): boolean {
  if (one === other) return true;
  if (one.size !== other.size) return false;
  for (const [topicId, epochs] of one) {
    const counterpart = other.get(topicId);
    if (counterpart === undefined || counterpart.size !== epochs.size) return false;
    for (const [partition, epoch] of epochs) if (counterpart.get(partition) !== epoch) return false;
  }
  return true;
}

/** Whether `owned` holds all that is listed. */
export function containsAll(owned: OwnedPartitions, listed: readonly TopicPartitions[]): boolean {
  return listed.every(({ topicId, partitions }) => {
    const epochs = owned.get(topicId);
    return epochs !== undefined && partitions.every((partition) => epochs.has(partition));
  });
}

/** Whether `owned` holds anything that is listed. */
export function containsAny(owned: OwnedPartitions, listed: readonly TopicPartitions[]): boolean {
  return listed.some(({ topicId, partitions }) => {
    const epochs = owned.get(topicId);
    return epochs !== undefined && partitions.some((partition) => epochs.has(partition));
  });
}

export function withEpoch(partitions: Partitions, epoch: number): OwnedPartitions {
  const owned: MutableOwned = new Map();
  for (const [topicId, numbers] of partitions) {
    owned.set(topicId, new Map([...numbers].map((partition) => [partition, epoch])));
  }
  return owned;
}

/** Ascending within each topic, so that what is written depends on the content alone. */
export function listPartitions(partitions: Partitions | OwnedPartitions): TopicPartitions[] {
  return [...partitions].map(([topicId, numbers]) => ({
    topicId,
    partitions: [...numbers.keys()].sort((a, b) => a - b),
  }));
}

export function partitionsFrom(listed: readonly TopicPartitions[]): Partitions {
  const partitions: MutablePartitions = new Map();
  for (const { topicId, partitions: numbers } of listed) {
    for (const partition of numbers) addPartition(partitions, topicId, partition);
  }
  return partitions;
}
