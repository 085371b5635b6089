/** Where a benchmark keeps its temporary directories. */
import { accessSync, constants, existsSync, statSync, statfsSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { UsageError } from "../../core/model/errors.ts";
import { untilAborted } from "../../io/async/wait.ts";
import { systemReason } from "../../io/system/system_reason.ts";
import { META_PROPERTIES_FILE } from "../../storage/directory/meta_properties.ts";
import { bytesText } from "../shell/units.ts";
import { SystemProcessHost } from "./process_host.ts";

/**
 * Returns a host that makes its directories in `dir`, or else in the system's temporary directory. They and its
 * programs go when this process exits. Throws UsageError if the directory is unfit.
 */
export function openWorkspace(dir?: string, bytesNeeded: number = 0): SystemProcessHost {
  const parent = resolve(dir ?? tmpdir());
  requireSpace(parent, bytesNeeded);
  // A broker would take a new directory in there for a partition.
  if (existsSync(join(parent, META_PROPERTIES_FILE))) {
    throw new UsageError(`${parent} is a data directory: name another directory on the same disk with --dir`);
  }
  const host = new SystemProcessHost(parent);
  process.once("exit", () => host.abandon());
  return host;
}

export function requireSpace(dir: string | undefined, bytesNeeded: number): void {
  const parent = resolve(dir ?? tmpdir());
  const free = freeBytes(parent);
  if (free >= bytesNeeded) return;
  const amounts = `has ${bytesText(free)} free, and this benchmark needs ${bytesText(bytesNeeded)}`;
  throw new UsageError(`${parent} ${amounts}: free some space, or name another directory with --dir`);
}

export function freeBytes(dir: string): number {
  try {
    if (!statSync(dir).isDirectory()) throw new Error("not a directory");
    accessSync(dir, constants.W_OK);
    const { bavail, bsize } = statfsSync(dir);
    return bavail * bsize;
  } catch (error) {
    throw new UsageError(`${dir}: ${systemReason(error)}; name a writable directory with --dir`, { cause: error });
  }
}

/** Waits for what precedes the timed part, such as a download. A failure or Ctrl-C ends the host's programs. */
export async function prepared<Result>(
  host: SystemProcessHost,
  interrupted: AbortSignal,
  work: Promise<Result>,
): Promise<Result> {
  try {
    return await untilAborted(work, interrupted, () => new UsageError("interrupted"));
  } catch (error) {
    host.abandon();
    throw error;
  }
}
