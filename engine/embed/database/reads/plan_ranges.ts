/** Turns the options of a read into one range of offsets per partition. */
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError, UsageError } from "../../../core/model/errors.ts";
import type { TimestampMs } from "../../../core/model/offsets.ts";
import { keepingAlive } from "../../../io/keep_alive.ts";
import { requireKnown, requireOneOf, requireSignal } from "../../options.ts";
import type { BatchSizeOption, TopicReadOptions } from "../api.ts";
import { millisecondsOf, requireAtMostOne, requireCount, requireFlag } from "../arguments.ts";
import { ForeignPartition, withWholeWrites } from "../foreign_partition.ts";
import { holdersOf, spreadKey } from "../key_lookup.ts";
import { SearchKey } from "../keys/index_part.ts";
import type { OpenPartition } from "../open_partition.ts";
import { StoredPosition } from "../position.ts";
import { encodeText } from "../record_format.ts";
import type { TopicPartitions } from "../topic_partitions.ts";
import type { Range } from "./range.ts";
import { readRanges } from "./read_ranges.ts";

export type AnyReadOptions = TopicReadOptions & BatchSizeOption;

const OF_FOLLOW = ["partition", "key", "from", "since", "last", "limit", "onOutOfRange", "signal"];
const OF_READ = [...OF_FOLLOW, "to", "until", "reverse"];
const NO_WAIT = { aborted: true };

export function requireReadOptions(options: AnyReadOptions, isFollowing: boolean, isMany: boolean): void {
  const names = [...(isFollowing ? OF_FOLLOW : OF_READ), ...(isMany ? ["batchSize"] : [])];
  requireKnown<object>(options, Object.fromEntries(names.map((name) => [name, null])));
  requireAtMostOne(options, ["from", "since", "last"]);
  requireAtMostOne(options, ["to", "until"]);
  for (const name of ["to", "last", "limit"] as const) requireCount(name, options[name]);
  requireCount("batchSize", options.batchSize, 1);
  requireOneOf("onOutOfRange", options.onOutOfRange ?? "error", ["error", "earliest"]);
  requireSignal(options.signal);
  requireFlag("reverse", options.reverse);
}

/** The last stable offsets at one moment, which include all acknowledged writes. `signal` ends the wait for those. */
export async function stableEnds(
  topic: TopicPartitions,
  targets: readonly OpenPartition[],
  signal?: Pick<AbortSignal, "aborted">,
): Promise<number[]> {
  const { engine } = topic.session;
  const catchUp = (): Promise<unknown> => {
    for (const target of targets) target.refresh();
    return Promise.all(targets.map((target) => target.untilStable(target.acknowledgedEnd, signal)));
  };
  await catchUp();
  while (targets.length > 1 && engine.committing !== null) await engine.committing;
  const ends = targets.map((target) => target.partition.lastStableOffset);
  if (targets.length === 1 || !targets.every((target) => target instanceof ForeignPartition)) return ends;
  return withWholeWrites(targets, ends, catchUp);
}

export async function planRanges(
  topic: TopicPartitions,
  options: AnyReadOptions,
  signal: Pick<AbortSignal, "aborted">,
  isFollowing = false,
): Promise<Range[]> {
  const { from, last, partition, to } = options;
  const key = options.key === undefined ? null : new SearchKey(encodeText("key", options.key), options.key);
  const isOfOne = partition !== undefined || typeof from === "number" || to !== undefined;
  topic.refresh();
  const isSought = isOfOne && key !== null && partition === undefined && topic.all.length > 1;
  const targets = isSought ? [await onlyHolderOf(topic, key)] : isOfOne ? [topic.at(partition)] : topic.all;
  // Such a follower gets held-back records later, so it can outwait an owner that is not running.
  const needsNoEnd = isFollowing && from !== "end" && last === undefined && options.since === undefined;
  const isForeign = targets[0] instanceof ForeignPartition;
  const ends = await stableEnds(topic, targets, needsNoEnd && isForeign ? NO_WAIT : signal);
  const ranges = await Array.fromAsync(targets, async (target, at): Promise<Range> => {
    const end = ends[at]!;
    const reader = topic.session.readerOf(target);
    const whole: Range = { target, reader, key: null, skipsDeleted: true, from: 0, to: end, end };
    const start = await startOf(topic, whole, options);
    const until = options.until === undefined ? end : await offsetAt(whole, millisecondsOf("until", options.until));
    const skipsDeleted = options.onOutOfRange === "earliest" || (start === undefined && options.reverse === true);
    const bounds = { from: start ?? target.partition.log.logStartOffset, to: Math.min(to ?? until, end) };
    return { ...whole, key, skipsDeleted, ...bounds };
  });
  return last === undefined ? ranges : lastOf(ranges, last);
}

/** For a read of a key by offsets, which are those of one partition. */
async function onlyHolderOf(topic: TopicPartitions, key: SearchKey): Promise<OpenPartition> {
  const holders = await holdersOf(key, topic.all);
  if (holders.length > 1) throw spreadKey(key, holders, "its offsets have no order");
  return holders[0]?.target ?? topic.ofKey(key.bytes, undefined);
}

/** Undefined stands for the oldest record. */
async function startOf(
  topic: TopicPartitions,
  whole: Range,
  { from, onOutOfRange, since }: AnyReadOptions,
): Promise<number | undefined> {
  const { end, target } = whole;
  if (since !== undefined) return offsetAt(whole, millisecondsOf("since", since));
  if (from === "end") return end;
  const isPosition = from instanceof StoredPosition && from.topic.id === topic.id;
  if (!isPosition && from !== undefined && !Number.isSafeInteger(from)) {
    throw new UsageError(`from: give an offset, "end", or a position of topic ${topic.name}`);
  }
  const offset = isPosition ? from.resumeOffset(target) : (from as number | undefined);
  const { highWatermark, log } = target.partition;
  if (offset === undefined || (offset >= log.logStartOffset && offset <= highWatermark)) return offset;
  if (onOutOfRange === "earliest") return undefined;
  const text = `offset ${offset} is not in ${target.name}, which holds ${log.logStartOffset} to ${highWatermark}`;
  throw new KafkaError(
    ErrorCode.OFFSET_OUT_OF_RANGE,
    `${text}: to start at its oldest record, pass onOutOfRange: "earliest"`,
  );
}

/** The log's lookup also finds transaction markers and aborted records, so it gives only a lower bound. */
async function offsetAt(whole: Range, ms: number): Promise<number> {
  const hit = await keepingAlive(whole.target.partition.offsetForTimestamp(ms as TimestampMs, "committed"));
  for await (const { records } of readRanges([{ ...whole, from: hit?.offset ?? whole.end }], false)) {
    const found = records.find(({ timestamp }) => timestamp >= ms);
    if (found !== undefined) return found.offset;
  }
  return whole.end;
}

/** Offsets have gaps, so only a read tells where the last `count` records begin. */
async function lastOf(ranges: readonly Range[], count: number): Promise<Range[]> {
  const starts = new Map<number, number>();
  let left = count;
  for await (const { partition, records } of count === 0
    ? []
    : readRanges(
        ranges.map((range) => ({ ...range, skipsDeleted: true })),
        true,
      )) {
    const taken = Math.min(left, records.length);
    starts.set(partition, records[taken - 1]!.offset);
    if ((left -= taken) === 0) break;
  }
  return ranges.map((range) => ({ ...range, from: starts.get(range.target.partition.index) ?? range.to }));
}
