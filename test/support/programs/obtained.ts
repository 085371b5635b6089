/**
 * Suites kept in the cache: a folder that is there is whole.
 */
import { existsSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { cacheDir } from "../kafka/kafka.ts";
import { hasProgram } from "./process.ts";

/**
 * The folder `name` of the cache. `make` fills an empty folder that is given this name when it is done. Others
 * may make the same one at the same time: the first that is done wins.
 */
export async function keepInCache(name: string, make: (folder: string) => Promise<void>): Promise<string> {
  const folder = join(cacheDir(), name);
  if (existsSync(folder)) return folder;
  mkdirSync(cacheDir(), { recursive: true });
  const prefix = `unfinished-${name}-`;
  removeAbandoned(prefix);
  const unfinished = mkdtempSync(join(cacheDir(), `${prefix}${process.pid}-`));
  try {
    await make(unfinished);
    if (!existsSync(folder)) renameSync(unfinished, folder);
  } finally {
    rmSync(unfinished, { recursive: true, force: true });
  }
  return folder;
}

/** What killed processes left: their number follows the prefix. */
function removeAbandoned(prefix: string): void {
  for (const name of readdirSync(cacheDir())) {
    if (!name.startsWith(prefix)) continue;
    const processId = name.slice(prefix.length).split("-")[0]!;
    if (!existsSync(`/proc/${processId}`)) rmSync(join(cacheDir(), name), { recursive: true, force: true });
  }
}

/** "no go on this machine", or null when all are there. */
export function whyNoPrograms(names: readonly string[]): string | null {
  const absent = names.filter((name) => !hasProgram(name));
  return absent.length === 0 ? null : `no ${absent.join(", no ")} on this machine`;
}
