/**
 * Suites of ours that are written in another language: a program that takes names of cases and says, as soon
 * as each ends, one line on standard output:
 *
 *   case NAME pass|fail|skip MILLISECONDS [REASON]
 */
import { createWriteStream, writeFileSync } from "node:fs";
import { join } from "node:path";
import { OutputFile } from "../../../engine/io/system/output_file.ts";
import { mustRun } from "../../support/programs/process.ts";
import type { CaseOutcome, CaseResult, RunOptions } from "./suite.ts";

const OUTCOMES: Readonly<Record<string, CaseOutcome>> = { pass: "passed", fail: "failed", skip: "skipped" };

/** What a line says of a case, or null for any other line. */
export function parseCaseLine(line: string): CaseResult | null {
  const parts = /^case (\S+) (pass|fail|skip) (\d+) ?(.*)$/.exec(line);
  if (parts === null) return null;
  const [, name, outcome, elapsedMs, note] = parts;
  return { name: name!, outcome: OUTCOMES[outcome!]!, elapsedMs: Number(elapsedMs), note: note!.trim() };
}

export interface CaseProgram {
  /** Takes `--list`, which prints names, and `--names FILE`, which chooses. */
  readonly command: readonly string[];
  readonly cwd?: string;
  readonly env?: Readonly<Record<string, string | undefined>>;
  /** Arguments of a run alone, not of `--list`. */
  readonly runArguments: readonly string[];
  /** Name of the log file, without its ending. */
  readonly logName: string;
  /** For all the cases together: after it the program is killed. */
  readonly timeoutMs: number;
}

const POLL_MS = 50;

const running = new Set<Bun.Subprocess>();
process.on("exit", () => {
  for (const child of running) child.kill("SIGKILL");
});

/** Names of the cases, in the order in which they run. */
export async function listCases(program: CaseProgram): Promise<string[]> {
  const listed = await mustRun([...program.command, "--list"], spawnOptions(program));
  return listed.stdout.split("\n").filter((line) => line !== "");
}

function spawnOptions(program: CaseProgram): { cwd?: string; env?: Record<string, string | undefined> } {
  return {
    ...(program.cwd === undefined ? {} : { cwd: program.cwd }),
    ...(program.env === undefined ? {} : { env: program.env }),
  };
}

/** Runs the wanted cases. One that the program says nothing of has failed: it ended too early. */
export async function runCases(program: CaseProgram, options: RunOptions): Promise<void> {
  const left = new Set((await listCases(program)).filter(options.wants));
  if (left.size === 0) return;
  const namesFile = join(options.workDir, `${program.logName}.names`);
  writeFileSync(namesFile, [...left].join("\n"));
  const log = createWriteStream(join(options.logDir, `${program.logName}-${options.jobs}.log`));
  const [stdout, stderr] = [new OutputFile(), new OutputFile()];
  const child = Bun.spawn([...program.command, ...program.runArguments, "--names", namesFile], {
    ...spawnOptions(program),
    env: { ...process.env, ...program.env },
    stdin: "ignore",
    stdout: stdout.descriptor,
    stderr: stderr.descriptor,
  });
  running.add(child);
  let timedOut = false;
  const timer = setTimeout(() => {
    timedOut = true;
    child.kill("SIGKILL");
  }, program.timeoutMs);
  const said = eachLine(child, stdout, (line) => {
    log.write(`${line}\n`);
    const result = parseCaseLine(line);
    if (result !== null && left.delete(result.name)) options.report(result);
  });
  await Promise.all([said, eachLine(child, stderr, (line) => log.write(`${line}\n`))]);
  const code = await child.exited;
  clearTimeout(timer);
  running.delete(child);
  await new Promise<void>((resolve) => void log.end(resolve));
  const why = timedOut ? `not done in ${program.timeoutMs / 1_000} s` : `the program ended with ${code} before`;
  for (const name of left) options.report({ name, outcome: "failed", elapsedMs: 0, note: why });
}

async function eachLine(child: Bun.Subprocess, output: OutputFile, take: (line: string) => void): Promise<void> {
  let rest = "";
  for (let hasExited = false; !hasExited;) {
    await Bun.sleep(POLL_MS);
    hasExited = child.exitCode !== null || child.signalCode !== null;
    const lines = (rest + output.readMore()).split("\n");
    rest = lines.pop()!;
    lines.forEach(take);
  }
  output.close();
  if (rest !== "") take(rest);
}
