/** Records what Kafka's own tools print for the cases: `bun test/support/kafka_scripts/record.ts`. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { kafkaTool } from "../kafka/kafka.ts";
import { CASES, GOLDEN_FILE, MEMBER_CASES, startStage } from "./cases.ts";
import type { Case, Result } from "./cases.ts";
import { SCRIPT_CLASSES } from "../../../engine/cli/kafka_scripts/script_classes.ts";

const stage = await startStage();

async function record(cases: readonly Case[]): Promise<Result[]> {
  const calls = join(stage.root, "calls");
  const results = join(stage.root, "results");
  const lines = cases.map(([line, input = ""]) => {
    const [name, ...args] = stage.argumentsOf(line);
    return [SCRIPT_CLASSES.get(name!)!, input, ...args].map((field) => btoa(field)).join(" ");
  });
  writeFileSync(calls, lines.join("\n"));
  await kafkaTool(join(import.meta.dir, "RunTools.java"), [calls, results]);
  return readFileSync(results, "utf8")
    .split("\n", cases.length)
    .map((result, at) => {
      const [code, out] = result.split(" ");
      return { line: cases[at]![0], code: Number(code), out: stage.normalized(atob(out!)) };
    });
}

try {
  const recorded = await record(CASES);
  await stage.startMember();
  recorded.push(...(await record(MEMBER_CASES)));
  writeFileSync(GOLDEN_FILE, `${JSON.stringify(recorded, null, 2)}\n`);
} finally {
  await stage.close();
}
