import { readFileSync } from "node:fs";

/** Reads a file with one entry on each line. Empty lines and `#` comments are left out. */
export function readList(path: string): string[] {
  const lines = readFileSync(path, "utf8").split(/\r?\n/);
  return lines.filter((line) => line !== "" && !line.startsWith("#"));
}
