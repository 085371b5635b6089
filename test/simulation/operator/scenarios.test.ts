/** `bun test/simulation/operator/run.ts FIRST COUNT` runs more seeds. */
import { expect, test } from "bun:test";
import { OperatorScenario } from "./operator_scenario.ts";
import { sampled } from "../../support/runner/form.ts";

test.each([...sampled(Array.from({ length: 45 }, (_, at) => at + 1)), 530, 589, 650, 773])(
  "seed %i: each node serves the one history or refuses",
  (seed) => {
    const scenario = new OperatorScenario(seed);
    scenario.run();
    expect(scenario.site.acknowledged.length).toBeGreaterThan(3);
  },
);
