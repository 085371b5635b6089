/** Converts the topic and record literals of tests to engine types. Invalid input throws UsageError. */
import { isJsonObject } from "../../core/base/json_object.ts";
import { partitionOfKey } from "../../cluster/client/partitioner.ts";
import { configTexts, requireKnown } from "../../database/options.ts";
import { toRecordInput } from "../record.ts";
import type { TopicRequest } from "../../cluster/metadata/plans/plan_topics.ts";
import { UsageError } from "../../core/model/errors.ts";
import type { RecordInput } from "../../core/model/records.ts";
import type { TestRecord, TestTopic, TestTopics } from "./api.ts";
import { requireWhole } from "./whole_number.ts";

const PARTITIONS_MAX = 10_000;

export interface PlacedRecord extends RecordInput {
  readonly partition: number;
}

export interface WantedTopic extends TopicRequest {
  readonly records: readonly PlacedRecord[];
}

/** Broker 1 leads partition 0, broker 2 partition 1, and so on: the same in every run. */
export function wantedTopics(topics: TestTopics, brokerCount: number): WantedTopic[] {
  requireByName("topics", topics, '{ "orders": 3 }');
  return Object.entries(topics).map(([name, given]) => {
    const topic = spelledOut(given);
    requireKnown(topic, { partitions: null, config: null, records: null });
    const { config = {}, partitions = 1, records = [] } = topic;
    requireWhole(`partitions of ${name}`, partitions, 1, PARTITIONS_MAX);
    requireByName(`config of ${name}`, config, '{ "retention.ms": 1000 }');
    return {
      name,
      numPartitions: -1,
      replicationFactor: -1,
      assignments: Array.from({ length: partitions }, (_, partitionIndex) => ({
        partitionIndex,
        brokerIds: Array.from({ length: brokerCount }, (__, at) => ((partitionIndex + at) % brokerCount) + 1),
      })),
      configs: Object.entries(configTexts(config)).map(([key, value]) => ({ name: key, value })),
      records: placedRecords(records, partitions),
    };
  });
}

function spelledOut(given: TestTopics[string]): TestTopic {
  if (typeof given === "number") return { partitions: given };
  return Array.isArray(given) ? { records: given } : (given as TestTopic);
}

export function placedRecords(records: readonly TestRecord[], partitions: number): PlacedRecord[] {
  if (!Array.isArray(records)) throw new UsageError('records: give an array, such as ["one", "two"]');
  return records.map((given: TestRecord) => {
    const record = typeof given === "string" ? { value: given } : given;
    requireKnown(record, { key: null, value: null, headers: null, timestamp: null, partition: null });
    requireByName("headers", record.headers ?? {}, '{ "source": "shop" }');
    const headers = Object.entries(record.headers ?? {}).map(([key, value]) => ({ key, value }));
    const { partition: named, ...fields } = record;
    const input = toRecordInput({ ...fields, headers });
    const partition = named ?? (input.key == null ? 0 : partitionOfKey(input.key, partitions));
    requireWhole("partition", partition, 0, partitions - 1);
    return { ...input, partition };
  });
}

function requireByName(what: string, value: unknown, example: string): void {
  if (isJsonObject(value)) return;
  throw new UsageError(`${what}: give an object, such as ${example}`);
}
