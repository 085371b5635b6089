/**
 * The runner's own parts: lists, verdicts, reports, and what the suites' programs print. No network, no broker.
 */
import { describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArguments } from "./arguments.ts";
import { parseBrokerChoice } from "./brokers.ts";
import { parseGoOutput } from "./franz_go/go_output.ts";
import { declaredTests } from "../../support/programs/obtain_librdkafka.ts";
import { planProcesses, wantedPart } from "./librdkafka/plan.ts";
import { firstComplaint, parseSummary } from "./librdkafka/summary.ts";
import { resultsOf } from "./librdkafka/test_runner.ts";
import { explainedNames, parseNames, readLists, type SuiteLists } from "./lists.ts";
import { inParallel, runProgram } from "./program.ts";
import { mergeSections, parseReport, renderCases, renderReport, type Summary, withReportCard } from "./report.ts";
import type { CaseOutcome, CaseResult } from "./suite.ts";
import { SUITES } from "./suites.ts";
import { judge } from "./verdict.ts";

function result(name: string, outcome: CaseOutcome, note = ""): CaseResult {
  return { name, outcome, elapsedMs: 1_500, note };
}

describe("the command line", () => {
  const names = ["one", "two"];

  test("takes suites, patterns and flags in any order", () => {
    const given = parseArguments(["--quick", "one", "--jobs=3", "two:^a:b", "--broker", "10.0.0.1:9092"], names);
    expect(given.selections).toEqual([{ suite: "one", pattern: null }, { suite: "two", pattern: /^a:b/ }]);
    expect(given).toMatchObject({ quick: true, list: false, jobs: 3 });
    expect(given.broker).toEqual({ kind: "address", host: "10.0.0.1", port: 9092 });
    expect(given.command).toBe("bun run conformance --quick one --jobs=3 two:^a:b --broker 10.0.0.1:9092");
  });

  test("runs all suites against Millrace when told nothing", () => {
    expect(parseArguments([], names)).toMatchObject({ selections: [], broker: { kind: "millrace" }, jobs: null });
  });

  test.each([
    [["three"], "no suite three: there are one, two"],
    [["--fast"], "unknown flag --fast: see --help"],
    [["--jobs", "0"], "--jobs 0: give a whole number of at least 1"],
    [["--jobs"], "--jobs : give a whole number of at least 1"],
    [["--broker", "redpanda"], "--broker redpanda: give millrace, kafka or HOST:PORT"],
  ])("refuses %p", (args, complaint) => {
    expect(() => parseArguments(args, names)).toThrow(complaint);
  });

  test("knows an IPv6 address", () => {
    expect(parseBrokerChoice("::1:9092")).toEqual({ kind: "address", host: "::1", port: 9092 });
  });
});

describe("the lists beside a suite", () => {
  test("hold a name a line, and comments", () => {
    expect([...parseNames("# all\n0001_a\n\n  0002_b # slow\n", "x")]).toEqual(["0001_a", "0002_b"]);
  });

  test("hold no name twice and none with spaces", () => {
    expect(() => parseNames("a\nb\na\n", "list.txt")).toThrow("list.txt:3: a stands there already");
    expect(() => parseNames("a b\n", "list.txt")).toThrow('list.txt:1: "a b": one name a line');
  });

  test("explain the names before the colon, not those that the reason mentions", () => {
    const text = "# Findings\n\nText with `noise`.\n- `a`,\n  `b/c`: needs\n  `d`.\n- `e` - why: `f`\n";
    expect([...explainedNames(text)]).toEqual(["a", "b/c", "e"]);
  });

  test("are empty where there is no file, and quick is then everything", () => {
    const folder = mkdtempSync(join(tmpdir(), "millrace-lists-"));
    try {
      expect(readLists(folder)).toEqual({ mustPass: new Set(), quick: null, explained: new Set() });
      writeFileSync(join(folder, "quick.txt"), "# none\n");
      expect(readLists(folder).quick).toEqual(new Set());
    } finally {
      rmSync(folder, { recursive: true });
    }
  });

  test.each(SUITES.map(({ name }) => name))("of %s fit together", (name) => {
    const { mustPass, quick, explained } = readLists(join(import.meta.dir, name));
    expect([...(quick ?? [])].filter((each) => !mustPass.has(each)), "quick, yet not in must_pass.txt").toEqual([]);
    expect([...explained].filter((each) => mustPass.has(each)), "explained, yet in must_pass.txt").toEqual([]);
  });
});

