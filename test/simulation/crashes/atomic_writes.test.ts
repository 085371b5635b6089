/** Atomic writes of the database API, with a power cut or a full disk at each disk operation. */
import { describe, expect, setDefaultTimeout, test } from "bun:test";
import { KafkaError } from "../../../engine/core/model/errors.ts";
import type { Database } from "../../../engine/embed/database/api.ts";
import { simulatedDisk } from "../../support/log_harness.ts";
import type { SimulatedDisk } from "../../support/simulated/disk_simulated.ts";
import type { CrashChoice } from "../../support/simulated/disk_simulated_tree.ts";
import { COMMITTERS, withDatabase } from "../../support/simulated_database.ts";
import { sampled } from "../../support/runner/form.ts";

setDefaultTimeout(180_000);

const WRITES: readonly number[] = [0, 1, 2];
/** Each batch spans sectors, so that a power cut can tear it. */
const PADDING = "x".repeat(700);

const yes = (): boolean => true;
/** Which of the unsynced changes survive. */
const CUTS: Readonly<Record<string, CrashChoice>> = {
  nothing: {},
  everything: { sector: yes, size: yes, name: yes },
  "every other sector": { sector: ({ sector }) => sector % 2 === 0 || "garbage", size: yes, name: yes },
  "only one topic": { sector: ({ path }) => path.includes("/left-0/"), size: yes, name: yes },
  "only the journal": { sector: ({ path }) => path.includes("/millrace.journal/"), size: yes, name: yes },
  "only the transaction state": { sector: ({ path }) => path.includes("/__transaction_state"), size: yes, name: yes },
};

/** The writes that were started, and those of them that were acknowledged. */
interface Progress {
  readonly started: number[];
  readonly acknowledged: number[];
}

/** Write `id` appends two records to `left` and one to `right`, and moves the position past input `id`. */
async function writerOf(db: Database, config = {}): Promise<(id: number) => Promise<unknown>> {
  const left = await db.topic("left", { config });
  const right = await db.topic("right");
  const position = await (await db.topic("input")).position("worker");
  return (id) => {
    const record = { key: String(id), value: PADDING };
    const input = { topic: "input", partition: 0, offset: id };
    return db.atomic().append(left, [record, record]).append(right, record).save(position, input).commit();
  };
}

/** Runs the writes between `before` and `after`. A write that fails does not stop the later ones. */
async function run(
  config: object,
  progress: Progress,
  disk: SimulatedDisk,
  before: () => void,
  after: () => void,
): Promise<void> {
  await withDatabase(disk, async (db) => {
    await (await db.topic("input")).append([...WRITES, WRITES.length].map((value) => ({ value })));
    const write = await writerOf(db, config);
    before();
    for (const id of WRITES) {
      progress.started.push(id);
      try {
        await write(id);
        progress.acknowledged.push(id);
      } catch (error) {
        if (!(error instanceof KafkaError)) throw error;
      }
    }
    after();
  });
}

/** Returns the writes that are in the database, each of which must be whole. */
async function wholeWrites(db: Database, when: string): Promise<number[]> {
  const idsIn = async (name: string): Promise<number[]> =>
    Array.fromAsync((await db.topic(name)).read(), ({ key, value }) => (value === PADDING ? Number(key) : NaN));
  const left = await idsIn("left");
  const right = await idsIn("right");
  const { offsets } = await (await db.topic("input")).position("worker");
  expect({ left, offsets }, when).toEqual({
    left: right.flatMap((id) => [id, id]),
    offsets: [(right.at(-1) ?? -1) + 1],
  });
  return right;
}

async function verify(disk: SimulatedDisk, { acknowledged, started }: Progress, when: string): Promise<void> {
  await withDatabase(disk, async (db) => {
    const found = await wholeWrites(db, when);
    expect(found, when).toEqual(started.filter((id) => acknowledged.includes(id) || found.includes(id)));
    // The next commit must not also commit what an interrupted write has left.
    const write = await writerOf(db);
    await write(WRITES.length);
    expect(await wholeWrites(db, when)).toEqual([...found, WRITES.length]);
  });
}

