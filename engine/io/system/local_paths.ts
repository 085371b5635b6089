import { existsSync, mkdirSync, realpathSync, statSync } from "node:fs";
import { basename, dirname, isAbsolute, join, relative, resolve, sep } from "node:path";
import { DIRECTORY_MODE } from "../../../native/file_modes.ts";

/** Resolves symbolic links, even if the path does not exist yet. */
export function realPathOf(given: string): string {
  const path = resolve(given);
  return existsSync(path) || dirname(path) === path
    ? realpathSync(path)
    : join(realPathOf(dirname(path)), basename(path));
}

/** Both paths must be absolute. A directory is inside itself. */
export function isInside(inner: string, outer: string): boolean {
  const way = relative(outer, inner);
  return way.split(sep)[0] !== ".." && !isAbsolute(way);
}

/** Whether this process cannot reach the file, or only because it runs as root. */
export function isOfOtherUser(path: string): boolean {
  try {
    return (statSync(path, { throwIfNoEntry: false })?.uid ?? 0) !== 0 && process.geteuid?.() === 0;
  } catch (error) {
    return (error as { code?: string }).code === "EACCES";
  }
}

/** Creates a directory that only its owner can enter. An existing one keeps its mode. */
export function makePrivateDirectory(path: string): void {
  mkdirSync(path, { recursive: true, mode: DIRECTORY_MODE });
}
