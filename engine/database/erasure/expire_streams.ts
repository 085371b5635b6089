/**
 * A partition's leader erases the streams whose time has come, and keeps the expiries of the others in the log.
 *
 * A stream in several partitions takes two sweeps. The first commits where it ends in each, and the second erases up to
 * there, the expiry's own partition last. So a crash or a retry neither leaves a part behind nor takes later records.
 */
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { RecordInput } from "../../core/model/records.ts";
import {
  EXPIRY,
  companionKey,
  companionRecord,
  expiryOf,
  renewalMsOf,
  streamOf,
} from "../../storage/erasure/companions.ts";
import type { Expiry } from "../../storage/erasure/companions.ts";
import { erasureRecord } from "../../storage/erasure/erasure_record.ts";
import type { KeyVersion } from "../key_lookup.ts";
import { SearchKey, bytesOf } from "../keys/index_part.ts";
import type { LatestOfKey } from "../keys/index_part.ts";
import type { IndexState } from "../keys/index_state.ts";
import type { KeyIndex } from "../keys/key_index.ts";
import { dueEntriesFrom, dueOfEntry } from "../keys/own_entries.ts";
import { askIndex, storedPages } from "../keys/stored_pages.ts";
import type { OwnedPartition } from "../owned_partition.ts";
import { appendSteps, holds } from "./append_steps.ts";
import type { ExpiryContext, Step } from "./append_steps.ts";
import { OtherPartition } from "./other_partitions.ts";
import type { TopicContext } from "./other_partitions.ts";
import { endOf, keysOf } from "./stream_parts.ts";
import type { StreamPart } from "./stream_parts.ts";

/** A writer's clock may be this far behind the leader's. */
const CLOCK_SLACK_MS = 1_000;
const ALONE = { wantsText: false, upcoming: [] };

/** A partition that this node leads. */
export interface Home {
  readonly context: TopicContext;
  readonly target: OwnedPartition;
  readonly index: KeyIndex;
  readonly state: IndexState;
}

/** A stream with the expiry that is in force. */
interface Stream {
  readonly key: SearchKey;
  readonly expiry: Expiry & { readonly at: number; readonly setAt: number };
  /** Of the expiry's record. */
  readonly offset: number;
  readonly own: StreamPart;
  /** By partition, those that have something of it. */
  readonly others: Map<number, StreamPart>;
}

/**
 * After a long downtime, which looks like a wrong clock, the time that retention believes is behind the one that the
 * clock shows. The shown time counts for an expiry that was set since, by that same clock.
 */
export type ExpiryTime = "believed" | "shown";

/** The time by which some stream may have expired. */
export function dueTimeOf({ store }: ExpiryContext, { ledger }: IndexState): ExpiryTime | null {
  const { expiry } = store.environment;
  const believedMs = expiry.earliestMs();
  const heldMs = expiry.heldBackMs();
  if (ledger.earliestExpiryMs.believed <= believedMs) return "believed";
  return heldMs > 0 && ledger.earliestExpiryMs.shown <= believedMs + heldMs ? "shown" : null;
}

/** Rejects with KafkaError and CorruptIndex. */
export async function expireStreams(home: Home, time: ExpiryTime): Promise<void> {
  const { context, state, target } = home;
  const { lifetime, store } = context;
  const { earliestExpiryMs: earliest } = state.ledger;
  const fromMs = earliest[time];
  const believedMs = store.environment.expiry.earliestMs();
  const nowMs = believedMs + (time === "shown" ? store.environment.expiry.heldBackMs() : 0);
  const counts = ({ expiry: { after, at, setAt } }: Stream): boolean =>
    time === "believed" || (after === undefined ? setAt : at - after) > believedMs;
  // An entry that was acted on counts until the next sweep finds it replaced, because its append may be lost.
  const keep = (atMs: number): void => void (earliest[time] = Math.min(earliest[time], atMs));
  earliest[time] = Infinity;
  let silence: KafkaError | null = null;
  try {
    for await (const entries of storedPages(state, dueEntriesFrom(fromMs), store.clock)) {
      if (lifetime.isStopped || !target.partition.isLed) return keep(fromMs);
      const later = entries.find(([key]) => dueOfEntry(key).atMs > nowMs);
      const due = later === undefined ? entries : entries.slice(0, entries.indexOf(later));
      const streams = (await streamsOf(home, due)).filter(counts);
      if (streams.length > 0) keep(streams[0]!.expiry.at);
      silence ??= await failureOf(eraseOthers(home, streams).then(() => askOthers(home, streams)));
      const ready = silence === null ? streams : streams.filter(({ expiry }) => expiry.partitions === undefined);
      const steps = ready.map((stream) =>
        stream.expiry.isOver ? lastStep(home, stream) : dueStep(home, stream, nowMs),
      );
      await appendSteps(context, target, steps);
      if (later === undefined) continue;
      keep(dueOfEntry(later[0]).atMs);
      break;
    }
  } catch (error) {
    keep(fromMs);
    throw error;
  }
  if (silence !== null) throw silence;
}