describe("a verdict", () => {
  const lists: SuiteLists = {
    mustPass: new Set(["good", "bad", "left-out", "absent"]),
    quick: null,
    explained: new Set(["known"]),
  };
  const results = [
    result("good", "passed"),
    result("bad", "failed", "why"),
    result("left-out", "skipped"),
    result("known", "failed"),
    result("new", "passed"),
    result("strange", "skipped"),
  ];

  test("tells misses, gains and what nobody explained", () => {
    const verdict = judge(results, lists, () => true);
    expect(verdict.counts).toEqual({ passed: 2, failed: 2, skipped: 2 });
    expect([verdict.expected, verdict.reached]).toEqual([4, 1]);
    expect(verdict.misses.map(({ name }) => name)).toEqual(["bad", "left-out", "absent"]);
    expect(verdict.misses[2]!.note).toBe("did not run");
    expect(verdict.gains).toEqual(["new"]);
    expect(verdict.unexplained).toEqual(["strange"]);
  });

  test("expects only what was wanted", () => {
    const verdict = judge([result("good", "passed")], lists, (name) => name === "good");
    expect(verdict).toMatchObject({ expected: 1, reached: 1, misses: [] });
  });

  test("expects nothing of what this machine has no means for", () => {
    const verdict = judge([{ ...result("good", "skipped"), meansAbsent: true }], lists, (name) => name === "good");
    expect(verdict).toMatchObject({ expected: 0, reached: 0, misses: [], unexplained: [] });
  });
});

describe("a report", () => {
  const summary = (suite: string, passed: number): Summary => ({
    ...{ suite, title: `Suite ${suite}`, version: "1.0", passed, failed: 1, skipped: 0, expected: 2, missed: 1 },
    ...{ reason: "", broker: "Millrace 0.1.0", date: "2026-01-02", command: "bun run conformance", seconds: 3 },
  });
  const section = (suite: string, passed: number) => ({
    summary: summary(suite, passed),
    body: renderCases(summary(suite, passed), [result("b", "failed", "a | b <x>\nc"), result("a", "passed")]),
  });

  test("is read back as it was written, and its sections replaced one by one", () => {
    const written = renderReport("Report", "Intro.", [section("one", 4), section("two", 5)]);
    const read = parseReport(written);
    expect(read).toEqual([section("one", 4), section("two", 5)]);
    const merged = mergeSections(read, [section("three", 6), section("one", 7)], ["three", "one", "two"]);
    expect(merged.map(({ summary: each }) => [each.suite, each.passed]))
      .toEqual([["three", 6], ["one", 7], ["two", 5]]);
    expect(renderReport("Report", "Intro.", parseReport(written))).toBe(written);
  });

  test("sorts cases and keeps notes in their cell", () => {
    const lines = section("one", 4).body.split("\n");
    expect(lines.slice(-2)).toEqual([
      "| `a` | passed | 1.5 |  |",
      "| `b` | **failed** | 1.5 | a \\| b &lt;x> c |",
    ]);
  });

  test("has its place in a page", () => {
    const begin = "<!-- report card: written by `bun run conformance` -->";
    const end = "<!-- end of the report card -->";
    const page = `top\n${begin}\nold\n${end}\nbottom\n`;
    const changed = withReportCard(page, [section("one", 4)], [section("one", 9)]);
    expect(changed).toContain("| Suite one | 1.0 | Millrace 0.1.0, 2026-01-02 | 4 | 1 | 0 | 2 | 9 / 1 / 0 |");
    expect(changed).toContain("| `bun run conformance one` |");
    expect(changed).not.toContain("old");
    expect(changed.startsWith("top\n") && changed.endsWith("bottom\n")).toBe(true);
    expect(withReportCard(changed, [section("one", 4)], [section("one", 9)])).toBe(changed);
    expect(() => withReportCard("nothing", [], [])).toThrow("no place for the report card");
  });
});

