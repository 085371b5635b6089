/** An embedded reader whose log is compacted while it reads. */
import { expect, test } from "bun:test";
import { LogReader } from "../../../engine/database/reader/log_reader.ts";
import type { LeaderEpoch } from "../../../engine/core/model/offsets.ts";
import { Partition } from "../../../engine/storage/partition/partition.ts";
import { clean } from "../../support/clean_harness.ts";
import { appended, codecs, makeBatch, openLog } from "../../support/log_harness.ts";

const utf8 = new TextEncoder();

function compacted() {
  const config = { cleanupPolicy: ["compact" as const], segmentBytes: 700, flushMode: "os" as const, fileDeleteDelayMs: 0 };
  const opened = openLog({ config });
  const { clock, environment, log } = opened;
  const put = (keys: readonly string[]): void => {
    for (const key of keys) {
      appended(log, makeBatch([{ key: utf8.encode(key), value: utf8.encode("value") }]));
      clock.endTick();
    }
  };
  const source = new Partition(log, 0 as LeaderEpoch);
  const closed = new AbortController().signal;
  const copy = (bytes: Uint8Array, start: number, end: number): Uint8Array => bytes.slice(start, end);
  const reader = new LogReader({ source, clock, codecs, copy, closed, requireOpen: () => {} });
  return { ...opened, put, reader, compact: () => clean(log, environment) };
}

/** Last offsets of the batches; `onBatch` is waited for after each. */
async function readAll({ clock, reader }: ReturnType<typeof compacted>, onBatch = async (_count: number) => {}) {
  const ticking = setInterval(() => clock.endTick(), 1);
  const offsets: number[] = [];
  try {
    for await (const { lastOffset } of reader.batches({ maxBytes: 100 }, false)) {
      offsets.push(lastOffset);
      await onBatch(offsets.length);
    }
  } finally {
    clearInterval(ticking);
  }
  return offsets;
}

test("ends where it was to end when nothing is left before that", async () => {
  const opened = compacted();
  opened.put(Array<string>(10).fill("same"));
  const offsets = await readAll(opened, async (count) => {
    if (count !== 3) return;
    opened.put(Array<string>(30).fill("same"));
    await opened.compact();
  });
  expect(offsets).toEqual([0, 1, 2]);
});

test("goes on in the new file when one is replaced that it was waiting for", async () => {
  const opened = compacted();
  const keys = Array.from({ length: 30 }, (_, index) => `key ${index}`);
  opened.put([...keys, ...keys.slice(0, 15), ...keys.slice(0, 15)]);
  const { file } = opened.log.sealedSegments[0]!;
  // The disk takes its time for the first range, and a cleaning ends meanwhile.
  let isCold = true;
  const CACHED_BYTES = 64; // a header, and none of the records
  const [readCached, readLater] = [file.readCached.bind(file), file.readLater.bind(file)];
  file.readCached = (target, at, length, position) =>
    readCached(target, at, isCold ? Math.min(length, CACHED_BYTES) : length, position);
  file.readLater = async (position, length, use) => {
    isCold = false;
    await opened.compact();
    opened.clock.advance(1);
    return readLater(position, length, use);
  };
  const offsets = await readAll(opened);
  expect(isCold).toBe(false);
  expect(offsets.slice(0, 15)).toEqual(Array.from({ length: 15 }, (_, index) => 15 + index));
  expect(offsets.at(-1)).toBe(59);
});
