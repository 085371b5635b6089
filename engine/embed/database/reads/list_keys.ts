/** `Topic.keys` and `Topic.entries`. */
import { UsageError } from "../../../core/model/errors.ts";
import { newestOf } from "../../../database/key_lookup.ts";
import { SearchKey, binaryOfText, bytesOf, prefixEnd } from "../../../database/keys/index_part.ts";
import type { BinaryKey, KeyRange } from "../../../database/keys/index_part.ts";
import { requireKnown, requireSignal } from "../../../database/options.ts";
import type { OptionTable } from "../../../database/options.ts";
import { RecordIterator } from "../../../database/reader/record_iterator.ts";
import type { RecordSource } from "../../../database/reader/record_iterator.ts";
import type { FetchedRecord } from "../../../database/records.ts";
import { Turn } from "../../../io/async/turn.ts";
import { untilAborted } from "../../../io/async/wait.ts";
import type { Soon } from "../../../io/disk.ts";
import type { KeysOptions, TopicRecord } from "../api.ts";
import { requireCount, requireFlag } from "../arguments.ts";
import type { Target } from "../backend.ts";
import { decodeRecord, decodeText, encodeText } from "../record_format.ts";
import type { AnyCodec } from "../record_format.ts";
import { holdersOf } from "../topic_partitions.ts";
import type { TopicPartitions } from "../topic_partitions.ts";
import { KeyMerge } from "./key_merge.ts";
import type { FoundKey } from "./key_merge.ts";

const OPTIONS: OptionTable<KeysOptions> = {
  prefix: null,
  after: null,
  before: null,
  reverse: null,
  limit: null,
  partition: null,
  signal: null,
};
const NON_ASCII = /[\x80-\xff]/;

type Listing<Item> = AsyncGenerator<Item, void, undefined>;

export function listKeys(topic: TopicPartitions, options: KeysOptions): Listing<string> {
  return new RecordIterator(sourcesOf(topic, options, false, ({ entry }) => textOfKey(entry[0], topic.name)));
}

export function listEntries(
  topic: TopicPartitions,
  codec: AnyCodec,
  options: KeysOptions,
): Listing<TopicRecord<unknown>> {
  const wantsText = codec.parse !== undefined;
  const decode = ({ entry, target }: FoundKey, record: FetchedRecord | null): TopicRecord<unknown> | null =>
    record && decodeRecord(topic.name, target.index, record, codec, textOfKey(entry[0], topic.name));
  const entryOf = (found: FoundKey): Soon<TopicRecord<unknown> | null> => {
    const record = found.target.recordOf(found.entry, wantsText, found.upcoming);
    return record instanceof Promise ? record.then(decode.bind(null, found)) : decode(found, record);
  };
  return new RecordIterator(sourcesOf(topic, options, true, entryOf));
}

/** Each source ends where the listing has to wait. `itemOf` returns null for a key that no longer exists. */
async function* sourcesOf<Item>(
  topic: TopicPartitions,
  options: KeysOptions,
  withRecords: boolean,
  itemOf: (found: FoundKey) => Soon<Item | null>,
): Listing<RecordSource<Item>> {
  const range = rangeOf(options);
  const { limit = Infinity, partition, signal } = options;
  const { session } = topic;
  const requireWanted = (): void => {
    session.requireOpen();
    if (signal?.aborted === true) throw signal.reason;
  };
  requireWanted();
  const awaited = <Result>(work: Promise<Result>): Promise<Result> => untilAborted(work, signal).catch(session.rethrow);
  topic.stored.refresh();
  const { ends, targets } = await awaited(topic.withEnds(partition === undefined ? null : topic.at(partition), signal));
  const merge = new KeyMerge({ targets, ends, range, limit, withRecords, stop: signal });
  const erased = new Map(targets.map((target) => [target, target.erased.current]));
  const turn = new Turn(session.backend.machine.clock);
  let left: number = limit;
  let upcoming: Soon<Item | null> = null;
  const next = (): Item | null => {
    if (left === 0 || upcoming instanceof Promise) return null;
    requireWanted();
    while (upcoming === null) {
      const found = merge.next();
      if (found === null) return null;
      if (erased.get(found.target)!.hidesBinary(found.entry[0], found.entry[1].offset)) continue;
      const isInPlace = targets.length === 1 || (!found.isShared && found.target === routeOf(topic, found));
      upcoming = isInPlace ? itemOf(found) : newestAnywhere(topic, found).then((newest) => newest && itemOf(newest));
    }
    if (upcoming instanceof Promise) return null;
    const item = upcoming;
    upcoming = null;
    left--;
    return item;
  };
  const waits = (): boolean => left > 0 && (upcoming !== null || merge.needsPage);
  while (waits()) {
    if (upcoming !== null) upcoming = await awaited(Promise.resolve(upcoming));
    else {
      requireWanted();
      await awaited(merge.readPage(turn));
    }
    yield { next };
  }
}

function routeOf(topic: TopicPartitions, { entry }: FoundKey): Target {
  return topic.ofKey(bytesOf(entry[0]), undefined);
}

/** Null if the key was deleted in another partition. */
async function newestAnywhere(topic: TopicPartitions, found: FoundKey): Promise<FoundKey | null> {
  const [key] = found.entry;
  const holders = await holdersOf(new SearchKey(bytesOf(key)), topic.stored, true);
  const routed = routeOf(topic, found);
  const candidates = holders.filter(({ location, target }) => !location.isTombstone || target === routed);
  const newest = newestOf(candidates, routed);
  if (newest === null || newest.location.isTombstone) return null;
  return { target: newest.target, entry: [key, newest.location], upcoming: [] };
}

function rangeOf(options: KeysOptions): KeyRange {
  requireKnown(options, OPTIONS);
  requireCount("limit", options.limit);
  requireFlag("reverse", options.reverse);
  requireSignal(options.signal);
  const prefix = boundOf("prefix", options.prefix) ?? "";
  const after = boundOf("after", options.after);
  const before = boundOf("before", options.before);
  const end = prefixEnd(prefix);
  return {
    from: after !== undefined && after >= prefix ? `${after}\0` : prefix,
    to: before !== undefined && (end === null || before < end) ? before : end,
    isReverse: options.reverse === true,
  };
}

function boundOf(name: string, text: string | undefined): BinaryKey | undefined {
  return text === undefined ? undefined : binaryOfText(text, encodeText(name, text));
}

function textOfKey(key: BinaryKey, topic: string): string {
  try {
    return NON_ASCII.test(key) ? decodeText(bytesOf(key)) : key;
  } catch (cause) {
    throw new UsageError(`a key of topic ${topic} is not UTF-8 text: read it with openLog`, { cause });
  }
}
