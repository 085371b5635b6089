/** Log truncation: what remains, and how appends continue. A crash must never bring truncated records back. */
import { describe, expect, test } from "bun:test";
import { FILE_CLOSED } from "../../../../engine/io/disk.ts";
import type { Disk } from "../../../../engine/io/disk.ts";
import { checkDirectory } from "../../../../engine/tools/inspect/check.ts";
import type { Log } from "../../../../engine/storage/log/log.ts";
import { isOutOfRange } from "../../../../engine/storage/segment/read_plan.ts";
import type { LogConfig } from "../../../../engine/core/config/log_config.ts";
import type { Offset } from "../../../../engine/core/model/offsets.ts";
import { TRANSACTIONAL_BIT } from "../../../../engine/core/model/record_batch.ts";
import { crashVariants, enumerateCrashes } from "../../../support/crash_states.ts";
import { DATA, formattedDisk, openDirectory } from "../../../support/directory_harness.ts";
import type { OpenedDirectory } from "../../../support/directory_harness.ts";
import {
  EAGER_JOURNAL,
  appended,
  batchOfSize,
  codecs,
  makeBatch,
  marker,
  readBatches,
} from "../../../support/log_harness.ts";
import { planNow } from "../../../support/plan_now.ts";

const SMALL: Partial<LogConfig> = { segmentBytes: 3000, indexIntervalBytes: 400, segmentIndexBytes: 4096 };

/** Each round needs one fsync. With a journal, the rounds after the first go through it. */
async function fill(opened: OpenedDirectory, log: Log, epoch: number, rounds = 8): Promise<void> {
  let settled = Promise.resolve();
  const send = (bytes: Uint8Array, source: "client" | "coordinator" = "client") =>
    void (settled = appended(log, bytes, source, epoch).settled);
  for (let round = 0; round < rounds; round++) {
    send(makeBatch([`${epoch} a${round}`, "b", "c"], { producerId: 7 + epoch, baseSequence: round * 3 }));
    send(batchOfSize(300 + round * 100));
    if (round % 3 === 1) {
      const transaction = {
        producerId: 20 + epoch,
        producerEpoch: round,
        baseSequence: 0,
        attributes: TRANSACTIONAL_BIT,
      };
      send(makeBatch(["aborted"], transaction));
      send(marker(20 + epoch, round, true), "coordinator");
    }
    opened.clock.endTick();
    await settled;
  }
}

/** Returns the observable state of a log. */
function contentOf(log: Log) {
  return {
    batches: readBatches(log, log.logEndOffset).map(({ bytes }) => Buffer.from(bytes).toString("base64")),
    end: log.logEndOffset,
    start: log.logStartOffset,
    epochs: log.epochs.entries,
    producers: log.producers
      .activeProducers()
      .map(({ producerId, producerEpoch, lastSequence }) => ({ producerId, producerEpoch, lastSequence })),
    aborted: log.abortedTransactions(log.logStartOffset, log.logEndOffset),
  };
}

const problems = (disk: Disk) =>
  checkDirectory(disk, DATA, { codecs })
    .filter(({ severity }) => severity === "error")
    .map(({ message, path }) => `${path}: ${message}`);

