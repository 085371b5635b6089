/** Assigns each test file to exactly one tier. */
import { readFileSync } from "node:fs";
import { join } from "node:path";

export const TIERS = ["quick", "slow", "simulation", "system", "promises", "extended"] as const;
export type Tier = (typeof TIERS)[number];

const ROOT = join(import.meta.dir, "../../..");
const SMOKE = "test/system/smoke.test.ts";

function listedIn(name: string): readonly string[] {
  const lines = readFileSync(join(import.meta.dir, name), "utf8").split(/\r?\n/);
  return lines.filter((line) => line !== "" && !line.startsWith("#"));
}

export const LISTED = { slow: listedIn("slow.txt"), extended: listedIn("extended.txt") };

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
