import { crc32c } from "../../../../native/crc32c.ts";
import type { Cluster, TopicPlace } from "../../../cluster/client/cluster.ts";
import { ConnectionLost } from "../../../cluster/client/connection_lost.ts";
import { FetchLoop } from "../../client/fetch_loop.ts";
import type { FetchedRecords, WaitForBroker } from "../../client/fetch_loop.ts";
import { RecentErasures } from "../../../database/erasure/recent_erasures.ts";
import { topicToCome } from "../../client/topic_wait.ts";
import { SystemClock, pause } from "../../../io/clock.ts";
import { NativeCodecs } from "../../../io/codecs/compression.ts";
import { UsageError } from "../../../core/model/errors.ts";
import type { Offset } from "../../../core/model/offsets.ts";
import type { Command, Flags, Terminal } from "../../shell/command.ts";
import { CONNECTION_FLAGS, existingTopic, withCluster } from "../../shell/connection_flags.ts";
import type { Connection } from "../../shell/connection_flags.ts";
import { GroupReading } from "./consume_group.ts";
import type * as KeyConsumer from "./consume_key.ts";
import { offsetRange, wantedRange } from "./consume_range.ts";
import type { OffsetRange } from "./consume_range.ts";
import { decodingFormat } from "./decoding_format.ts";
import { keySeparator } from "./key_separator.ts";
import { RecordsOutput, jsonFormat, plainFormat } from "./records_output.ts";
import type { RecordFormat } from "./records_output.ts";
import { registryFlag, registryOf } from "./registry_flags.ts";
import { Signals } from "../../shell/signals.ts";
import { TIME_HELP } from "../../shell/time_flag.ts";

/** `millrace consume`: records to standard output, alone or as one of a group. */
export const consumeCommand: Command = {
  name: "consume",
  summary: "Consume and print the records of a topic.",
  positionals: "",
  flags: {
    ...CONNECTION_FLAGS,
    topic: { kind: "text", short: "t", value: "NAME", help: "topic to consume" },
    partition: { kind: "text", short: "p", value: "N", help: "consume only this partition (default: all)" },
    group: {
      kind: "text",
      short: "g",
      value: "ID",
      help: "join this consumer group, resume from its committed offsets, and commit",
    },
    key: { kind: "text", value: "KEY", help: "print only the records of this key, found through the key index" },
    "from-beginning": { kind: "switch", help: "start at the earliest offset (default: latest)" },
    offset: {
      kind: "list",
      short: "o",
      value: "WHERE",
      help: "start at an offset, earliest, latest, N before the end (-N), or a time (@TIME)",
    },
    "max-messages": { kind: "text", short: "c", value: "N", help: "stop after N records" },
    "exit-at-end": { kind: "switch", short: "e", help: "stop at the end offsets as of startup" },
    "timeout-ms": { kind: "text", value: "MS", help: "stop if no record arrives for this long" },
    "print-key": { kind: "switch", help: "print the key and a separator before each value" },
    "key-separator": {
      kind: "text",
      short: "K",
      value: "TEXT",
      help: "separator between key and value (default: \\t, a tab); implies --print-key",
    },
    "formatter-property": {
      kind: "list",
      value: "KEY=VALUE",
      help: "print.key=true and key.separator=TEXT; same as --key-separator",
    },
    property: { kind: "list", value: "KEY=VALUE", help: "alias for --formatter-property" },
    "isolation-level": {
      kind: "text",
      value: "LEVEL",
      help: "read_committed (default), or read_uncommitted to include aborted and open transactions",
    },
    registry: registryFlag("decode Avro, Protobuf and JSON Schema with this registry"),
    "decode-keys": { kind: "switch", help: "with --registry: decode keys even if there is no subject TOPIC-key" },
    json: {
      kind: "switch",
      help: "one object per record: topic, partition, offset, timestamp, key, value, headers",
    },
  },
  notes: `
With --group, the offsets of printed records are committed every few seconds and on exit, including Ctrl-C.
After a crash, records since the last commit are delivered again. --from-beginning applies only to
partitions without a committed offset. To read only a few records, use --max-messages: with \`| head\`, the
command cannot tell how many were read.

If a broker goes down, the command waits for it; with --exit-at-end or --timeout-ms it exits with code 1.
Unless --exit-at-end is set, it also waits for a missing topic, and then reads it from the beginning.

--offset also accepts kcat's values: beginning, end, stored (with --group), s@TIME (start time) and e@TIME
(stop time, or the current end). Repeat the flag to give both; e@TIME alone starts at the beginning.

${TIME_HELP}

Values are printed unchanged, each followed by a newline; a null value prints as null. Control characters
are escaped only on a terminal. In JSON, data that is not UTF-8 appears as {"base64": "..."}, and
\`millrace produce --from-json\` can import the output. Order is preserved within each partition.

With --registry, values that have a schema id are printed as JSON. So are keys, if the subject TOPIC-key
exists, their id is in a header, or --decode-keys is given. One that cannot be decoded is printed unchanged,
with the reason on standard error. If the registry is unavailable, the command waits for it as for a broker,
and commits nothing that it has not printed.

Examples:
  millrace consume --topic orders --from-beginning --registry http://localhost:8081
  millrace consume --topic events --from-beginning --exit-at-end
  millrace consume -b ./data --topic users --key ada --from-beginning --exit-at-end
  millrace consume --topic events --offset 100 --max-messages 5 --json
  millrace consume --topic events --offset @1700000000000 --exit-at-end`,
  run: (flags, _positionals, terminal) =>
    withCluster(flags, (cluster, connection) => consume(cluster, connection, flags, terminal)),
};

