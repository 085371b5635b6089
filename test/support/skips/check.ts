import { readFileSync } from "node:fs";
import { join } from "node:path";
import { parseAllowed, unlistedSkips } from "./skips.ts";

/** Prints the unlisted skips in these saved outputs, and returns the exit code. */
export function checkSkips(paths: readonly string[]): number {
  const allowed = parseAllowed(readFileSync(join(import.meta.dir, "allowed.txt"), "utf8"));
  const unlisted = paths.flatMap((path) => unlistedSkips(readFileSync(path, "utf8"), allowed));
  if (unlisted.length === 0) return 0;
  for (const skip of unlisted) console.error(`unlisted: ${skip}`);
  console.error("Install what these need, or list them with a reason in test/support/skips/allowed.txt.");
  return 1;
}
