/** No flipped bit in a checkpoint gives a partition an offset that it did not have. */
import { expect, test } from "bun:test";
import type { Offset } from "../../../../engine/core/model/offsets.ts";
import { SILENT_LOGGER } from "../../../../engine/io/logger.ts";
import { CLEANER_FILE, LOG_START_FILE, parseOffsetCheckpoint } from "../../../../engine/storage/log/checkpoint_file.ts";
import { DirectoryCheckpoints } from "../../../../engine/storage/log/directory_checkpoints.ts";
import { readForeignCheckpoint } from "../../../../engine/storage/log/foreign_checkpoints.ts";
import { withoutChecksums } from "../../../support/checkpoints.ts";
import { DATA, formattedDisk } from "../../../support/directory_harness.ts";

const OFFSETS = [100, 7];

async function written(hasPeers: boolean) {
  const disk = formattedDisk();
  const open = (): DirectoryCheckpoints => new DirectoryCheckpoints(disk, DATA, SILENT_LOGGER, null, hasPeers);
  const checkpoints = open();
  for (const [partition, offset] of (OFFSETS as Offset[]).entries()) {
    checkpoints.setLogStart("t", partition, offset);
    checkpoints.setRecoveryPoint("t", partition, offset);
    checkpoints.setHighWatermark("t", partition, offset);
    checkpoints.setCleanedUpTo("t", partition, offset);
    checkpoints.setPurgedBelow("t", partition, offset);
  }
  await checkpoints.writeAllNow();
  return { disk, open };
}

test.each([false, true])("every flipped bit leaves the right offset or none (with peers: %p)", async (hasPeers) => {
  const { disk, open } = await written(hasPeers);
  const wrong: string[] = [];
  for (const path of disk.list(DATA).map((name) => `${DATA}/${name}`)) {
    const bytes = disk.readAll(path)!.slice();
    for (let bit = 0; bit < bytes.length * 8 && !path.endsWith("properties"); bit++) {
      disk.install(path, bytes.with(bit >> 3, bytes[bit >> 3]! ^ (1 << (bit & 7))));
      const own = open();
      const foreign = readForeignCheckpoint(disk, path);
      for (const [at, right] of OFFSETS.entries()) {
        const found = [
          ...Object.values(own.of("t", at)),
          own.cleanedUpTo("t", at),
          own.purgedBelow("t", at),
          foreign.get("t", at),
        ];
        if (found.some((offset) => (offset ?? 0) !== 0 && offset !== right)) wrong.push(`${path} bit ${bit}`);
      }
    }
    disk.install(path, bytes);
  }
  expect(wrong).toEqual([]);
});

test.each([false, true])("no flipped bit brings deleted records back (with peers: %p)", async (hasPeers) => {
  const { disk, open } = await written(hasPeers);
  const path = `${DATA}/${LOG_START_FILE}`;
  const bytes = disk.readAll(path)!.slice();
  for (let bit = 0; bit < bytes.length * 8; bit++) {
    disk.install(path, bytes.with(bit >> 3, bytes[bit >> 3]! ^ (1 << (bit & 7))));
    const own = open();
    const foreign = readForeignCheckpoint(disk, path);
    const starts = [0, 1].flatMap((at) => [own.of("t", at).logStartOffset, foreign.get("t", at)]);
    expect<unknown[]>(starts, `bit ${bit}`).toEqual([100, 100, 7, 7]);
    await own.writeLogStarts();
    expect(parseOffsetCheckpoint(disk.readAll(path)!).ok, `bit ${bit}`).toBe(true);
  }
});

test("two wrong digits cost a single node only that start, and a compacted log stays known as one", async () => {
  const { disk, open } = await written(false);
  for (const path of [LOG_START_FILE, CLEANER_FILE].map((name) => `${DATA}/${name}`)) {
    disk.install(path, Buffer.from(Buffer.from(disk.readAll(path)!).toString().replace("t 0 100", "t 0 990")));
  }
  expect<unknown[]>([0, 1].map((at) => open().of("t", at).logStartOffset)).toEqual([0, 7]);
  expect<unknown>(open().cleanedUpTo("t", 0)).toBe(0);
});

test("Kafka's file is believed, and gets checksums at the next write", async () => {
  const { disk, open } = await written(true);
  const path = `${DATA}/${LOG_START_FILE}`;
  const own = disk.readAll(path)!.slice();
  disk.install(path, withoutChecksums(own));
  expect<number>(open().of("t", 0).logStartOffset).toBe(100);
  await open().writeLogStarts();
  expect(disk.readAll(path)).toEqual(own);
});
