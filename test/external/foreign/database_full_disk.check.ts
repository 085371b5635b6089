/** An embedded database frees a file system that is full to the last block. */
import { expect, test } from "bun:test";
import { cpSync, rmSync, statfsSync } from "node:fs";
import { join } from "node:path";
import { openDatabase } from "../../../engine/embed/index.ts";
import { LoopFileSystem, whyNoLoopDevices } from "../../support/programs/block_device.ts";
import { fillCompletely } from "../../support/programs/full_disk.ts";
import { problemsIn } from "../../support/programs/millrace.ts";

const VALUE = new Uint8Array(1_000_000).fill(7);

test.skipIf(whyNoLoopDevices() !== null).each(["open", "closed", "killed"])("while it is %s", async (state) => {
  const fileSystem = LoopFileSystem.make("220M");
  try {
    const first = join(fileSystem.mountPoint, "data");
    const copy = join(fileSystem.mountPoint, "copy");
    const dir = state === "killed" ? copy : first;
    let db = await openDatabase(first);
    let outbox = await db.topic("outbox", { values: "bytes" });
    const orders = await db.topic("orders");
    for (let value = 0; value < 25; value++) {
      await db.atomic().append(orders, { key: "last", value }).append(outbox, { value: VALUE }).commit();
    }
    if (state === "killed") cpSync(first, copy, { recursive: true });
    if (state !== "open") await db.close();
    if (state === "killed") rmSync(first, { recursive: true });
    await fillCompletely(fileSystem.mountPoint);
    if (state !== "open") db = await openDatabase(dir);
    try {
      outbox = await db.topic("outbox", { values: "bytes" });
      await outbox.deleteBefore(outbox.endOffset() - 1);
      await outbox.cleanUp();
      const { bfree, bsize } = statfsSync(dir);
      expect(bfree * bsize).toBeGreaterThan(24 * VALUE.length);
      expect((await (await db.topic("orders")).get("last"))?.value).toBe(24);
    } finally {
      await db.close();
    }
    expect(await problemsIn(dir)).toBe("");
  } finally {
    fileSystem.remove();
  }
});
