/** A replicated log does not wait for its leader epoch checkpoint to be written, yet no crash loses an epoch. */
import { expect, test } from "bun:test";
import type { Disk } from "../../../../engine/io/disk.ts";
import { checkDirectory } from "../../../../engine/tools/inspect/check.ts";
import type { Log } from "../../../../engine/storage/log/log.ts";
import type { Offset } from "../../../../engine/core/model/offsets.ts";
import { crashVariants, enumerateCrashes } from "../../../support/crash_states.ts";
import { DATA, formattedDisk, openDirectory } from "../../../support/directory_harness.ts";
import {
  LOG_DIR,
  appended,
  codecs,
  doNotVerify,
  makeBatch,
  openLog,
  simulatedDisk,
} from "../../../support/log_harness.ts";

/** Appends record n with leader epoch n. */
async function appendNext(log: Log): Promise<void> {
  appended(log, makeBatch(["x"], { producerId: 7, baseSequence: log.logEndOffset }), "client", log.logEndOffset);
  await log.flush();
}

const stored = (disk: Disk) => new TextDecoder().decode(disk.readAll(`${LOG_DIR}/leader-epoch-checkpoint`)!);

test("a new epoch is written down later", async () => {
  const { disk, log } = openLog();
  log.progress.sharesCommits = true;
  await appendNext(log);
  await appendNext(log);
  expect(stored(disk)).toBe("0\n1\n0 0\n");
  await log.close();
  expect(stored(disk)).toBe("0\n2\n0 0\n1 1\n");
});

test("a log start that moves, as it does on a follower with each segment of its leader, waits for no sync", async () => {
  const { disk, log } = openLog();
  for (let count = 0; count < 3; count++) await appendNext(log);
  log.deleteRecordsBefore(1 as Offset);
  expect(log.epochs.entries.map(({ epoch }) => epoch)).toEqual([1, 2] as never);
  expect(stored(disk)).toBe("0\n3\n0 0\n1 1\n2 2\n");
  await log.close();
  expect(stored(disk)).toBe("0\n2\n1 1\n2 2\n");
});

test.each([false, true])(
  "every epoch is known after a crash at any step (only the process died: %p)",
  async (isRemembered) => {
    const images: { readonly disk: ReturnType<typeof simulatedDisk>; readonly recoveryPoint: number }[] = [];
    const { disk, log } = openLog({ unrememberedBytesMax: 8_000 });
    log.progress.sharesCommits = true;
    for (let step = 0; step < 14; step++) {
      await appendNext(log);
      if (step === 5) await log.roll();
      if (step === 9) await log.upkeep.checkpoint();
      await log.flush();
      while (step === 9 && !disk.exists(`${LOG_DIR}/00000000000000000010.snapshot`)) await Bun.sleep(1);
      images.push({ disk: disk.kill(), recoveryPoint: log.recoveryPoint });
    }
    for (const [step, { disk: left, recoveryPoint }] of images.entries()) {
      const recover = (found: Disk) => openLog({ disk: found, recoveryPoint, isRemembered, hasPeers: true }).log;
      const expected = Array.from({ length: step + 1 }, (_, epoch) => `${epoch} ${epoch}`);
      await enumerateCrashes({
        makeDisk: () => left,
        makeModel: () => null,
        copyModel: () => null,
        workload: (found) => void recover(found),
        recover,
        verify: ({ epochs }) =>
          expect(epochs.entries.map(({ epoch, startOffset }) => `${epoch} ${startOffset}`)).toEqual(expected),
        variants: crashVariants(step).slice(isRemembered ? 1 : 0, 2),
      });
    }
    doNotVerify();
  },
);

test("the check of a directory takes what lags for damage on a single node alone", async () => {
  const disk = formattedDisk();
  const opened = openDirectory({ disk });
  const log = opened.log("t", 0);
  const errors = () =>
    [false, true].map(
      (isOfCluster) =>
        checkDirectory(disk, DATA, { codecs, isOfCluster }).filter(({ severity }) => severity === "error").length,
    );
  log.progress.sharesCommits = true;
  await appendNext(log);
  await appendNext(log);
  expect(errors()).toEqual([1, 0]);
  await opened.directory.close();
  for (const [highWatermark, expected] of [
    [1, [1, 0]],
    [2, [0, 0]],
    [3, [1, 1]],
  ] as const) {
    disk.replaceFile(`${DATA}/replication-offset-checkpoint`, Buffer.from(`0\n1\nt 0 ${highWatermark}\n`));
    expect(errors()).toEqual([...expected]);
  }
});
