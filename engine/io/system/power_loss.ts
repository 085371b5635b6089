import { closeSync, openSync } from "node:fs";
import { canFlushDrive } from "../../../native/drive_cache.ts";
import { IS_WINDOWS } from "./windows_paths.ts";

/** Whether what is fsynced in this directory survives a power loss. Windows cannot fsync the names of new files. */
export function survivesPowerLoss(dir: string): boolean {
  if (process.platform !== "darwin") return !IS_WINDOWS;
  try {
    const fd = openSync(dir, "r");
    const canFlush = canFlushDrive(fd);
    closeSync(fd);
    return canFlush;
  } catch {
    return false; // A node also serves while one of its directories is offline.
  }
}
