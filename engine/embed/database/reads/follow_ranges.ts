import { KeyPrefix } from "../../../database/keys/index_part.ts";
import type { FollowStop } from "../../../database/reader/follow_stop.ts";
import { keepProcessAlive } from "../../../io/keep_alive.ts";
import type { Chunks, Range, Target } from "../backend.ts";
import { CloseWatch } from "../streams/close_watch.ts";
import { VIEW_AGE_MS_MAX } from "../streams/erased_view.ts";
import type { TopicPartitions } from "../topic_partitions.ts";
import { readRanges } from "./read_ranges.ts";

/** Tells the consumer that the next chunk may take a while. */
const CAUGHT_UP = { partition: -1, records: [] };

/**
 * Reads the ranges, and then whatever is committed after them, until `signal` is aborted or the database closes.
 * The follower of a key also ends with its stream.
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
  const cancels = [topic.stored.onChange(onProgress), session.onClose(onProgress)];
  signal?.addEventListener("abort", onProgress);
  const { clock } = session.backend.machine;
  const { key } = first[0]!;
  const closing = key === null || key instanceof KeyPrefix ? null : new CloseWatch(key);
  try {
    for (let ranges = [...first], isLast = false; !session.isClosed && signal?.aborted !== true;) {
      const startMs = clock.monotonicMs();
      const unread = ranges.filter(({ from, to }) => from < to);
      if (unread.length > 0) yield* readRanges(unread, false);
      yield CAUGHT_UP;
      if (isLast) return;
      isLast = (await closing?.isClosed(ranges, signal)) === true;
      // The close may lie beyond the ranges, with records before it.
      if (isLast) await topic.stored.stableEnds(targetsOf(ranges), ranges[0]!.stop, true);
      const isLive = clock.monotonicMs() - startMs < VIEW_AGE_MS_MAX;
      const hasMore = ranges.some((range) => range.target.stableOffset > nextOf(range));
      const isDue = (hasMore && ranges[0]!.key === null) || isWoken || isLast || stop.isRequested;
      const skipsTo = isDue ? [] : await waitForRecords(ranges, closing, stop);
      isWoken = false;
      if (session.isClosed || (stop.isRequested && !hasMore)) return;
      const { all } = topic;
      for (const { target } of ranges) target.refresh();
      for (const target of followsNewPartitions ? all.slice(ranges.length) : []) {
        ranges.push({ ...ranges[0]!, target, from: 0, to: 0 });
      }
      ranges = ranges.map((range, at) => ({
        ...range,
        from: Math.max(nextOf(range), skipsTo[at] ?? 0),
        to: range.target.stableOffset,
        isLive,
      }));
    }
  } catch (error) {
    if (!session.isClosed) throw error;
  } finally {
    for (const cancel of cancels) cancel();
    signal?.removeEventListener("abort", onProgress);
  }
}

function targetsOf(ranges: readonly Range[]): Target[] {
  return ranges.map(({ target }) => target);
}

function nextOf({ from, to }: Range): number {
  return Math.max(from, to);
}

/** The follower of a key sleeps through other appends. Resolves to the offsets below which it has missed nothing. */
async function waitForRecords(
  ranges: readonly Range[],
  closing: CloseWatch | null,
  stop: FollowStop,
): Promise<number[]> {
  const { promise, reject, resolve } = Promise.withResolvers<void>();
  const wake = (failure?: unknown): void => (failure === undefined ? resolve() : reject(failure));
  const watches = ranges.map((range) => range.target.watch(range.key, nextOf(range), wake));
  const ofState = ranges.flatMap(({ target }) => closing?.watch(target, wake) ?? []);
  const mayEnd = keepProcessAlive();
  stop.wake = resolve;
  try {
    await promise;
    return watches.map(({ quietTo }) => quietTo);
  } finally {
    mayEnd();
    for (const { cancel } of [...watches, ...ofState]) cancel();
  }
}
