/** Assigns each test file to exactly one tier. */
import { join } from "node:path";
import { readList } from "./list_file.ts";

export const TIERS = ["quick", "slow", "simulation", "system", "promises", "extended"] as const;
export type Tier = (typeof TIERS)[number];

const ROOT = join(import.meta.dir, "../../..");
const SMOKE = "test/system/smoke.test.ts";

export const LISTED = {
  slow: readList(join(import.meta.dir, "slow.txt")),
  extended: readList(join(import.meta.dir, "extended.txt")),
};

function tierOf(path: string): Tier {
  if (LISTED.extended.includes(path)) return "extended";
  if (LISTED.slow.includes(path)) return "slow";
  if (path === SMOKE || /^test\/(unit|integration)\//.test(path)) return "quick";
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
