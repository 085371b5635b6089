import type { Uuid } from "../../../../core/base/uuid.ts";
import type { ErrorCode } from "../../../../core/model/error_code.ts";
import type { Offset } from "../../../../core/model/offsets.ts";
import type { NamedPartitions, PartitionStates } from "./share_records.ts";

export interface StateKey {
  readonly groupId: string;
  readonly topicId: Uuid;
  readonly partition: number;
}

/** Why something was not done. */
export interface StateRefusal {
  readonly errorCode: ErrorCode;
  readonly message: string | null;
}

export interface StateSummary {
  /** -1: nobody has read yet. */
  readonly startOffset: number;
  /** -1: not known. */
  readonly deliveryCompleteCount: number;
  readonly leaderEpoch: number;
}

/** Where the states of share partitions are stored: the share coordinator. Null stands for "done". */
export interface ShareStates {
  ensureTopic(): Promise<void>;
  /** `startOffset` -1: the first reader decides. */
  initialize(key: StateKey, stateEpoch: number, startOffset: Offset): Promise<StateRefusal | null>;
  delete(key: StateKey): Promise<StateRefusal | null>;
  /** Null: nothing is stored. */
  readSummary(key: StateKey): Promise<StateSummary | StateRefusal | null>;
}

/** Partitions by topic, with the topic's name. */
export type NamedTopics = ReadonlyMap<Uuid, NamedPartitions>;

export function isStateRefusal(summary: StateSummary | StateRefusal | null): summary is StateRefusal {
  return summary !== null && "errorCode" in summary;
}

/** What is in one of them. */
export function union(one: NamedTopics, other: NamedTopics): NamedTopics {
  const all = new Map(one);
  for (const [topicId, { name, partitions }] of other) {
    all.set(topicId, { name, partitions: new Set([...(all.get(topicId)?.partitions ?? []), ...partitions]) });
  }
  return all;
}

/** What is in the first, but not in the second. */
export function difference(one: NamedTopics, other: NamedTopics): NamedTopics {
  const left = new Map<Uuid, NamedPartitions>();
  for (const [topicId, { name, partitions }] of one) {
    const gone = other.get(topicId)?.partitions;
    const stay = [...partitions].filter((partition) => gone?.has(partition) !== true);
    if (stay.length > 0) left.set(topicId, { name, partitions: new Set(stay) });
  }
  return left;
}

export function withoutTopics<Value>(
  topics: ReadonlyMap<Uuid, Value>,
  gone: { has(topicId: Uuid): boolean },
): ReadonlyMap<Uuid, Value> {
  return new Map([...topics].filter(([topicId]) => !gone.has(topicId)));
}

export function mentions(states: PartitionStates, gone: { has(topicId: Uuid): boolean }): boolean {
  return [states.initializing, states.initialized, states.deleting].some((topics) =>
    [...topics.keys()].some((topicId) => gone.has(topicId))
  );
}

export function namesIn({ deleting, initialized, initializing }: PartitionStates): string[] {
  return [...[...initializing.values(), ...initialized.values()].map(({ name }) => name), ...deleting.values()];
}

export function keysOf(groupId: string, topics: NamedTopics): StateKey[] {
  return [...topics].flatMap(([topicId, { partitions }]) =>
    [...partitions].map((partition) => ({ groupId, topicId, partition }))
  );
}
