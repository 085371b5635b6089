import { DataDirectoryError, DiskFault } from "../../core/model/errors.ts";
import type { Disk, DiskLock } from "../../io/disk.ts";

export function notWritable(dir: string, cause?: unknown): DataDirectoryError {
  return new DataDirectoryError("READ_ONLY", `${dir} cannot be written to: check its owner and mount`, cause);
}

function notLockable(dir: string, code: string, cause: unknown): DataDirectoryError {
  const advice = "use a file system that has locks, and do not disable Bun's JIT or node:sqlite";
  return new DataDirectoryError("LOCKED", `${dir} cannot be locked (${code}): ${advice}`, cause);
}

export function takeLock(disk: Disk, dir: string, path: string): DiskLock {
  let lock: DiskLock | null;
  try {
    lock = disk.lock(path);
  } catch (error) {
    const code = error instanceof DiskFault ? error.systemCode : "";
    if (code === "EROFS" || code === "EACCES" || code === "EPERM") throw notWritable(dir, error);
    if (code === "ENOSYS" || code === "ENOLCK") throw notLockable(dir, code, error);
    throw error;
  }
  if (lock !== null) return lock;
  throw new DataDirectoryError(
    "LOCKED",
    `${dir} is in use by another process, which holds ${path}: stop it or name another directory`,
  );
}
