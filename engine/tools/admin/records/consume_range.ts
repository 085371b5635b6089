/** Where `millrace consume` starts and stops: `--offset`, `--from-beginning` and `--exit-at-end`. */
import { didYouMean } from "../../../core/base/spelling.ts";
import type { Cluster } from "../../../cluster/client/cluster.ts";
import { EARLIEST, LATEST, listOffset } from "../../client/offsets.ts";
import { UsageError } from "../../../core/model/errors.ts";
import type { Offset } from "../../../core/model/offsets.ts";
import { parseDateTime } from "../../../core/model/time_text.ts";
import type { Flags, Terminal } from "../../shell/command.ts";
import { timestampIn, typedTime } from "../../shell/time_flag.ts";
import type { TopicPartitions, TypedTime } from "../../shell/time_flag.ts";

type Word = "earliest" | "latest" | "stored";

type Start =
  | { readonly kind: Word }
  | { readonly kind: "offset" | "before end"; readonly number: number }
  | { readonly kind: "time"; readonly time: TypedTime };

export interface WantedRange {
  readonly start: Start;
  /** Output stops before the first record at or after this time. */
  readonly stop: TypedTime | null;
}

export interface RangeSource extends TopicPartitions {
  readonly cluster: Cluster;
  /** The topic was created after the command started, so all of its records are new. */
  readonly isNew: boolean;
  /** The end is then the last stable offset. */
  readonly committedOnly?: boolean;
}

/** By partition. */
export interface OffsetRange {
  readonly starts: Map<number, Offset>;
  readonly ends: Map<number, Offset>;
}

/** The keywords of Kafka's console consumer and of kcat. */
const WORDS: ReadonlyMap<string, Word> = new Map([
  ["earliest", "earliest"],
  ["beginning", "earliest"],
  ["latest", "latest"],
  ["end", "latest"],
  ["stored", "stored"],
]);

/** Needs no broker, so a mistake is reported before a topic is waited for. Throws UsageError. */
export function wantedRange(flags: Flags): WantedRange {
  const given = flags.list("offset");
  const startText = given.findLast((text) => !text.startsWith("e@"));
  const stopText = given.findLast((text) => text.startsWith("e@"));
  const stop = stopText === undefined ? null : typedTime(`--offset ${stopText}`, stopText.slice(2));
  const isFromBeginning = flags.switch("from-beginning");
  const start: Start =
    startText === undefined ? { kind: isFromBeginning || stop !== null ? "earliest" : "latest" } : startOf(startText);
  const namesPosition = stop !== null || (startText !== undefined && start.kind !== "stored");
  if (flags.has("group") && (flags.has("partition") || namesPosition)) {
    const advice = start.kind === "earliest" ? "; --from-beginning starts a new group at the beginning" : "";
    throw new UsageError(`--partition and --offset do not go with --group: the group decides both${advice}`);
  }
  if (start.kind === "stored" && !flags.has("group")) {
    throw new UsageError("--offset stored is where a group stopped: name it with --group");
  }
  if (isFromBeginning && startText !== undefined && start.kind !== "stored") {
    throw new UsageError("--from-beginning and --offset both say where to start: give one of them");
  }
  return { start, stop };
}

function startOf(text: string): Start {
  const label = `--offset ${text}`;
  const word = WORDS.get(text.toLowerCase());
  if (word !== undefined) return { kind: word };
  if (/^s?@/.test(text) || parseDateTime(text) !== null) {
    return { kind: "time", time: typedTime(label, text.replace(/^s?@/, "")) };
  }
  const number = Math.abs(Number(text));
  if (/^-?\d+$/.test(text) && Number.isSafeInteger(number)) {
    return { kind: text.startsWith("-") ? "before end" : "offset", number };
  }
  const forms = "a number, -N, earliest, latest or @TIME";
  throw new UsageError(`${label}: give ${forms}${didYouMean(text, WORDS.keys())}`);
}

/** Throws UsageError for an offset that the partition does not have. */
export async function offsetRange(
  source: RangeSource,
  { start, stop }: WantedRange,
  terminal: Terminal,
): Promise<OffsetRange> {
  const { cluster, committedOnly, partitions, topic } = source;
  const startMs = start.kind === "time" ? await timestampIn(cluster, [source], start.time, terminal) : null;
  const stopMs = stop === null ? null : await timestampIn(cluster, [source], stop, terminal);
  const range: OffsetRange = { starts: new Map(), ends: new Map() };
  for (const partition of partitions) {
    const end = await listOffset(cluster, topic, partition, LATEST, committedOnly);
    const offsetAt = async (ms: number): Promise<Offset> => {
      const found = await listOffset(cluster, topic, partition, ms, committedOnly);
      return found < 0 ? end : found;
    };
    const first = startMs === null ? startOffset(source, partition, end, start) : offsetAt(startMs);
    range.starts.set(partition, await first);
    range.ends.set(partition, stopMs === null ? end : await offsetAt(stopMs));
  }
  return range;
}

async function startOffset(
  { cluster, isNew, partitions, topic }: RangeSource,
  partition: number,
  end: Offset,
  start: Start,
): Promise<Offset> {
  if (start.kind === "latest" && !isNew) return end;
  const first = await listOffset(cluster, topic, partition, EARLIEST);
  if (start.kind === "before end") return Math.max(first, end - start.number) as Offset;
  if (start.kind !== "offset") return first;
  const { number } = start;
  if (partitions.length > 1) {
    throw new UsageError(`--offset ${number}: say of which --partition, ${topic.name} has several`);
  }
  // An offset behind an open transaction exists, although it cannot be read yet.
  const last = number > end ? await listOffset(cluster, topic, partition, LATEST) : end;
  if (number < first || number > last) {
    throw new UsageError(`--offset ${number}: ${topic.name} ${partition} holds ${first} to ${last}`);
  }
  return number as Offset;
}
