/** MILLRACE_ROUNDS=500 runs more seeds. */
import { expect, test } from "bun:test";
import { zooStory } from "./zoo_story.ts";
import { sampled } from "../../support/runner/form.ts";

const SEEDS = Array.from({ length: Number(process.env["MILLRACE_ROUNDS"] ?? 12) }, (_, at) => at + 1);

test.each(sampled(SEEDS))(
  "seed %i: writes are linearizable, events come first, and no lock has two holders",
  (seed) => {
    const { locks, violations, writes } = zooStory(seed);
    expect(violations).toEqual([]);
    expect(Math.min(locks, writes)).toBeGreaterThan(0);
  },
);
