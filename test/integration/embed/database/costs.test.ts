/** The work of an operation, counted in disk calls and bytes. */
import { expect, test } from "bun:test";
import type { Database } from "../../../../engine/embed/database/api.ts";
import { sleep } from "../../../../engine/io/async/wait.ts";
import { simulatedDisk } from "../../../support/log_harness.ts";
import type { SimulatedDisk } from "../../../support/simulated/disk_simulated.ts";
import { withDatabase } from "../../../support/simulated_database.ts";
import { COMPACTED, range, valuesOf } from "./helpers.ts";

async function bytesRead(disk: SimulatedDisk, work: () => Promise<unknown>): Promise<number> {
  let bytes = 0;
  disk.planRead = (_path, _position, length) => ((bytes += length), null);
  await work();
  disk.planRead = null;
  return bytes;
}

test("an atomic write takes one fsync, also after an idle time, and concurrent ones share it", async () => {
  const disk = simulatedDisk();
  await withDatabase(disk, async (db, clock) => {
    const left = await db.topic("left");
    const right = await db.topic("right");
    const first = await left.append({ value: 0 });
    const position = await left.position("p");
    const write = () =>
      db.atomic().append(left, { value: 1 }).append(right, { value: 1 }).save(position, first).commit();
    await write();
    await sleep(clock, 3_500);
    await new Promise(setImmediate);
    for (const count of [1, 1, 50]) {
      const synced: string[] = [];
      disk.plan = ({ kind, path }) => (kind.startsWith("sync") && synced.push(path), "go");
      await Promise.all(range(0, count).map(write));
      expect(synced).toEqual([expect.stringContaining("millrace.journal")]);
    }
  });
});

test("deleteBefore takes one fsync, however many partitions are open", async () => {
  const disk = simulatedDisk();
  await withDatabase(disk, async (db) => {
    // With this name, no sector ends between an offset and its checksum.
    const topic = await db.topic("t".repeat(42), { partitions: 30 });
    for (const partition of range(0, 30)) {
      await topic.append(
        range(0, 30).map((value) => ({ value })),
        { partition },
      );
      await topic.deleteBefore(10, { partition });
    }
    for (const partition of range(0, 30)) {
      const synced: string[] = [];
      disk.plan = ({ kind, path }) => (kind.startsWith("sync") && synced.push(path), "go");
      await topic.deleteBefore(11, { partition });
      expect(synced).toEqual([expect.stringMatching(/log-start-offset-checkpoint$/)]);
    }
  });
});

test("an idle database gives back most of its journal, and the next commits survive a power cut", async () => {
  const disk = simulatedDisk();
  const value = "x".repeat(500_000);
  const write = async (db: Database) =>
    db
      .atomic()
      .append(await db.topic("left"), { value })
      .append(await db.topic("right"), { value })
      .commit();
  const crashed = await withDatabase(disk, async (db, clock, { dir }) => {
    const journalBytes = () => disk.fileSize(`${dir}/millrace.journal/0`) + disk.fileSize(`${dir}/millrace.journal/1`);
    for (const _ of range(0, 12)) await write(db);
    expect(journalBytes()).toBeGreaterThan(10 << 20);
    for (const _ of range(0, 10)) await sleep(clock, 1_000).then(() => new Promise(setImmediate));
    expect(journalBytes()).toBe(2 << 20);
    for (const _ of range(0, 3)) await write(db);
    return disk.crash({});
  });
  await withDatabase(crashed, async (db) => expect(await valuesOf((await db.topic("right")).read())).toHaveLength(15));
});

test.each([false, true])("entries that were written in order share their reads (reverse: %p)", async (reverse) => {
  const disk = simulatedDisk();
  await withDatabase(disk, async (db) => {
    const topic = await db.topic("t");
    await topic.append(range(1_000, 2_000).map((value) => ({ key: `k${value}`, value })));
    await topic.get("k1000");
    let reads = 0;
    disk.planRead = (path) => (path.endsWith(".log") && reads++, null);
    const values = await valuesOf(topic.entries({ prefix: "k15", reverse }));
    expect(reverse ? values.reverse() : values).toEqual(range(1_500, 1_600));
    expect(reads).toBe(1);
  });
});

test("a page of a key's events, or of the keys, does not read the key's whole history", async () => {
  const disk = simulatedDisk();
  await withDatabase(disk, async (db) => {
    const topic = await db.topic("t");
    await topic.append(range(0, 70_000).map((value) => ({ key: "long", value })));
    await topic.get("long");
    await new Promise(setImmediate);
    for (const [options, from] of [
      [{ limit: 10 }, 0],
      [{ from: 30_000, limit: 10 }, 30_000],
      [{ last: 10 }, 69_990],
    ] as const) {
      const read = async () =>
        expect(await valuesOf(topic.read({ key: "long", ...options }))).toEqual(range(from, from + 10));
      expect(await bytesRead(disk, read)).toBeLessThan(8_000);
    }
    expect(await bytesRead(disk, () => Array.fromAsync(topic.keys()))).toBeLessThan(16_000);
  });
});

test.each(["cleanUp", "the cleaner"])(
  "after a compaction by %s, a lookup reads its record and not its batch",
  async (who) => {
    const disk = simulatedDisk();
    await withDatabase(disk, async (db, _, store) => {
      const topic = await db.topic("t", { config: COMPACTED });
      for (const from of [0, 2_000, 0])
        await topic.append(range(from, from + 2_000).map((value) => ({ key: `k${value}`, value })));
      await topic.get("k0");
      if (who === "cleanUp") await topic.cleanUp();
      else {
        const { log } = store.partitions.find("t", 0)!;
        await log.roll();
        await store.compact(log);
        await topic.get("k0");
        await new Promise(setImmediate);
      }
      expect(await bytesRead(disk, async () => expect((await topic.get("k3000"))?.value).toBe(3_000))).toBeLessThan(
        4_000,
      );
    });
  },
);
