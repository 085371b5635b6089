/** `deleteBefore` changes the checkpoint of the log starts in place, where that is atomic. */
import { expect, test } from "bun:test";
import type { Database } from "../../../engine/embed/database/api.ts";
import { simulatedDisk } from "../../support/log_harness.ts";
import type { SimulatedDisk } from "../../support/simulated/disk_simulated.ts";
import type { CrashChoice } from "../../support/simulated/disk_simulated_tree.ts";
import { withDatabase } from "../../support/simulated_database.ts";

/** With these, byte 512 is the last digit of the last topic's checksum, once its start has three digits. */
const OTHERS = ["a".repeat(240), "b".repeat(185)];
const TOPIC = "t".repeat(16);
const STARTS = [98, 99, 100, 101, 199, 200, 201];
const yes = (): boolean => true;

async function prepare(db: Database) {
  for (const name of [...OTHERS, TOPIC]) {
    const topic = await db.topic(name);
    await topic.append(Array.from({ length: 300 }, (_, value) => ({ value })));
    await topic.deleteBefore(1);
  }
  return db.topic(TOPIC);
}

function startsIn(disk: SimulatedDisk): Promise<number[]> {
  return withDatabase(disk, (db) =>
    Array.fromAsync([...OTHERS, TOPIC], async (name) => (await db.topic(name)).startOffset()),
  );
}

test.each<[string, CrashChoice]>([
  ["nothing", {}],
  ["everything", { sector: yes, size: yes, name: yes }],
  ["the first sector", { sector: ({ sector }) => sector === 0, size: yes, name: yes }],
  ["the second sector", { sector: ({ sector }) => sector === 1, size: yes, name: yes }],
])("a power cut leaves the old start or the new one (of the unsynced data, %s survives)", async (_, choice) => {
  const disk = simulatedDisk();
  const cuts: [SimulatedDisk, number[]][] = [];
  const replacedAt = new Set<number>();
  await withDatabase(disk, async (db) => {
    const topic = await prepare(db);
    for (const start of STARTS) {
      const allowed = [topic.startOffset(), start];
      disk.plan = ({ path }) => {
        if (path.endsWith("log-start-offset-checkpoint.tmp")) replacedAt.add(start);
        cuts.push([disk.crash(choice), allowed]);
        return "go";
      };
      await topic.deleteBefore(start);
      disk.plan = () => "go";
      cuts.push([disk.crash(choice), [start]]);
    }
  });
  // 98 and 100 change the length, and the later ones change two sectors.
  expect([...replacedAt]).toEqual([98, 100, 101, 199, 200, 201]);
  for (const [crashed, allowed] of cuts) {
    const starts = await startsIn(crashed);
    expect(starts.slice(0, 2)).toEqual([1, 1]);
    expect(allowed).toContain(starts[2]!);
  }
});

test("a start that a killed run has not fsynced is durable before the next run serves it", async () => {
  const disk = simulatedDisk();
  const kills: SimulatedDisk[] = [];
  await withDatabase(disk, async (db) => {
    const topic = await prepare(db);
    disk.plan = ({ kind }) => (kind.startsWith("sync") && kills.push(disk.kill()), "go");
    await topic.deleteBefore(2);
  });
  const crashed = await withDatabase(kills[0]!, async (db) => {
    expect((await db.topic(TOPIC)).startOffset()).toBe(2);
    return kills[0]!.crash({});
  });
  expect(await startsIn(crashed)).toEqual([1, 1, 2]);
});

test("the checkpoint is replaced if it cannot be overwritten", async () => {
  const disk = simulatedDisk();
  const crashed = await withDatabase(disk, async (db, _, { dir }) => {
    const topic = await prepare(db);
    disk.remove(`${dir}/log-start-offset-checkpoint`);
    await topic.deleteBefore(2);
    disk.plan = ({ kind, path }) => (kind === "write" && path.endsWith("start-offset-checkpoint") ? "ENOSPC" : "go");
    await topic.deleteBefore(3);
    return disk.crash({});
  });
  expect(await startsIn(crashed)).toEqual([1, 1, 3]);
});
