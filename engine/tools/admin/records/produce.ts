import { createReadStream } from "node:fs";
import { stat } from "node:fs/promises";
import { crc32c } from "../../../../native/crc32c.ts";
import { counted } from "../../shell/units.ts";
import { BatchSender, RecordTooLarge } from "../../client/batch_sender.ts";
import type { Cluster, TopicPlace } from "../../../cluster/client/cluster.ts";
import { ConnectionLost } from "../../../cluster/client/connection_lost.ts";
import { topicConfigs } from "../../client/topic_configs.ts";
import { topicToWrite } from "../../client/topic_wait.ts";
import { SystemClock } from "../../../io/clock.ts";
import type { Cancel, Clock } from "../../../io/clock.ts";
import { NativeCodecs } from "../../../io/codecs/compression.ts";
import { Codec, parseCodec } from "../../../core/model/compression.ts";
import { KafkaError, UsageError } from "../../../core/model/errors.ts";
import type { Command, Flags, Terminal } from "../../shell/command.ts";
import { CONNECTION_FLAGS, missingTopic, withCluster } from "../../shell/connection_flags.ts";
import { JsonToRecords } from "./json_to_records.ts";
import { LineSplitter } from "../../shell/lines.ts";
import { LinesToRecords } from "./lines_to_records.ts";
import type { LineReader, LineRecord } from "./lines_to_records.ts";
import { RecordEncoder } from "./record_encoder.ts";
import { SUBJECT_FLAGS, registryFlag, registryOf } from "./registry_flags.ts";
import { partitionChooser } from "../topics/partition_choice.ts";
import type { PartitionChooser } from "../topics/partition_choice.ts";
import { Progress } from "../../shell/progress.ts";
import { Signals } from "../../shell/signals.ts";

/** What topics take by default: the larger, the less often a partition is waited for. */
const BATCH_BYTES_DEFAULT = 1024 * 1024;
const READ_BYTES = 1024 * 1024;
const TOPIC_CONFIGS = ["max.message.bytes", "message.timestamp.type", "retention.ms", "cleanup.policy"];

/** How long a line from a pipe or a terminal waits for others to share its batch. */
const LINGER_MS = 100;

/** What goes out sooner after Ctrl-C is not worth a word. */
const TELL_OF_WAIT_MS = 200;

