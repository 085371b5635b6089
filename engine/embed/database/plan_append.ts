import { UsageError } from "../../core/model/errors.ts";
import { SearchKey } from "../../database/keys/index_part.ts";
import type { ConditionOptions, NewRecord } from "./api.ts";
import { listOf, requireCount } from "./arguments.ts";
import type { Condition, KeyCondition, KeyDeletion, PlacedRecord, PlannedWrite, Target } from "./backend.ts";
import { encodeRecord } from "./record_format.ts";
import type { AnyCodec } from "./record_format.ts";
import type { TopicPartitions } from "./topic_partitions.ts";

export type AnyRecords = NewRecord<unknown> | readonly NewRecord<unknown>[];

const NONE: readonly never[] = [];

/** Encodes, routes and validates the records of an append. */
export function planAppend(
  topic: TopicPartitions,
  codec: AnyCodec,
  records: AnyRecords,
  options: ConditionOptions | undefined,
): PlannedWrite {
  const list = listOf(records);
  const placed: PlacedRecord[] = [];
  let withoutKey: Target | undefined;
  for (let at = 0; at < list.length; at++) {
    const input = encodeRecord(list[at]!, codec);
    if (input.key != null) placed.push({ input, target: topic.ofKey(input.key, options?.partition) });
    else placed.push({ input, target: (withoutKey ??= topic.nextWithoutKey(options?.partition)) });
  }
  return {
    records: placed,
    deletions: options?.partition === undefined && topic.all.length > 1 ? deletionsOf(topic, placed) : NONE,
    conditions: options === undefined ? NONE : conditionsOf(topic, placed, options),
    saves: NONE,
  };
}

export function keyCondition(
  topic: TopicPartitions,
  partition: number | undefined,
  key: SearchKey,
  expected: number | null,
): KeyCondition {
  const target = topic.ofKey(key.bytes, partition);
  return { topic: partition === undefined ? topic.stored : null, target, key, expected };
}

function deletionsOf({ session, stored }: TopicPartitions, placed: readonly PlacedRecord[]): KeyDeletion[] {
  const deletions: KeyDeletion[] = [];
  for (const { input, target } of placed) {
    if (input.value !== null || input.key == null) continue;
    const timestamp = input.timestamp ?? session.backend.machine.clock.wallMs();
    deletions.push({ topic: stored, target, key: input.key, timestamp });
  }
  return deletions;
}

function conditionsOf(topic: TopicPartitions, placed: readonly PlacedRecord[], options: ConditionOptions): Condition[] {
  const conditions: Condition[] = [];
  // A condition that is undefined by mistake, as from `record?.offset`, must not become an unconditional append.
  for (const name of ["ifLastOffset", "ifEndOffset"] as const) {
    if (!(name in options)) continue;
    const expected = options[name];
    if (expected === undefined) {
      throw new UsageError(`${name} is undefined: leave it out, or for a key without records give ifLastOffset: null`);
    }
    if (expected !== null || name === "ifEndOffset") requireCount(name, expected as number);
    if (placed.length === 0) throw new UsageError(`${name}: a conditional append needs at least one record`);
    const {
      input: { key },
      target,
    } = placed[0]!;
    if (name === "ifEndOffset") {
      const isOneKnown = placed.every((each) => each.target === target && each.input.key != null);
      conditions.push({ target: isOneKnown ? target : topic.at(options.partition), key: null, expected: expected! });
    } else if (key != null && placed.every(({ input }) => input.key != null && Buffer.compare(input.key, key) === 0)) {
      conditions.push(keyCondition(topic, options.partition, new SearchKey(key), expected));
    } else throw new UsageError("ifLastOffset: all records of this append must have the same key");
  }
  return conditions;
}
