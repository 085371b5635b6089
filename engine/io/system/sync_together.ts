import { allOf } from "../async/wait.ts";
import { commitOf } from "../volume/volume.ts";
import { errorOf, settleSync } from "./sync_result.ts";
import type { BegunSync, FileContext, NodeDiskFile } from "./disk_node_file.ts";

/** See Disk.syncTogether. Files that are not open, and all where no sync thread is free, are fsynced one by one. */
export function syncTogether(context: FileContext, files: readonly NodeDiskFile[]): Promise<void> {
  if (files.length === 0) return Promise.resolve();
  const threads = context.latch.fault === null ? context.native.ioThreads() : null;
  if (threads?.hasSyncThread() !== true) return allOf(files.map((file) => file.sync()));
  const { latch, pace, pendingSyncs, volume } = context;
  const begun: BegunSync[] = [];
  const closed: NodeDiskFile[] = [];
  for (const file of files) {
    const sync = file.beginSync();
    if (sync === null) closed.push(file);
    else begun.push(sync);
  }
  const work = commitOf(begun.map(({ bytes }) => bytes));
  const startedMs = volume.begin();
  const cohort = pendingSyncs.begin(work.bytes);
  pace.begin(work.bytes, startedMs);
  const together = new Promise<void>((resolve, reject) => {
    threads.syncTogether(
      begun.map(({ fd }) => fd),
      (result, tookMs) => {
        pendingSyncs.end(cohort, work.bytes);
        pace.end(startedMs, performance.now());
        volume.end(startedMs, work, tookMs);
        for (const sync of begun) sync.end(result === 0);
        settleSync(latch, files[0]!.path, errorOf(result), resolve, reject);
      },
    );
  });
  return allOf([together, ...closed.map((file) => file.sync())]);
}