describe("a log that is cut", () => {
  test("is at every offset what it was when it ended there, in memory and on disk", async () => {
    const disk = formattedDisk();
    const opened = openDirectory({ disk });
    const whole = opened.log("t", 0, SMALL);
    await fill(opened, whole, 0, 4);
    await fill(opened, whole, 2, 4);
    const ends = [0, ...readBatches(whole).map(({ lastOffset }) => lastOffset + 1)];
    const all = readBatches(whole);
    for (let offset = 0; offset <= whole.logEndOffset; offset += 1) {
      const copied = disk.kill();
      const copy = openDirectory({ disk: copied });
      const log = await copy.directory.truncation.truncateLog(copy.log("t", 0, SMALL), offset as Offset);
      const end = ends.findLast((each) => each <= offset)!;
      expect(log.logEndOffset).toBe(end as Offset);
      expect(readBatches(log)).toEqual(all.filter(({ baseOffset }) => baseOffset < end));
      expect(log.epochs.entries).toEqual(whole.epochs.entries.filter(({ startOffset }) => startOffset < end));
      await fill(copy, log, 5, 2);
      const content = contentOf(log);
      await copy.directory.close();
      expect(problems(copied)).toEqual([]);
      const again = openDirectory({ disk: copied });
      expect(contentOf(again.log("t", 0, SMALL))).toEqual(content);
    }
  });

  test("by a process that is killed at any step is cut by the next one, for good", async () => {
    const disk = formattedDisk();
    const opened = openDirectory({ disk, journal: EAGER_JOURNAL });
    const whole = opened.log("t", 0, SMALL);
    await fill(opened, whole, 0, 5);
    const all = readBatches(whole);
    const cutAt = all[6]!.baseOffset as Offset;
    const left: (typeof disk)[] = [];
    disk.plan = () => {
      left.push(disk.kill());
      return "go";
    };
    await opened.directory.truncation.truncateLog(whole, cutAt);
    expect(left.length).toBeGreaterThan(10);
    for (const killed of left) {
      const next = openDirectory({ disk: killed });
      let log = next.log("t", 0, SMALL);
      if (log.logEndOffset > cutAt) log = await next.directory.truncation.truncateLog(log, cutAt);
      expect(readBatches(log)).toEqual(all.slice(0, 6));
      await fill(next, log, 1, 1);
      expect(contentOf(openDirectory({ disk: killed.crash({}) }).log("t", 0, SMALL))).toEqual(contentOf(log));
    }
  });

  test("gives nothing to an answer that was planned before", async () => {
    const opened = openDirectory({ disk: formattedDisk() });
    const old = opened.log("t", 0, SMALL);
    await fill(opened, old, 0, 2);
    const plan = planNow(old, 4 as Offset, old.logEndOffset, 1_000, true);
    if (isOutOfRange(plan)) throw new Error("nothing to read");
    await fill(opened, await opened.directory.truncation.truncateLog(old, 4 as Offset), 1, 2);
    const { file, length, position } = plan.ranges[0]!;
    expect(() => file.read(new Uint8Array(length), 0, length, position)).toThrow(FILE_CLOSED);
  });

  test("that is emptied goes on where it is told", async () => {
    const opened = openDirectory({ disk: formattedDisk() });
    await fill(opened, opened.log("t", 0, SMALL), 0);
    const log = await opened.directory.truncation.restartLog(opened.log("t", 0, SMALL), 900 as Offset);
    expect([log.logStartOffset, log.logEndOffset]).toEqual([900, 900] as Offset[]);
    await fill(opened, log, 1, 1);
    expect(readBatches(log)[0]!.baseOffset).toBe(900);
  });

  test("is found by its directory, and the old one takes nothing any more", async () => {
    const opened = openDirectory({ disk: formattedDisk() });
    const old = opened.log("t", 0, SMALL);
    await fill(opened, old, 0);
    const log = await opened.directory.truncation.truncateLog(old, 10 as Offset);
    expect(opened.directory.findLog("t", 0)).toBe(log);
    expect(old.isOpen).toBe(false);
    expect(old.appender.appendAsLeader([makeBatch(["late"])], 0 as never, "client").ok).toBe(false);
  });
});

interface Model {
  /** The batches that were durable as of the last awaited operation. */
  readonly settled: string[];
  /** The truncated batches, which must never reappear. */
  cut: string[];
}

const textOf = (bytes: Uint8Array) => Buffer.from(bytes).toString("base64");

describe("power cuts", () => {
  test.each([false, true])(
    "bring nothing back that was cut, and take nothing that was not (journal: %p)",
    async (journal) => {
      const opening = (disk: Disk) => openDirectory({ disk, ...(journal ? { journal: EAGER_JOURNAL } : {}) });
      const report = await enumerateCrashes<Model, Log>({
        makeDisk: () => formattedDisk(),
        makeModel: () => ({ settled: [], cut: [] }),
        copyModel: ({ cut, settled }) => ({ cut: [...cut], settled: [...settled] }),
        workload: async (disk, model) => {
          const opened = opening(disk);
          let log = opened.log("t", 0, SMALL);
          await fill(opened, log, 0, 5);
          model.settled.push(...readBatches(log).map(({ bytes }) => textOf(bytes)));
          const before = readBatches(log);
          const cutAt = before[6]!.baseOffset as Offset;
          model.settled.length = 6; // from here on the rest may be gone
          log = await opened.directory.truncation.truncateLog(log, cutAt);
          model.cut = before.slice(6).map(({ bytes }) => textOf(bytes));
          await fill(opened, log, 1, 3);
          model.settled.push(
            ...readBatches(log)
              .slice(6)
              .map(({ bytes }) => textOf(bytes)),
          );
        },
        recover: (disk) => opening(disk).log("t", 0, SMALL),
        verify: (log, { cut, settled }) => {
          const found = readBatches(log).map(({ bytes }) => textOf(bytes));
          expect(found.slice(0, settled.length)).toEqual(settled);
          expect(found.filter((each) => cut.includes(each))).toEqual([]);
        },
        variants: crashVariants(3, 4),
        variantsPerPoint: 4,
        againEvery: 23,
      });
      expect(report.points).toBeGreaterThan(60);
    },
    180_000,
  );
});
