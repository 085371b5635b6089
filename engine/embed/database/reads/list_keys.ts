/** `Topic.keys`: merges the key indexes of the partitions. */
import { partitionPoint } from "../../../core/base/partition_point.ts";
import { UsageError } from "../../../core/model/errors.ts";
import { Turn } from "../../../io/async/turn.ts";
import { requireKnown, requireSignal } from "../../options.ts";
import type { OptionTable } from "../../options.ts";
import type { KeysOptions } from "../api.ts";
import { requireCount, requireFlag } from "../arguments.ts";
import { binaryOf, bytesOf } from "../keys/index_part.ts";
import type { BinaryKey, KeyRange } from "../keys/index_part.ts";
import type { OpenPartition } from "../open_partition.ts";
import { decodeText, encodeText } from "../record_format.ts";
import type { TopicPartitions } from "../topic_partitions.ts";
import { stableEnds } from "./plan_ranges.ts";

const OPTIONS: OptionTable<KeysOptions> = {
  prefix: null,
  after: null,
  before: null,
  reverse: null,
  limit: null,
  partition: null,
  signal: null,
};
const FIRST_PAGE_KEYS = 16;
const PAGE_KEYS_MAX = 512;
const NON_ASCII = /[\x80-\xff]/;

interface Cursor {
  readonly target: OpenPartition;
  readonly endOffset: number;
  /** The next key comes last. */
  keys: BinaryKey[];
  rest: KeyRange | null;
  pageKeys: number;
}

export async function* listKeys(topic: TopicPartitions, options: KeysOptions): AsyncGenerator<string, void, undefined> {
  const range = rangeOf(options);
  const { limit = Infinity, partition, signal } = options;
  const requireWanted = (): void => {
    topic.session.requireOpen();
    if (signal?.aborted === true) throw signal.reason;
  };
  requireWanted();
  const targets = partition === undefined ? topic.all : [topic.at(partition)];
  const ends = await stableEnds(topic, targets, signal);
  const turn = new Turn(topic.session.engine.machine.clock);
  /** The cursor whose key is next comes last. */
  const queue: Cursor[] = [];
  const moved = targets.map((target, at): Cursor => ({
    target,
    endOffset: ends[at]!,
    keys: [],
    rest: range,
    pageKeys: FIRST_PAGE_KEYS,
  }));
  for (let left = limit; left > 0; left--) {
    for (let cursor = moved.pop(); cursor !== undefined; cursor = moved.pop()) {
      for (requireWanted(); cursor.keys.length === 0 && cursor.rest !== null; requireWanted())
        await readPage(cursor, turn);
      const next = cursor.keys.at(-1);
      if (next === undefined) continue;
      queue.splice(
        partitionPoint(queue.length, (at) => queue[at]!.keys.at(-1)! > next !== range.isReverse),
        0,
        cursor,
      );
    }
    const key = queue.at(-1)?.keys.at(-1);
    if (key === undefined) return;
    // The `partition` option of an append can put a key into several partitions.
    while (queue.at(-1)?.keys.at(-1) === key) moved.push(queue.pop()!);
    for (const { keys } of moved) keys.pop();
    yield textOfKey(key, topic.name);
  }
}

async function readPage(cursor: Cursor, turn: Turn): Promise<void> {
  const page = await cursor.target.withIndex((index) => index.keys(cursor.rest!, cursor.pageKeys, cursor.endOffset));
  cursor.keys = page.keys.reverse();
  cursor.rest = page.rest;
  cursor.pageKeys = Math.min(PAGE_KEYS_MAX, 2 * cursor.pageKeys);
  if (turn.isOver) await turn.next();
}

function rangeOf(options: KeysOptions): KeyRange {
  requireKnown(options, OPTIONS);
  requireCount("limit", options.limit);
  requireFlag("reverse", options.reverse);
  requireSignal(options.signal);
  const [prefix = "", after, before] = (["prefix", "after", "before"] as const).map((name) =>
    options[name] === undefined ? undefined : binaryOf(encodeText(name, options[name])),
  );
  // UTF-8 never uses the byte 0xff, so the last byte of a prefix has a successor.
  const end =
    prefix === "" ? null : prefix.slice(0, -1) + String.fromCharCode(prefix.charCodeAt(prefix.length - 1) + 1);
  return {
    from: after !== undefined && after >= prefix ? `${after}\0` : prefix,
    to: before !== undefined && (end === null || before < end) ? before : end,
    isReverse: options.reverse === true,
  };
}

function textOfKey(key: BinaryKey, topic: string): string {
  try {
    return NON_ASCII.test(key) ? decodeText(bytesOf(key)) : key;
  } catch (cause) {
    throw new UsageError(`a key of topic ${topic} is not UTF-8 text: read it with openLog`, { cause });
  }
}
