import { NativeError } from "../../../native/errno.ts";
import type { Native } from "../../../native/native.ts";
import { isUnavailable } from "../../../native/refusals.ts";
import { ignore } from "../async/wait.ts";
import { DIRECT_BLOCK_BYTES } from "../disk.ts";
import type { FaultLatch } from "../disk_fault.ts";
import type { PendingSyncs } from "../pending_syncs.ts";
import { REQUEST_BYTES_MAX, transferOf } from "../volume/volume.ts";
import type { Volume } from "../volume/volume.ts";
import { settleSync } from "./sync_result.ts";
import type { DirtyRun } from "./sync_pace.ts";

/** A volume that has reached its limit gets steps that take it about two milliseconds. */
const STEP_MS = 2;
const STEP_BYTES_MAX = 1 << 20;

interface DiskParts {
  readonly native: Native;
  readonly latch: FaultLatch;
  readonly pendingSyncs: PendingSyncs;
  readonly volume: Volume;
}

/** Writes dirty pages back for one disk, one small step at a time, so that an fsync never queues behind many. */
export class WriteBack {
  #last: Promise<unknown> = Promise.resolve();

  /** Moves the start of the run on, up to where it ends now. It gives up where there is no thread or system call. */
  run(context: DiskParts, fd: number, path: string, run: DirtyRun): Promise<void> {
    const { end } = run;
    const ended = this.#last.then(async () => {
      while (run.start < Math.min(end, run.end) && (await step(context, fd, path, run)));
    });
    this.#last = ended.catch(ignore);
    return ended;
  }
}

async function step(context: DiskParts, fd: number, path: string, run: DirtyRun): Promise<boolean> {
  const { latch, native, pendingSyncs, volume } = context;
  const threads = latch.fault === null ? native.ioThreads() : null;
  if (threads?.hasSyncThread() !== true) return false;
  const stepBytes = (volume.estimate.bytesLimit?.perMs ?? Infinity) * STEP_MS;
  const position = run.start;
  // A page that two steps shared would be written twice.
  const end = position + Math.max(REQUEST_BYTES_MAX, Math.min(STEP_BYTES_MAX, stepBytes));
  const bytes = Math.min(end - (end % DIRECT_BLOCK_BYTES), run.end) - position;
  const work = { ...transferOf(bytes), mayBeDone: true };
  const beganMs = volume.begin(work);
  const cohort = pendingSyncs.begin(bytes);
  const result = await new Promise<number>((resolve) => {
    threads.writeBack(fd, position, bytes, (code, tookMs) => {
      volume.end(beganMs, work, tookMs);
      resolve(code);
    });
  });
  pendingSyncs.end(cohort, bytes);
  if (isUnavailable(result)) return false;
  // The wait has taken the error from the file's next fsync.
  const error = result < 0 ? new NativeError("sync_file_range", result) : null;
  await new Promise<void>((resolve, reject) => settleSync(latch, path, error, resolve, reject));
  if (run.start === position) run.start += bytes;
  return true;
}
