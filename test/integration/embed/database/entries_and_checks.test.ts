import { afterAll, expect, spyOn, test } from "bun:test";
import { existsSync } from "node:fs";
import { IndexState } from "../../../../engine/database/keys/index_state.ts";
import { Chance } from "../../../support/chance.ts";
import { COMPACTED, codeOf, newFolder, open, range, removeFolders, valuesOf } from "./helpers.ts";

afterAll(removeFolders);

const keyOf = (n: number) => String(n).padStart(5, "0");

test.each([
  [1, "producer"],
  [3, "gzip"],
])("entries agree with a map while ranges of keys come and go: %d partitions, %s", async (partitions, codec) => {
  await using db = await open();
  const topic = await db.topic<number | null>("t", { partitions, config: { "compression.type": codec } });
  const chance = new Chance(partitions);
  const model = new Map<string, number | null>();
  for (const step of range(0, 150)) {
    const from = chance.below(600);
    const value = chance.is(0.5) ? null : step;
    const records = range(from, from + (value === null ? 200 : 3)).map((n) => ({ key: keyOf(n), value }));
    await topic.append(records);
    for (const { key } of records) model.set(key, value);
    const after = keyOf(chance.one([0, chance.below(600)]));
    const before = keyOf(chance.one([999, chance.below(800)]));
    const reverse = chance.is(0.5);
    const limit = chance.one([1, 999]);
    const live = [...model].filter(([key, each]) => each !== null && key > after && key < before).sort();
    const found = await Array.fromAsync(topic.entries({ after, before, reverse, limit }));
    expect(found.map((each): unknown => [each.key, each.value])).toEqual(
      (reverse ? live.reverse() : live).slice(0, limit),
    );
  }
});

test("entries keep a key whose listed record is compacted away", async () => {
  await using db = await open();
  const topic = await db.topic("t", { config: COMPACTED });
  await topic.append(["a", "b", "c"].map((key) => ({ key, value: "old" })));
  const entries = topic.entries();
  await entries.next();
  await topic.append([
    { key: "b", value: null },
    { key: "c", value: "new" },
  ]);
  await topic.cleanUp();
  expect(await valuesOf(entries)).toEqual(["new"]);
});

test.each([false, true])("listings step over deleted keys once, reverse %p", async (reverse) => {
  await using db = await open();
  const topic = await db.topic("t");
  await topic.append(range(0, 20_000).map((n) => ({ key: keyOf(n), value: n === 10_000 ? 1 : null })));
  const first = () => Array.fromAsync(topic.keys({ reverse, limit: 1 }));
  await first();
  using pages = spyOn(IndexState.prototype, "keys");
  expect(await first()).toEqual(["10000"]);
  expect(pages.mock.calls.length).toBeLessThan(7);
});

test.each(["commit", "os"] as const)("a check guards a key that the write leaves alone, flush %s", async (flush) => {
  await using db = await open(newFolder(), { flush });
  const users = await db.topic("users", { partitions: 2 });
  const posts = await db.topic("posts", { partitions: 2 });
  const { offset } = await users.append({ key: "ada", value: 1 });
  const checked = (ifLastOffset: number | null) => db.atomic().check(users, "ada", { ifLastOffset });
  const post = (last: number | null, value: string) =>
    codeOf(checked(last).append(posts, [{ value }]).append(posts, [{ value }]).commit());
  expect([await codeOf(checked(offset).commit()), await codeOf(checked(null).commit())]).toEqual([
    "nothing",
    "CONFLICT",
  ]);
  const inCallOrder = [
    post(offset, "a"),
    codeOf(users.append({ key: "ada", value: null })),
    post(offset, "b"),
    post(null, "c"),
  ];
  expect(await Promise.all(inCallOrder)).toEqual(["nothing", "nothing", "CONFLICT", "nothing"]);
  expect((await valuesOf(posts.read())).sort()).toEqual(["a", "a", "c", "c"]);
  expect(() => checked(undefined as never)).toThrow("or null if it has none");
});

test("an iterator that outlives its database is a usage error", async () => {
  const db = await open();
  const topic = await db.topic("t");
  await topic.append(range(0, 2_000).map((n) => ({ key: keyOf(n % 50), value: n })));
  const iterators = [topic.keys(), topic.entries(), topic.read(), topic.readMany(), topic.read({ key: keyOf(1) })];
  for (const each of iterators) await each.next();
  await db.close();
  for (const each of iterators) expect(await codeOf(each.next())).toBe("USAGE");
});

test('":memory:" is refused', async () => {
  expect([await codeOf(open(":memory:")), existsSync(":memory:")]).toEqual(["USAGE", false]);
});

test("get and entries return text as it was written, whatever its size, and refuse invalid UTF-8", async () => {
  await using db = await open();
  const topic = await db.topic("t", { values: "text" });
  const texts = ["", "\ufeffbom", "\ufffd", "é😀\0", "x".repeat(32_750), "y".repeat(40_000), "last"];
  await topic.append(texts.map((value, at) => ({ key: `k${at}`, value, ...(at === 6 && { headers: { h: "1" } }) })));
  const entries = await Array.fromAsync(topic.entries());
  expect<unknown>(entries).toEqual(await Array.fromAsync(topic.read()));
  expect(entries.map(({ value }) => value)).toEqual(texts);
  expect<unknown>(await Array.fromAsync(texts.keys(), (at) => topic.get(`k${at}`))).toEqual(entries);
  await (await db.topic("t", { values: "bytes" })).append({ key: "k3", value: Uint8Array.of(0x61, 0xc3) });
  expect([await codeOf(topic.get("k3")), await codeOf(Array.fromAsync(topic.entries()))]).toEqual(["USAGE", "USAGE"]);
});

test("byte values of a listing stay as they are after later reads", async () => {
  await using db = await open();
  const topic = await db.topic("t", { values: "bytes" });
  const values = range(0, 200).map((at) => new Uint8Array(500).fill(at));
  await topic.append(values.map((value, at) => ({ key: `k${1_000 + at}`, value })));
  expect(await valuesOf(topic.entries())).toEqual(values);
});

test("a listing of a topic that is deleted meanwhile says so", async () => {
  await using db = await open();
  const topic = await db.topic("t");
  await topic.append(range(0, 300).map((value) => ({ key: keyOf(value), value })));
  const listings = [topic.keys(), topic.entries()];
  for (const listing of listings) await listing.next();
  await db.deleteTopic("t");
  for (const listing of listings) {
    expect(await codeOf(Array.fromAsync<unknown>(listing))).toBe("UNKNOWN_TOPIC_OR_PARTITION");
  }
});
