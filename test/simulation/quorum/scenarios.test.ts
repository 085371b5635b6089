/** A few simulations of failing voters. For more: bun test/simulation/quorum/run.ts --seeds 1000 --size 5 */
import { expect, test } from "bun:test";
import { quorumScenario } from "./quorum_scenario.ts";

test.each([3, 5])(
  "%d voters lose nothing",
  (size) => {
    let count = 0;
    for (let seed = 1; seed <= 8; seed++) {
      const { acknowledged, failure } = quorumScenario({ seed, size, seconds: 30 });
      expect([seed, failure]).toEqual([seed, null]);
      count += acknowledged;
    }
    expect(count).toBeGreaterThan(500);
  },
  120_000,
);
