/** Suites in other languages: what is made of their lines, and of a program that says too little. */
import { afterAll, describe, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type CaseProgram, parseCaseLine, runCases } from "./case_lines.ts";
import type { CaseResult, RunOptions } from "./suite.ts";

describe("a line", () => {
  test("tells name, outcome, time and reason", () => {
    expect(parseCaseLine("case a/b pass 12")).toEqual({ name: "a/b", outcome: "passed", elapsedMs: 12, note: "" });
    expect(parseCaseLine("case a/b fail 7 it broke: 3 of 4")).toEqual(
      { name: "a/b", outcome: "failed", elapsedMs: 7, note: "it broke: 3 of 4" },
    );
    expect(parseCaseLine("case c skip 0 not here")).toMatchObject({ outcome: "skipped", note: "not here" });
  });

  test("of another form is none", () => {
    for (const line of ["", "case a", "case a maybe 3", "case a pass soon", " case a pass 1", "in case a pass 1"]) {
      expect(parseCaseLine(line)).toBeNull();
    }
  });
});

describe("a program of cases", () => {
  const root = mkdtempSync(join(tmpdir(), "millrace-case-lines-"));
  afterAll(() => rmSync(root, { recursive: true, force: true }));

  /** A program that lists a, b and c, and on a run does `body` with the names that it was given. */
  const programOf = (body: string, timeoutMs = 20_000): CaseProgram => {
    const path = join(root, `program-${Bun.hash(body).toString(36)}.mjs`);
    writeFileSync(path, `
      import { readFileSync } from "node:fs";
      const args = process.argv.slice(2);
      if (args.includes("--list")) { console.log("a\\nb\\nc"); process.exit(0); }
      const names = readFileSync(args[args.indexOf("--names") + 1], "utf8").split("\\n");
      ${body}
    `);
    return { command: [process.execPath, path], runArguments: ["--bootstrap", "x:1"], logName: "program", timeoutMs };
  };
  const runIt = async (program: CaseProgram, wants = (_name: string): boolean => true): Promise<CaseResult[]> => {
    const results: CaseResult[] = [];
    const options: RunOptions = {
      wants,
      quick: false,
      jobs: 1,
      workDir: root,
      logDir: root,
      report: (result) => void results.push(result),
    };
    await runCases(program, options);
    return results;
  };

  test("is given the wanted names, and its lines are reported", async () => {
    const program = programOf(`for (const name of names) console.log("case " + name + " pass 1"); console.error("noise");`);
    const results = await runIt(program, (name) => name !== "b");
    expect(results.map(({ name, outcome }) => [name, outcome])).toEqual([["a", "passed"], ["c", "passed"]]);
    expect(readFileSync(join(root, "program-1.log"), "utf8")).toContain("noise");
  });

  test("fails the cases that it does not come to", async () => {
    const results = await runIt(programOf(`console.log("case a pass 1"); process.exit(3);`));
    expect(results.map(({ name, outcome, note }) => [name, outcome, note])).toEqual([
      ["a", "passed", ""],
      ["b", "failed", "the program ended with 3 before"],
      ["c", "failed", "the program ended with 3 before"],
    ]);
  });

  test("is ended when it takes too long, and cannot report a case twice or one that was not asked for", async () => {
    const results = await runIt(programOf(`
      console.log("case a pass 1\\ncase a fail 1 again\\ncase z pass 1\\ncase b pass 2");
      setInterval(() => {}, 1_000);
    `, 5_000)); // time enough to start and say so much
    expect(results.map(({ name, outcome, note }) => [name, outcome, note])).toEqual([
      ["a", "passed", ""],
      ["b", "passed", ""],
      ["c", "failed", "not done in 5 s"],
    ]);
  });

  test("does not even start when nothing is wanted of it", async () => {
    expect(await runIt(programOf(`process.exit(9);`), () => false)).toEqual([]);
  });
});