/** `millrace produce`: one record a line, from a file or standard input. */
export const produceCommand: Command = {
  name: "produce",
  summary: "Produce records to a topic, one per input line.",
  positionals: "[FILE]",
  flags: {
    ...CONNECTION_FLAGS,
    topic: {
      kind: "text",
      short: "t",
      value: "NAME",
      help: "topic to produce to; auto-created if the broker allows it",
    },
    partition: {
      kind: "text",
      short: "p",
      value: "N",
      help: "target partition (default: by key, else round-robin)",
    },
    "key-separator": {
      kind: "text",
      short: "K",
      value: "TEXT",
      help: "split each line into key and value here; lines without it have no key (\\t: a tab)",
    },
    compression: {
      kind: "text",
      short: "z",
      value: "CODEC",
      help: "none (default), gzip, snappy, lz4 or zstd",
    },
    header: {
      kind: "list",
      short: "H",
      value: "KEY=VALUE",
      help: "header to add to every record; repeatable",
    },
    "compression-codec": {
      kind: "optional",
      value: "CODEC",
      help: "alias for --compression; gzip if no value is given",
    },
    "reader-property": {
      kind: "list",
      value: "KEY=VALUE",
      help: "parse.key=true and key.separator=TEXT (default: tab); same as --key-separator",
    },
    property: { kind: "list", value: "KEY=VALUE", help: "alias for --reader-property" },
    acks: { kind: "text", value: "ACKS", help: "all (default), 1, or 0 (no acknowledgement)" },
    "batch-size": {
      kind: "text",
      value: "BYTES",
      help: `batch size in bytes, before compression (default ${BATCH_BYTES_DEFAULT})`,
    },
    "from-json": { kind: "switch", help: "read records in the format of `consume --json`" },
    "keep-partitions": { kind: "switch", help: "with --from-json: use the partition given in each line" },
    registry: registryFlag("encode JSON by a schema of this registry"),
    ...SUBJECT_FLAGS,
    json: { kind: "switch", help: "print the record count as JSON (for JSON input, see --from-json)" },
  },
  notes: `
Each line is sent unchanged, without its newline. With no FILE, or with -, lines are read from standard
input and sent within 100 ms. Ctrl-C sends the lines already read and exits; a second Ctrl-C exits
immediately. With acks=all (the default), unacknowledged records are retried for two minutes across a broker
restart, without duplicates. Records acknowledged before an error remain in the topic. A line larger than
the topic's max.message.bytes is such an error: earlier lines are written, and later ones are not.

With --from-json, each line has a key, value, headers and timestamp; only "value" is required. Records are
partitioned by key, and keyless records from the same source partition stay together.

With --registry, each value is JSON, and is encoded by the latest schema of the subject TOPIC-value. A line
that does not match the schema stops the command. Keys are encoded only with --key-subject. Lines of
\`consume --registry --json\` are encoded by the schema ids in them, unless a subject is named.
Blank lines are skipped.

Examples:
  echo '{"id": 7}' | millrace produce --topic orders --registry http://localhost:8081
  echo hello | millrace produce --topic events
  millrace produce --topic events --compression zstd --key-separator : lines.txt
  millrace consume -t events --from-beginning -e --json | millrace produce -t copy --from-json`,
  run: (flags, positionals, terminal) =>
    withCluster(flags, (cluster) => produce(cluster, flags, positionals, terminal)),
};

export async function produce(
  cluster: Cluster,
  flags: Flags,
  positionals: readonly string[],
  terminal: Terminal,
  reader?: LineReader,
): Promise<number> {
  const name = flags.required("topic", "name the topic to write to");
  if (positionals.length > 1) throw new UsageError("give one FILE, or none to read standard input");
  const clock = new SystemClock();
  const progress = new Progress(`producing to ${name}`, terminal, clock);
  const say = (text: string): void => {
    progress.end(); // else it would stand behind the bar
    terminal.error(`millrace: ${text}\n`);
  };
  const records = reader ?? readerOf(flags);
  const wantedBytes = flags.number("batch-size", 1) ?? BATCH_BYTES_DEFAULT;
  const options = {
    codecs: new NativeCodecs(),
    codec: codecOf(flags),
    crc32c,
    acks: acksOf(flags),
    clock,
    onTrouble: (error: Error) => say(`${error.message}: trying again`),
  };
  const registry = registryOf(flags);
  const encoder = registry === null ? null : await RecordEncoder.open(records, registry, flags);
  const input = await openInput(positionals[0]);
  const topic = await createdTopic(cluster, name, clock);
  const configs = await topicConfigs(cluster, name, TOPIC_CONFIGS);
  // Who may not ask what the topic takes sends batches that are refused again, in parts.
  const batchBytes = Math.min(wantedBytes, Number(configs.get("max.message.bytes") ?? wantedBytes));
  const sender = new BatchSender(cluster, topic, { ...options, batchBytes });
  const choose = partitionChooser(topic, flags);
  const lines = new LineSplitter();
  const stop = stopOf({ clock, lines, records, sender, say });
  const sending = { input, sender, progress, lines, records, encoder, choose, clock, stop };
  const { count, isWhole } = await send(sending);
  for (const remark of records.remarks({ name, configs, nowMs: clock.wallMs() })) say(remark);
  const isPart = !isWhole && input.bytes > 0;
  if (isPart) {
    say(`stopped: only the first ${counted(lines.count, "line")} of ${positionals[0]} went to ${name}`);
  } else if (!isWhole && lines.isWithinLine) {
    say("stopped within a line: it was left out");
  }
  if (flags.switch("json")) terminal.out(`${JSON.stringify({ topic: name, records: count })}\n`);
  else if (terminal.interactive) {
    terminal.error(`${count} ${count === 1 ? "record" : "records"} written to ${name}\n`);
  }
  return isPart ? 1 : 0;
}

