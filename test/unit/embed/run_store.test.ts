import { expect, test } from "bun:test";
import { DiskFault } from "../../../engine/core/model/errors.ts";
import { QuickReads } from "../../../engine/database/keys/quick_reads.ts";
import { CorruptIndex, FileStore } from "../../../engine/database/keys/runs/run_store.ts";
import { whenLoaded } from "../../../engine/storage/segment/pending_read.ts";
import { DATA_DIR, NOW, crc32c, simulatedDisk } from "../../support/log_harness.ts";
import { ManualClock } from "../../support/manual_clock.ts";

test.each(["truncated", "unreadable"])("a cold run that is %s makes a served index corrupt", async (flaw) => {
  const disk = simulatedDisk();
  const file = disk.file(`${DATA_DIR}/run`);
  const store = new FileStore(file, new QuickReads(disk, new ManualClock(NOW)));
  const bytes = new Uint8Array(100);
  store.write(bytes, 0);
  if (flaw === "truncated") file.truncate(50);
  else file.warm = () => Promise.reject(new DiskFault("read", file.path, "EIO"));
  disk.hasThreads = true;
  disk.chill(file.path);
  const extent = { position: 0, length: 100, checksum: crc32c(bytes, 0, 100) };
  await expect(whenLoaded(file.path, () => store.read(extent, bytes))).rejects.toBeInstanceOf(CorruptIndex);
  expect(disk.coldReads).toBe(0);
});
