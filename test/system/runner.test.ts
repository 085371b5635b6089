/** The tiers and the output of `npm test`, and the order of `.ci/run`. */
import { afterAll, describe, expect, test } from "bun:test";
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { run } from "../support/programs/process.ts";
import { LISTED, filesOf } from "../support/runner/tiers.ts";
import { skipsIn } from "../support/skips/skips.ts";

const ROOT = join(import.meta.dir, "../..");
const base = mkdtempSync(join(tmpdir(), "millrace-runner-"));
afterAll(() => rmSync(base, { recursive: true, force: true }));

function project(copied: readonly string[], written: Record<string, string>): string {
  const dir = mkdtempSync(join(base, "project-"));
  for (const path of copied) cpSync(join(ROOT, path), join(dir, path), { recursive: true });
  for (const [path, text] of Object.entries(written)) {
    mkdirSync(dirname(join(dir, path)), { recursive: true });
    writeFileSync(join(dir, path), text, { mode: 0o755 });
  }
  return dir;
}

describe("npm test", () => {
  function runQuickTier(body: string) {
    const support = ["runner", "skips", "no_cloud.ts"].map((name) => `test/support/${name}`);
    const cwd = project(["test/run.ts", "engine/io/system/output_file.ts", ...support], {
      "test/unit/a.test.ts": `test("quiet\\nquiet", () => Bun.sleep(1)); test.skip("left out", () => {});`,
      "test/unit/b.test.ts": body,
      "test/system/c.test.ts": `throw new Error("not in the quick tier");`,
    });
    return run([process.execPath, "test/run.ts"], { cwd });
  }

  test.each(["slow", "extended"] as const)("every file that is listed as %s exists", (tier) => {
    expect(filesOf([tier])).toEqual(LISTED[tier].toSorted());
  });

  test("counts passed tests, and names only skips", async () => {
    const { code, stderr } = await runQuickTier(`test("quiet", () => {});`);
    expect(code, stderr).toBe(0);
    expect(stderr).toContain("\n 2 pass\n");
    expect(stderr).not.toContain("quiet");
    expect(skipsIn(stderr)).toEqual(["test/unit/a.test.ts: left out"]);
  });

  test.each([
    ["a failed assertion", `test("sum", () => expect(1 + 1).toBe(3));`, "Received: 2"],
    ["an error outside a test", `throw new Error("no " + "fixture");`, "no fixture"],
    ["a killed worker", `test("dies", () => process.kill(process.pid, "SIGKILL"));`, "SIGKILL"],
  ])("fails and shows %s", async (_kind, body, shown) => {
    const { code, stderr } = await runQuickTier(body);
    expect(code).toBe(1);
    expect(stderr).toContain("test/unit/b.test.ts");
    expect(stderr).toContain(shown);
  });
});

describe(".ci/run", () => {
  /** Every step succeeds at once, except the one that gives npm the arguments `failing`, which runs `failure`. */
  async function runSchedule(args: readonly string[], failing = "", failure = "false", except = "") {
    const cwd = project([".ci"], {
      ".ci/packages.sh": "install_packages() { :; }; install_npm_packages() { :; }",
      "bin/npm": `#!/bin/sh\n[ "$*" != "${failing}" ] || { ${failure}; }`,
      "node_modules/.bin/bun": "#!/bin/sh",
    });
    const env = { PATH: `${cwd}/bin:${process.env["PATH"]}`, TMPDIR: cwd, MILLRACE_EXCEPT: except };
    const { code, stdout } = await run(["bash", ".ci/run", ...args], { cwd, env });
    const steps = [...stdout.matchAll(/^-- (.*): begins$/gm)].map((match) => match[1]!);
    return { code, steps, stdout };
  }

  test.each([
    ["run --silent typecheck", ["lint", "types"]],
    ["run --silent lint", ["lint", "types"]],
    ["test", ["lint", "npm test", "types"]],
  ])("a failure of `npm %s` ends the run", async (failing, ran) => {
    const { code, steps, stdout } = await runSchedule([], failing);
    expect([code, steps.toSorted()]).toEqual([1, ran]);
    expect(stdout).toEndWith(`\n${ran.length - 1} passed, 1 failed\n`);
  });

  test("a later failure fails the run after the other steps", async () => {
    const { code, steps } = await runSchedule([], "test --silent -- --tier promises");
    expect([code, steps.at(-1)]).toEqual([1, "unlisted skips"]);
  });

  test.each([
    // npm's parent is `timeout`, whose parent is the channel.
    ["a lane is killed", `kill -9 "$(cut -d ' ' -f 4 /proc/$PPID/stat)"`],
    ["a result cannot be stored", `ln -sf missing/file "$TMPDIR"/tmp.*/shown`],
  ])("the run fails if %s", async (_event, failure) => {
    const { code, stdout } = await runSchedule([], "test --silent -- --tier promises", failure);
    expect(stdout).toContain("failed: a lane ended early");
    expect(stdout).toMatch(/\n\d+ passed, [1-3] failed\n$/);
    expect(code).toBe(1);
  });

  test("--all includes the gate, and runs each step once", async () => {
    const gate = await runSchedule([]);
    const all = await runSchedule(["--all"]);
    expect([gate.code, all.code]).toEqual([0, 0]);
    expect(gate.steps).not.toContain("kubernetes");
    expect(all.steps).toEqual(expect.arrayContaining([...gate.steps, "kubernetes"]));
    expect(new Set(all.steps).size).toBe(all.steps.length);
  });

  test("MILLRACE_EXCEPT leaves out one step, and the summary says so", async () => {
    const { code, steps, stdout } = await runSchedule(["disk faults"], "", "false", "disk faults");
    expect([code, steps]).toEqual([0, ["bundle", "disk faults on network threads", "unlisted skips"]]);
    expect(stdout).toContain("left out by MILLRACE_EXCEPT: disk faults\n");
  });

  test.each(["--al", "no such step"])("refuses %p", async (word) => {
    expect((await runSchedule([word])).code).toBe(2);
  });
});
