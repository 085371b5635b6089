import { UsageError } from "../../../core/model/errors.ts";
import { requireKnown } from "../../options.ts";
import type { OptionTable } from "../../options.ts";
import type { NewRecord, TopicAppendOptions } from "../api.ts";
import { listOf, requireCount } from "../arguments.ts";
import { SearchKey } from "../keys/index_part.ts";
import { owned } from "../owned_partition.ts";
import type { OwnedPartition } from "../owned_partition.ts";
import { encodeRecord } from "../record_format.ts";
import type { AnyCodec } from "../record_format.ts";
import type { TopicPartitions } from "../topic_partitions.ts";
import { EndOffsetCondition, LastOffsetCondition } from "./conditions.ts";
import type { PartitionCondition } from "./conditions.ts";
import type { AppendPlan, Deletion, PlacedInput } from "./write.ts";

export type AnyRecords = NewRecord<unknown> | readonly NewRecord<unknown>[];

const OPTIONS: OptionTable<TopicAppendOptions> = { partition: null, ifLastOffset: null, ifEndOffset: null };

/** Encodes, routes and validates the records of an append. */
export function planAppend(
  topic: TopicPartitions,
  codec: AnyCodec,
  records: AnyRecords,
  options: TopicAppendOptions | undefined,
): AppendPlan {
  if (options !== undefined) requireKnown(options, OPTIONS);
  const list = listOf(records);
  const placed: PlacedInput[] = [];
  let withoutKey: OwnedPartition | undefined;
  for (let at = 0; at < list.length; at++) {
    const input = encodeRecord(list[at]!, codec);
    if (input.key != null) placed.push({ input, target: owned(topic.ofKey(input.key, options?.partition)) });
    else placed.push({ input, target: (withoutKey ??= owned(topic.nextWithoutKey(options?.partition))) });
  }
  return {
    records: placed,
    deletions: options?.partition === undefined && topic.all.length > 1 ? deletionsOf(topic, placed) : [],
    conditions: options === undefined ? [] : conditionsOf(topic, placed, options),
  };
}

function deletionsOf(topic: TopicPartitions, placed: readonly PlacedInput[]): Deletion[] {
  const deletions: Deletion[] = [];
  for (const { input, target } of placed) {
    if (input.value !== null || input.key == null) continue;
    const timestamp = input.timestamp ?? topic.session.engine.machine.clock.wallMs();
    deletions.push({ topic, routed: target, key: input.key, timestamp });
  }
  return deletions;
}

function conditionsOf(
  topic: TopicPartitions,
  placed: readonly PlacedInput[],
  options: TopicAppendOptions,
): PartitionCondition[] {
  const conditions: PartitionCondition[] = [];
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
      conditions.push(new EndOffsetCondition(isOneKnown ? target : owned(topic.at(options.partition)), expected!));
    } else if (key != null && placed.every(({ input }) => input.key != null && Buffer.compare(input.key, key) === 0)) {
      conditions.push(new LastOffsetCondition(topic, options.partition, new SearchKey(key), expected));
    } else throw new UsageError("ifLastOffset: all records of this append must have the same key");
  }
  return conditions;
}
