/** Segments of message formats 0 and 1: opened, recovered, read and searched like any other. */
import { describe, expect, test } from "bun:test";
import { oldLog } from "../../../support/old_log.ts";
import type { OldLog } from "../../../support/old_log.ts";
import type { SimulatedDisk } from "../../../support/simulated/disk_simulated.ts";
import type { Offset, TimestampMs } from "../../../../engine/core/model/offsets.ts";
import { UNPACKED_BYTES_MAX, batchesIn, recordsOfBatch } from "../../../../engine/core/model/batch_run.ts";
import { upgradedRun } from "../../../../engine/io/codecs/legacy_upgrade.ts";
import type { Log } from "../../../../engine/storage/log/log.ts";
import {
  LOG_DIR,
  NOW,
  appended,
  codecs,
  crc32c,
  makeBatch,
  openLog,
  readBytes,
  simulatedDisk,
  verifyAfterEach,
} from "../../../support/log_harness.ts";

verifyAfterEach();

const name = (base: number, ending: string) => `${LOG_DIR}/${String(base).padStart(20, "0")}.${ending}`;
const offset = (value: number) => value as Offset;

function installed({ segments }: OldLog): SimulatedDisk {
  const disk = simulatedDisk();
  for (const [base, bytes] of segments) disk.install(name(base, "log"), bytes);
  return disk;
}

const dense = { indexIntervalBytes: 100, retentionMs: -1 };

/** Returns the records that a consumer receives when it fetches from offset `from`. */
async function recordsFrom(log: Log, from: number, maxBytes = 1e9) {
  const bytes = readBytes(log, from, log.stableOffset, maxBytes);
  const { bytes: run } = await upgradedRun(bytes, { codecs, crc32c, unpackedBytesMax: UNPACKED_BYTES_MAX });
  const text = (field: Uint8Array | null) => (field === null ? null : Buffer.from(field).toString());
  return [...batchesIn(run, 0, run.length)].flatMap((span) =>
    [...recordsOfBatch(run, span, offset(from), codecs)].map(({ key, offset: at, timestamp, value }) => ({
      offset: at as number,
      timestamp: timestamp as number,
      key: text(key),
      value: text(value),
    })),
  );
}

describe("a log that began before format 2", () => {
  test("is recovered whole, with its indexes, and read from every offset", async () => {
    const old = oldLog();
    const { log } = openLog({ disk: installed(old), config: dense });
    expect(log.recovery).toMatchObject({ truncatedBytes: 0, deletedSegments: 0 });
    expect(log.logEndOffset as number).toBe(old.endOffset);
    for (let from = 0; from < old.endOffset; from++) {
      const found = await recordsFrom(log, from);
      expect(found).toEqual(old.records.slice(from) as typeof found);
      expect((await recordsFrom(log, from, 1))[0]).toEqual(found[0]!);
    }
    // Epochs begin with the first batch that has one.
    const first = old.records.length - 16;
    expect(log.epochs.entries).toEqual([{ epoch: 4 as never, startOffset: offset(first) }]);
  });

  test("goes on after a clean stop without a scan, also where an old segment is the last", async () => {
    const whole = oldLog();
    for (const count of [1, 2, 3, 4, 5]) {
      const segments = new Map([...whole.segments].slice(0, count));
      const endOffset = [...whole.segments.keys()][count] ?? whole.endOffset;
      const disk = installed({ ...whole, segments });
      const first = openLog({ disk, config: dense });
      await first.log.close();
      const { log, clock } = openLog({ disk, config: dense, cleanStop: true });
      expect(log.recovery.scannedSegments).toBe(0);
      expect(log.logEndOffset as number).toBe(endOffset);
      const { settled } = appended(log, makeBatch(["new"]), "client", 5);
      clock.endTick();
      await settled;
      const found = await recordsFrom(log, 0);
      expect(found.slice(0, -1)).toEqual(whole.records.slice(0, endOffset) as typeof found);
      expect(found.at(-1)).toMatchObject({ offset: endOffset, value: "new" });
      await log.close();
    }
  });

  test("is searched by time, to the record", async () => {
    const { records, ...old } = oldLog();
    const { log } = openLog({ disk: installed({ ...old, records }), config: dense });
    const times = new Set(records.map(({ timestamp }) => timestamp!));
    for (const time of [...times].filter((each) => each >= 0).flatMap((each) => [each, each + 1])) {
      const hit = await log.offsetForTimestamp(time as TimestampMs, log.stableOffset);
      const wanted = records.find(({ timestamp }) => timestamp! >= time);
      expect<number | undefined>(hit?.offset).toBe(wanted?.offset);
      expect<number | undefined>(hit?.timestamp).toBe(wanted?.timestamp);
    }
    for (let start = 0; start < old.endOffset; start += 1) {
      log.deleteRecordsBefore(offset(start));
      const hit = await log.offsetOfMaxTimestamp(log.stableOffset);
      const left = records.slice(start);
      const largest = Math.max(...left.map(({ timestamp }) => timestamp!));
      expect<number | undefined>(hit?.offset).toBe(left.find(({ timestamp }) => timestamp === largest)?.offset);
    }
  });

  test("expires by its records' times, or by the time of the last change where there are none", async () => {
    const old = oldLog();
    const bases = [...old.segments.keys()];
    const retainedFrom = async (changedMs: number) => {
      const disk = installed(old);
      disk.setModifiedMs(name(0, "log"), changedMs);
      const { log } = openLog({ disk, config: { ...dense, retentionMs: 60_000 } });
      await log.retention.enforce(NOW, log.stableOffset);
      return log.logStartOffset as number;
    };
    // The format 0 segment expires a minute after its mtime. The format 1 segment has a log append time of 50 s ago.
    expect(await retainedFrom(NOW - 60_001)).toBe(bases[1]!);
    expect(await retainedFrom(NOW - 59_000)).toBe(0);
    const { log } = openLog({
      disk: installed(old),
      config: { ...dense, retentionBytes: old.segments.get(bases[4]!)!.length },
    });
    await log.retention.enforce(NOW, log.stableOffset);
    expect<number>(log.logStartOffset).toBe(bases[4]!);
  });

  test("damage in an old message ends it there, as anywhere", async () => {
    const { records, segments } = oldLog();
    const [base, bytes] = [...segments][0]!;
    for (let at = 8; at < bytes.length; at += 7) {
      const disk = simulatedDisk();
      const damaged = bytes.slice();
      damaged[at]! ^= 0x10;
      disk.install(name(base, "log"), damaged);
      const { log } = openLog({ disk, config: dense });
      expect(log.recovery.truncatedBytes).toBeGreaterThan(0);
      const found = await recordsFrom(log, 0);
      expect(found).toEqual(records.slice(0, found.length) as typeof found);
      expect(log.logEndOffset as number).toBe(found.length);
    }
  });
});
