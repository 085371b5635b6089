/** Explores the schedules of the shim's threads, because a lost wake-up is no data race and no sanitizer finds it. */
import { afterAll, describe, expect, setDefaultTimeout, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { SOURCES } from "../../../native/source_names.ts";
import { hasProgram, run } from "../../support/programs/process.ts";

const PREEMPTIONS = 3;
const NATIVE = join(import.meta.dir, "../../../native");

setDefaultTimeout(300_000);
const root = mkdtempSync(join(tmpdir(), "millrace-schedules-"));
afterAll(() => rmSync(root, { recursive: true }));

async function build(change = (_name: string, text: string) => text): Promise<string> {
  const dir = mkdtempSync(join(root, "build-"));
  for (const name of SOURCES) {
    const text = readFileSync(join(NATIVE, name), "utf8").replaceAll("static i64 raw_call(", "static i64 kernel_call(");
    writeFileSync(join(dir, name), change(name, text));
  }
  const program = join(dir, "explore");
  const sources = ["scheduler.c", "scenarios.c"].map((name) => join(import.meta.dir, "schedules", name));
  const { code, stderr } = await run(["cc", "-w", "-I", dir, "-o", program, ...sources]);
  expect(code, stderr).toBe(0);
  return program;
}

describe.skipIf(process.platform !== "linux" || !hasProgram("cc"))(`with up to ${PREEMPTIONS} preemptions`, () => {
  let unchanged: Promise<string> | undefined;

  test.each(["io_jobs", "receiving", "sending", "halting", "watching"])(
    "no wake-up is lost in %s",
    async (scenario) => {
      const { stdout } = await run([await (unchanged ??= build()), scenario, String(PREEMPTIONS)]);
      expect(stdout).toMatch(/^\d{3,} schedules\n$/);
    },
  );

  test.each([
    ["io_jobs", "io_threads.c", "if (LOAD(thread->given) == done) raw_call", "raw_call"],
    ["receiving", "reactor.c", "else if (sleep == STALLED)", "else if (0)"],
    ["sending", "reactor.c", "is_idle = LOAD(shard->commands_given) == shard->commands_done", "is_idle = 1"],
    [
      "halting",
      "reactor.c",
      "STORE(shard->must_halt, 1);\n  ring(shard->bell);",
      "ring(shard->bell); STORE(shard->must_halt, 1);",
    ],
    [
      "watching",
      "node_watch.c",
      "STORE(watch->is_armed, 0);\n    if (LOAD(watch->is_closing)) return 0;",
      "if (LOAD(watch->is_closing)) return 0; STORE(watch->is_armed, 0);",
    ],
  ])("%s finds a planted bug", async (scenario, file, right, wrong) => {
    const program = await build((name, text) => (name === file ? text.replace(right, wrong) : text));
    expect((await run([program, scenario, String(PREEMPTIONS)])).stdout).toStartWith("every thread sleeps");
  });
});
