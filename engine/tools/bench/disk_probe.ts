/** Measures the disk under a host's temporary directories. */
import { randomBytes } from "node:crypto";
import { realpathSync, writeSync } from "node:fs";
import { open } from "node:fs/promises";
import type { FileHandle } from "node:fs/promises";
import { UsageError } from "../../core/model/errors.ts";
import type { Stop } from "../../io/async/wait.ts";
import { readSystemFile } from "../../io/machine_share.ts";
import { systemReason } from "../../io/system/system_reason.ts";
import { mountOf } from "./disk_facts.ts";
import type { DiskFacts } from "./disk_facts.ts";
import type { ProcessHost } from "./process_host.ts";
import { median, quantile } from "./statistics.ts";

const SMALL_WRITE_BYTES = 4 * 2 ** 10;
const LARGE_WRITE_BYTES = 8 * 2 ** 20;
const FILE_BYTES_MAX = 128 * 2 ** 20;
export const PROBE_BYTES_NEEDED = 2 * FILE_BYTES_MAX;
/** For the line that goes with another benchmark's result. */
export const BRIEF_PROBE_MS = 600;

/** Takes about `durationMs`, half for each kind of write. After a stop it reports the writes so far. */
export async function measureDisk(host: ProcessHost, durationMs: number, stop?: Stop): Promise<DiskFacts> {
  const dir = host.newDirectory("disk");
  try {
    const mount = mountOf(realpathSync(dir), readSystemFile("/proc/self/mountinfo"));
    await using file = await open(`${dir}/probe`, "wx");
    const small = await timeAppends(file, SMALL_WRITE_BYTES, durationMs / 2, stop);
    const large = await timeAppends(file, LARGE_WRITE_BYTES, durationMs / 2, stop);
    return {
      ...mount,
      fsyncP50Ms: median(small.fsyncMs),
      fsyncP99Ms: quantile(small.fsyncMs, 0.99),
      fsyncsPerSecond: small.perSecond,
      megabytesPerSecond: (large.perSecond * LARGE_WRITE_BYTES) / 1e6,
    };
  } catch (error) {
    throw new UsageError(`measuring the disk in ${dir}: ${systemReason(error)}`, { cause: error });
  } finally {
    host.removeDirectory(dir);
  }
}

/** Makes at least one append. The fsync runs on another thread, so a stalled disk cannot hold up a signal. */
async function timeAppends(
  file: FileHandle,
  bytes: number,
  durationMs: number,
  stop: Stop | undefined,
): Promise<{ fsyncMs: number[]; perSecond: number }> {
  // A file system may compress zeros away.
  const data = randomBytes(bytes);
  const endMs = performance.now() + durationMs;
  const fsyncMs: number[] = [];
  let spentMs = 0;
  do {
    const position = (fsyncMs.length * bytes) % FILE_BYTES_MAX;
    if (position === 0) await file.truncate(0).then(() => file.sync());
    const beganMs = performance.now();
    if (writeSync(file.fd, data, 0, bytes, position) < bytes) throw new Error("no space left on device");
    const writtenMs = performance.now();
    await file.datasync();
    fsyncMs.push(performance.now() - writtenMs);
    spentMs += performance.now() - beganMs;
  } while (performance.now() < endMs && stop?.aborted !== true);
  return { fsyncMs, perSecond: (1_000 * fsyncMs.length) / spentMs };
}
