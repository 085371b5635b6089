/**
 * `bun --hot` empties the module cache at each reload. The running engine loads much of its code on first use, and
 * would then get second copies of its own classes and constants. So under `--hot` all of it is loaded at the start, and
 * put back into the cache after each reload.
 */
import { systemDisk } from "../io/system/disk_system.ts";

export type KeptModules = ReadonlyMap<string, unknown>;

/** The library's own bundles set it, and give `import.meta` the paths of the sources. */
declare const dirOfBundle: string | undefined;

const LATE_IMPORT = /\brequire\(\s*"(\.[^"]+\.ts)"/g;

/** Returns the exports of each module that is loaded on first use, by path. Empty unless sources are reloaded. */
export function loadLateModules(): KeptModules {
  const kept = new Map<string, unknown>();
  const root = import.meta.path.replace(/engine[\\/]embed[\\/]hot_modules\.ts$/, "");
  const isBundled = root === import.meta.path || typeof dirOfBundle !== "undefined";
  if (process.versions.bun === undefined || !process.execArgv.includes("--hot") || isBundled) return kept;
  const disk = systemDisk({ readOnly: true });
  const keep = (path: string): void => {
    const resolved = require.resolve(path);
    kept.set(resolved, require(resolved));
  };
  // A later version of the program may import the test kit, which must share this engine.
  keep(`${import.meta.dir}/testing/index.ts`);
  const scanned = new Set<string>();
  const isUnscanned = (path: string): boolean =>
    [`${root}engine`, `${root}native`].some((start) => path.startsWith(start)) && !scanned.has(path);
  for (;;) {
    const paths = Object.keys(require.cache).filter(isUnscanned);
    if (paths.length === 0) return kept;
    for (const path of paths) {
      scanned.add(path);
      const text = new TextDecoder().decode(disk.readAll(path) ?? undefined);
      for (const [, name] of text.matchAll(LATE_IMPORT)) keep(path.replace(/[^\\/]+$/, name!));
    }
  }
}

export function restoreModules(kept: KeptModules): void {
  for (const [id, exports] of kept) require.cache[id] = { id, filename: id, loaded: true, exports } as NodeJS.Module;
}
