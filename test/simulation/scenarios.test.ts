/** A few simulations of failing clusters. `npm run simulate` runs more. */
import { expect, test } from "bun:test";
import { MEMTABLES } from "../../engine/database/keys/memtable_budget.ts";
import { shapeOf } from "./shapes.ts";
import { runScenario } from "./scenario.ts";

// One seed per shape. A bug that a seed finds needs its own test, because runs change whenever the engine does.
test.each([1, 2, 3, 4, 5, 6])(
  "all is well in the end of story %d",
  async (seed) => {
    const scenario = { seed, ...shapeOf(seed), operations: 200 };
    const report = await runScenario(scenario);
    expect(report.operations).toBeGreaterThanOrEqual(200);
  },
  120_000,
);

test("the consume-transform-produce loop commits transactions", async () => {
  let transforms = 0;
  for (let seed = 1; seed <= 6 && transforms === 0; seed++)
    ({ transforms } = await runScenario({ seed, ...shapeOf(seed), operations: 200 }));
  expect(transforms).toBeGreaterThan(0);
}, 120_000);

test.each([
  "idle log is written again",
  "segment ends are read before the log opens",
  "producer snapshot is encoded in slices",
] as const)(
  "the drawn thresholds lead to the probe: %s",
  async (probe) => {
    let isReached = false;
    for (let seed = 1; seed <= 12 && !isReached; seed++)
      isReached = (await runScenario({ seed, ...shapeOf(seed), operations: 200 })).probes.has(probe);
    expect(isReached).toBe(true);
  },
  120_000,
);

test("one seed is one scenario, step for step", async () => {
  const tell = async () => {
    const lines: string[] = [];
    const report = await runScenario({
      seed: 41,
      nodes: 3,
      controllers: "combined",
      operations: 200,
      forcesLibrary: true,
      tell: (line) => lines.push(line),
    });
    return { lines, report };
  };
  const once = await tell();
  expect(once.report.faults).toBeGreaterThan(2);
  expect(await tell()).toEqual(once);
}, 120_000);

test("a finished scenario leaves no key index in the budget of the process", async () => {
  const before = MEMTABLES.bytes;
  await runScenario({ seed: 1, nodes: 3, controllers: "steady", operations: 60, forcesLibrary: true });
  expect(MEMTABLES.bytes).toBe(before);
}, 120_000);
