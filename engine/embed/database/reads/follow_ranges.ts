import type { Cancel } from "../../../io/clock.ts";
import { keepProcessAlive } from "../../../io/keep_alive.ts";
import type { FollowStop } from "../../follow_stop.ts";
import type { TopicPartitions } from "../topic_partitions.ts";
import type { Chunks, Range } from "./range.ts";
import { readRanges } from "./read_ranges.ts";

/** Tells the consumer that the next chunk may take a while. */
const CAUGHT_UP = { partition: -1, records: [] };

/**
 * Reads the ranges, and then whatever is committed after them, until `signal` is aborted or the database closes.
 * With `followsNewPartitions` it includes partitions that are added to the topic.
 */
export async function* followRanges(
  topic: TopicPartitions,
  first: readonly Range[],
  followsNewPartitions: boolean,
  signal: AbortSignal | undefined,
  stop: FollowStop,
): Chunks {
  const { session } = topic;
  let isWoken = false;
  const onProgress = (): void => {
    isWoken = true;
    stop.wake();
  };
  const cancels = [session.engine.onImage(onProgress), session.onClose(onProgress)];
  for (const { key, target } of first) if (key === null) cancels.push(target.partition.wait({ onProgress }));
  signal?.addEventListener("abort", onProgress);
  try {
    for (let ranges = [...first]; !session.isClosed && signal?.aborted !== true;) {
      const unread = ranges.filter(({ from, to }) => from < to);
      if (unread.length > 0) yield* readRanges(unread, false);
      yield CAUGHT_UP;
      const hasMore = ranges.some(({ from, target, to }) => target.partition.lastStableOffset > Math.max(from, to));
      const skipsTo = hasMore || isWoken || stop.isRequested ? 0 : await waitForRecords(ranges[0]!, stop);
      isWoken = false;
      if (session.isClosed || (stop.isRequested && !hasMore)) return;
      const { all } = topic;
      for (const { target } of ranges) target.refresh();
      for (const target of followsNewPartitions ? all.slice(ranges.length) : []) {
        ranges.push({ ...ranges[0]!, target, reader: session.readerOf(target), from: 0, to: 0 });
        cancels.push(target.partition.wait({ onProgress }));
      }
      ranges = ranges.map((range) => ({
        ...range,
        from: Math.max(range.from, range.to, skipsTo),
        to: range.target.partition.lastStableOffset,
      }));
    }
  } catch (error) {
    if (!session.isClosed) throw error;
  } finally {
    for (const cancel of cancels) cancel();
    signal?.removeEventListener("abort", onProgress);
  }
}

/** The follower of a key sleeps through other appends. Resolves to an offset below which it has missed nothing. */
async function waitForRecords({ key, target, to }: Range, stop: FollowStop): Promise<number> {
  const { promise, resolve } = Promise.withResolvers<number>();
  // A large batch can be stable already when the index sees its key.
  const wake = (offset = Infinity): void => resolve(watch ? Math.min(offset, target.partition.lastStableOffset) : 0);
  const watch: Cancel | null | undefined = key && target.index?.watch(key, to, wake);
  const cancels = [keepProcessAlive(), key && (watch ?? target.partition.wait({ onProgress: wake }))];
  stop.wake = wake;
  try {
    return await promise;
  } finally {
    for (const cancel of cancels) cancel?.();
  }
}
