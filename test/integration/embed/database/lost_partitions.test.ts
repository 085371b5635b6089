/** A partition that has lost its directory or its oldest segments must not pass for a whole one. */
import { afterAll, expect, test } from "bun:test";
import { cpSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { checkDatabase, openDatabase, openLog, recoverDatabase, startBroker } from "../../../../engine/embed/index.ts";
import type { Database } from "../../../../engine/embed/index.ts";
import { until } from "../../../support/programs/until.ts";
import { RecordingLogger } from "../../../support/store_harness.ts";
import { copyOf, newFolder, open, removeFolders, valuesOf } from "./helpers.ts";
import { withoutChecksums } from "../../../support/checkpoints.ts";

afterAll(removeFolders);

const LOST: unknown = expect.stringMatching(/orders-0 had records.*restore a backup.*recover --accept-loss/);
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
  const dir = newFolder();
  const logger = new RecordingLogger();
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
  await expect(quiet(dir)).rejects.toThrow("millrace recover --accept-loss");
  await recoverDatabase(dir, { acceptLoss: true });
  await using db = await quiet(dir);
  expect((await (await db.topic("orders")).position("worker")).offsets).toEqual([0]);
});

test("a broker reports it, openLog refuses, and accepting the loss continues after the lost offsets", async () => {
  const dir = await filled();
  const logger = new RecordingLogger();
  remove(dir);
  await (await startBroker({ dir, port: 0, logger })).close();
  expect<unknown[]>(logger.lines.filter((line) => line.startsWith("error"))).toContainEqual(LOST);
  for (const readOnly of [false, true]) {
    await expect(openLog({ dir, topic: "orders", logger, readOnly })).rejects.toMatchObject({ message: LOST });
    for (const topic of ["other", "unused"]) await (await openLog({ dir, topic, logger, readOnly })).close();
  }
  await recoverDatabase(dir, { acceptLoss: true });
  await using db = await quiet(dir);
  const orders = await db.topic("orders");
  await orders.append({ value: 4 });
  expect(await Array.fromAsync(orders.read())).toMatchObject([{ offset: 2, value: 4 }]);
});

test("after a kill, the checkpoints may lag, so accepting the loss skips far ahead", async () => {
  const dir = await filled();
  await using running = await quiet(dir);
  await (await running.topic("orders")).append([{ value: 3 }, { value: 4 }]);
  const killed = copyOf(dir);
  remove(killed);
  await expectRefusalAtOpen(killed);
  await recoverDatabase(killed, { acceptLoss: true });
  await using db = await quiet(killed);
  const orders = await db.topic("orders");
  await orders.append({ value: 5 });
  expect(await Array.fromAsync(orders.read())).toMatchObject([{ offset: 1_000_000_002, value: 5 }]);
});

test("a removal that only an earlier release's note remembers is refused", async () => {
  const dir = await filled();
  const topicId = /topic_id: (\S+)/.exec(readFileSync(join(dir, "orders-0/partition.metadata"), "utf8"))![1];
  remove(dir);
  for (const name of ["recovery-point", "replication"]) remove(dir, `${name}-offset-checkpoint`);
  writeFileSync(join(dir, "millrace.lost"), `orders-0 ${topicId} 0\n`);
  await expectRefusalAtOpen(dir);
  await recoverDatabase(dir, { acceptLoss: true });
  await using db = await quiet(dir);
  expect(await valuesOf((await db.topic("orders")).read())).toEqual([]);
});

/** Three segments with one record each. */
async function segmented(): Promise<string> {
  const dir = newFolder();
  await using db = await quiet(dir);
  const orders = await db.topic("orders", { config: { "segment.bytes": 1 << 20 } });
  for (const digit of "012") await orders.append({ value: digit.repeat(600_000) });
  return dir;
}

function removeFirstSegment(dir: string): void {
  const names = readdirSync(join(dir, "orders-0")).filter((name) => name.startsWith("0".repeat(20)));
  for (const name of names) remove(dir, `orders-0/${name}`);
}

test("an oldest segment that is gone with its indexes is refused, until the loss is accepted", async () => {
  const dir = await segmented();
  removeFirstSegment(dir);
  const message = expect.stringContaining("00000000000000000000.log is damaged at offsets 0 to 0");
  expect(await checkDatabase(dir)).toContainEqual(expect.objectContaining({ severity: "error", message }));
  for (const readOnly of [true, false, false]) {
    await using db = await openDatabase(dir, { readOnly, logger: new RecordingLogger() });
    await expect(db.topic("orders")).rejects.toMatchObject({ code: "DAMAGED", message });
    if (!readOnly) await expect(db.backup(newFolder())).rejects.toMatchObject({ code: "DAMAGED" });
  }
  const lost = [{ firstOffset: 0, lastOffset: 0 }];
  expect(await recoverDatabase(dir, { acceptLoss: true })).toMatchObject([{ salvaged: { lost, endOffset: 3 } }]);
  await using db = await quiet(dir);
  expect(await Array.fromAsync((await db.topic("orders")).read(), ({ offset }) => offset)).toEqual([1, 2]);
});

test("a segment that Kafka or an earlier release has deleted is no loss", async () => {
  const dir = await segmented();
  removeFirstSegment(dir);
  const path = join(dir, "replication-offset-checkpoint");
  writeFileSync(path, withoutChecksums(readFileSync(path)));
  await (await quiet(dir)).close();
  await using db = await quiet(dir);
  expect((await db.topic("orders")).startOffset()).toBe(1);
});
