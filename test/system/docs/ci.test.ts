import { expect, test } from "bun:test";
import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "../../support/docs/pages.ts";

test(".ci/run has a step for every check", () => {
  const words = new Set(readFileSync(join(ROOT, ".ci/run"), "utf8").split(/\s+/));
  const files = readdirSync(join(ROOT, "test/external/foreign"), { recursive: true, encoding: "utf8" });
  const checks = files.filter((path) => path.endsWith(".check.ts"));
  expect(checks.length).toBeGreaterThan(30);
  expect(checks.filter((path) => !words.has(path))).toEqual([]);
});
