/** MILLRACE_ROUNDS=500 runs more seeds. */
import { expect, test } from "bun:test";
import { zooScenario } from "./zoo_scenario.ts";
import { sampled } from "../../support/runner/form.ts";

const SEEDS = Array.from({ length: Number(process.env["MILLRACE_ROUNDS"] ?? 12) }, (_, at) => at + 1);

test.each(sampled(SEEDS))(
  "seed %i: writes are linearizable, events come first, and no lock has two holders",
  (seed) => {
    const { locks, violations, writes } = zooScenario(seed);
    expect(violations).toEqual([]);
    expect(Math.min(locks, writes)).toBeGreaterThan(0);
  },
);
