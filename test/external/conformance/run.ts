/**
 * The report card: obtains test suites written elsewhere, runs them against a broker of its own, holds the
 * results against what must pass, and writes them down.
 *
 *   bun run conformance --help
 */
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { cacheDir } from "../../support/kafka/kafka.ts";
import { Program } from "../../support/programs/process.ts";
import { type Arguments, HELP, parseArguments, type Selection } from "./arguments.ts";
import { type OwnedBroker, startBroker, whyNoBroker } from "./brokers.ts";
import { readLists, type SuiteLists } from "./lists.ts";
import { killPrograms } from "./program.ts";
import {
  mergeSections, parseReport, renderCases, renderReport, type Section, type Summary, withReportCard,
} from "./report.ts";
import type { CaseResult, Suite } from "./suite.ts";
import { SUITES } from "./suites.ts";
import { judge, type Verdict } from "./verdict.ts";

const REPORT = join(import.meta.dir, "REPORT.md");
const BASELINE = join(import.meta.dir, "BASELINE.md");
/** Holds the report card. */
const PAGE = join(import.meta.dir, "../../../docs/reference/conformance.md");

/** Folders of brokers, for a run that is interrupted. */
const temporaryFolders = new Set<string>();

/** What is said goes to standard error: standard output belongs to `--json`. */
function say(text: string): void {
  process.stderr.write(`${text}\n`);
}

function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

interface SuiteRun {
  readonly suite: Suite;
  readonly summary: Summary;
  readonly results: readonly CaseResult[];
  readonly verdict: Verdict;
  /** The suite itself broke, or the broker died: a failure whatever the cases say. */
  readonly broken: string | null;
}

async function main(): Promise<number> {
  const names = SUITES.map(({ name }) => name);
  const given = parseArguments(process.argv.slice(2), names);
  if (given.help) {
    process.stdout.write(HELP);
    return 0;
  }
  if (given.list) return list();
  const selections = given.selections.length > 0
    ? given.selections
    : defaultSelections();
  if (given.obtain) return obtainAll(selections);
  const noBroker = whyNoBroker(given.broker);
  if (noBroker !== null) {
    say(`cannot run against ${given.broker.kind}: ${noBroker}`);
    return 1;
  }
  const runs: SuiteRun[] = [];
  for (const suite of SUITES) {
    const wanted = selections.filter((selection) => selection.suite === suite.name);
    if (wanted.length === 0 || given.quick && hasNoQuickCase(suite)) continue;
    if ((suite.prepareMillrace ?? suite.millraceFlags) !== undefined && given.broker.kind !== "millrace") {
      say(`skipped: ${suite.name}: it sets up a Millrace of its own`);
      continue;
    }
    const run = await runSuite(suite, wanted, given);
    runs.push(run);
    // Written after each suite: what is done is not lost when a later one is interrupted.
    const isWhole = !given.quick && run.broken === null && wanted.every(({ pattern }) => pattern === null);
    if (isWhole) writeReports(run, given);
  }
  return conclude(runs, given);
}

function defaultSelections(): Selection[] {
  return SUITES.flatMap(({ isManual = false, name }) => {
    if (isManual) say(`skipped: ${name}: a manual step, which runs only when it is named`);
    return isManual ? [] : [{ suite: name, pattern: null }];
  });
}

function listsOf({ listsOf: other, name }: Suite): SuiteLists {
  return readLists(join(import.meta.dir, other ?? name));
}

/** To start a cluster takes longer than the quick part has. */
function hasNoQuickCase(suite: Suite): boolean {
  return suite.cluster !== undefined || listsOf(suite).quick?.size === 0;
}

async function list(): Promise<number> {
  for (const suite of SUITES) {
    const { name, title, version } = suite;
    const lists = listsOf(suite);
    const quick = hasNoQuickCase(suite) ? 0 : lists.quick === null ? "all" : lists.quick.size;
    process.stdout.write(`${name.padEnd(26)} ${version.padEnd(10)} ${title}; ` +
      `must pass: ${lists.mustPass.size}, quick: ${quick}\n`);
  }
  return 0;
}

async function obtainAll(selections: readonly Selection[]): Promise<number> {
  let code = 0;
  for (const suite of SUITES.filter(({ name }) => selections.some((selection) => selection.suite === name))) {
    const reason = await whyNotObtained(suite);
    say(`${suite.name}: ${reason ?? "ready"}`);
    if (reason !== null) code = 1;
  }
  return code;
}