/** Appends the expiries below `end` again, if their streams keep records. Rejects with KafkaError and CorruptIndex. */
export async function carryExpiries(home: Home, end: number): Promise<void> {
  const { context, state, target } = home;
  const { log } = home.target.partition;
  let isSilent = false;
  let hasCarried = false;
  for await (const entries of storedPages(state, dueEntriesFrom(0), context.store.clock)) {
    const passed = entries.filter(([, { offset }]) => offset >= log.logStartOffset && offset < end);
    const streams = await streamsOf(home, passed);
    isSilent ||= (await failureOf(askOthers(home, streams))) !== null;
    const steps = streams.map((stream): Step => () => {
      const { expiry, others, own } = stream;
      const isCurrent = isInForce(home, stream);
      if (isCurrent === null) throw new KafkaError(ErrorCode.REQUEST_TIMED_OUT, "an expiry is being changed");
      const isQuiet = isUnchanged(home, stream);
      const mayBeElsewhere = others.values().some(([last]) => last !== null) || (isSilent && "partitions" in expiry);
      const isNeeded = !isQuiet || (own[0]?.offset ?? -1) >= end || mayBeElsewhere || expiry.isOver === true;
      if (!isCurrent || !isNeeded) return [];
      hasCarried = true;
      return [expiry.isOver ? recordOf(stream, {}) : recordOf(stream, renewed(home, stream, !isQuiet))];
    });
    // Unlike other steps, these pass the backlog of a slow disk too, because retention waits only an hour for them.
    await appendSteps(context, target, steps, log.retention.gate.isExhausted ? "client" : "coordinator");
  }
  // Otherwise a power loss could keep the deletion and lose these records.
  if (hasCarried) await log.flush();
}

/** Leaves out the expiries that have been replaced or erased. */
async function streamsOf({ index, state, target }: Home, entries: readonly LatestOfKey[]): Promise<Stream[]> {
  const streams: Stream[] = [];
  for (const [entry, { offset, timestamp }] of entries) {
    const key = new SearchKey(bytesOf(streamOf(dueOfEntry(entry).companion)));
    const latest = await askIndex(() => keysOf(key).map((each) => state.latest(each)));
    const [last = null, renewal = null, location = null, closure = null] = latest.map((each) =>
      each !== null && each.offset >= target.partition.log.logStartOffset ? each : null,
    );
    const record = location?.offset === offset ? await index.fetch(location, ALONE) : null;
    const expiry = record && expiryOf(record.value);
    if (expiry === null || expiry.id !== state.ledger.id) continue;
    const own = [last, renewal, location, closure] as const;
    streams.push({ key, expiry: { setAt: timestamp, ...expiry }, offset, own, others: new Map() });
  }
  return streams;
}

async function failureOf(work: Promise<void>): Promise<KafkaError | null> {
  try {
    await work;
    return null;
  } catch (error) {
    if (error instanceof KafkaError) return error;
    throw error;
  }
}

/** Fills in `others`. */
async function askOthers(home: Home, streams: readonly Stream[]): Promise<void> {
  const whole = streams.filter(({ expiry }) => expiry.partitions !== undefined && !expiry.isOver);
  if (whole.length === 0) return;
  const keys = whole.map(({ key }) => key);
  await forOthers(home, async (other, index) => {
    for (const [at, part] of (await other.partsOf(keys)).entries()) {
      if (endOf(part) > 0) whole[at]!.others.set(index, part);
    }
  });
}

