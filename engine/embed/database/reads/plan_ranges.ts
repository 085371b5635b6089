/** Turns the options of a read into one range of offsets per partition. */
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError, UsageError } from "../../../core/model/errors.ts";
import { spreadKey } from "../../../database/key_lookup.ts";
import { KeyPrefix, SearchKey } from "../../../database/keys/index_part.ts";
import { requireKnown, requireOneOf, requireSignal } from "../../../database/options.ts";
import type { Stop } from "../../../io/async/wait.ts";
import type { BatchSizeOption, TopicReadOptions } from "../api.ts";
import { millisecondsOf, requireAtMostOne, requireCount, requireFlag } from "../arguments.ts";
import type { Range, Target } from "../backend.ts";
import { StoredPosition } from "../position.ts";
import { encodeText } from "../record_format.ts";
import { holdersOf } from "../topic_partitions.ts";
import type { TopicPartitions } from "../topic_partitions.ts";
import { readRanges } from "./read_ranges.ts";

export type AnyReadOptions = TopicReadOptions & BatchSizeOption;

const OF_FOLLOW = ["partition", "key", "prefix", "from", "since", "last", "limit", "onOutOfRange", "signal"];
const OF_READ = [...OF_FOLLOW, "to", "until", "reverse"];

export function requireReadOptions(options: AnyReadOptions, isFollowing: boolean, isMany: boolean): void {
  const names = [...(isFollowing ? OF_FOLLOW : OF_READ), ...(isMany ? ["batchSize"] : [])];
  requireKnown<object>(options, Object.fromEntries(names.map((name) => [name, null])));
  requireAtMostOne(options, ["from", "since", "last"]);
  requireAtMostOne(options, ["to", "until"]);
  requireAtMostOne(options, ["key", "prefix"]);
  for (const name of ["to", "last", "limit"] as const) requireCount(name, options[name]);
  requireCount("batchSize", options.batchSize, 1);
  requireOneOf("onOutOfRange", options.onOutOfRange ?? "error", ["error", "earliest"]);
  requireSignal(options.signal);
  requireFlag("reverse", options.reverse);
}

export async function planRanges(
  topic: TopicPartitions,
  options: AnyReadOptions,
  stop: Stop,
  isFollowing: boolean,
): Promise<Range[]> {
  const { from, last, partition, to } = options;
  const key = keyOf(options);
  const isOfOne = partition !== undefined || typeof from === "number" || to !== undefined;
  topic.stored.refresh();
  const isSought = isOfOne && options.key !== undefined && partition === undefined && topic.all.length > 1;
  const only = isSought ? await onlyHolderOf(topic, key!) : isOfOne ? topic.at(partition) : null;
  // Such a follower gets held-back records later, so it can outwait an owner that is not running.
  const needsNoEnd = isFollowing && from !== "end" && last === undefined && options.since === undefined;
  const { ends, targets } = await topic.withEnds(only, stop, !needsNoEnd);
  const planning = targets.map(async (target, at): Promise<Range> => {
    const end = ends[at]!;
    const whole: Range = { target, key: null, skipsDeleted: true, wantsText: false, stop, from: 0, to: end, end };
    const start = await startOf(topic, whole, key, options);
    const until = options.until === undefined ? end : await offsetAt(whole, millisecondsOf("until", options.until));
    const skipsDeleted = options.onOutOfRange === "earliest" || (start === undefined && options.reverse === true);
    return { ...whole, key, skipsDeleted, from: start ?? target.startOffset, to: Math.min(to ?? until, end) };
  });
  const ranges = await Promise.all(planning);
  return last === undefined ? ranges : lastOf(ranges, last);
}

function keyOf({ key, prefix }: AnyReadOptions): SearchKey | null {
  if (prefix !== undefined) return new KeyPrefix(encodeText("prefix", prefix), prefix);
  return key === undefined ? null : new SearchKey(encodeText("key", key), key);
}

/** For a read of a key by offsets, which are those of one partition. */
async function onlyHolderOf(topic: TopicPartitions, key: SearchKey): Promise<Target> {
  const holders = await holdersOf(key, topic.stored);
  if (holders.length > 1) throw spreadKey(key, holders, "its offsets have no order");
  return holders[0]?.target ?? topic.ofKey(key.bytes, undefined);
}

/** Undefined stands for the oldest record. */
async function startOf(
  topic: TopicPartitions,
  whole: Range,
  key: SearchKey | null,
  { from, onOutOfRange, since }: AnyReadOptions,
): Promise<number | undefined> {
  const { end, target } = whole;
  if (since !== undefined) return offsetAt(whole, millisecondsOf("since", since));
  if (from === "end") return end;
  const isPosition = from instanceof StoredPosition && from.topic.stored.id === topic.stored.id;
  if (!isPosition && from !== undefined && !Number.isSafeInteger(from)) {
    throw new UsageError(`from: give an offset, "end", or a position of topic ${topic.name}`);
  }
  const lostFrom = isPosition ? await from.divergenceIn(target) : null;
  const offset = isPosition ? await from.resumeOffset(target, key) : (from as number | undefined);
  const { highWatermark, startOffset } = target;
  if (offset === undefined || (offset >= startOffset && offset <= highWatermark && lostFrom === null)) return offset;
  if (onOutOfRange === "earliest") return undefined;
  const text =
    lostFrom === null
      ? `offset ${offset} is not in ${target.name}, which holds ${startOffset} to ${highWatermark}`
      : `position ${(from as StoredPosition).name} is at offset ${offset}, ahead of the log: ${target.name} has lost ` +
        `the records that it had from offset ${lostFrom} on, and gives their offsets to new ones. Reset the position`;
  throw new KafkaError(
    ErrorCode.OFFSET_OUT_OF_RANGE,
    `${text}${lostFrom === null ? ":" : ", or,"} to start at its oldest record, pass onOutOfRange: "earliest"`,
  );
}

/** The log's lookup also finds transaction markers and aborted records, so it gives only a lower bound. */
async function offsetAt(whole: Range, ms: number): Promise<number> {
  const near = await whole.target.offsetNear(ms, whole.stop);
  for await (const { records } of readRanges([{ ...whole, from: near ?? whole.end }], false)) {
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
  return ranges.map((range) => ({ ...range, from: starts.get(range.target.index) ?? range.to }));
}
