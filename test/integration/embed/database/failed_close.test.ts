import { expect, test } from "bun:test";
import { formattedDisk } from "../../../support/directory_harness.ts";
import { withDatabase } from "../../../support/simulated_database.ts";

test.each([
  ["os", "EIO"],
  ["commit", "closed"],
])("with flush mode %s, a close on a failing disk ends with: %s", async (mode, outcome) => {
  const disk = formattedDisk();
  const closing = withDatabase(disk, async (db) => {
    const topic = await db.topic("t", { config: { "flush.mode": mode } });
    await topic.append({ value: "acknowledged" });
    disk.plan = ({ kind }) => (kind.startsWith("sync") ? "EIO" : "go");
    return "closed";
  });
  expect(await closing.catch(({ systemCode }) => systemCode)).toBe(outcome);
  expect(disk.fault).not.toBeNull();
});
