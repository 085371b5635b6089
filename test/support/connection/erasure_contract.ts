/** What erasing, expiring and closing a stream do, wherever the database is. */
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from "bun:test";
import type { Connection, ConnectionTopic, TopicReadOptions } from "../../../engine/embed/index.ts";
import { until } from "../programs/until.ts";
import { filesWith } from "./holders.ts";
import { codeOf, range } from "./queue_contract.ts";
import type { QueuePlace } from "./queue_contract.ts";

export const valuesOf = (topic: ConnectionTopic<unknown>, options: TopicReadOptions = {}) =>
  Array.fromAsync(topic.read(options), ({ value }) => value);
export const recordsOf = (...pairs: string[]) => pairs.map((pair) => ({ key: pair.split("=")[0]!, value: pair }));

export function describeErasure(name: string, start: () => Promise<QueuePlace & { readonly dir: string }>): void {
  describe(name, () => {
    let place: Awaited<ReturnType<typeof start>>;
    let db: Connection;
    let count = 0;
    const newTopic = (options = {}) => db.topic<unknown>(`t${count++}`, options);
    beforeAll(async () => void (place = await start()), 60_000);
    beforeEach(async () => void (db = await place.open()));
    afterEach(() => db.close());
    afterAll(() => place[Symbol.asyncDispose](), 60_000);

    test("a purge follows an erasure that was called before it, also in a partition that has deleted the key", async () => {
      const topic = await newTopic({ partitions: 3 });
      const secret = `${topic.name}-deleted`;
      for (const partition of range(3)) {
        await topic.append({ key: secret, value: 1 }, { partition });
        await topic.append({ key: `kept-${partition}`, value: 2 }, { partition });
        await topic.deleteBefore(1, { partition });
      }
      const [, { left }] = await Promise.all([topic.erase(secret), topic.purge()]);
      expect([left, filesWith(place.dir, secret), await valuesOf(topic)]).toEqual([[], [], [2, 2, 2]]);
    });

    test("the topics of a queue refuse erasures", async () => {
      const queue = await db.queue("unerasable");
      for (const prefix of ["millrace-queue", "millrace-queue-state"]) {
        expect(await codeOf((await db.topic(`${prefix}.${queue.name}`)).erase("a"))).toBe("USAGE");
      }
    });

    test("no way of reading finds an erased key, before or after the purge, and it can start anew", async () => {
      const topic = await newTopic();
      await using other = await place.open();
      const seen = await other.topic<unknown>(topic.name);
      const [first] = await topic.append(recordsOf("a=1", "ab=1", "a=2", "b=1"));
      expect(await valuesOf(seen)).toHaveLength(4);
      await topic.erase("a");
      for (const purges of [false, true]) {
        if (purges) expect((await topic.purge()).left).toEqual([]);
        for (const each of [topic, seen]) {
          expect(await valuesOf(each)).toEqual(["ab=1", "b=1"]);
          expect(await valuesOf(each, { reverse: true })).toEqual(["b=1", "ab=1"]);
          expect(await valuesOf(each, { last: 2 })).toEqual(["ab=1", "b=1"]);
          expect(await valuesOf(each, { since: 0 })).toEqual(["ab=1", "b=1"]);
          expect(await valuesOf(each, { prefix: "a" })).toEqual(["ab=1"]);
          expect(await valuesOf(each, { key: "a" })).toEqual([]);
          expect(await valuesOf(each, { key: "a", reverse: true })).toEqual([]);
          expect(await each.get("a")).toBeNull();
          expect(await Array.fromAsync(each.keys())).toEqual(["ab", "b"]);
          expect(await Array.fromAsync(each.entries({ reverse: true }), ({ key }) => key)).toEqual(["b", "ab"]);
          expect(await Array.fromAsync(each.follow({ limit: 2 }), ({ offset }) => offset)).toEqual([1, 3]);
        }
      }
      const again = recordsOf("a=3")[0]!;
      expect(await codeOf(topic.append(again, { ifLastOffset: first!.offset + 2 }))).toBe("CONFLICT");
      await topic.append(again, { ifLastOffset: null });
      expect(await valuesOf(seen, { key: "a" })).toEqual(["a=3"]);
    });

    test("a prefix, and the records below an offset", async () => {
      const topic = await newTopic({ config: { "cleanup.policy": "compact" } });
      const at = await topic.append(recordsOf("u/1=1", "u/2=1", "u=1", "é=1", "é=2", "é=3", "v/1=1", "v/2=1"));
      await topic.erase({ prefix: "u/" });
      await topic.erase("é", { before: at[5]!.offset });
      await topic.erase({ prefix: "v/" }, { before: at[7]!.offset });
      await topic.erase("u", { before: 0 });
      await topic.append(recordsOf("u/1=2"));
      for (const purges of [false, true]) {
        if (purges) expect((await topic.purge()).left).toEqual([]);
        expect(await valuesOf(topic)).toEqual(["u=1", "é=3", "v/2=1", "u/1=2"]);
        expect(await Array.fromAsync(topic.keys())).toEqual(["u", "u/1", "v/2", "é"]);
        expect(await valuesOf(topic, { key: "é" })).toEqual(["é=3"]);
      }
    });

    test("erasures, appends and conditions take effect in call order", async () => {
      const topic = await newTopic({ partitions: 2 });
      const keys = range(20).map((at) => `k${at}`);
      await Promise.all([
        ...keys.flatMap((key) => [
          topic.append({ key, value: "old" }),
          topic.erase(key),
          topic.append({ key, value: "new" }, { ifLastOffset: null }),
        ]),
        topic.erase({ prefix: "k1" }),
        topic.append({ key: "k1", value: "last" }, { ifLastOffset: null }),
      ]);
      expect((await valuesOf(topic)).sort()).toEqual(["last", ...range(9).map(() => "new")]);
    });

    test("an atomic write erases what was there before it, or nothing", async () => {
      const topic = await newTopic();
      const audit = await newTopic();
      const [, last] = await topic.append(recordsOf("a=1", "a=2"));
      const replace = (ifLastOffset: number) =>
        db
          .atomic()
          .append(topic, recordsOf("a=snapshot"), { ifLastOffset })
          .erase(topic, "a")
          .append(audit, { value: "erased" })
          .commit();
      expect(await codeOf(replace(0))).toBe("CONFLICT");
      expect([await valuesOf(topic), await valuesOf(audit)]).toEqual([["a=1", "a=2"], []]);
      const addresses = await replace(last!.offset);
      expect(addresses.map((each) => each.topic)).toEqual([topic.name, audit.name]);
      expect([await valuesOf(topic), await valuesOf(audit)]).toEqual([["a=snapshot"], ["erased"]]);
      expect((await topic.get("a"))!.offset).toBe(addresses[0]!.offset);
    });

    test("a read that is under way yields nothing that its handle has erased since", async () => {
      const topic = await newTopic();
      await topic.append(recordsOf("a=1", "b=1", "a=2", "c=1", "c=2", "c=3", "d=1"));
      const all = topic.read();
      const ofKey = topic.read({ key: "c" });
      const keys = topic.keys();
      await Promise.all([all.next(), ofKey.next(), keys.next()]);
      await topic.erase("a");
      await topic.purge();
      await topic.erase("c");
      await topic.purge();
      expect(await Array.fromAsync(all, ({ value }) => value)).toEqual(["b=1", "d=1"]);
      expect(await Array.fromAsync(ofKey)).toEqual([]);
      expect(await Array.fromAsync(keys)).toEqual(["b", "d"]);
    });

    test.each(["producer", "zstd"])(
      "a purge leaves no byte in any partition (%s), and keeps offsets",
      async (codec) => {
        const topic = await newTopic({ partitions: 3, config: { "compression.type": codec } });
        const key = `secret-${topic.name}@example.org`;
        for (const partition of range(3)) {
          const records = range(2_000).map((at) => ({ key: at % 500 === 7 ? key : `k${at}`, value: at }));
          await topic.append(records, { partition });
        }
        await db.atomic().append(topic, { key, value: key }).append(topic, { value: 1 }).commit();
        await topic.closeStream(key);
        await topic.expire(key, { at: Date.now() + 3_600_000 });
        const kept = (await Array.fromAsync(topic.read())).filter((record) => record.key !== key);
        expect(filesWith(place.dir, key)).not.toEqual([]);
        await topic.erase(key);
        const steps: number[] = [];
        const { left, rewrittenBytes } = await topic.purge({ onProgress: ({ done }) => steps.push(done) });
        expect({ left, steps, holders: filesWith(place.dir, key) }).toEqual({
          left: [],
          steps: [1, 2, 3],
          holders: [],
        });
        expect(rewrittenBytes).toBeGreaterThan(0);
        expect(await Array.fromAsync(topic.read())).toEqual(kept);
        expect((await topic.get("k1999", { partition: 1 }))!.value).toBe(1999);
        expect(await topic.purge()).toEqual({ left: [], rewrittenBytes: 0 });
      },
    );

    test("a close ends the followers of its key after its records, until the key is erased", async () => {
      const topic = await newTopic({ partitions: 2 });
      await using other = await place.open();
      const seen = await other.topic<unknown>(topic.name);
      const follow = (limit = Infinity) => {
        const values: unknown[] = [];
        const run = async () => {
          for await (const { value } of seen.follow({ key: "a" })) if (values.push(value) === limit) break;
          return values;
        };
        return { values, done: run() };
      };
      await topic.append(recordsOf("a=1"));
      const waiting = follow();
      await until("it waits", () => waiting.values.length === 1);
      await topic.closeStream("b");
      await db.atomic().closeStream(topic, "a").append(topic, recordsOf("a=2", "a=3")).commit();
      expect(await waiting.done).toEqual(["a=1", "a=2", "a=3"]);
      expect(await follow().done).toEqual(["a=1", "a=2", "a=3"]);
      expect([await valuesOf(topic), await Array.fromAsync(topic.keys())]).toEqual([["a=1", "a=2", "a=3"], ["a"]]);
      expect((await topic.get("a"))!.value).toBe("a=3");
      await topic.erase("a");
      await topic.append(recordsOf("a=4"));
      const anew = follow(2);
      await until("it waits", () => anew.values.length === 1);
      await topic.append(recordsOf("a=5"));
      expect(await anew.done).toEqual(["a=4", "a=5"]);
    });

    test("a stream expires as a whole, unless its expiry was replaced", async () => {
      const topic = await newTopic({ partitions: 2 });
      await topic.append(recordsOf("at=1", "at=2", "idle=1", "kept=1", "later=1"));
      await Promise.all([
        topic.expire("kept", { after: 3_600_000 }),
        topic.expire("kept", { at: null }),
        topic.expire("later", { at: new Date(Date.now() + 3_600_000) }),
        topic.expire("at", { at: Date.now() }),
        topic.expire("idle", { after: 0 }),
      ]);
      await until("two have expired", async () => (await valuesOf(topic)).length === 2);
      expect(await Array.fromAsync(topic.keys())).toEqual(["kept", "later"]);
    });

    test("mistakes are refused, and erase nothing", async () => {
      const topic = await newTopic({ partitions: 2 });
      await topic.append(recordsOf("a=1"));
      const mistakes = [
        topic.erase(undefined as never),
        topic.erase({ prefix: "" }),
        topic.erase({ prefix: "a", before: 1 } as never),
        topic.erase("a", { before: undefined as never }),
        topic.erase("a", { before: -1 }),
        topic.erase("a", 5 as never),
        topic.erase("a", { partition: 2 }),
        topic.erase({ prefix: "a" }, { before: 1 }),
        topic.expire("a", {}),
        topic.expire("a", undefined as never),
        topic.expire("a", { at: 1, after: 1 }),
        topic.expire("a", { at: new Date(Number.NaN) }),
        topic.expire("a", { after: Infinity }),
        topic.expire("a", { at: Math.floor(Date.now() / 1_000) + 86_400 }),
        topic.append({ key: "a\0millrace.stream", value: { closed: true } }),
        topic.append({ key: "a", value: null, headers: { "millrace.erase": "{}" } }),
      ];
      expect(await Promise.all(mistakes.map(codeOf))).toEqual(mistakes.map(() => "USAGE"));
      expect(await valuesOf(topic)).toEqual(["a=1"]);
    });
  });
}