type Stopping = Pick<Sending, "clock" | "lines" | "records" | "sender"> & {
  readonly say: (text: string) => void;
};

/** A first Ctrl-C ends the input, not the program: what was read is sent. Who has to wait for it is told. */
function stopOf({ clock, lines, records, sender, say }: Stopping): Promise<unknown> {
  // Lines that held no record are not waited for.
  const left = (): number => lines.count - (records.lineOf(sender.acknowledged) - 1);
  const unsent = (): string => `not written yet: ${counted(left(), "line")}`;
  const leaving = (): void => say(`left, ${unsent()} (${acknowledgedBy(sender)})`);
  const stop = new Signals(clock, leaving).first;
  const tell = (): void => {
    if (left() > 0) say(`${unsent()}: sending; press Ctrl-C again to exit without them`);
  };
  void stop.then(() => clock.after(TELL_OF_WAIT_MS, tell));
  return stop;
}

interface Sending {
  readonly input: Input;
  readonly sender: BatchSender;
  readonly progress: Progress;
  readonly lines: LineSplitter;
  readonly records: LineReader;
  readonly encoder: RecordEncoder | null;
  readonly choose: PartitionChooser;
  readonly clock: Clock;
  /** Resolves when no more input is wanted. */
  readonly stop: Promise<unknown>;
}

/**
 * Sends every line; returns how many records, and whether the input came to its end. An error says how many
 * need not be sent again.
 */
async function send(sending: Sending): Promise<{ count: number; isWhole: boolean }> {
  const { input, sender, progress, lines, records, encoder, choose } = sending;
  let [bytes, isWhole] = [0, false];
  const lastLine = (): number => records.lineOf(records.count - 1);
  const addRecord = (record: LineRecord): Promise<void> | null => sender.add(choose(record, lastLine), record);
  const add = (line: Uint8Array): Promise<void> | null => {
    const record = records.recordOf(line);
    if (record === null) return null;
    return encoder === null ? addRecord(record) : encoder.encode(record).then((one) => addRecord(one) ?? undefined);
  };
  try {
    for await (const chunk of chunksInTime(sending)) {
      if (chunk === null) {
        isWhole = true;
        break;
      }
      bytes += chunk.length;
      for (const line of lines.push(chunk)) {
        const room = add(line);
        if (room !== null) await room;
      }
      progress.update(bytes, input.bytes, "bytes");
    }
    if (input.bytes > 0 && bytes >= input.bytes) isWhole = true; // stopped before the end was seen
    const last = isWhole ? lines.end() : null; // of a line that was cut off a part would be stored
    if (last !== null) await add(last);
    await sender.flush();
    return { count: records.count, isWhole };
  } catch (error) {
    if (!isForPeople(error)) throw error;
    await sender.flush().catch(() => {}); // what was read before an error of the input; else nothing more
    const line = error instanceof RecordTooLarge ? `line ${records.lineOf(error.place)} is too long: ` : "";
    throw new UsageError(`${line}${error.message} (${acknowledgedBy(sender)})`, { cause: error });
  } finally {
    progress.end();
  }
}

/** Whoever skips the first number of lines and sends the others again loses none. */
function acknowledgedBy({ acknowledged, acknowledgedFirst: first }: BatchSender): string {
  const those = first === 1 ? "1 record was" : `${first} records were`;
  if (acknowledged === first) return `${those} acknowledged before`;
  return `the first ${first} records were acknowledged, and ${acknowledged - first} of those after them`;
}

