import { afterAll, expect, test } from "bun:test";
import { ReadOnlyEngine } from "../../../../engine/embed/database/local/read_only_engine.ts";
import { systemMachine } from "../../../../engine/embed/machine.ts";
import { systemDisk } from "../../../../engine/io/system/disk_system.ts";
import { ManualClock } from "../../../support/manual_clock.ts";
import { newFolder, open, range, removeFolders } from "./helpers.ts";

afterAll(removeFolders);

/** The disk calls, and the bytes and names that they return, when a reader opens the last five of `count` topics. */
async function costOfOpening(count: number): Promise<{ calls: number; items: number }> {
  const dir = newFolder();
  const names = range(0, count).map((at) => `t${100 + at}`);
  {
    await using db = await open(dir);
    await Promise.all(names.map(async (name) => (await db.topic(name)).append({ value: 1 })));
  }
  const cost = { calls: 0, items: 0 };
  const disk = systemDisk({ readOnly: true });
  for (const method of ["readAll", "list", "listEntries", "stat", "exists", "file"] as const) {
    const call = disk[method].bind(disk) as (path: string) => { length?: number } | null;
    const counted = (path: string): unknown => {
      const result = call(path);
      cost.calls++;
      cost.items += result?.length ?? 0;
      return result;
    };
    Object.assign(disk, { [method]: counted });
  }
  const clock = new ManualClock();
  const engine = new ReadOnlyEngine(disk, dir, { ...systemMachine(undefined), clock });
  for (const name of names) {
    await engine.openTopic(engine.currentImage().topic(name)!);
    // The mtimes prove nothing until the file system's clock has ticked.
    if (name === names[0]) clock.now += 3_000;
    if (name === names.at(-6)) Object.assign(cost, { calls: 0, items: 0 });
  }
  await engine.release(Promise.resolve());
  return cost;
}

test("a reader's cost of opening a topic does not depend on the number of topics", async () => {
  const few = await costOfOpening(10);
  const many = await costOfOpening(80);
  // Larger metadata has a snapshot, which is one more file to check.
  expect(many.calls).toBeLessThan(1.25 * few.calls);
  expect(many.items).toBeLessThan(1.25 * few.items);
}, 60_000);
