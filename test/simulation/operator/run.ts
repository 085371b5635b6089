/** bun test/simulation/operator/run.ts [FIRST_SEED] [COUNT]: a single seed also prints what happens. */
import { OperatorScenario } from "./operator_scenario.ts";

const [first = 1, count = 1] = process.argv.slice(2).map(Number);
let failures = 0;
for (let seed = first; seed < first + count; seed++) {
  const scenario = new OperatorScenario(seed);
  try {
    scenario.run();
  } catch (error) {
    failures++;
    console.log(`seed ${seed} (${scenario.site.kind}):`, count === 1 ? error : String(error));
  }
  if (count === 1) console.log(scenario.site.lines.join("\n"));
  if ((seed - first + 1) % 500 === 0) console.log(`${seed - first + 1} of ${count} seeds`);
  await Bun.sleep(0); // lets the runtime report unhandled rejections
}
console.log(`${count - failures} pass\n${failures} fail`);
process.exit(Math.min(failures, 1));
