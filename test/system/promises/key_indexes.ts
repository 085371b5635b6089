/** Inspects the files of key indexes without the code under test. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { RELEASES } from "./unpacked.ts";

const CRC_BYTES = 4;

/** Whether the release wrote the current format, so that its indexes are used as they are. */
export function hasFormat3(release: (typeof RELEASES)[number]): boolean {
  return RELEASES.indexOf(release) > RELEASES.indexOf("cb869cc3");
}

/** Runs have random names, so a rebuilt index has other files. */
export function indexFiles(dir: string): string[] {
  const paths = readdirSync(dir, { recursive: true, encoding: "utf8" });
  return paths.filter((path) => path.includes("millrace.keys")).sort();
}

/** For format 2 and later, whose manifests are JSON. */
export function indexFormats(dir: string): number[] {
  return indexFiles(dir)
    .filter((path) => path.endsWith("millrace.keys"))
    .map(
      (path) => (JSON.parse(readFileSync(join(dir, path)).toString("utf8", CRC_BYTES)) as { format: number }).format,
    );
}
