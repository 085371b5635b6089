/** A damaged database on a real disk: the library and the tools agree, and the remedy that they name works. */
import { afterAll, expect, test } from "bun:test";
import { cpSync, mkdtempSync, readFileSync, readdirSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { openOn } from "../../../engine/embed/database/database.ts";
import { openDatabase, openLog } from "../../../engine/embed/index.ts";
import { systemMachine } from "../../../engine/embed/machine.ts";
import { SILENT_LOGGER } from "../../../engine/io/logger.ts";
import { millrace, printed } from "../../support/cli/harness.ts";

const root = mkdtempSync(join(tmpdir(), "millrace-recover-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

const SEGMENT = "00000000000000000000.log";
const ORDERS = Array.from({ length: 20 }, (_, number) => `order ${number}.`);
const DAMAGED = { code: "DAMAGED", message: expect.stringContaining("millrace recover --accept-loss") };

/** An index this small rules out a commit by the journal. */
const BY_COORDINATOR = { "segment.index.bytes": 4_096 };

/** A database whose fsyncs are slow or overlap starts a journal after all, which would restore the record. */
function openWithoutJournal(dir: string) {
  const machine = { ...systemMachine(undefined), tuning: { journal: { sharedSyncsMin: Infinity } } };
  return openOn(dir, {}, machine);
}

/** Each order is followed by its commit marker. */
async function written(isClosed: boolean, config = {}, open = openDatabase) {
  const dir = mkdtempSync(join(root, "data-"));
  await using db = await open(dir);
  const orders = await db.topic("orders");
  const outbox = await db.topic("outbox", { config });
  for (const value of ORDERS)
    await db.atomic().append(orders, { key: value, value }).append(outbox, { value }).commit();
  await (await orders.position("reader")).save((await orders.get("order 3."))!);
  if (!isClosed) cpSync(dir, `${dir}-copy`, { recursive: true });
  return isClosed ? dir : `${dir}-copy`;
}

function flip(path: string, text: string) {
  const bytes = readFileSync(path);
  bytes[bytes.indexOf(text)]! ^= 1;
  writeFileSync(path, bytes);
}

async function use(dir: string) {
  await using db = await openDatabase(dir, { logger: { ...SILENT_LOGGER } });
  const orders = await db.topic("orders");
  const outbox = await db.topic("outbox");
  await orders.position("reader");
  await db.atomic().append(orders, { value: "new" }).append(outbox, { value: "new" }).commit();
  return (await Array.fromAsync(orders.read())).map(({ offset, value }) => [offset, value]);
}

const EXPECTED = [...ORDERS, "new"].map((value, number) => [2 * number, value]);

test("one flipped bit after a crash costs nothing while the journal has the record", async () => {
  const dir = await written(false);
  flip(join(dir, "orders-0", SEGMENT), "order 5.");
  expect(await use(dir)).toEqual(EXPECTED);
  await printed(["check", dir]);
});

test("one flipped bit after a crash costs one record, and only when the operator accepts that", async () => {
  const dir = await written(false, BY_COORDINATOR, openWithoutJournal);
  expect(readdirSync(dir)).not.toContain("millrace.journal");
  flip(join(dir, "orders-0", SEGMENT), "order 5.");
  await expect(use(dir)).rejects.toMatchObject(DAMAGED);
  await expect(openLog({ dir, topic: "orders", readOnly: true })).rejects.toMatchObject(DAMAGED);
  for (const command of [
    ["check", dir],
    ["recover", dir],
    ["backup", dir, `${dir}-backups`],
  ]) {
    const { code, error, out } = await millrace(command);
    expect([code, out + error]).toEqual([1, expect.stringContaining(`${SEGMENT} is damaged at offsets 10 to 10`)]);
  }
  const { salvaged } = JSON.parse((await millrace(["recover", "--accept-loss", "--json", dir])).out);
  expect(salvaged.lost).toEqual([{ firstOffset: 10, lastOffset: 10 }]);
  expect(await use(dir)).toEqual(EXPECTED.toSpliced(5, 1));
  await printed(["check", dir]);
  expect(await millrace(["backup", dir, `${dir}-backups`])).toMatchObject({
    code: 0,
    error: expect.stringContaining("lacks offsets 10 to 10 of orders-0"),
  });
  await printed(["restore", `${dir}-backups`, `${dir}-restored`]);
});

test.each([
  ["__transaction_state", "cut", (path: string) => truncateSync(path, 70)],
  ["__consumer_offsets", "cut", (path: string) => truncateSync(path, 70)],
  ["__transaction_state", "corrupt", (path: string) => flip(path, "millrace-embedded")],
  ["__consumer_offsets", "corrupt", (path: string) => flip(path, "reader")],
])("%s is %s after a clean close", async (topic, _, spoil) => {
  const dir = await written(true, BY_COORDINATOR);
  spoil(
    join(
      dir,
      readdirSync(dir).find((name) => name.startsWith(topic))!,
      SEGMENT,
    ),
  );
  await expect(use(dir)).rejects.toMatchObject(DAMAGED);
  expect((await millrace(["recover", "--accept-loss", dir])).out).toContain("lost: offsets 0 to ");
  expect(await use(dir)).toEqual(EXPECTED);
});

test("a corrupt record that recovery does not read fails its reader", async () => {
  const dir = await written(true);
  flip(join(dir, "orders-0", SEGMENT), "order 5.");
  await expect(use(dir)).rejects.toMatchObject({ code: "CORRUPT_MESSAGE" });
});

test("a partition with a wrong topic id does not open as an empty one", async () => {
  const dir = await written(true);
  cpSync(join(dir, "outbox-0/partition.metadata"), join(dir, "orders-0/partition.metadata"));
  await expect(use(dir)).rejects.toMatchObject({ code: "DAMAGED" });
});

test.each([false, true])("a removed directory is reported and accepted (opened meanwhile: %p)", async (wasOpened) => {
  const dir = await written(true);
  rmSync(join(dir, "orders-0"), { recursive: true });
  if (wasOpened) await expect(use(dir)).rejects.toMatchObject({ code: "DAMAGED" });
  expect(await millrace(["check", dir])).toMatchObject({ code: 1, out: expect.stringContaining("was removed") });
  expect((await millrace(["recover", "--accept-loss", dir])).code).toBe(0);
  expect(await use(dir)).toEqual([[40, "new"]]);
  await printed(["check", dir]);
});

test("--partition can name a removed directory", async () => {
  const dir = await written(true);
  rmSync(join(dir, "orders-0"), { recursive: true });
  expect((await millrace(["recover", "--accept-loss", "--partition", "orders-0", dir])).code).toBe(0);
  expect(await use(dir)).toEqual([[40, "new"]]);
});

test("the metadata of one cluster does not decide about the directory of another", async () => {
  const one = await written(true);
  const other = await written(true);
  truncateSync(join(other, "orders-0", SEGMENT), 70);
  expect((await millrace(["recover", "--accept-loss", one, other])).error).toContain("different nodes");
  await expect(use(other)).rejects.toMatchObject(DAMAGED);
});

test("no loss is accepted in a directory that is in use, or for a partition that is not there", async () => {
  const dir = await written(true);
  await using _ = await openDatabase(dir);
  expect((await millrace(["recover", "--accept-loss", dir])).error).toContain("is in use");
  expect((await millrace(["recover", "--accept-loss", "--partition", "orders", dir])).error).toContain(
    "such as orders-0",
  );
});