describe("librdkafka", () => {
  const RUNNING = `[<MAIN>   /  1.0s] Test summary
TEST 20260102 (bare, scenario default) SUMMARY
#==================================================================#
| \x1b[32m<MAIN>                                   |     PASSED |   1.700s \x1b[0m|
| \x1b[35m0173_share_consumer                      |    RUNNING |  30.100s \x1b[0m|
`;
  const DONE = `TEST 20260102 (bare, scenario default) SUMMARY
#==================================================================#
| \x1b[32m<MAIN>                                   |     PASSED |   1.700s \x1b[0m|
| \x1b[32m0173_share_consumer_local                |     PASSED |   0.250s \x1b[0m|
| \x1b[31m0173_share_consumer                      |     FAILED |   1.500s \x1b[0m|\x1b[31m Test failed at a.c:1 \x1b[0m
| \x1b[36m0049_conn_close                          |    SKIPPED |   0.000s \x1b[0m|\x1b[36m no sockem \x1b[0m
#==================================================================#
`;

  test("tells in its summary what became of each test", () => {
    expect(parseSummary(RUNNING + DONE)).toEqual([
      { name: "0173_share_consumer_local", outcome: "passed", elapsedMs: 250, note: "" },
      { name: "0173_share_consumer", outcome: "failed", elapsedMs: 1_500, note: "Test failed at a.c:1" },
      { name: "0049_conn_close", outcome: "skipped", elapsedMs: 0, note: "no sockem" },
    ]);
  });

  test("may end in the middle of a test, or without a word", () => {
    expect(parseSummary(RUNNING)).toEqual([
      { name: "0173_share_consumer", outcome: "failed", elapsedMs: 30_100, note: "did not end." },
    ]);
    expect(parseSummary("Segmentation fault\n")).toEqual([]);
    expect(firstComplaint("ok\n\x1b[31m### Test \"0012\" failed at a.c:3 ###\n")).toContain('"0012" failed at a.c:3');
  });

  test("declares its tests in a table", () => {
    const source = `_TEST_DECL(0001_a);
struct test tests[] = {
    {.name = "<MAIN>", .flags = TEST_F_LOCAL},
    _TEST(0001_a, TEST_F_LOCAL, _THRES(.ucpu = 1.0)),
    _TEST(0022_b, 0, TEST_BRKVER(2, 4, 0, 0), .scenario = "noautocreate"),
    _TEST(0022_b_local,
          TEST_F_LOCAL),
    _TEST(8000_idle, TEST_F_MANUAL),
    {NULL}};`;
    const tests = declaredTests(source);
    expect(tests.map(({ name, isLocal }) => [name, isLocal]))
      .toEqual([["0001_a", true], ["0022_b", false], ["0022_b_local", true]]);
    expect(tests.map(({ noAutoCreate }) => noAutoCreate)).toEqual([false, true, false]);
    const twins = [...tests, { ...tests[1]!, name: "0022_b_twin" }];
    expect(planProcesses(twins).map(({ number, isLocal, cases }) => [number, isLocal, cases.size]))
      .toEqual([["0001", true, 1], ["0022", false, 2], ["0022", true, 1]]);
  });

  test("runs what one node cannot pass whole in parts, too, and passes none whose part never ran", () => {
    const admin = { name: "0081_admin", number: "0081", isLocal: false, noAutoCreate: false };
    const processes = planProcesses([admin, { ...admin, name: "0103_transactions", number: "0103" }]);
    expect(processes[1]).toMatchObject({ number: "0103", oneReplica: true });
    const part = processes.find(({ subtest }) => subtest === "do_test_CreateTopics")!;
    expect([...part.cases]).toEqual([["0081_admin/CreateTopics", "0081_admin"]]);
    expect(wantedPart(part, (name) => name === "0081_admin")).toBeNull();
    const end = (said: string) => ({ code: 0, timedOut: false, elapsedMs: 5, output: said });
    const summary = " SUMMARY\n#====\n| 0081_admin | PASSED | 1.000s |\n";
    expect(resultsOf(part, end(`[ do_test_CreateTopics:1: x ]\n${summary}`))[0]!.outcome).toBe("passed");
    expect(resultsOf(part, end(summary))[0])
      .toMatchObject({ name: "0081_admin/CreateTopics", outcome: "failed", note: "no subtest do_test_CreateTopics" });
    expect(resultsOf(part, { ...end("nothing"), code: null })[0]!.note).toStartWith("died of a signal");
    const without = summary.replace("PASSED | 1.000s |", "SKIPPED | 0.000s | RapidJSON >=1.1.0 not available");
    expect(resultsOf(part, end(without))[0]).toMatchObject({ outcome: "skipped", meansAbsent: true });
  });
});

