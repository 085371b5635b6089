import { afterAll, expect, test } from "bun:test";
import { Chance } from "../../../support/chance.ts";
import { codeOf, open, range, removeFolders } from "./helpers.ts";

afterAll(removeFolders);

const compare = (one: string, other: string) => Buffer.compare(Buffer.from(one), Buffer.from(other));

test.each([1, 3])(
  "keys are listed in the order of their bytes, across runs and %d partitions",
  async (partitions) => {
    await using db = await open();
    const topic = await db.topic<number | null>("t", { partitions });
    const chance = new Chance(partitions);
    const anyKey = (length: number) =>
      range(0, chance.below(length))
        .map(() => chance.one([..."\0ab/é\uffff😀"]))
        .join("");
    const latest = new Map<string, number | null>();
    for (const count of [30_000, 30_000, 20_000, 20_000, 100, 3]) {
      const records = range(0, count).map((n) => ({ key: anyKey(5), value: chance.is(0.3) ? null : n }));
      await topic.append(records);
      for (const { key, value } of records) latest.set(key, value);
      const all = [...latest.keys()].filter((key) => latest.get(key) !== null).sort(compare);
      expect(await Array.fromAsync(topic.keys())).toEqual(all);
      for (const reverse of range(0, 20).map((n) => n % 2 === 0)) {
        const prefix = anyKey(3);
        const limit = chance.one([0, 5, 1_000]);
        const after = prefix + anyKey(3);
        const before = chance.one([prefix, "😀"]) + anyKey(4);
        const ordered = (reverse ? all.toReversed() : all).filter((key) => key.startsWith(prefix));
        expect(await Array.fromAsync(topic.keys({ prefix, reverse, limit }))).toEqual(ordered.slice(0, limit));
        const between = ordered.filter((key) => compare(after, key) < 0 && compare(key, before) < 0);
        expect(await Array.fromAsync(topic.keys({ prefix, reverse, after, before }))).toEqual(between);
        expect((await topic.get(after))?.value ?? null).toBe(latest.get(after) ?? null);
      }
    }
  },
  120_000,
);

test("a listing has each key once, omits deleted ones, and throws if it is cut short", async () => {
  await using db = await open();
  const topic = await db.topic("t", { partitions: 2 });
  const long = "c".repeat(900_000);
  await topic.append(
    ["a", "b", long].map((key) => ({ key, value: 1 })),
    { partition: 0 },
  );
  await topic.append([{ key: "b", value: 1 }, { value: 1 }], { partition: 1 });
  await topic.deleteBefore(1, { partition: 0 });
  expect(await Array.fromAsync(topic.keys())).toEqual(["b", long]);
  expect(await Array.fromAsync(topic.keys({ partition: 1 }))).toEqual(["b"]);
  for (const options of [{ prefix: 1 }, { limit: -1 }, { from: "a" }, { reverse: "yes" }, "a"]) {
    expect(await codeOf(topic.keys(options as never).next())).toBe("USAGE");
  }
  await expect(topic.keys({ signal: AbortSignal.abort(new Error("stop")) }).next()).rejects.toThrow("stop");
  const keys = topic.keys();
  await keys.next();
  await db.close();
  await expect(keys.next()).rejects.toThrow("closed");
});
