import * as fs from "node:fs";
import { DiskFault } from "../../core/model/errors.ts";
import { SYNC_STAGE, codeOf } from "../disk_fault.ts";
import { IS_WINDOWS } from "./windows_paths.ts";

/** The owner has removed the file, or its file system takes no writes. */
const NOTHING_TO_SYNC: ReadonlySet<string> = new Set(["ENOENT", "EROFS", "EINVAL"]);
/** Windows flushes no directory, and a file only for a user who may write to it. */
const REFUSED_ON_WINDOWS: ReadonlySet<string> = new Set(["EACCES", "EPERM", "EISDIR"]);

/** Fsyncs a file or directory that another process writes, and changes nothing in it. Throws DiskFault. */
export function syncForeign(path: string): void {
  try {
    const fd = fs.openSync(path, IS_WINDOWS ? "r+" : "r");
    try {
      fs.fdatasyncSync(fd);
    } finally {
      fs.closeSync(fd);
    }
  } catch (error) {
    const code = codeOf(error);
    if (code === null) throw error;
    if (NOTHING_TO_SYNC.has(code) || (IS_WINDOWS && REFUSED_ON_WINDOWS.has(code))) return;
    const isOfOpen = (error as { syscall?: string }).syscall === "open";
    throw new DiskFault(isOfOpen ? "open" : SYNC_STAGE, path, code, error);
  }
}
