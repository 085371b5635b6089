/** The cleaner converts messages of formats 0 and 1 to batches of format 2, as Kafka does. */
import { expect, test } from "bun:test";
import { INT64_MAX } from "../../../../engine/core/base/int64.ts";
import { Codec } from "../../../../engine/core/model/compression.ts";
import * as batch from "../../../../engine/core/model/record_batch.ts";
import { clean, readSeen } from "../../../support/clean_harness.ts";
import {
  LOG_DIR,
  NOW,
  appended,
  makeBatch,
  openLog,
  readBatches,
  readBytes,
  simulatedDisk,
} from "../../../support/log_harness.ts";
import type { OldRecord } from "../../../support/legacy_messages.ts";
import { oldLog } from "../../../support/old_log.ts";

const CONFIG = {
  cleanupPolicy: ["compact" as const],
  flushMode: "os" as const,
  messageTimestampAfterMaxMs: INT64_MAX,
  deleteRetentionMs: 100,
  indexIntervalBytes: 200,
  segmentBytes: 2_000,
};

const seenOf = ({ key = null, offset, timestamp = -1, value }: OldRecord) => ({ offset, timestamp, key, value });

test("each message becomes a batch with its codec; what is superseded goes, delete markers in their time", async () => {
  const old = oldLog();
  const disk = simulatedDisk();
  for (const [base, bytes] of old.segments) disk.install(`${LOG_DIR}/${String(base).padStart(20, "0")}.log`, bytes);
  const opened = openLog({ disk, config: CONFIG });
  const { clock, environment, log } = opened;
  appended(log, makeBatch([{ key: Buffer.from("key 0"), value: Buffer.from("newest") }]));
  await log.roll();
  clock.endTick();
  await log.flush();
  const newest = { offset: old.endOffset, timestamp: NOW as number, key: "key 0", value: "newest" };
  const all = [...old.records.map(seenOf), newest];
  const lastOf = new Map(all.map(({ key, offset }) => [key, offset]));
  const kept = all.filter(({ key, offset }) => key !== null && lastOf.get(key) === offset);
  const result = await clean(log, environment);
  expect(result.recordsRead).toBe(all.length);
  expect(readSeen(log)).toEqual(kept);
  const bytes = readBytes(log, 0, log.stableOffset);
  for (let at = 0; at < bytes.length; at += batch.batchBytesOf(bytes, at)) expect(batch.magicOf(bytes, at)).toBe(2);
  expect(log.logEndOffset as number).toBe(all.length);
  // Everything is in format 2 now, so the cleaner changes nothing more until the tombstones expire.
  await clean(log, environment);
  expect(Buffer.compare(readBytes(log, 0, log.stableOffset), bytes)).toBe(0);
  clock.advance(1000);
  await clean(log, environment);
  expect(readSeen(log)).toEqual(kept.filter(({ value }) => value !== null));
});

test("a log without anything to drop still leaves the old formats, with the codecs of its messages", async () => {
  const old = oldLog();
  const disk = simulatedDisk();
  const [base, bytes] = [...old.segments][1]!;
  disk.install(`${LOG_DIR}/${String(base).padStart(20, "0")}.log`, bytes);
  const { clock, environment, log } = openLog({ disk, config: { ...CONFIG, segmentBytes: 1 << 20 } });
  appended(log, makeBatch([{ key: Buffer.from("z"), value: null }]));
  await log.roll();
  clock.endTick();
  await log.flush();
  await clean(log, environment);
  const codecs = new Set(readBatches(log).map((each) => batch.attributesOf(each.bytes, 0) & batch.CODEC_MASK));
  expect([...codecs].sort()).toEqual([Codec.none, Codec.snappy, Codec.lz4]); // all keys in gzip came again
});
