/**
 * kfake, the broker in Go that franz-go is tested with, as `millrace bench compare` starts it: it takes the loads,
 * whether it keeps files or not, and leaves nothing behind.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { BenchSession } from "../../../engine/tools/bench/bench_session.ts";
import { openSide } from "../../../engine/tools/bench/open_side.ts";
import { DEFAULT_PLANS } from "../../../engine/tools/bench/plan.ts";
import { SystemClock } from "../../../engine/io/clock.ts";
import { SystemProcessHost } from "../../../engine/tools/bench/process_host.ts";
import { sessionOptions } from "../../support/bench/session_options.ts";
import { hasProgram } from "../../support/programs/process.ts";
import { DOWNLOAD, retry } from "../../support/programs/retry.ts";

const TIMEOUT_MS = 900_000;
const RECORDS = 2_000;
const WHY_NOT = hasProgram("go") ? null : "no go on this machine";
if (WHY_NOT !== null) console.error(`skipped: kfake: ${WHY_NOT}`);

const clock = new SystemClock();
const host = new SystemProcessHost();
afterAll(() => host.abandon());

type Name = "kfake" | "kfake-memory";
const open = (name: Name, flush: "commit" | "os") =>
  openSide(name, { host, clock, millrace: [], kafkaLibs: null, flush, tell: console.error });

describe.skipIf(WHY_NOT !== null)("as a peer", () => {
  // The first time it is fetched and built.
  beforeAll(async () => {
    await (await retry("download of kfake", DOWNLOAD, () => open("kfake-memory", "os"))).stop();
  }, TIMEOUT_MS);

  for (const [name, flush] of [["kfake", "commit"], ["kfake", "os"], ["kfake-memory", "os"]] as const) {
    test(`${name}, flush ${flush}`, async () => {
      const side = await open(name, flush);
      const [, , data] = side.commandLine!.split(" "); // program, port, data
      const dir = name === "kfake" ? dirname(data!) : null;
      try {
        expect(side).toMatchObject({ name, flushesAsStarted: true });
        if (dir !== null) expect(existsSync(dir)).toBe(true);
        for (const kind of ["produce", "fetch"] as const) {
          const sizes = { warmupMs: 0, recordsMax: RECORDS, rate: null, fillBytes: 2 ** 20 };
          const plan = { ...DEFAULT_PLANS[kind], ...sizes, flush: "broker" } as const;
          const session = await BenchSession.open(plan, side.address, sessionOptions());
          const { check, counted } = await session.measure();
          await session.close();
          expect([kind, check.problem]).toEqual([kind, null]);
          expect(counted.records).toBeGreaterThanOrEqual(RECORDS);
        }
      } finally {
        await side.stop();
      }
      if (dir !== null) expect(existsSync(dir)).toBe(false);
    }, TIMEOUT_MS);
  }
});
