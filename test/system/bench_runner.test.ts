/** The benchmarks' runner, without a measurement. */
import { expect, test } from "bun:test";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { PLAN } from "../../bench/release/plan.ts";
import { ROOT } from "../../bench/release/results.ts";
import { run } from "../support/programs/process.ts";

const bench = (...words: string[]) => run([process.execPath, join(ROOT, "bench/run.ts"), ...words]);

test("lists each program in suites/, among them all that a release runs", async () => {
  const listed = (await bench()).stdout.match(/(?<=^ {2})\S+/gm)!;
  const programs = readdirSync(join(ROOT, "bench/suites")).map((name) => name.slice(0, -3).replaceAll("_", "-"));
  expect(listed.toSorted()).toEqual(programs.toSorted());
  expect(listed).toEqual(expect.arrayContaining(PLAN.map(({ command }) => command[0])));
});

test.each(["zones", "release", "load", "reads"])("passes --help to the suite %s", async (suite) => {
  const { code, stdout } = await bench(suite, "--help");
  expect(code).toBe(0);
  expect(stdout).toStartWith(`bun bench/run.ts ${suite} `);
});

test.each([
  [["zone"], "there is no suite zone"],
  [["release", "--only", "zone"], "--only zone: choose from headline, zones,"],
  [["release", "--quick"], "say where to write with --to DIR"],
  [["release", "--fast"], "--fast"],
  [["reads", "--only", "tail,tails"], "--only tails: no such row"],
  [["reads", "--pairs", "0"], "--pairs 0: write a positive whole number"],
])("refuses %j", async (words, reason) => {
  const { code, stderr } = await bench(...words);
  expect(code).toBe(2);
  expect(stderr).toContain(reason);
});
