import { didYouMean } from "../../../core/base/spelling.ts";
import type { Cluster } from "../../../cluster/client/cluster.ts";
import { listOffset } from "../../client/offsets.ts";
import { KafkaError, UsageError } from "../../../core/model/errors.ts";
import type { Command, Flags, Terminal } from "../../shell/command.ts";
import { CONNECTION_FLAGS, withCluster } from "../../shell/connection_flags.ts";
import { TIME_FORMS, TIME_HELP, timestampIn, typedTime } from "../../shell/time_flag.ts";
import type { TypedTime } from "../../shell/time_flag.ts";
import { allTopics, namesOrPattern } from "../topics/topic_names.ts";
import type { ListedTopic } from "../topics/topic_names.ts";

/** Words for the special timestamps of ListOffsets. */
const TIMES: ReadonlyMap<string, number> = new Map([
  ["latest", -1],
  ["end", -1],
  ["-1", -1],
  ["earliest", -2],
  ["beginning", -2],
  ["-2", -2],
  ["max-timestamp", -3],
  ["-3", -3],
  ["earliest-local", -4],
  ["-4", -4],
  ["latest-tiered", -5],
  ["-5", -5],
]);

/** `millrace get-offsets`: the flags and the lines of kafka-get-offsets. */
export const getOffsetsCommand: Command = {
  name: "get-offsets",
  summary: "Print partition offsets: latest, earliest, or by timestamp.",
  positionals: "",
  flags: {
    ...CONNECTION_FLAGS,
    topic: { kind: "text", value: "NAME", help: "topic name, or a regex for the whole name (default: all)" },
    partitions: { kind: "text", value: "N,N", help: "only these partitions" },
    "topic-partitions": {
      kind: "text",
      value: "LIST",
      help: "instead of both: comma-separated TOPIC[:N | :FROM-UNTIL | :FROM- | :-UNTIL]",
    },
    time: {
      kind: "text",
      value: "WHEN",
      help: "latest (default), earliest, max-timestamp, earliest-local, latest-tiered, or a TIME (below)",
    },
    "exclude-internal-topics": { kind: "switch", help: "exclude internal topics" },
    json: { kind: "switch", help: "print JSON" },
  },
  notes: `
Prints TOPIC:PARTITION:OFFSET for each partition. OFFSET is empty if there is no matching offset.

${TIME_HELP}

Examples:
  millrace get-offsets --topic events --time earliest
  millrace get-offsets --topic-partitions 'events:0,logs:2-5'`,
  run: (flags, _positionals, terminal) =>
    withCluster(flags, (cluster) => print(cluster, flags, terminal)),
};

/** Whether a partition was asked for. */
type Wanted = (topic: ListedTopic, partition: number) => boolean;

async function print(cluster: Cluster, flags: Flags, terminal: Terminal): Promise<number> {
  const time = timeOf(flags.text("time") ?? "latest");
  const wanted = filterOf(flags);
  const topics = (await allTopics(cluster))
    .filter(({ isInternal }) => !isInternal || !flags.switch("exclude-internal-topics"))
    .map((topic) => ({ topic, partitions: [...topic.leaders.keys()].filter((one) => wanted(topic, one)) }));
  const timestamp = typeof time === "number" ? time : await timestampIn(cluster, topics, time, terminal);
  const found: { topic: string; partition: number; offset: number | null }[] = [];
  let failures = 0;
  for (const { partitions, topic } of topics) {
    for (const partition of partitions) {
      try {
        const offset = await listOffset(cluster, topic, partition, timestamp);
        found.push({ topic: topic.name, partition, offset: offset < 0 ? null : offset });
      } catch (error) {
        if (!(error instanceof KafkaError)) throw error;
        failures++;
        terminal.error(`millrace: ${error.message}\n`);
      }
    }
  }
  if (found.length === 0 && failures === 0) {
    throw new UsageError("no partition matches: `millrace topics --describe` shows those that exist");
  }
  const shown = flags.script === null ? found : found.filter(({ offset }) => offset !== null);
  terminal.out(
    flags.switch("json")
      ? `${JSON.stringify(found)}\n`
      : shown.map(({ topic, partition, offset }) => `${topic}:${partition}:${offset ?? ""}\n`).join(""),
  );
  return failures === 0 ? 0 : 1;
}

/** One of TIMES, or a time. Throws UsageError. */
function timeOf(text: string): number | TypedTime {
  const forms = `latest, earliest, max-timestamp, ${TIME_FORMS}${didYouMean(text, TIMES.keys())}`;
  return TIMES.get(text.toLowerCase()) ?? typedTime(`--time ${text}`, text, forms);
}

function filterOf(flags: Flags): Wanted {
  const list = flags.text("topic-partitions");
  if (list !== undefined) {
    if (flags.has("topic") || flags.has("partitions")) {
      throw new UsageError(
        "--topic-partitions replaces --topic and --partitions: give one of them",
      );
    }
    const all = list.split(",").map(topicPartitionFilter);
    return (topic, partition) => all.some((one) => one(topic, partition));
  }
  const pattern = namesOrPattern("--topic", flags.text("topic") ?? ".*");
  const only = flags
    .text("partitions")
    ?.split(",")
    .map((text) => partitionNumber("--partitions", text));
  return (topic, partition) =>
    pattern.test(topic.name) && (only === undefined || only.includes(partition));
}

/** One of `--topic-partitions`: a name or pattern, then at most one partition or range (its end excluded). */
function topicPartitionFilter(text: string): Wanted {
  const match = /^(.*?)(?::(\d*)(-?)(\d*))?$/.exec(text.trim())!;
  const [, name = "", from = "", dash = "", until = ""] = match;
  const pattern = namesOrPattern("--topic-partitions", name === "" ? ".*" : name);
  const first = from === "" ? 0 : partitionNumber("--topic-partitions", from);
  let end = Number.POSITIVE_INFINITY;
  if (until !== "") end = partitionNumber("--topic-partitions", until);
  else if (from !== "" && dash === "") end = first + 1;
  return (topic, partition) => pattern.test(topic.name) && partition >= first && partition < end;
}

function partitionNumber(flag: string, text: string): number {
  const number = Number(text);
  if (text.trim() !== "" && Number.isSafeInteger(number) && number >= 0) return number;
  throw new UsageError(`${flag} ${text}: give numbers of partitions`);
}
