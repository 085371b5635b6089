/**
 * Simulates power loss while a log is truncated below its recovery point, or restarted at a new offset. The recovered
 * log must be a prefix of what was written.
 */
import { expect, test } from "bun:test";
import type { Disk } from "../../../engine/io/disk.ts";
import type { Log } from "../../../engine/storage/log/log.ts";
import type { LogConfig } from "../../../engine/core/config/log_config.ts";
import type { Offset } from "../../../engine/core/model/offsets.ts";
import { crashVariants, enumerateCrashes } from "../../support/crash_states.ts";
import { formattedDisk, openDirectory } from "../../support/directory_harness.ts";
import type { OpenedDirectory } from "../../support/directory_harness.ts";
import { appended, batchOfSize, makeBatch, readBatches } from "../../support/log_harness.ts";

const SMALL: Partial<LogConfig> = { segmentBytes: 1500, indexIntervalBytes: 400, segmentIndexBytes: 4096 };
const CUT = 2 as Offset;
/** The start offset of a restarted log. */
const ANEW = 900 as Offset;

const textOf = ({ bytes }: { readonly bytes: Uint8Array }) => Buffer.from(bytes).toString("base64");

/** Appends enough to roll several segments. Resolves when all appends are durable. */
async function fill(opened: OpenedDirectory, log: Log, epoch: number): Promise<void> {
  for (let round = 0; round < 8; round++) {
    const { settled } = appended(
      log,
      round % 2 === 0 ? makeBatch([`${epoch} ${round}`]) : batchOfSize(500 + round),
      "client",
      epoch,
    );
    opened.clock.endTick();
    await settled;
  }
}

type How = "anew" | "cut";

/** Fills a log, truncates or restarts it, and fills it again. `tell` receives the log after each fill. */
async function scenario(
  disk: Disk,
  how: How,
  config: Partial<LogConfig>,
  tell: (step: "filled" | "settled", log: Log) => void,
) {
  const opened = openDirectory({ disk });
  const old = opened.log("t", 0, config);
  await fill(opened, old, 0);
  // The first pass fsyncs the files, and the second one records the new recovery point.
  for (let pass = 0; pass < 2; pass++) await opened.directory.checkpointRecoveryPoints();
  tell("filled", old);
  const log = await (how === "cut"
    ? opened.directory.truncation.truncateLog(old, CUT)
    : opened.directory.truncation.restartLog(old, ANEW));
  await fill(opened, log, 1);
  tell("settled", log);
  await opened.directory.checkpointRecoveryPoints();
}

test.each([
  ["cut", "os"],
  ["cut", "commit"],
  ["anew", "os"],
  ["anew", "commit"],
] as const)(
  "a log that is %s in mode %s",
  async (how, flushMode) => {
    const config = { ...SMALL, flushMode };
    const histories: string[][] = [];
    await scenario(formattedDisk(), how, config, (_, log) =>
      histories.push(readBatches(log, log.logEndOffset).map(textOf)),
    );
    const kept = how === "cut" ? histories[0]!.filter((each, index) => each === histories[1]![index]) : [];
    const report = await enumerateCrashes<{ settled: readonly string[] }, Log>({
      makeDisk: () => formattedDisk(),
      makeModel: () => ({ settled: [] }),
      copyModel: ({ settled }) => ({ settled }),
      workload: (disk, model) =>
        scenario(disk, how, config, (step) => {
          if (step === "filled") model.settled = kept; // the recovery point says that it is on the device
          else if (flushMode === "commit") model.settled = histories[1]!;
        }),
      recover: (disk: Disk) => openDirectory({ disk }).log("t", 0, config),
      verify: (log, { settled }) => {
        const found = readBatches(log, log.logEndOffset).map(textOf);
        const isPrefix = (history: readonly string[]) => found.every((each, index) => each === history[index]);
        expect(histories.some(isPrefix)).toBe(true);
        expect(found.slice(0, settled.length)).toEqual([...settled]);
      },
      variants: crashVariants(7, 6),
      variantsPerPoint: 5,
      againEvery: 0,
    });
    expect(report.points).toBeGreaterThan(30);
  },
  180_000,
);
