/** A partition whose directory was removed must not pass for an empty one. */
import { afterAll, expect, spyOn, test } from "bun:test";
import { cpSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { openLog, startBroker } from "../../../../engine/embed/index.ts";
import type { Database } from "../../../../engine/embed/index.ts";
import { until } from "../../../support/programs/until.ts";
import { RecordingLogger } from "../../../support/store_harness.ts";
import { copyOf, newFolder, open, removeFolders, valuesOf } from "./helpers.ts";

afterAll(removeFolders);

const LOST: unknown = expect.stringMatching(/orders-0 had records.*[Rr]estore.*delete the topic/);
const remove = (dir: string, folder = "orders-0"): void => rmSync(join(dir, folder), { recursive: true });
const quiet = (dir: string): Promise<Database> => open(dir, { logger: new RecordingLogger() });

async function fill(db: Database): Promise<void> {
  await (await db.topic("orders")).append([{ value: 1 }, { value: 2 }]);
  await (await db.topic("other")).append({ value: 3 });
  await db.topic("unused");
}

async function filled(): Promise<string> {
  const dir = newFolder();
  await using db = await open(dir);
  await fill(db);
  return dir;
}

async function expectRefusal(db: Database): Promise<void> {
  expect(await db.topic("orders").catch((error: unknown) => error)).toMatchObject({ code: "DAMAGED", message: LOST });
}

async function expectRefusalAtOpen(dir: string): Promise<void> {
  await using db = await quiet(dir);
  await expectRefusal(db);
  expect(await valuesOf((await db.topic("other")).read())).toEqual([3]);
  expect(await valuesOf((await db.topic("unused")).read())).toEqual([]);
}

test("a removal while closed is refused at every open, until the topic is deleted", async () => {
  const dir = await filled();
  remove(dir);
  await expectRefusalAtOpen(dir);
  await expectRefusalAtOpen(dir);
  {
    await using db = await quiet(dir);
    expect(await db.deleteTopic("orders")).toBe(true);
    await db.topic("orders");
  }
  await using db = await quiet(dir);
  expect(await valuesOf((await db.topic("orders")).read())).toEqual([]);
  expect(readdirSync(dir)).not.toContain("millrace.lost");
});

test("a directory that is put back is served", async () => {
  const dir = await filled();
  const copy = copyOf(dir);
  remove(dir);
  await expectRefusalAtOpen(dir);
  cpSync(join(copy, "orders-0"), join(dir, "orders-0"), { recursive: true });
  await using db = await quiet(dir);
  expect(await valuesOf((await db.topic("orders")).read())).toEqual([1, 2]);
});

test("a removal just before the close is refused", async () => {
  const dir = newFolder();
  const db = await quiet(dir);
  await fill(db);
  remove(dir);
  await db.close();
  await expectRefusalAtOpen(dir);
});

test("a removal that was noticed while open is refused after a kill", async () => {
  const [dir, logger] = [newFolder(), new RecordingLogger()];
  await using db = await open(dir, { logger, flush: "commit" });
  await fill(db);
  remove(dir);
  await until("a warning", () => logger.lines.some((line) => line.includes("was removed while it is open")));
  await expectRefusalAtOpen(copyOf(dir));
});

test.each([0, 1])("a removal between the open and the first use is refused, with start offset %d", async (start) => {
  const dir = await filled();
  {
    await using db = await quiet(dir);
    await (await db.topic("orders")).deleteBefore(start);
  }
  {
    await using db = await quiet(dir);
    remove(dir);
    await expectRefusal(db);
  }
  await expectRefusalAtOpen(dir);
});

test("lost positions are refused, until the loss is accepted", async () => {
  const dir = await filled();
  {
    await using db = await quiet(dir);
    const orders = await db.topic("orders");
    await (await orders.position("worker")).save(await Array.fromAsync(orders.read()));
  }
  for (const name of readdirSync(dir)) if (name.startsWith("__consumer_offsets")) remove(dir, name);
  {
    await using db = await quiet(dir);
    await expect((await db.topic("orders")).position("worker")).rejects.toThrow("millrace recover --accept-loss");
  }
  remove(dir, "millrace.lost");
  await using db = await quiet(dir);
  expect((await (await db.topic("orders")).position("worker")).offsets).toEqual([0]);
});

test("a broker and openLog warn and carry on, and an append ends the refusal", async () => {
  const [dir, logger] = [await filled(), new RecordingLogger()];
  remove(dir);
  await (await startBroker({ dir, port: 0, logger })).close();
  expect<unknown[]>(logger.lines.filter((line) => line.startsWith("warn"))).toContainEqual(LOST);
  await expectRefusalAtOpen(dir);
  const emitted = spyOn(process, "emitWarning").mockImplementation(() => {});
  try {
    await using log = await openLog({ dir, topic: "orders" });
    expect<unknown[]>(emitted.mock.calls).toEqual([[LOST]]);
    await log.append({ value: "4" });
  } finally {
    emitted.mockRestore();
  }
  await using db = await quiet(dir);
  expect(await valuesOf((await db.topic("orders")).read())).toEqual([4]);
});

test("a read-only log warns, before and after the next open", async () => {
  const dir = await filled();
  remove(dir);
  for (let round = 0; round < 2; round++) {
    const logger = new RecordingLogger();
    for (const topic of ["orders", "other", "unused"])
      await (await openLog({ dir, topic, logger, readOnly: true })).close();
    expect<unknown[]>(logger.lines).toEqual([LOST]);
    await expectRefusalAtOpen(dir);
  }
});
