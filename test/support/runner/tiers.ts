/** Assigns each test file to exactly one tier. */
import { readFileSync } from "node:fs";
import { join } from "node:path";

export const TIERS = ["quick", "slow", "simulation", "system", "promises", "extended"] as const;
export type Tier = (typeof TIERS)[number];

const ROOT = join(import.meta.dir, "../../..");
const SMOKE = "test/system/smoke.test.ts";
/** These files take minutes of CPU time, and test only the C threads and the simulator, so the gate leaves them out. */
const EXTENDED = ["test/system/native/threads.test.ts", "test/simulation/known_bugs.test.ts"];

export const SLOW_FILES: readonly string[] = readFileSync(join(import.meta.dir, "slow.txt"), "utf8")
  .split(/\r?\n/)
  .filter((line) => line !== "" && !line.startsWith("#"));

function tierOf(path: string): Tier {
  if (SLOW_FILES.includes(path)) return "slow";
  if (path === SMOKE || /^test\/(unit|integration)\//.test(path)) return "quick";
  if (EXTENDED.includes(path)) return "extended";
  if (path.startsWith("test/simulation/")) return "simulation";
  return path.startsWith("test/system/promises/") ? "promises" : "system";
}

/** The paths start at the repository's root. */
export function filesOf(tiers: readonly Tier[]): string[] {
  return [...new Bun.Glob("test/**/*.test.ts").scanSync(ROOT)]
    .map((path) => path.replaceAll("\\", "/"))
    .filter((path) => !path.includes("/node_modules/") && tiers.includes(tierOf(path)))
    .sort();
}
