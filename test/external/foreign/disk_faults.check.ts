/**
 * Faults of the disk under a real broker: a full file system, EIO from a sync or a write, and death at
 * the Nth system call of each kind that changes the disk.
 */
import { afterAll, afterEach, describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync, unlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { LoopFileSystem, whyNoLoopDevices } from "../../support/programs/block_device.ts";
import { faultLoad } from "../../support/programs/fault_load.ts";
import { fillDisk, resumesAfterFullDisk } from "../../support/programs/full_disk.ts";
import { Load } from "../../support/programs/load.ts";
import { Millrace, problemsIn } from "../../support/programs/millrace.ts";
import { EndedEarly, hasProgram, Program } from "../../support/programs/process.ts";
import { SeededRandom, seedFromEnvironment } from "../../support/programs/seeded_random.ts";
import { TopicHistory } from "../../support/programs/topic_history.ts";
import { until } from "../../support/programs/until.ts";

const SEED = seedFromEnvironment();
const TIMEOUT_MS = 900_000;

const WHY_NO_LOOP = whyNoLoopDevices();
if (WHY_NO_LOOP !== null) console.error(`skipped: full disk: ${WHY_NO_LOOP}`);
const WHY_NO_STRACE = hasProgram("strace") ? null : "no strace on this machine";
if (WHY_NO_STRACE !== null) console.error(`skipped: injected faults: ${WHY_NO_STRACE}`);

const roots: string[] = [];
function newDir(): string {
  const root = mkdtempSync(join(tmpdir(), "millrace-faults-"));
  roots.push(root);
  return join(root, "data");
}
afterEach(Program.killAll);
afterAll(() => {
  for (const root of roots) rmSync(root, { recursive: true, force: true });
});

describe.skipIf(WHY_NO_LOOP !== null)("a full disk", () => {
  for (const [name, leftBytes] of [["nearly full", 100 << 20], ["full to the last block", 0]] as const) {
    test(`${name}: produce is refused, reading goes on, and it resumes by itself`, async () => {
      const fileSystem = LoopFileSystem.make("600M");
      try {
        await resumesAfterFullDisk(fileSystem.mountPoint, leftBytes, faultLoad(new SeededRandom(SEED), "retry"));
      } finally {
        await Program.killAll();
        fileSystem.remove();
      }
    }, TIMEOUT_MS);
  }

  test("stops cleanly while the disk is full", async () => {
    const fileSystem = LoopFileSystem.make("600M");
    try {
      const dataDir = join(fileSystem.mountPoint, "data");
      const load = new Load(faultLoad(new SeededRandom(SEED), "end"));
      const broker = await Millrace.start({ dataDir });
      await load.createTopics(broker.port);
      const running = load.run(broker.port);
      await until("some records", () => load.acknowledgedRecords > 500);
      const filler = fillDisk(fileSystem.mountPoint, 0);
      await running;
      await broker.stop();
      unlinkSync(filler);
      expect(await problemsIn(dataDir)).toBe("");
      const again = await Millrace.start({ dataDir });
      await load.settle(again.port);
      expect(await load.verify(again.port, true), `seed ${SEED}`).toEqual([]);
      await again.stop();
    } finally {
      await Program.killAll();
      fileSystem.remove();
    }
  }, TIMEOUT_MS);
});

/**
 * `strace -D` stays out of the way: the broker is our child, and signals reach it. Not with --seccomp-bpf,
 * under which strace 6.1 injects errors but no signals.
 */
function inject(rule: string): readonly string[] {
  const call = rule.split(":", 1)[0];
  return ["strace", "-D", "-f", "-qq", "-o", "/dev/null", "-e", `trace=${call}`, "-e", `inject=${rule}`];
}

describe.skipIf(WHY_NO_STRACE !== null)("a disk that fails", () => {
  for (const rule of ["fdatasync:error=EIO:when=15+", "fdatasync:error=EIO:when=9", "pwrite64,pwritev:error=EIO:when=30"]) {
    test(`${rule}: no false answer, the rest can be read, and a restart has all`, async () => {
      const dataDir = newDir();
      const load = new Load(faultLoad(new SeededRandom(SEED), "end"));
      const first = await Millrace.start({ dataDir });
      await load.createTopics(first.port);
      await first.stop();
      const broker = await Millrace.start({ dataDir, wrapper: inject(rule) });
      await load.run(broker.port);
      expect(load.storageErrors).toBeGreaterThan(0);
      expect(broker.hasExited).toBe(false);
      await until("a line about it", () => /EIO|I\/O error/.test(broker.log));
      const before = load.acknowledgedRecords;
      await load.run(broker.port);
      expect(load.acknowledgedRecords, "acknowledged on a disk that has failed").toBe(before);
      await broker.kill();
      const again = await Millrace.start({ dataDir });
      await load.settle(again.port);
      expect(await load.verify(again.port, true), `seed ${SEED}`).toEqual([]);
      await again.stop();
      expect(await problemsIn(dataDir)).toBe("");
    }, TIMEOUT_MS);
  }
});

/** I/O threads append with pwritev alone, so with them the event loop calls pwrite64 only a few times. */
const WRITE_CALLS = process.env["MILLRACE_IO"] === "threads"
  ? [{ call: "pwrite64,pwritev", most: 300 }]
  : [{ call: "pwrite64", most: 300 }, { call: "pwritev", most: 50 }];

/**
 * Calls that change the disk, and those on the way to it, which the load and the changes of topics make again
 * and again: the Nth always comes. `most`: up to which N the seed chooses some, by how often the call is made.
 */
const FATAL_CALLS = [
  ...WRITE_CALLS,
  { call: "fdatasync", most: 100 },
  { call: "fsync", most: 30 },
  { call: "ftruncate", most: 50 },
  { call: "fallocate", most: 50 },
  { call: "rename,renameat", most: 50 },
  { call: "openat", most: 300 },
  { call: "mkdir,mkdirat", most: 50 },
  { call: "write", most: 300 },
] as const;
const NTH = process.env["MILLRACE_NTH"]?.split(",").map(Number) ?? [1, 2, 3, 5, 8, 13, 25];
const NTH_RANDOM_COUNT = Number(process.env["MILLRACE_ROUNDS"] ?? 4);
const CODE_OF_SIGKILL = 128 + 9;

describe.skipIf(WHY_NO_STRACE !== null)("death at the Nth call", () => {
  for (const { call, most } of FATAL_CALLS) {
    test(`${call}: nothing acknowledged is lost, whichever N`, async () => {
      const dataDir = newDir();
      const random = new SeededRandom(SEED);
      const load = new Load(faultLoad(random, "end"));
      const topics = new TopicHistory({ areWritten: true });
      const first = await Millrace.start({ dataDir });
      await load.createTopics(first.port);
      await first.stop();
      const chosen = Array.from({ length: NTH_RANDOM_COUNT }, () => random.between(NTH.at(-1)!, most));
      for (const nth of [...NTH, ...chosen]) {
        const where = `seed ${SEED}, ${call} ${nth}`;
        await dieAt(`${call}:signal=SIGKILL:when=${nth}`, dataDir, load, topics);
        expect(await problemsIn(dataDir), where).toBe("");
        const again = await Millrace.start({ dataDir });
        await load.settle(again.port);
        expect([...await load.verify(again.port, false), ...await topics.verify(again.port)], where).toEqual([]);
        await again.kill();
      }
      const last = await Millrace.start({ dataDir });
      expect(await load.verify(last.port, true), `seed ${SEED}, ${call}`).toEqual([]);
      await last.stop();
    }, TIMEOUT_MS);
  }
});

/** A broker under load until the rule kills it; an error when that does not happen. */
async function dieAt(rule: string, dataDir: string, load: Load, topics: TopicHistory): Promise<void> {
  let code: number;
  try {
    const broker = await Millrace.start({ dataDir, wrapper: inject(rule) });
    const running = [load.run(broker.port), topics.change(broker.port)];
    await until(`death by ${rule}`, () => broker.hasExited);
    await Promise.all(running);
    code = await broker.exited;
  } catch (error) {
    // Before it was ready: then recovery was what it interrupted.
    if (!(error instanceof EndedEarly)) throw error;
    code = error.code;
  }
  expect(code, rule).toBe(CODE_OF_SIGKILL);
}
