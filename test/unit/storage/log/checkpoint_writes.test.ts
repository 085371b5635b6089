import { expect, test } from "bun:test";
import type { Offset } from "../../../../engine/core/model/offsets.ts";
import { SILENT_LOGGER } from "../../../../engine/io/logger.ts";
import { DirectoryCheckpoints } from "../../../../engine/storage/log/directory_checkpoints.ts";
import { DATA, formattedDisk } from "../../../support/directory_harness.ts";
import { microtasks } from "../../../support/log_harness.ts";

test("callers that share a write of a checkpoint file all wait for it", async () => {
  const disk = formattedDisk();
  const writes: (() => void)[] = [];
  const write = disk.replaceFileLater.bind(disk);
  disk.replaceFileLater = (path, bytes) => new Promise<void>((go) => writes.push(go)).then(() => write(path, bytes));
  const checkpoints = new DirectoryCheckpoints(disk, DATA, SILENT_LOGGER);
  const persisted: number[] = [];
  const persist = async (partition: number) => {
    await checkpoints.persistRecoveryPoint("t", partition, 7 as Offset);
    persisted.push(new DirectoryCheckpoints(disk, DATA, SILENT_LOGGER).of("t", partition).recoveryPoint);
  };
  const first = persist(0);
  await microtasks();
  const later = [persist(1), persist(2)];
  for (let round = 0; round < 3; round++) {
    writes.shift()?.();
    await microtasks();
  }
  await Promise.all([first, ...later]);
  expect(persisted).toEqual([7, 7, 7]);
});
