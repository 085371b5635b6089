import { keepProcessAlive } from "../../../io/keep_alive.ts";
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
): Chunks {
  const { session } = topic;
  const { store } = session.engine;
  let wake = (): void => {};
  let isWoken = false;
  const onProgress = (): void => {
    isWoken = true;
    wake();
  };
  const cancels = [store.onImage(onProgress), session.onClose(onProgress)];
  for (const { target } of first) cancels.push(target.partition.wait({ onProgress }));
  signal?.addEventListener("abort", onProgress);
  try {
    for (let ranges = [...first]; !session.isClosed && signal?.aborted !== true;) {
      const unread = ranges.filter(({ from, to }) => from < to);
      if (unread.length > 0) yield* readRanges(unread, false);
      yield CAUGHT_UP;
      const hasMore = ranges.some(({ from, target, to }) => target.partition.lastStableOffset > Math.max(from, to));
      if (!hasMore && !isWoken) await new Promise<void>((resolve) => (wake = resolve)).finally(keepProcessAlive());
      isWoken = false;
      if (session.isClosed) return;
      const { all } = topic;
      for (const target of followsNewPartitions ? all.slice(ranges.length) : []) {
        ranges.push({ ...ranges[0]!, target, reader: session.readerOf(target), from: 0, to: 0 });
        cancels.push(target.partition.wait({ onProgress }));
      }
      ranges = ranges.map((range) => ({
        ...range,
        from: Math.max(range.from, range.to),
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
