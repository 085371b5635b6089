import { afterAll, describe, expect, test } from "bun:test";
import { codeOf, newFolder, open, range, removeFolders, valuesOf } from "./helpers.ts";

afterAll(removeFolders);

describe.each(["commit", "os"] as const)("flush %s", (flush) => {
  async function projection() {
    const db = await open(newFolder(), { flush });
    const events = await db.topic("events");
    const sums = await db.topic("sums");
    const records = await events.append(range(0, 4).map((value) => ({ value })));
    const one = await events.position("p");
    const other = await events.position("p");
    const save = (position: typeof one, at: number) =>
      db.atomic().append(sums, { value: at }).save(position, records[at]!).commit();
    return { db, events, sums, records, one, other, save, [Symbol.asyncDispose]: () => db.close() };
  }

  test("an atomic write cannot save a position that somebody else has moved, durably or not yet", async () => {
    await using all = await projection();
    const { db, events, one, other, records, save, sums } = all;
    expect(await Promise.all([codeOf(save(one, 0)), codeOf(save(other, 1))])).toEqual(["nothing", "CONFLICT"]);
    await expect(db.atomic().save(other, records).commit()).rejects.toMatchObject({ code: "CONFLICT", actual: 1 });
    await save(await events.position("p"), 1);
    await other.save(records[2]!);
    await save(other, 3);
    expect([await valuesOf(sums.read()), one.offsets, other.offsets]).toEqual([[0, 1, 3], [1], [4]]);
  });

  test("its own saves are no conflict, in flight or backwards", async () => {
    await using all = await projection();
    const { one, records, save, sums } = all;
    await Promise.all([save(one, 0), save(one, 1), one.save(records[2]!), save(one, 3), save(one, 0)]);
    expect([await valuesOf(sums.read()), one.offsets]).toEqual([[0, 1, 3, 0], [1]]);
  });

  test("two loops on one position object do not both save a record", async () => {
    await using all = await projection();
    const { events, one, save } = all;
    await Promise.all([events.follow({ from: one }).next(), events.follow({ from: one }).next()]);
    expect([await codeOf(save(one, 0)), await codeOf(save(one, 0)), await codeOf(save(one, 1))]).toEqual([
      "nothing",
      "CONFLICT",
      "nothing",
    ]);
  });

  test("a loop does not undo a reset of its own position object", async () => {
    await using all = await projection();
    const { events, one, save } = all;
    for await (const { offset } of events.read({ from: one })) {
      if (offset === 2) await one.reset();
      expect(await codeOf(save(one, offset))).toBe(offset < 2 ? "nothing" : "CONFLICT");
    }
    expect(await valuesOf(events.read({ from: one }))).toEqual([0, 1, 2, 3]);
    expect(await codeOf(save(one, 0))).toBe("nothing");
  });

  test("reset moves a position, and stops a projection that is under way", async () => {
    await using all = await projection();
    const { events, one, other, save } = all;
    const unread = async () => valuesOf(events.read({ from: await events.position("p") }));
    await save(other, 1);
    await one.reset({ to: "end" });
    expect(await unread()).toEqual([]);
    await one.reset({ to: 3 });
    expect(await unread()).toEqual([3]);
    await one.reset();
    await events.deleteBefore(1);
    expect([await unread(), one.offsets, await codeOf(save(other, 2))]).toEqual([[1, 2, 3], [1], "CONFLICT"]);
    for (const to of [0, 5, 1.5, "earliest"]) expect(await codeOf(one.reset({ to } as never))).toBe("USAGE");
  });
});

test("a name that could not be read back is refused", async () => {
  await using db = await open();
  const topic = await db.topic("t");
  for (const name of ["\ud800", "x".repeat(32_768)]) expect(await codeOf(topic.position(name))).toBe("USAGE");
});

test("two reads in turn from one position object do not both save a record", async () => {
  await using db = await open();
  const events = await db.topic("events");
  await events.append(range(0, 4).map((value) => ({ value })));
  const position = await events.position("p");
  const read = () => Array.fromAsync(events.read({ from: position, limit: 2 }));
  const save = (records: Awaited<ReturnType<typeof read>>) => codeOf(db.atomic().save(position, records).commit());
  const first = await read();
  const again = await read();
  expect([await save(first), await save(again)]).toEqual(["nothing", "CONFLICT"]);
  const next = await read();
  expect([await save(next), await save(next)]).toEqual(["nothing", "nothing"]);
});

test.each(["commit", "os"] as const)("a position resumes after its marker is deleted, flush %s", async (flush) => {
  await using db = await open(newFolder(), { flush });
  const jobs = await db.topic("jobs");
  const other = await db.topic("other");
  const add = async (value: number) =>
    (await db.atomic().append(jobs, { value }).append(other, { value }).commit())[0]!;
  const unread = async () => valuesOf(jobs.read({ from: await jobs.position("p") }));
  await (await jobs.position("p")).save(await add(0));
  await jobs.deleteBefore((await add(1)).offset);
  expect(await unread()).toEqual([1]);
  await jobs.deleteBefore(jobs.endOffset());
  expect(await codeOf(unread())).toBe("OFFSET_OUT_OF_RANGE");
});