/**
 * The input, to its end, which is a null, until `stop` or until sending failed. Lines are sent when they
 * have waited for LINGER_MS, whether more come or not: who reads them at the other end may be waiting for
 * just these.
 */
async function* chunksInTime({ clock, input, sender, stop }: Sending): AsyncGenerator<Uint8Array | null> {
  const chunks = input.chunks[Symbol.asyncIterator]();
  let [isOver, isDue] = [false, false];
  let wake = (): void => {};
  const end = (): void => {
    isOver = true;
    wake();
  };
  void stop.then(end);
  sender.failed.catch(end);
  let cancel: Cancel | null = null;
  let next = chunks.next();
  try {
    while (!isOver) {
      const woken = Promise.withResolvers<null>();
      wake = () => woken.resolve(null);
      const came = await Promise.race([next, woken.promise]);
      if (came?.done === true) {
        yield null;
        return;
      }
      if (came !== null) {
        yield came.value;
        next = chunks.next();
        cancel ??= clock.after(LINGER_MS, () => {
          [isDue, cancel] = [true, null];
          wake();
        });
      }
      if (!isDue) continue;
      isDue = false;
      await sender.sendAll();
    }
  } finally {
    next.catch(() => {}); // nobody waits for it any more
    cancel?.();
    input.close();
  }
}

/** Of the broker, the connection, the lines or the file they come from. */
function isForPeople(error: unknown): error is Error {
  return error instanceof KafkaError || error instanceof ConnectionLost || error instanceof UsageError ||
    (error instanceof Error && typeof (error as { syscall?: unknown }).syscall === "string");
}

async function createdTopic(cluster: Cluster, name: string, clock: Clock): Promise<TopicPlace> {
  try {
    return await topicToWrite(cluster, name, clock);
  } catch (error) {
    const advice = `the broker creates none by itself, \`millrace topics --create --topic ${name}\` does`;
    throw missingTopic(error, name, advice);
  }
}

interface Input {
  readonly chunks: AsyncIterable<Uint8Array>;
  /** 0: nobody knows. */
  readonly bytes: number;
  /** A read that is under way would keep the program alive. */
  close(): void;
}

async function openInput(file: string | undefined): Promise<Input> {
  if (file === undefined || file === "-") {
    return { chunks: process.stdin, bytes: 0, close: () => process.stdin.destroy() };
  }
  const found = await stat(file).catch(() => null);
  if (found === null || found.isDirectory()) {
    throw new UsageError(`${file}: ${found === null ? "no such file" : "a directory, give a file"}`);
  }
  const chunks = createReadStream(file, { highWaterMark: READ_BYTES });
  return { chunks, bytes: found.size, close: () => chunks.destroy() };
}

function codecOf(flags: Flags): Codec {
  const alone = flags.switch("compression-codec") ? "gzip" : "none";
  const name = flags.text("compression") ?? flags.text("compression-codec") ?? alone;
  const codec = parseCodec(name);
  if (codec === null) throw new UsageError(`--compression ${name}: give none, gzip, snappy, lz4 or zstd`);
  return codec;
}

function acksOf(flags: Flags): 0 | 1 | -1 {
  const text = flags.text("acks") ?? "all";
  if (text === "all" || text === "-1") return -1;
  if (text === "0") return 0;
  if (text === "1") return 1;
  throw new UsageError(`--acks ${text}: give all, 1 or 0`);
}

/** Throws UsageError. */
function readerOf(flags: Flags): LineReader {
  const isJson = flags.switch("from-json");
  if (flags.switch("keep-partitions")) {
    if (!isJson) throw new UsageError("--keep-partitions needs --from-json: other lines name no partition");
    if (flags.has("partition")) throw new UsageError("--keep-partitions or --partition: give one of them");
  }
  return isJson ? new JsonToRecords(flags) : new LinesToRecords(flags);
}