/** The cases that the command line asks for. */
function selectionOf(wanted: readonly Selection[], quick: ReadonlySet<string> | null): (name: string) => boolean {
  return (name) =>
    (quick === null || quick.has(name)) &&
    wanted.some(({ pattern }) => pattern === null || pattern.test(name));
}

async function runSuite(suite: Suite, wanted: readonly Selection[], given: Arguments): Promise<SuiteRun> {
  const lists = listsOf(suite);
  const wants = selectionOf(wanted, given.quick ? lists.quick : null);
  const begunMs = performance.now();
  say(`\n== ${suite.name} ${suite.version}`);
  const reason = await whyNotObtained(suite);
  const context = { suite, lists, wants, given, begunMs };
  if (reason !== null) {
    const broken = `${suite.name} cannot be obtained: ${reason}`;
    return concludeSuite(context, { results: [], brokerTitle: "-", broken, reason });
  }
  const dir = mkdtempSync(join(tmpdir(), `millrace-conformance-${suite.name}-`));
  temporaryFolders.add(dir);
  const logDir = newLogDir(suite);
  let broker: OwnedBroker | null = null;
  try {
    broker = await startBroker(given.broker, dir, suite);
    say(`-- ${broker.title} at ${broker.address}; output of failed cases: ${logDir}`);
    const { results, broken } = await runCases(context, broker, dir, logDir);
    return concludeSuite(context, { results, brokerTitle: broker.title, broken, reason: "" });
  } catch (error) {
    // No broker, no results: this suite failed, and the next is tried all the same.
    return concludeSuite(context, { results: [], brokerTitle: "-", broken: messageOf(error), reason: "" });
  } finally {
    if (broker !== null) {
      writeFileSync(join(logDir, "broker.log"), broker.log());
      await broker.stop().catch((error: unknown) => say(`the broker did not stop: ${String(error)}`));
    }
    removeTemporary(dir);
  }
}

function removeTemporary(dir: string): void {
  rmSync(dir, { recursive: true, force: true, maxRetries: 3 });
  temporaryFolders.delete(dir);
}

async function whyNotObtained(suite: Suite): Promise<string | null> {
  mkdirSync(cacheDir(), { recursive: true });
  try {
    return await suite.obtain((line) => say(`   ${line}`));
  } catch (error) {
    // The first line says what; the rest is the output of a compiler or of a package manager.
    const text = messageOf(error);
    say(text);
    return text.split("\n", 1)[0]!;
  }
}

/** A folder of this run alone, left behind for whoever looks into a failure. */
function newLogDir(suite: Suite): string {
  const dir = join(tmpdir(), "millrace-conformance-logs", `${suite.name}-${process.pid}`);
  rmSync(dir, { recursive: true, force: true });
  mkdirSync(dir, { recursive: true });
  return dir;
}

interface SuiteContext {
  readonly suite: Suite;
  readonly lists: SuiteLists;
  readonly wants: (name: string) => boolean;
  readonly given: Arguments;
  readonly begunMs: number;
}

async function runCases(
  { suite, lists, wants, given }: SuiteContext,
  broker: OwnedBroker,
  dir: string,
  logDir: string,
): Promise<{ readonly results: readonly CaseResult[]; readonly broken: string | null }> {
  let broken: string | null = null;
  const results: CaseResult[] = [];
  const workDir = join(dir, "work");
  mkdirSync(workDir);
  const report = (result: CaseResult): void => {
    results.push(result);
    say(lineOf(result, results.length, lists));
  };
  try {
    await suite.run(broker, { wants, quick: given.quick, jobs: given.jobs ?? suite.jobs, workDir, logDir, report });
  } catch (error) {
    broken = messageOf(error);
  }
  if (broker.hasDied) broken = `the broker died: see ${logDir}/broker.log`;
  return { results, broken };
}

const MARKS = { passed: "  ok  ", failed: " FAIL ", skipped: " skip " } as const;

function lineOf({ name, outcome, elapsedMs, note }: CaseResult, count: number, lists: SuiteLists): string {
  const known = outcome === "failed" && !lists.mustPass.has(name) ? " (not expected to pass)" : "";
  const seconds = (elapsedMs / 1_000).toFixed(1);
  return `${String(count).padStart(4)}${MARKS[outcome]}${name} ${seconds} s${known}${note === "" ? "" : `: ${note}`}`;
}

