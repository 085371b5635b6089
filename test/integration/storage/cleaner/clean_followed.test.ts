/** Readers without a lock, as another process is one, while segments are replaced under their eyes. */
import { expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { isOutOfRange } from "../../../../engine/storage/segment/read_plan.ts";
import { ReadOnlyLog } from "../../../../engine/storage/log/read_only_log.ts";
import { batchesIn, recordsOfBatch } from "../../../../engine/core/model/batch_run.ts";
import { lastOffsetOf } from "../../../../engine/core/model/record_batch.ts";
import { clean } from "../../../support/clean_harness.ts";
import {
  DATA_DIR,
  TOPIC_ID,
  appended,
  codecs,
  doNotVerify,
  makeBatch,
  microtasks,
  nodeDisk,
  openLog,
} from "../../../support/log_harness.ts";

const utf8 = new TextEncoder();

/** All that is read from the start, in small pieces: the newest value of each key. */
function follow(reader: ReadOnlyLog): Record<string, string> {
  const newest: Record<string, string> = {};
  for (let next = reader.logStartOffset; next < reader.logEndOffset; ) {
    const plan = reader.planRead(next, 300, true);
    if (isOutOfRange(plan)) throw new Error(`${next} is out of range`);
    for (const { file, length, position } of plan.ranges) {
      const bytes = new Uint8Array(length);
      expect(file.read(bytes, 0, length, position)).toBe(length);
      for (const span of batchesIn(bytes, 0, length)) {
        for (const { key, value } of recordsOfBatch(bytes, span, next, codecs)) {
          newest[String(Buffer.from(key!))] = String(Buffer.from(value!));
        }
        next = (lastOffsetOf(bytes, span.start) + 1) as typeof next;
      }
    }
  }
  return newest;
}

test("a reader beside the writer misses nothing, at whatever step it looks", async () => {
  const { clock, disk, environment, log } = openLog({
    config: { cleanupPolicy: ["compact"], segmentBytes: 700, fileDeleteDelayMs: 0, flushMode: "commit" },
  });
  const options = { disk, codecs, dir: DATA_DIR, topic: "t", partition: 0, topicId: TOPIC_ID };
  const expected: Record<string, string> = {};
  for (let index = 0; index < 40; index++) {
    const key = index % 8 === 7 ? `once ${index}` : `k${index % 3}`;
    expected[key] = `${index}`;
    const bytes = makeBatch([{ key: utf8.encode(key), value: utf8.encode(`${index}`) }]);
    const { settled } = appended(log, bytes);
    clock.endTick();
    await settled;
  }
  const early = new ReadOnlyLog(options);
  expect(follow(early)).toEqual(expected);
  let isDone = false;
  let looks = 0;
  disk.holdSyncs = true;
  const cleaning = clean(log, environment).then(() => (isDone = true));
  while (!isDone) {
    await microtasks();
    looks++;
    expect(follow(early)).toEqual(expected);
    const late = new ReadOnlyLog(options);
    expect(follow(late)).toEqual(expected);
    late.close();
    clock.advance(1); // what was replaced is removed at once
    early.refresh();
    disk.releaseSyncs(1);
  }
  await cleaning;
  expect(looks).toBeGreaterThan(10);
  expect(follow(early)).toEqual(expected);
  early.close();
  doNotVerify();
});

test("a reader of real files, whose descriptors outlive them, misses nothing after a cleaning either", async () => {
  const root = mkdtempSync(join(tmpdir(), "millrace-followed-"));
  const { clock, environment, log } = openLog({
    disk: nodeDisk(),
    dir: join(root, "t-0"),
    config: { cleanupPolicy: ["compact"], segmentBytes: 700, fileDeleteDelayMs: 0, flushMode: "os" },
  });
  const expected: Record<string, string> = {};
  for (let index = 0; index < 40; index++) {
    const key = index % 8 === 7 ? `once ${index}` : `k${index % 3}`;
    expected[key] = `${index}`;
    appended(log, makeBatch([{ key: utf8.encode(key), value: utf8.encode(`${index}`) }]));
    clock.endTick();
  }
  const reader = new ReadOnlyLog({ disk: nodeDisk(), codecs, dir: root, topic: "t", partition: 0, topicId: TOPIC_ID });
  expect(follow(reader)).toEqual(expected);
  const before = log.segments.length;
  for (let round = 0; round < 2; round++) {
    let isDone = false;
    const cleaning = clean(log, environment).finally(() => (isDone = true));
    while (!isDone) {
      clock.endTick();
      clock.advance(1);
      await new Promise((resolve) => setImmediate(resolve));
    }
    await cleaning;
  }
  expect(log.segments.length).toBeLessThan(before);
  reader.refresh();
  expect(follow(reader)).toEqual(expected);
  rmSync(root, { recursive: true });
});
