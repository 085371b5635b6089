/**
 * Opens files with O_NOATIME. To update the access time, even a read from the page cache waits for the file
 * system's journal, and so for a device that hangs.
 */
import * as fs from "node:fs";
import { FILE_MODE } from "../../../native/file_modes.ts";
import { noteRefusal } from "../../../native/refusals.ts";
import { codeOf } from "../disk_fault.ts";
import type { DiskThreads } from "./disk_threads.ts";

/** Only Linux has it. */
const O_NOATIME = (fs.constants as { readonly O_NOATIME?: number }).O_NOATIME ?? 0;

export function openDataFile(path: string, flags: number): number {
  try {
    return fs.openSync(path, flags | O_NOATIME, FILE_MODE);
  } catch (error) {
    return withAccessTimes(path, fs.openSync(path, flagsAfter(error, flags), FILE_MODE));
  }
}

export async function openDataFileOn(threads: DiskThreads, path: string, flags: number): Promise<number> {
  try {
    return await threads.open(path, flags | O_NOATIME);
  } catch (error) {
    return withAccessTimes(path, await threads.open(path, flagsAfter(error, flags)));
  }
}

/**
 * Only a file's owner may use O_NOATIME. Linux checks that after O_EXCL and after creating the file, which
 * has another owner on a mount that maps users.
 */
function flagsAfter(error: unknown, flags: number): number {
  if (O_NOATIME === 0 || codeOf(error) !== "EPERM") throw error;
  return flags & ~fs.constants.O_EXCL;
}

function withAccessTimes(path: string, fd: number): number {
  const advice = "make this user the owner of the data directory's files, or mount it with noatime";
  noteRefusal("O_NOATIME", "EPERM", `reading ${path} can block the node while its disk hangs; ${advice}`);
  return fd;
}
