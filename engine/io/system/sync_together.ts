import { dirname } from "node:path";
import { allOf } from "../async/wait.ts";
import { commitOf } from "../volume/volume.ts";
import { RunningSync } from "./running_sync.ts";
import { errorOf, settleSync } from "./sync_result.ts";
import type { BegunSync, FileContext, NodeDiskFile } from "./disk_node_file.ts";

/** See Disk.syncTogether. Files that are not open, and all where no sync thread is free, are fsynced one by one. */
export function syncTogether(context: FileContext, files: readonly NodeDiskFile[]): Promise<void> {
  if (files.length === 0) return Promise.resolve();
  const threads = context.latch.fault === null ? context.native.ioThreads() : null;
  if (threads?.hasSyncThread() !== true) return allOf(files.map((file) => file.sync()));
  const begun: BegunSync[] = [];
  const closed: NodeDiskFile[] = [];
  for (const file of files) {
    const sync = file.beginSync();
    if (sync === null) closed.push(file);
    else begun.push(sync);
  }
  const work = commitOf(begun.map(({ bytes }) => bytes));
  const running = new RunningSync(context, work, work.bytes);
  // The result does not tell which file has failed, so a fault names the data directory.
  const dir = dirname(dirname(files[0]!.path));
  const together = new Promise<void>((resolve, reject) => {
    threads.syncTogether(
      begun.map(({ fd }) => fd),
      (result, tookMs) => {
        running.end(tookMs);
        for (const sync of begun) sync.end(result === 0);
        settleSync(context.latch, dir, errorOf(result), resolve, reject);
      },
    );
  });
  return allOf([together, ...closed.map((file) => file.sync())]);
}
