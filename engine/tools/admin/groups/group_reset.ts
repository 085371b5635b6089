import { printable } from "../../../core/base/printable.ts";
import { commit } from "../../client/group_commit.ts";
import type { NewOffset } from "../../client/group_commit.ts";
import { byTopicPartition, committedOffsets, describeGroup } from "../../client/groups.ts";
import type { TopicPartition } from "../../client/groups.ts";
import { EARLIEST, LATEST, listOffset } from "../../client/offsets.ts";
import { planReset, uncommittedWarning } from "../../client/offset_reset.ts";
import type { ResetTarget } from "../../client/offset_reset.ts";
import { warningLine } from "../../shell/error_line.ts";
import { UsageError } from "../../../core/model/errors.ts";
import {
  DATE_TIME_FORM,
  durationText,
  parseDateTime,
  parseDuration,
  parseTimestamp,
} from "../../../core/model/time_text.ts";
import { zoneAdvice } from "../../../core/model/time_zone_text.ts";
import { typedMs } from "../../../core/config/typed_quantity.ts";
import { existingTopic } from "../../shell/connection_flags.ts";
import { namedPartitions } from "./group_offsets.ts";
import { oncePerTopic } from "../topics/topic_requests.ts";
import type { TopicLookup } from "../topics/topic_requests.ts";
import type { GroupWork } from "./group_work.ts";
import { offsetLine, readOffsetsFile } from "./offsets_file.ts";
import type { OffsetLine } from "./offsets_file.ts";
import { tableText } from "../../shell/table.ts";
import { timestampOf } from "../../shell/time_flag.ts";
import { kafkaPartitionsTable } from "./kafka_group_tables.ts";

/** Where to: the way, and what it says for all groups. */
interface Target {
  readonly way: string;
  readonly timestamp: number | null;
  readonly lines: readonly OffsetLine[];
}

const NAMES_TOLD_MAX = 5;

const WAYS = [
  "to-earliest",
  "to-latest",
  "to-current",
  "to-offset",
  "shift-by",
  "to-datetime",
  "by-duration",
  "from-file",
] as const;

/** `groups --reset-offsets`: shows the new offsets, and with `--execute` commits them. */
export async function resetOffsets(work: GroupWork, groupIds: readonly string[]): Promise<number> {
  const { flags, terminal } = work;
  const ways = WAYS.filter((name) => flags.has(name));
  if (ways.length !== 1) throw new UsageError(`give exactly one of --${WAYS.join(", --")}`);
  const way = ways[0]!;
  if (flags.switch("execute") && flags.switch("dry-run"))
    throw new UsageError("--execute or --dry-run, not both");
  const isOfSeveral = groupIds.length > 1;
  const target: Target = {
    way,
    timestamp: targetTimestamp(work, way),
    lines: way === "from-file" ? readOffsetsFile(way, flags.text(way)!, groupIds) : [],
  };
  warnOfOtherGroups(work, groupIds, target.lines);
  const plans = new Map<string, readonly NewOffset[]>();
  for (const groupId of groupIds) {
    await requireNoMembers(work, groupId);
    plans.set(groupId, await plan(work, groupId, target));
  }
  // Only now: an error in the plan of one group leaves all of them as they were.
  if (flags.switch("execute")) for (const [groupId, planned] of plans) await commit(work, groupId, planned);
  const reset = [...plans].flatMap(([group, planned]) => planned.map((one) => ({ group, ...one })));
  if (flags.switch("json")) {
    terminal.out(`${JSON.stringify(reset)}\n`);
  } else if (flags.switch("export")) {
    const lines = reset.map(({ group, offset, partition, topic }) =>
      offsetLine([...(isOfSeveral ? [group] : []), topic, partition, offset]),
    );
    terminal.out(lines.join("") + (flags.script === null ? "" : "\n"));
  } else {
    const rows = reset.map(({ group, offset, partition, topic }) => [
      group,
      topic,
      String(partition),
      String(offset),
    ]);
    const table = flags.script === null ? tableText : kafkaPartitionsTable;
    terminal.out(`\n${table(["GROUP", "TOPIC", "PARTITION", "NEW-OFFSET"], rows)}`);
    if (!flags.switch("execute")) terminal.error("Nothing is changed yet: --execute does it.\n");
  }
  return 0;
}

/** A mistyped id in the file would otherwise leave its partition as it is, without a word. */
function warnOfOtherGroups(
  { flags, terminal }: GroupWork,
  groupIds: readonly string[],
  lines: readonly OffsetLine[],
): void {
  const wanted = new Set(groupIds);
  const others = [...new Set(lines.flatMap(({ group }) => group ?? []))].filter((id) => !wanted.has(id));
  if (others.length === 0) return;
  const names = others.slice(0, NAMES_TOLD_MAX).map((id) => `'${printable(id)}'`);
  if (others.length > names.length) names.push(`${others.length - names.length} more`);
  const what = `lines of groups that are not reset are left out: ${names.join(", ")}`;
  terminal.error(`millrace: ${flags.text("from-file")}: ${what}\n`);
}

