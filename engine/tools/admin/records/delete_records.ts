import type { Cluster } from "../../../cluster/client/cluster.ts";
import { findErrorMessage } from "../../../cluster/client/error_message.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { UsageError } from "../../../core/model/errors.ts";
import { deleteRecordsRequest, deleteRecordsResponse } from "../../../core/wire/api/21_delete_records.ts";
import type { Command, Flags, Terminal } from "../../shell/command.ts";
import { CONNECTION_FLAGS, existingTopic, withCluster } from "../../shell/connection_flags.ts";
import { readTextFile } from "../../shell/text_file.ts";
import { oncePerTopic } from "../topics/topic_requests.ts";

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

async function deleteRecords(cluster: Cluster, flags: Flags, terminal: Terminal): Promise<number> {
  const cuts = wantedCuts(flags);
  let failures = 0;
  terminal.out("Executing records delete operation\n");
  const lines: string[] = [];
  const topicOf = oncePerTopic((name) => existingTopic(cluster, name));
  for (const { topic, partition, offset } of cuts) {
    const place = await topicOf(topic);
    const leader = place.leaders[partition];
    if (leader === undefined) {
      throw new UsageError(
        `${topic} has no partition ${partition}: it has ${place.leaders.length}, from 0`,
      );
    }
    const client = await cluster.broker(leader);
    const answer = await client.call(
      { request: deleteRecordsRequest, response: deleteRecordsResponse },
      {
        topics: [{ name: topic, partitions: [{ partitionIndex: partition, offset }] }],
        timeoutMs: TIMEOUT_MS,
      },
    );
    const result = answer.topics[0]!.partitions[0]!;
    if (result.errorCode === ErrorCode.NONE) {
      lines.push(`partition: ${topic}-${partition}\tlow_watermark: ${result.lowWatermark}\n`);
    } else {
      failures++;
      lines.push(`partition: ${topic}-${partition}\terror: ${findErrorMessage(result.errorCode)}\n`);
    }
  }
  terminal.out(`Records delete operation completed:\n${lines.join("")}`);
  return failures === 0 || flags.script !== null ? 0 : 1;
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
