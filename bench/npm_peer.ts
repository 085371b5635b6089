/** Packages from npm, which go into the cache on first use: a benchmark's peer is no dependency of the project. */
import { existsSync, mkdirSync, renameSync } from "node:fs";
import { join } from "node:path";
import { cacheDir } from "./load/native_build.ts";

const INSTALL_MS_MAX = 600_000;

/** Takes versions by name, and returns the `node_modules` folder that has these packages. */
export function installPeers(versions: Readonly<Record<string, string>>): string {
  const packages = Object.entries(versions);
  const folder = join(cacheDir(), packages.flat().join("-"));
  if (!existsSync(folder)) {
    const unfinished = `${folder}.${process.pid}`;
    mkdirSync(unfinished, { recursive: true });
    const names = packages.map((each) => each.join("@"));
    // Their binaries are packages of their own: no script has to run.
    const install = ["npm", "install", "--ignore-scripts", "--prefix", unfinished, ...names];
    const result = Bun.spawnSync(install, { timeout: INSTALL_MS_MAX });
    if (!result.success) throw new Error(`${names.join(", ")}: ${result.stderr.toString().trim()}`);
    renameSync(unfinished, folder);
  }
  return join(folder, "node_modules");
}