async function requireNoMembers({ clock, cluster }: GroupWork, groupId: string): Promise<void> {
  if (groupId === "") return; // offsets can be committed under this id, but nobody can join or describe it
  const group = await describeGroup(cluster, clock, groupId);
  if (group === null || group.members.length === 0) return;
  const name = printable(groupId);
  throw new UsageError(`group ${name} is ${group.state} and has members: stop its consumers first`);
}

async function plan(work: GroupWork, groupId: string, target: Target): Promise<NewOffset[]> {
  const { clock, cluster, flags } = work;
  if (target.way === "from-file") return offsetsOfFile(work, groupId, target.lines);
  const committed = await committedOffsets(cluster, clock, groupId);
  const named = flags.switch("all-topics") ? committed : await namedPartitions(work);
  if (named.length === 0) {
    throw new UsageError(
      flags.switch("all-topics")
        ? `group ${printable(groupId)} has committed no offsets: name the topics with --topic`
        : "name the topics: --topic NAME[:PARTITION,...] or --all-topics",
    );
  }
  const topicOf = oncePerTopic((name) => cluster.topic(name, false));
  if (flags.switch("all-topics") && flags.script === null) await warnOfUncommitted(work, topicOf, groupId, committed);
  return planReset(named, committed, resetTarget(work, target), async (places, timestamp) => {
    const offsets: number[] = [];
    for (const { partition, topic } of places) {
      offsets.push(await listOffset(cluster, await topicOf(topic), partition, timestamp));
    }
    return offsets;
  }).then((moves) => moves.map(({ partition, to, topic }) => ({ topic, partition, offset: to })));
}

async function warnOfUncommitted(
  { terminal }: GroupWork,
  topicOf: TopicLookup,
  groupId: string,
  committed: readonly TopicPartition[],
): Promise<void> {
  const warning = await uncommittedWarning(committed, async (name) => (await topicOf(name)).leaders.length);
  if (warning !== null) terminal.error(warningLine(`group ${printable(groupId)}: ${warning}`));
}

/** What the file says of a group; beyond the records that there are, the nearest offset. */
async function offsetsOfFile(
  { cluster, flags, terminal }: GroupWork,
  groupId: string,
  lines: readonly OffsetLine[],
): Promise<NewOffset[]> {
  const own = lines.filter(({ group }) => group === null || group === groupId);
  const file = flags.text("from-file")!;
  if (own.length === 0) {
    terminal.error(`millrace: ${file} has no line of group ${printable(groupId)}: it stays as it is\n`);
  }
  const planned: NewOffset[] = [];
  const topicOf = oncePerTopic((name) => existingTopic(cluster, name));
  for (const { offset, partition, topic } of own) {
    const place = await topicOf(topic);
    if (partition >= place.leaders.length) {
      const there = `${topic} has ${place.leaders.length} partitions, numbered from 0`;
      throw new UsageError(`--from-file ${file}: ${topic} ${partition}: ${there}`);
    }
    const earliest = await listOffset(cluster, place, partition, EARLIEST);
    const latest = await listOffset(cluster, place, partition, LATEST);
    planned.push({ topic, partition, offset: Math.min(Math.max(offset, earliest), latest) });
  }
  return planned.sort(byTopicPartition);
}

function resetTarget({ flags }: GroupWork, { timestamp, way }: Target): ResetTarget {
  if (timestamp !== null) return { way: "time", value: timestamp };
  if (way === "to-offset") return { way: "offset", value: flags.number(way, 0)! };
  if (way === "shift-by") return { way: "shift", value: flags.number(way, Number.MIN_SAFE_INTEGER)! };
  return { way: way === "to-earliest" ? "earliest" : way === "to-latest" ? "latest" : "current", value: 0 };
}

/** Of the ways that name a time; null for the others. */
function targetTimestamp({ clock, flags, terminal }: GroupWork, way: string): number | null {
  // No timestamp is negative: such numbers mean the beginning or the end.
  if (way === "by-duration") return Math.max(0, clock.wallMs() - durationMs(flags.text(way)!));
  if (way !== "to-datetime") return null;
  const text = flags.text(way)!;
  return Math.max(0, timestampOf({ label: `--${way} ${text}`, text, ms: timeOf(text) }, terminal));
}

/**
 * A number needs a unit, or the length of today's seconds or milliseconds: 20260301 must not send a group
 * back to 1970. Throws UsageError.
 */
export function timeOf(text: string): number {
  const isClearNumber = /^(?:[1-9]\d{9}(?:\d{3}|\.\d+)?|\d+m?s)$/.test(text.trim());
  const time = isClearNumber ? parseTimestamp(text) : parseDateTime(text);
  if (time !== null) return time;
  const advice = zoneAdvice(text) ?? `write a time that exists as ${DATE_TIME_FORM}`;
  throw new UsageError(`--to-datetime ${text}: ${advice}`);
}

/** Throws UsageError. */
export function durationMs(text: string): number {
  const duration = parseDuration(text);
  if (duration !== null) return duration;
  const typed = typedMs(text);
  const example = typed === null ? "such as PT1H30M" : `here ${durationText(typed)}`;
  throw new UsageError(`--by-duration ${text}: write it as PnDTnHnMnS, ${example}`);
}
