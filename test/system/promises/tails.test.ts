/** Records that a killed release had only in its journal survive an upgrade. `golden_tails.ts` makes the directory. */
import { describe, expect, test } from "bun:test";
import { cpSync } from "node:fs";
import { join } from "node:path";
import { openLog } from "../../../engine/embed/index.ts";
import { command } from "../../support/backup/world.ts";
import { problemsIn } from "../../support/programs/millrace.ts";
import { produce, TIMELESS } from "./contents.ts";
import { offsetsNotInSegment, PARTITIONS, TOPIC, valueAt } from "./tail_contents.ts";
import type { TailInventory } from "./tail_contents.ts";
import { releasesSince, unpacked, withClient } from "./unpacked.ts";

async function expectRecords(dir: string, count: number, readOnly: boolean): Promise<void> {
  for (const partition of PARTITIONS) {
    await using log = await openLog({
      dir,
      topic: TOPIC,
      partition,
      ...(readOnly ? { readOnly } : { properties: TIMELESS }),
    });
    const intact: (number | null)[] = await Array.fromAsync(log.read(), ({ offset, value }) =>
      Buffer.from(value!).toString() === valueAt(partition, offset) ? offset : null,
    );
    expect(intact).toEqual(Array.from({ length: count }, (_, offset) => offset));
  }
}

describe.each(releasesSince(3))("a directory of %s with unwritten tails", (release) => {
  const golden = unpacked<TailInventory>(release, "tails");

  function copy(name: string): string {
    const dir = join(golden.root, name);
    cpSync(golden.dir, dir, { recursive: true });
    return dir;
  }

  test("lacks the last acknowledged records in every segment", () => {
    const { count } = golden.found;
    for (const partition of PARTITIONS) {
      expect(offsetsNotInSegment(golden.dir, partition, count).slice(-3)).toEqual([count - 3, count - 2, count - 1]);
    }
  });

  test("a broker restores them to the segments, and appends after them", async () => {
    const dir = copy("served");
    const { count } = golden.found;
    await withClient(dir, async (client) => {
      for (const partition of PARTITIONS) await produce(client, TOPIC, partition, [valueAt(partition, count)]);
    });
    expect(PARTITIONS.flatMap((partition) => offsetsNotInSegment(dir, partition, count + 1))).toEqual([]);
    await expectRecords(dir, count + 1, false);
    expect(await problemsIn(dir)).toBe("");
  });

  test.each([false, true])("the library reads them, with readOnly: %p", async (readOnly) => {
    await expectRecords(copy(`opened-${readOnly}`), golden.found.count, readOnly);
  });

  test("a backup contains them", async () => {
    const backups = join(golden.root, "backups");
    const restored = join(golden.root, "restored");
    await command("backup", copy("backed-up"), backups);
    await command("restore", backups, restored);
    await expectRecords(restored, golden.found.count, false);
  });
});
