/** Takes the lock on a lock file, in the way that the native build and the runtime allow. */
import * as fs from "node:fs";
import { dirname } from "node:path";
import { FILE_MODE } from "../../../native/file_modes.ts";
import type { Native } from "../../../native/native.ts";
import { openLockedPortably } from "../../../native/portable_native.ts";
import type { LockedFile } from "../../../native/system_locks.ts";

/**
 * Creates the file if necessary. Returns null if the lock is already held. People remove lock files that they take for
 * stale, so the directory is locked too.
 */
export function openLockedFile(native: Native, path: string): LockedFile | null {
  if (native.build === "off") return openNamedFile(native, path);
  const directory = fs.openSync(dirname(path), fs.constants.O_RDONLY);
  let file: LockedFile | null = null;
  try {
    file = native.lockDirectory(directory) ? openNamedFile(native, path) : null;
  } finally {
    if (file === null) fs.closeSync(directory);
  }
  return file && { fd: file.fd, close: () => (fs.closeSync(directory), file.close()) };
}

function openNamedFile(native: Native, path: string): LockedFile | null {
  for (;;) {
    const file = native.capabilities.locks ? openAndLock(native, path) : openLockedPortably(path);
    if (file === null || file.fd === null) return file;
    let isHeld = false;
    try {
      isHeld = isSameFile(file.fd, path);
      if (isHeld) return file;
    } finally {
      // Its owner unlinked the file between our open and our lock: that lock holds nothing.
      if (!isHeld) file.close();
    }
  }
}

function openAndLock(native: Native, path: string): LockedFile | null {
  const fd = fs.openSync(path, fs.constants.O_RDWR | fs.constants.O_CREAT, FILE_MODE);
  let isLocked = false;
  try {
    isLocked = native.lockFile(fd);
  } finally {
    if (!isLocked) fs.closeSync(fd);
  }
  // The lock belongs to the open file, and ends with its only descriptor.
  return isLocked ? { fd, close: () => fs.closeSync(fd) } : null;
}

/** Unlinks a file whose lock is held, unless the directory was replaced and the name is now another owner's. */
export function unlinkLockedFile({ fd }: LockedFile, path: string): void {
  try {
    if (fd !== null && isSameFile(fd, path)) fs.unlinkSync(path);
  } catch {
    // The file stays; every reader of the directory ignores it.
  }
}

/** Whether `fd` is (still) the file that `path` names. */
function isSameFile(fd: number, path: string): boolean {
  const held = fs.fstatSync(fd, { bigint: true });
  const named = fs.statSync(path, { bigint: true, throwIfNoEntry: false });
  return named !== undefined && named.ino === held.ino && named.dev === held.dev;
}