function concludeSuite(
  { suite, lists, wants, given, begunMs }: SuiteContext,
  run: {
    readonly results: readonly CaseResult[];
    readonly brokerTitle: string;
    readonly broken: string | null;
    readonly reason: string;
  },
): SuiteRun {
  const nothing = run.reason !== "" ? () => false : wants;
  const verdict = judge(run.results, lists, nothing);
  const summary: Summary = {
    suite: suite.name,
    title: suite.title,
    version: suite.version,
    ...verdict.counts,
    expected: run.reason === "" ? verdict.expected : lists.mustPass.size,
    missed: verdict.misses.length,
    reason: run.reason,
    broker: run.brokerTitle,
    date: new Date().toISOString().slice(0, 10),
    command: given.command,
    seconds: Math.round((performance.now() - begunMs) / 1_000),
  };
  const { passed, failed, skipped } = verdict.counts;
  say(`-- ${suite.name}: ${passed} passed, ${failed} failed, ${skipped} skipped; ` +
    `${verdict.reached} of ${verdict.expected} that must pass; ${summary.seconds} s`);
  for (const miss of verdict.misses) say(`   missed: ${miss.name}: ${miss.note}`);
  for (const name of verdict.gains) say(`   passes now, add it to must_pass.txt: ${name}`);
  if (verdict.unexplained.length > 0) say(`   not explained in FINDINGS.md: ${verdict.unexplained.join(" ")}`);
  for (const { meansAbsent = false, name, note, outcome } of run.results) {
    // FINDINGS.md gives the reasons for a suite's own skips. CI checks all others against its list.
    const needsReason = outcome === "skipped" && (meansAbsent || verdict.unexplained.includes(name));
    if (needsReason) say(`skipped: ${suite.name}: ${name}: ${note}`);
  }
  if (run.broken !== null) say(`   broken: ${run.broken}`);
  return { suite, summary, results: run.results, verdict, broken: run.broken };
}

/** A whole suite, run: its section in the report of the broker that it ran against. */
function writeReports({ summary, results }: SuiteRun, given: Arguments): void {
  if (given.broker.kind === "address" || summary.reason !== "") return;
  const isBaseline = given.broker.kind === "kafka";
  const path = isBaseline ? BASELINE : REPORT;
  const section: Section = { summary, body: renderCases(summary, results) };
  const names = SUITES.map(({ name }) => name);
  const sections = mergeSections(readReport(path), [section], names);
  writeFileSync(path, isBaseline
    ? renderReport("What Apache Kafka reaches", BASELINE_INTRO, sections)
    : renderReport("Report card", REPORT_INTRO, sections));
  const page = readFileSync(PAGE, "utf8");
  writeFileSync(PAGE, withReportCard(page, readReport(REPORT), readReport(BASELINE)));
}

const REPORT_INTRO = "Written by `bun run conformance`. Why a case does not pass stands in the FINDINGS.md of its suite.";
const BASELINE_INTRO = "Written by `bun run conformance --broker kafka`: the same suites on the same machine against " +
  "Apache Kafka itself, so that a miss of Millrace is told from a miss of the suite.";

function readReport(path: string): Section[] {
  return existsSync(path) ? parseReport(readFileSync(path, "utf8")) : [];
}

/** The last lines are those of `bun test`, which the continuous integration counts. */
function conclude(runs: readonly SuiteRun[], given: Arguments): number {
  if (given.json) {
    const plain = runs.map(({ summary, results, verdict, broken }) => ({ ...summary, results, verdict, broken }));
    process.stdout.write(`${JSON.stringify(plain, null, 2)}\n`);
  }
  const reached = runs.reduce((sum, { verdict }) => sum + verdict.reached, 0);
  const missed = runs.reduce((sum, { verdict, broken }) => sum + verdict.misses.length + (broken === null ? 0 : 1), 0);
  say(`\n ${reached} pass\n ${missed} fail`);
  return missed === 0 ? 0 : 1;
}

process.on("exit", () => {
  killPrograms();
  void Program.killAll();
  for (const dir of temporaryFolders) removeTemporary(dir);
});
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(signal, () => process.exit(130));

try {
  process.exitCode = await main();
} catch (error) {
  say(messageOf(error));
  process.exitCode = 2;
}
