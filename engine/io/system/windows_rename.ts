/**
 * Renames under Windows' rules: a folder cannot be renamed while a file in it is open, and an open file cannot be
 * replaced. The pool's descriptors are closed first, and reopen on their next use. A pending read or fsync, a virus
 * scanner or an indexer holds a file only briefly, so a refused rename is repeated.
 */
import * as fs from "node:fs";
import type { Soon } from "../disk.ts";
import { codeOf } from "../disk_fault.ts";
import type { DescriptorPool } from "./disk_descriptors.ts";
import { withSlashes } from "./windows_paths.ts";

const IN_USE_CODES: ReadonlySet<string | null> = new Set(["EPERM", "EACCES", "EBUSY"]);
const PAUSE_MS = 10;
/** One second, because these pauses block the event loop. */
const BLOCKING_PAUSES_MAX = 100;
const PAUSES_MAX = 1000;

export function renameOnWindows(descriptors: DescriptorPool, from: string, to: string): void {
  for (let pauses = 0; !tryRename(descriptors, from, to, pauses === BLOCKING_PAUSES_MAX); pauses++) {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, PAUSE_MS);
  }
}

/** Also outlasts this process's own reads and fsyncs, which need the event loop to end. */
export function renameSoonOnWindows(descriptors: DescriptorPool, from: string, to: string): Soon<void> {
  return tryRename(descriptors, from, to, false) ? undefined : keepTrying(descriptors, from, to);
}

async function keepTrying(descriptors: DescriptorPool, from: string, to: string): Promise<void> {
  let pauses = 0;
  // Unlike a Clock's timers, this one keeps the process alive.
  do await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
  while (!tryRename(descriptors, from, to, ++pauses === PAUSES_MAX));
}

/** Returns false if a file is in use, unless this is the last attempt. */
function tryRename(descriptors: DescriptorPool, from: string, to: string, isLast: boolean): boolean {
  if (attempt(from, to, false)) return true;
  // Only after a refusal, because this visits every descriptor.
  const folder = `${withSlashes(from)}/`;
  const target = withSlashes(to);
  descriptors.closeIdleAt((path) => withSlashes(path).startsWith(folder) || withSlashes(path) === target);
  return attempt(from, to, isLast);
}

function attempt(from: string, to: string, isLast: boolean): boolean {
  try {
    fs.renameSync(from, to);
    return true;
  } catch (error) {
    if (isLast || !IN_USE_CODES.has(codeOf(error))) throw error;
    return false;
  }
}
