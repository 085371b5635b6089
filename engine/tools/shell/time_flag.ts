/** Parses time flags. Invalid values are rejected with a hint, and ambiguous ones cause a warning. */
import type { Cluster, TopicPlace } from "../../cluster/client/cluster.ts";
import { listOffset } from "../client/offsets.ts";
import { UsageError } from "../../core/model/errors.ts";
import { DATE_TIME_FORM, isUnixSeconds, parseTimestamp, readDateTime } from "../../core/model/time_text.ts";
import { zoneAdvice, zoneText } from "../../core/model/time_zone_text.ts";
import type { Terminal } from "./command.ts";

export interface TypedTime {
  /** The flag as shown in messages, such as "--time 1700000000". */
  readonly label: string;
  readonly text: string;
  readonly ms: number;
}

export interface TopicPartitions {
  readonly topic: TopicPlace;
  readonly partitions: readonly number[];
}

/** Shared by the help texts of commands that take a time. */
export const TIME_HELP = `\
TIME is a date and time such as 2026-03-01T17:05:09.120 (UTC unless a zone such as +02:00 follows), or a time
as printed by \`date\` or the web UI. A number is Unix time in milliseconds, or in seconds if it has ten
digits. Add a unit to be explicit: 1700000000s, 1700000000ms.`;

export const TIME_FORMS = `milliseconds since 1970, or ${DATE_TIME_FORM}`;

/** The first number of eleven digits: 26 April 1970 in milliseconds. */
const TEN_DIGITS_END = 10_000_000_000;

/** Throws UsageError, which names `forms`. */
export function typedTime(label: string, text: string, forms = TIME_FORMS): TypedTime {
  const ms = parseTimestamp(text);
  if (ms !== null) return { label, text, ms };
  throw new UsageError(`${label}: ${zoneAdvice(text) ?? `write a time that exists: ${forms}`}`);
}

/**
 * The timestamp to look up in these partitions. Ten digits are Unix seconds, unless as milliseconds they find
 * a record of early 1970: some producers put seconds into timestamps, and simulated clocks start at 0.
 */
export async function timestampIn(
  cluster: Cluster,
  topics: readonly TopicPartitions[],
  time: TypedTime,
  terminal: Terminal,
): Promise<number> {
  if (!isUnixSeconds(time.text)) return timestampOf(time, terminal);
  for (const { partitions, topic } of topics) {
    for (const partition of partitions) {
      // A partition that fails is reported by the lookup that follows.
      const at = (ms: number): Promise<number | null> => listOffset(cluster, topic, partition, ms).catch(() => null);
      const found = await at(Number(time.text));
      if (found !== null && found !== (await at(TEN_DIGITS_END))) return millisecondsOf(time, terminal);
    }
  }
  return timestampOf(time, terminal);
}

/** Takes every plain number as milliseconds, and warns of one that looks like Unix seconds. */
export function millisecondsOf(time: TypedTime, terminal: Terminal): number {
  const { label, text } = time;
  if (!isUnixSeconds(text)) return timestampOf(time, terminal);
  const advice = `for Unix seconds, write ${text.trim()}s`;
  terminal.error(`millrace: ${label} is read as milliseconds, ${isoText(Number(text))}: ${advice}\n`);
  return Number(text);
}

/** Returns the timestamp, and reports how it was interpreted if the input is ambiguous. */
export function timestampOf(time: TypedTime, terminal: Terminal): number {
  const doubt = ambiguityOf(time.text.trim(), time.ms);
  if (doubt !== null) terminal.error(`millrace: ${time.label} is read as ${doubt}\n`);
  return time.ms;
}

function ambiguityOf(text: string, ms: number): string | null {
  if (isUnixSeconds(text)) return `Unix seconds, ${isoText(ms)}`;
  if (/^[12]\d{15}$/.test(text)) {
    return `milliseconds, far in the future: if these are microseconds, write ${text.slice(0, -3)}`;
  }
  const date = text.replace(/^(20\d\d)(\d\d)(\d\d)(?:\d{4}|\d{6})?$/, "$1-$2-$3");
  if (date !== text && readDateTime(date) !== null) {
    return `milliseconds, ${isoText(ms)}: for a date, write ${date}`;
  }
  // Kafka's format, with a T, also defaults to UTC. Times in other formats usually come from a local clock.
  if (readDateTime(text)?.hasZone !== false || /\dT\d/.test(text)) return null;
  const localMinutes = -new Date(ms).getTimezoneOffset();
  if (localMinutes === 0) return null;
  return `UTC: for this machine's zone, add ${zoneText(localMinutes)} after the time of day`;
}

function isoText(ms: number): string {
  return new Date(ms).toISOString();
}
