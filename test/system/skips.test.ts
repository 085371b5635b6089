/** The skip check of `.ci/run`, on the real output of `bun test` and of the conformance runner. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseAllowed, skipsIn, unlistedSkips } from "../support/skips/skips.ts";

const dir = mkdtempSync(join(tmpdir(), "millrace-skips-"));
afterAll(() => rmSync(dir, { recursive: true, force: true }));

/** With an empty PATH and cache, no suite can be obtained. */
function bun(args: readonly string[], variables: Record<string, string> = {}): { code: number; output: string } {
  const env = { PATH: dir, XDG_CACHE_HOME: dir, ...variables };
  const { exitCode, stderr } = Bun.spawnSync([process.execPath, ...args], { cwd: dir, env, timeout: 120_000 });
  return { code: exitCode!, output: stderr.toString() };
}

const SAMPLE = `import { describe, test } from "bun:test";
console.error("skipped: a part: no tool");
for (let count = 0; count < 30; count++) test("passes " + count, () => {});
test.if(false)("conditional", () => {});
test.todo("later");
describe.skip("group", () => test("inner", () => {}));`;

test.each([
  ["serial", [], {}],
  ["parallel", ["--parallel"], {}],
  ["GitHub Actions", [], { GITHUB_ACTIONS: "true" }],
])("every kind of skip is found in a %s run", (_kind, flags, variables) => {
  writeFileSync(join(dir, "a.test.ts"), SAMPLE);
  expect(skipsIn(bun(["test", ...flags], variables).output)).toEqual([
    "a.test.ts: conditional",
    "a.test.ts: later",
    "a.test.ts: group > inner",
    "skipped: a part: no tool",
  ]);
});

test("a skip that is only counted is reported", () => {
  expect(skipsIn(" 1 pass\n 2 skip\n 0 fail\n")).toEqual(["skipped tests that the output does not name: 2"]);
});

test("an entry needs a reason, and allows only its own test", () => {
  expect(() => parseAllowed("# A reason.\na.ts: one\n\na.ts: two\n")).toThrow("without a reason: a.ts: two");
  const output = "a.ts:\n(skip) one\n(skip) one more\nb.ts:\n(skip) one\n";
  expect(unlistedSkips(output, parseAllowed("# A reason.\na.ts: one\n"))).toEqual(["a.ts: one more", "b.ts: one"]);
});

test.each([
  [0, " 1 pass\n"],
  [1, "skipped: lint: no history\n"],
])("the check exits with code %d", (code, output) => {
  writeFileSync(join(dir, "output"), output);
  expect(bun([join(import.meta.dir, "../run.ts"), "--check-skips", "output"]).code).toBe(code);
});

test.each([
  ["--quick franz_go", "no go"],
  ["--obtain franz_go", "no go"],
  ["--quick axonops", "no go"],
  ["--quick --broker kafka", "no java"],
])("conformance %s fails if it cannot run", (line, reason) => {
  const ran = bun([join(import.meta.dir, "../external/conformance/run.ts"), ...line.split(" ")]);
  expect(ran.output).toContain(reason);
  expect(ran.code).toBe(1);
});