describe.each(Object.entries(COMMITTERS))("committed by the %s", (committer, config) => {
  test.each(Object.keys(CUTS))(
    "a power cut at any point leaves whole writes (of the unsynced data, %s survives)",
    async (name) => {
      const disk = simulatedDisk();
      const progress: Progress = { started: [], acknowledged: [] };
      const cuts: Parameters<typeof verify>[] = [];
      const cut = (when: string): "go" => {
        cuts.push([disk.crash(CUTS[name]!), structuredClone(progress), when]);
        return "go";
      };
      const before = (): void => void (disk.plan = ({ index, kind, path }) => cut(`before ${index}: ${kind} ${path}`));
      await run(config, progress, disk, before, () => cut("after the last write"));
      expect(progress.acknowledged).toEqual([...WRITES]);
      expect(cuts.length).toBeGreaterThan(WRITES.length * 10);
      for (const each of sampled(cuts)) await verify(...each);
    },
  );

  test.each([
    ["for one operation", 1],
    ["for good", Infinity],
  ])("a disk that is full %s, from any point on, leaves whole writes", async (_, count) => {
    let failedWrites = 0;
    for (let skipped = 0; ; skipped++) {
      const disk = simulatedDisk();
      const progress: Progress = { started: [], acknowledged: [] };
      const refused: string[] = [];
      const fill = (): void => {
        const first = disk.points + skipped;
        disk.plan = ({ index, kind, path }) => {
          // Truncating and removing need no space. A sync can, where blocks are allocated late.
          const isRemoval = kind === "truncate" || (kind === "name" && path.endsWith("/.lock"));
          const needsSpace = index === first || (!isRemoval && !kind.startsWith("sync"));
          if (index < first || index >= first + count || !needsSpace) return "go";
          refused.push(`full at ${index}: ${kind} ${path}`);
          return "ENOSPC";
        };
      };
      const crashes: SimulatedDisk[] = [];
      let wasReached = false;
      await run(config, progress, disk, fill, () => {
        wasReached = refused.length > 0;
        crashes.push(disk.crash({}));
      });
      if (!wasReached) break;
      failedWrites += WRITES.length - progress.acknowledged.length;
      await verify(crashes[0]!, progress, `${refused[0]}, then a power cut`);
      await verify(disk.kill(), progress, `${refused[0]}, then a close`);
    }
    expect(failedWrites).toBeGreaterThan(WRITES.length * 10);
  });

  test("after a failed fsync, commits end without waiting for the coordinator's timeout", async () => {
    for (let skipped = 0; ; skipped++) {
      const disk = simulatedDisk();
      const elapsedMs = await withDatabase(disk, async (db, clock) => {
        await (await db.topic("input")).append(WRITES.map((value) => ({ value })));
        const write = await writerOf(db, config);
        await write(0);
        let syncs = 0;
        disk.plan = ({ kind }) => (kind.startsWith("sync") && syncs++ === skipped ? "EIO" : "go");
        const startMs = clock.monotonicMs();
        await Promise.allSettled([write(1)]);
        if (disk.fault === null) return null;
        expect(await write(2).catch(String)).toContain("EIO");
        return clock.monotonicMs() - startMs;
      });
      if (elapsedMs === null)
        return committer === "journal" ? expect(skipped).toBe(1) : expect(skipped).toBeGreaterThan(3);
      expect(elapsedMs, `fsync ${skipped}`).toBeLessThan(5_000);
    }
  });

  test("an hour's pause of the process during any fsync fails no write", async () => {
    const disk = simulatedDisk();
    await withDatabase(disk, async (db, clock) => {
      const input = await db.topic("input");
      const records = await input.append(WRITES.map((value) => ({ value })));
      const write = await writerOf(db, config);
      const other = await input.position("other");
      let isDone = false;
      disk.holdSyncs = true;
      const writes = Promise.all([write(0).then(() => write(1)), other.save(records)]);
      void Promise.allSettled([writes]).then(() => (isDone = true));
      while (!isDone) {
        await new Promise(setImmediate);
        clock.jump(3_600_000);
        await new Promise(setImmediate);
        disk.releaseSyncs();
      }
      disk.holdSyncs = false;
      disk.releaseSyncs();
      await writes;
      expect(await wholeWrites(db, "after the pauses")).toEqual([0, 1]);
    });
  });
});