/** Shared by the readers of several topics. */
export interface Consumption {
  /** How many more records to print. */
  left: number;
  readonly stopped: AbortSignal;
}

export interface TopicReading {
  readonly cluster: Cluster;
  /** For `--key`. */
  readonly connection?: Connection | null;
  readonly flags: Flags;
  readonly terminal: Terminal;
  readonly found: TopicToRead;
  readonly print: RecordFormat;
  readonly consumption: Consumption;
}

async function consume(
  cluster: Cluster,
  connection: Connection | null,
  flags: Flags,
  terminal: Terminal,
): Promise<number> {
  // Mistakes in the flags are reported before a topic is waited for.
  isolation(flags);
  flags.number("timeout-ms", 1);
  const left = flags.number("max-messages", flags.has("group") ? 1 : 0) ?? Number.POSITIVE_INFINITY;
  const name = flags.required("topic", "name the topic to read");
  wantedRange(flags);
  if (flags.has("key") && (flags.has("group") || !isolation(flags))) {
    throw new UsageError("--key reads committed records by itself: leave out --group and --isolation-level");
  }
  const registry = registryOf(flags);
  const found = await topicToRead(cluster, name, flags, terminal);
  const stop = new AbortController();
  if (flags.has("group")) void new Signals(new SystemClock()).first.then(() => stop.abort());
  const format = recordFormat(found.topic.name, flags);
  const print = registry === null ? format : decodingFormat({
    registry,
    topic: found.topic.name,
    terminal,
    plain: flags.switch("json") ? null : format,
    printsKeys: flags.switch("json") || separatorOf(flags) !== null,
    decodesKeys: flags.switch("decode-keys"),
    shouldWait: () => !hasEnd(flags) && !flags.has("timeout-ms") && !stop.signal.aborted,
  });
  const consumption = { left, stopped: stop.signal };
  await consumeTopic({ cluster, connection, flags, terminal, found, print, consumption });
  return 0;
}

export async function consumeTopic(reading: TopicReading): Promise<void> {
  const { cluster, consumption, flags, found, print, terminal } = reading;
  const { isNew, topic } = found;
  const groupId = flags.text("group");
  if (groupId !== undefined) return consumeAsMember(reading, groupId);
  const partitions = wantedPartitions(topic, flags);
  const source = { cluster, topic, isNew, partitions, committedOnly: isolation(flags) };
  const range = await offsetRange(source, wantedRange(flags), terminal);
  if (consumption.left === 0) return;
  const output = new RecordsOutput(terminal);
  for await (const { partition, records } of recordsIn(range, reading)) {
    try {
      for (const record of records) {
        if (consumption.left === 0) break;
        const printing = print(record, partition, output);
        if (printing instanceof Promise) await printing;
        consumption.left--;
        if (output.isFull) await output.flush();
      }
    } finally {
      await output.flush(); // also the records before one that cannot be printed
    }
    if (consumption.left === 0) break;
  }
}

function recordsIn({ ends, starts }: OffsetRange, reading: TopicReading): AsyncIterable<FetchedRecords> {
  const { cluster, connection, consumption, flags, found: { topic }, terminal } = reading;
  const idleMs = flags.number("timeout-ms", 1) ?? Number.POSITIVE_INFINITY;
  const key = connection ? flags.text("key") : undefined;
  if (key !== undefined) {
    const { recordsOfKey } = require("./consume_key.ts") as typeof KeyConsumer;
    return recordsOfKey(connection!, { topic: topic.name, key, starts, ends, follows: !hasEnd(flags), idleMs });
  }
  return new FetchLoop(cluster, topic, starts, {
    codecs: new NativeCodecs(),
    crc32c,
    committedOnly: isolation(flags),
    idleMs,
    ends: hasEnd(flags) ? ends : null,
    filters: new RecentErasures(new SystemClock()).filters,
    isOver: () => consumption.stopped.aborted,
    ...patience(flags, terminal),
  }).records();
}

