/** Seeded quorum simulations: bun test/simulation/quorum/run.ts [--first N] [--seeds N] [--size 3|5] [--bug NAME] */
import { parseArgs } from "node:util";
import { plant } from "../known_bugs.ts";

const { values } = parseArgs({
  options: { first: { type: "string" }, seeds: { type: "string" }, size: { type: "string" }, bug: { type: "string" } },
});
if (values.bug !== undefined) plant(values.bug);
const { quorumScenario } = await import("./quorum_scenario.ts");
const first = Number(values.first ?? 1);
const sum = { seeds: 0, acknowledged: 0, leaders: 0, changes: 0, failure: null as string | null };
for (let seed = first; seed < first + Number(values.seeds ?? 100) && sum.failure === null; seed++) {
  const { acknowledged, changes, failure, leaders } = quorumScenario({
    seed,
    size: Number(values.size ?? 3),
    seconds: 30,
  });
  sum.seeds++;
  sum.acknowledged += acknowledged;
  sum.leaders += leaders;
  sum.changes += changes;
  if (sum.seeds % 20 === 0) process.stderr.write(`${sum.seeds} seeds\n`);
  if (failure !== null) sum.failure = `seed ${seed}: ${failure}`;
}
process.stdout.write(`${JSON.stringify(sum)}\n`);
process.exitCode = sum.failure === null ? 0 : 1;
