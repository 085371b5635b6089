/**
 * Suites kept in the cache: a folder that is there is whole.
 */
import { existsSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { cacheDir } from "../kafka/kafka.ts";
import { hasProgram, mustFetch } from "./process.ts";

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

/** Installs packages from conda-forge into the cache's folder `name`, and returns the folder of their executables. */
export async function fromCondaForge(name: string, packages: readonly string[], timeoutMs = 600_000): Promise<string> {
  const folder = await keepInCache(name, async (into) => {
    const create = ["micromamba", "create", "-y", "-q", "-p", join(into, "env"), "-c", "conda-forge"];
    await mustFetch([...create, ...packages], { timeoutMs });
  });
  return join(folder, "env/bin");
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
