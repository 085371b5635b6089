/** Opening a directory and deleting records both write a little. An empty file keeps that room for a full disk. */
import type { Store } from "../../cluster/store/store.ts";
import { DiskFault } from "../../core/model/errors.ts";
import type { Disk } from "../../io/disk.ts";
import { reserveBlocks } from "../../io/reserve_blocks.ts";
import { RESERVE_FILE } from "../../storage/log/directory_names.ts";

const RESERVE_BYTES = 1 << 20;

/** The disks whose reserve is known to be in place. */
const KEPT = new WeakSet<Disk>();

export async function keepReserve({ dir, disk, environment }: Store): Promise<void> {
  if (KEPT.has(disk) || environment.gate.reason !== null) return;
  const file = disk.file(`${dir}/${RESERVE_FILE}`);
  try {
    await file.createSoon("keep");
    await reserveBlocks(file, 0, RESERVE_BYTES);
    KEPT.add(disk);
  } finally {
    file.close();
  }
}

export function spendReserveIfFull({ dir, disk }: Pick<Store, "dir" | "disk">): void {
  const path = `${dir}/${RESERVE_FILE}`;
  if (!disk.isDirectory(dir) || disk.freeBytes(dir) >= RESERVE_BYTES || !disk.isWritable(dir)) return;
  if (disk.remove(path)) disk.syncDirectory(dir); // a file system may free the blocks only at its next commit
  KEPT.delete(disk);
}

/** For a broker, whose event loop waits for the disk only if that is full. */
export async function spendReserveIfFullSoon(store: Pick<Store, "dir" | "disk">): Promise<void> {
  if ((await store.disk.freeBytesSoon(store.dir)) < RESERVE_BYTES) spendReserveIfFull(store);
}

/** For frequent work that can be repeated: it asks for the free space only if there is a sign of a full disk. */
export async function withReserve<Result>(store: Store, work: () => Promise<Result>): Promise<Result> {
  if (store.environment.gate.reason !== null) spendReserveIfFull(store);
  try {
    return await work();
  } catch (error) {
    if (!(error instanceof DiskFault) || store.disk.fault !== null) throw error;
    spendReserveIfFull(store);
    return work();
  }
}