function eraseOthers(home: Home, streams: readonly Stream[]): Promise<void> {
  const over = streams.filter(({ expiry }) => expiry.isOver);
  return forOthers(home, async (other, index) => {
    const ends = over.flatMap(({ expiry, key }) => (expiry.ends?.[index] ? [[key, expiry.ends[index]] as const] : []));
    if (ends.length > 0) await other.erase(ends);
  });
}

async function forOthers(
  { context, target: { name, partition } }: Home,
  work: (other: OtherPartition, index: number) => Promise<void>,
): Promise<void> {
  const topic = context.store.image.topicById(partition.topicId);
  if (topic === undefined) throw new KafkaError(ErrorCode.UNKNOWN_TOPIC_ID, `${name} was deleted`);
  for (const index of topic.partitions.keys()) {
    if (index !== partition.index) await work(new OtherPartition(context, topic, index), index);
  }
}

function dueStep(home: Home, stream: Stream, nowMs: number): Step {
  const { expiry, key, others } = stream;
  return () => {
    // A busy stream must not put off a fixed time.
    const isSame = expiry.after === undefined ? isInForce(home, stream) : isUnchanged(home, stream);
    if (!isSame) return [];
    const next = renewed(home, stream, false);
    if (next.at > nowMs) return [recordOf(stream, next)];
    if (others.size === 0) return [erasureRecord({ id: expiry.id, key: key.binary })];
    const { index, log } = home.target.partition;
    return [recordOf(stream, { ends: { ...next.ends, [index]: log.logEndOffset }, isOver: true })];
  };
}

/** After the other partitions. */
function lastStep(home: Home, stream: Stream): Step {
  const { expiry, key, offset, own } = stream;
  const { id } = expiry;
  const before = expiry.ends?.[home.target.partition.index] ?? offset;
  return () => {
    if (!isInForce(home, stream)) return [];
    const isLast = isUnchanged(home, stream) && (own[0]?.offset ?? -1) < before;
    if (isLast) return [erasureRecord({ id, key: key.binary })];
    return [erasureRecord({ id, key: key.binary, before }), companionRecord(key.bytes, EXPIRY, { id })];
  };
}

/** Null while that is not known. */
function isInForce({ index }: Home, { key, offset }: Stream): boolean | null {
  return holds(index, [new SearchKey(bytesOf(companionKey(key.binary, EXPIRY))), offset]);
}

function isUnchanged({ index }: Home, { key, own }: Stream): boolean {
  return keysOf(key).every((each, at) => holds(index, [each, own[at]?.offset]));
}

function recordOf({ expiry, key }: Stream, changes: Partial<Expiry>): RecordInput {
  return companionRecord(key.bytes, EXPIRY, { ...expiry, ...changes });
}

/** Counts the writes since the expiry's record. */
function renewed({ context }: Home, stream: Stream, isBeingWritten: boolean): Pick<Stream["expiry"], "at" | "ends"> {
  const { expiry, offset, others, own } = stream;
  const ends = { ...expiry.ends, ...Object.fromEntries(others.entries().map(([index, part]) => [index, endOf(part)])) };
  const { after, at } = expiry;
  const seen = others.size > 0 ? { ends } : {};
  if (after === undefined) return { at, ...seen };
  const sinceMs = at - renewalMsOf(after);
  const clockMs = context.store.environment.expiry.scheduleMs();
  const endAfter = (write: KeyVersion | null, from: number, ms: number, next: KeyVersion | null): number => {
    if (write === null || write.offset < from) return at;
    // The writer chooses the timestamp. All that is certain is that it wrote before now, and before a later expiry.
    const plausible = [write, ...(next !== null && next.offset > write.offset ? [next] : [])].find(
      ({ timestamp }) => timestamp >= sinceMs - CLOCK_SLACK_MS && timestamp <= clockMs,
    );
    return Math.max(at, (plausible?.timestamp ?? clockMs) + ms);
  };
  const endIn = ([last, renewal, next]: StreamPart, from: number): number =>
    Math.max(endAfter(last, from, after, next), endAfter(renewal, from, renewalMsOf(after), next));
  const elsewhere = others.entries().map(([index, part]) => endIn(part, expiry.ends?.[index] ?? 0));
  return {
    at: Math.max(endIn(own, offset), isBeingWritten ? clockMs + renewalMsOf(after) : at, ...elsewhere),
    ...seen,
  };
}