export interface TopicToRead {
  readonly topic: TopicPlace;
  /** It came after us, so all of its records are new ones. */
  readonly isNew: boolean;
}

/** Who follows may be there before the topic is; with --timeout-ms, for as long as without a record. */
async function topicToRead(
  cluster: Cluster,
  name: string,
  flags: Flags,
  terminal: Terminal,
): Promise<TopicToRead> {
  let missing: unknown;
  try {
    return { topic: await existingTopic(cluster, name), isNew: false };
  } catch (error) {
    if (hasEnd(flags) || !(error instanceof UsageError)) throw error; // a bad name, say
    missing = error;
  }
  terminal.error(`millrace: there is no topic ${name} yet: waiting for it\n`);
  const { onLost } = patience(flags, terminal);
  const waitMs = flags.number("timeout-ms", 1) ?? Number.POSITIVE_INFINITY;
  for (;;) {
    try {
      return { topic: await topicToCome(cluster, name, new SystemClock(), waitMs), isNew: true };
    } catch (error) {
      if (!(error instanceof ConnectionLost)) throw missing;
      if (onLost === undefined) throw error;
      await onLost(error);
    }
  }
}

async function consumeAsMember(
  { cluster, consumption, flags, found: { isNew, topic }, print, terminal }: TopicReading,
  groupId: string,
): Promise<void> {
  const reading = new GroupReading(cluster, topic, {
    groupId,
    fromBeginning: isNew || flags.switch("from-beginning"),
    exitAtEnd: flags.switch("exit-at-end"),
    idleMs: flags.number("timeout-ms", 1) ?? Number.POSITIVE_INFINITY,
    committedOnly: isolation(flags),
    onExpelled: (error) => terminal.error(`millrace: ${error.message}: joining the group again\n`),
    ...patience(flags, terminal),
  });
  if (consumption.stopped.aborted) return;
  consumption.stopped.addEventListener("abort", () => reading.stop());
  const output = new RecordsOutput(terminal);
  for await (const { partition, records } of reading.records()) {
    let next: Offset | null = null;
    try {
      for (const record of records) {
        if (consumption.left === 0) break;
        const printing = print(record, partition, output);
        if (printing instanceof Promise) {
          await printing.catch(async (error: unknown) => {
            // The group resumes at the record that could not be printed.
            if (!(error instanceof UsageError)) throw error;
            await output.flush();
            reading.done(partition, record.offset);
            throw error;
          });
        }
        next = (record.offset + 1) as Offset;
        consumption.left--;
        if (!output.isFull) continue;
        await output.flush();
        reading.done(partition, next); // whoever reads may stop within the batch, as head does
      }
    } finally {
      await output.flush();
    }
    if (next !== null) reading.done(partition, next);
    if (consumption.left === 0) break;
  }
}

/** How soon a broker that went away is asked again. */
const RECONNECT_MS = 500;
/** Losses closer together than this are one, told once. */
const OUTAGE_MS = 5_000;

/** Who follows waits for a broker that went away, as Kafka's consumers do; who wants an end does not. */
function patience(flags: Flags, terminal: Terminal): { onLost?: WaitForBroker } {
  if (hasEnd(flags) || flags.has("timeout-ms")) return {};
  const clock = new SystemClock();
  let lostAt = Number.NEGATIVE_INFINITY;
  return {
    onLost: (error) => {
      const now = clock.monotonicMs();
      if (now - lostAt > OUTAGE_MS) terminal.error(`millrace: ${error.message}: waiting for the broker\n`);
      lostAt = now;
      return pause(RECONNECT_MS);
    },
  };
}

function hasEnd(flags: Flags): boolean {
  return flags.switch("exit-at-end") || wantedRange(flags).stop !== null;
}

function wantedPartitions(topic: TopicPlace, flags: Flags): number[] {
  const one = flags.number("partition", 0);
  if (one === undefined) return topic.leaders.map((_leader, index) => index);
  if (one >= topic.leaders.length) {
    throw new UsageError(`--partition ${one}: ${topic.name} has ${topic.leaders.length}, numbered from 0`);
  }
  return [one];
}

function isolation(flags: Flags): boolean {
  const level = flags.text("isolation-level") ?? "read_committed";
  if (level !== "read_uncommitted" && level !== "read_committed") {
    throw new UsageError(`--isolation-level ${level}: give read_uncommitted or read_committed`);
  }
  return level === "read_committed";
}

function recordFormat(topic: string, flags: Flags): RecordFormat {
  return flags.switch("json") ? jsonFormat(topic) : plainFormat(separatorOf(flags));
}

function separatorOf(flags: Flags): string | null {
  const separator = keySeparator(flags, "print.key", ["formatter-property", "property"]);
  return separator ?? (flags.switch("print-key") ? "\t" : null);
}