describe("go test", () => {
  const OUTPUT = `=== RUN   TestOne
=== PAUSE TestOne
=== RUN   TestTwo
=== CONT  TestOne
    one_test.go:5: deleting topic abc
    one_test.go:7: got 3 != exp 4
=== NAME  TestTwo
    two_test.go:9: no SCRAM
--- SKIP: TestTwo (0.00s)
--- FAIL: TestOne (2.50s)
    --- PASS: TestOne/part (2.00s)
=== RUN   TestThree
`;

  test("names what passed and what it said otherwise", () => {
    expect(parseGoOutput(`${OUTPUT}--- PASS: TestThree (0.10s)\nFAIL\n`)).toEqual([
      { name: "TestTwo", outcome: "skipped", elapsedMs: 0, note: "two_test.go:9: no SCRAM" },
      { name: "TestOne", outcome: "failed", elapsedMs: 2_500, note: "one_test.go:7: got 3 != exp 4" },
      { name: "TestThree", outcome: "passed", elapsedMs: 100, note: "" },
    ]);
  });

  test("takes a test that did not end for failed", () => {
    const [, , last] = parseGoOutput(`${OUTPUT}panic: test timed out after 5s\n`);
    expect(last).toEqual({ name: "TestThree", outcome: "failed", elapsedMs: 0, note: "panic: test timed out after 5s" });
  });
});

describe("programs", () => {
  test("run in order, so many at a time", async () => {
    let running = 0;
    let most = 0;
    const begun: number[] = [];
    await inParallel([1, 2, 3, 4, 5], 2, async (item) => {
      begun.push(item);
      most = Math.max(most, ++running);
      await Promise.resolve();
      running--;
    });
    expect([begun, most]).toEqual([[1, 2, 3, 4, 5], 2]);
  });

  test("are ended when they take too long, and what they said is kept", async () => {
    const folder = mkdtempSync(join(tmpdir(), "millrace-program-"));
    try {
      const command = ["/bin/sh", "-c", "echo said; exec cat /dev/zero > /dev/null"];
      let end = await runProgram(command, { logFile: join(folder, "log"), timeoutMs: 200 });
      // On a busy machine that may be too short for a shell to say anything.
      for (let timeoutMs = 400; end.output === "" && timeoutMs < 60_000; timeoutMs *= 2) {
        end = await runProgram(command, { logFile: join(folder, "log"), timeoutMs });
      }
      expect(end).toMatchObject({ code: null, timedOut: true, output: "said\n" });
      const other = await runProgram(["/bin/sh", "-c", "echo $WORD >&2; exit 3"], {
        logFile: join(folder, "log"),
        timeoutMs: 60_000,
        env: { WORD: "heard" },
      });
      expect(other).toMatchObject({ code: 3, timedOut: false, output: "heard\n" });
    } finally {
      rmSync(folder, { recursive: true });
    }
  });
});
