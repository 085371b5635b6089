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
      const skipsTo = hasMore || isWoken || stop.isRequested ? [] : await waitForRecords(ranges, stop);
      isWoken = false;
      if (session.isClosed || (stop.isRequested && !hasMore)) return;
      const { all } = topic;
      for (const { target } of ranges) target.refresh();
      for (const target of followsNewPartitions ? all.slice(ranges.length) : []) {
        ranges.push({ ...ranges[0]!, target, reader: session.readerOf(target), from: 0, to: 0 });
        if (ranges[0]!.key === null) cancels.push(target.partition.wait({ onProgress }));
      }
      ranges = ranges.map((range, at) => ({
        ...range,
        from: Math.max(range.from, range.to, skipsTo[at] ?? 0),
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

/** The follower of a key sleeps through other appends. Resolves to the offsets below which it has missed nothing. */
async function waitForRecords(ranges: readonly Range[], stop: FollowStop): Promise<number[]> {
  const { promise, resolve } = Promise.withResolvers<number[]>();
  // A large batch can be stable already when the index sees its key.
  const wake = (hit = -1, offset = Infinity): void => {
    const passed = ranges.map(({ target }, at) => (watches[at] ? target.partition.lastStableOffset : 0));
    resolve(passed.map((end, at) => (at === hit ? Math.min(offset, end) : end)));
  };
  const watches: (Cancel | null | undefined)[] = ranges.map(
    ({ key, target, to }, at) => key && target.index?.watch(key, to, (offset) => wake(at, offset)),
  );
  const onProgress = (): void => wake();
  const waits = ranges.map(({ key, target }, at) => key && (watches[at] ?? target.partition.wait({ onProgress })));
  const cancels = [keepProcessAlive(), ...waits];
  stop.wake = onProgress;
  try {
    return await promise;
  } finally {
    for (const cancel of cancels) cancel?.();
  }
}
