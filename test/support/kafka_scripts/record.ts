/** Records what Kafka's own tools print for the cases: `bun test/support/kafka_scripts/record.ts`. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { kafkaTool } from "../kafka/kafka.ts";
import { CASES, GOLDEN_FILE, startStage } from "./cases.ts";
import { SCRIPT_CLASSES } from "../../../engine/cli/kafka_scripts/script_classes.ts";

const stage = await startStage();
try {
  const [calls, results] = [join(stage.root, "calls"), join(stage.root, "results")];
  const lines = CASES.map(([line, input = ""]) => {
    const [name, ...args] = stage.argumentsOf(line);
    return [SCRIPT_CLASSES.get(name!)!, input, ...args].map((field) => btoa(field)).join(" ");
  });
  writeFileSync(calls, lines.join("\n"));
  await kafkaTool(join(import.meta.dir, "RunTools.java"), [calls, results]);
  const recorded = readFileSync(results, "utf8")
    .split("\n", CASES.length)
    .map((result, at) => {
      const [code, out] = result.split(" ");
      return { line: CASES[at]![0], code: Number(code), out: stage.normalized(atob(out!)) };
    });
  writeFileSync(GOLDEN_FILE, `${JSON.stringify(recorded, null, 2)}\n`);
} finally {
  await stage.close();
}
