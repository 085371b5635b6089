import type { Cluster } from "../../../cluster/client/cluster.ts";
import { findErrorMessage } from "../../../cluster/client/error_message.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { UsageError } from "../../../core/model/errors.ts";
import { deleteRecordsRequest, deleteRecordsResponse } from "../../../core/wire/api/21_delete_records.ts";
import type { Command, Flags, Terminal } from "../../shell/command.ts";
import { CONNECTION_FLAGS, existingTopic, withCluster } from "../../shell/connection_flags.ts";
import { readTextFile } from "../../shell/text_file.ts";
import { batches, oncePerTopic } from "../topics/topic_requests.ts";

const DELETE_RECORDS = { request: deleteRecordsRequest, response: deleteRecordsResponse };
const TIMEOUT_MS = 30_000;
/** Kafka's number for "up to the high watermark". */
const TO_THE_END = -1;

/** `millrace delete-records`: kafka-delete-records, and the same for one partition without a file. */
export const deleteRecordsCommand: Command = {
  name: "delete-records",
  summary: "Delete the records before a given offset in each partition.",
  positionals: "",
  flags: {
    ...CONNECTION_FLAGS,
    "offset-json-file": { kind: "text", value: "FILE", help: "JSON file of offsets (see below)" },
    topic: { kind: "text", short: "t", value: "NAME", help: "topic, instead of a file" },
    partition: { kind: "text", short: "p", value: "N", help: "partition of --topic (default 0)" },
    "before-offset": { kind: "text", value: "N", help: "delete records before this offset; -1: all" },
  },
  notes: `
File format: {"partitions": [{"topic": "events", "partition": 0, "offset": 42}], "version": 1}
Offset -1 means the end of the partition. Prints the new log start offset of each partition.`,
  run: (flags, _positionals, terminal) =>
    withCluster(flags, (cluster) => deleteRecords(cluster, flags, terminal)),
};

interface Cut {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
}

interface Outcome {
  readonly errorCode: number;
  readonly lowWatermark: number;
}

async function deleteRecords(cluster: Cluster, flags: Flags, terminal: Terminal): Promise<number> {
  const cuts = wantedCuts(flags);
  terminal.out("Executing records delete operation\n");
  const outcomes = new Map<string, Outcome>();
  for (const [leader, led] of await byLeader(cluster, cuts)) {
    const client = await cluster.broker(leader);
    for (const batch of batches(led)) {
      const topics = Array.from(Map.groupBy(batch, ({ topic }) => topic), ([name, ofTopic]) => ({
        name,
        partitions: ofTopic.map(({ offset, partition }) => ({ partitionIndex: partition, offset })),
      }));
      const response = await client.call(DELETE_RECORDS, { topics, timeoutMs: TIMEOUT_MS });
      for (const { name, partitions } of response.topics) {
        for (const outcome of partitions) outcomes.set(`${name}-${outcome.partitionIndex}`, outcome);
      }
    }
  }
  const lines = cuts.map(({ partition, topic }) => {
    const { errorCode, lowWatermark } = outcomes.get(`${topic}-${partition}`)!;
    const text =
      errorCode === ErrorCode.NONE ? `low_watermark: ${lowWatermark}` : `error: ${findErrorMessage(errorCode)}`;
    return `partition: ${topic}-${partition}\t${text}\n`;
  });
  terminal.out(`Records delete operation completed:\n${lines.join("")}`);
  const hasFailed = outcomes.values().some(({ errorCode }) => errorCode !== ErrorCode.NONE);
  return hasFailed && flags.script === null ? 1 : 0;
}

/** Throws UsageError for a partition that does not exist, before anything is deleted. */
async function byLeader(cluster: Cluster, cuts: readonly Cut[]): Promise<Map<number, Cut[]>> {
  const topicOf = oncePerTopic((name) => existingTopic(cluster, name));
  const leaderOf = new Map<Cut, number>();
  for (const cut of cuts) {
    const { leaders } = await topicOf(cut.topic);
    const leader = leaders[cut.partition];
    if (leader === undefined) {
      throw new UsageError(`${cut.topic} has no partition ${cut.partition}: it has ${leaders.length}, from 0`);
    }
    leaderOf.set(cut, leader);
  }
  return Map.groupBy(cuts, (cut) => leaderOf.get(cut)!);
}

function wantedCuts(flags: Flags): readonly Cut[] {
  const file = flags.text("offset-json-file");
  if (file !== undefined) return cutsOfFile(file);
  const topic = flags.required("topic", "name a topic, or give --offset-json-file");
  const offset = flags.number("before-offset", TO_THE_END);
  if (offset === undefined) throw new UsageError("--before-offset is missing: say what is to be deleted");
  return [{ topic, partition: flags.number("partition") ?? 0, offset }];
}

function cutsOfFile(file: string): Cut[] {
  const text = readTextFile("offset-json-file", file);
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (error) {
    throw new UsageError(`--offset-json-file ${file}: ${(error as Error).message}`, { cause: error });
  }
  const partitions = (value as { partitions?: unknown } | null)?.partitions;
  if (!Array.isArray(partitions)) {
    throw new UsageError(`--offset-json-file ${file}: write it as {"partitions": [...], "version": 1}`);
  }
  const seen = new Set<string>();
  return partitions.map((item: Partial<Cut> | null) => {
    const { topic, partition, offset } = item ?? {};
    if (typeof topic !== "string" || !isWhole(partition, 0) || !isWhole(offset, TO_THE_END)) {
      const text = JSON.stringify(item);
      throw new UsageError(`--offset-json-file ${file}: ${text} needs "topic", "partition" and "offset"`);
    }
    const key = `${topic}-${partition}`;
    if (seen.has(key)) throw new UsageError(`--offset-json-file ${file}: ${key} is named twice`);
    seen.add(key);
    return { topic, partition, offset };
  });
}

function isWhole(value: unknown, min: number): value is number {
  return typeof value === "number" && Number.isSafeInteger(value) && value >= min;
}
