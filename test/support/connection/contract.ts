/** What every target of `connect` does. */
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from "bun:test";
import { ConflictError, connect } from "../../../engine/embed/index.ts";
import type { ConnectOptions, Connection, ConnectionTopic, TopicOptions } from "../../../engine/embed/index.ts";
import { Chance } from "../chance.ts";
import { runModel } from "./model.ts";
import type { Place } from "./places.ts";

const range = (count: number) => Array.from({ length: count }, (_, at) => at);
const valuesOf = <Value>(records: AsyncIterable<{ value: Value }>) => Array.fromAsync(records, ({ value }) => value);
const codeOf = (work: Promise<unknown>) =>
  work.then(
    () => "nothing",
    (error: { code?: string }) => error.code ?? String(error),
  );

/** Apache Kafka has no keys: it refuses what needs them. */
export function describeConnection(name: string, start: () => Place | Promise<Place>, hasKeys = true): void {
  describe(name, () => {
    let place: Place = null!;
    let db: Connection = null!;
    let count: number = 0;
    const another = (options?: ConnectOptions) => connect(place.target, options);
    const newTopic = <Value = unknown>(options: TopicOptions = {}) => db.topic<Value>(`t${count++}`, options);
    beforeAll(async () => void (place = await start()), 300_000);
    beforeEach(async () => void (db = await another()));
    afterEach(() => db.close());
    afterAll(() => place[Symbol.asyncDispose](), 60_000);

    test("topics are created, configured, listed and deleted", async () => {
      const topic = await newTopic({ partitions: 2 });
      expect([topic.partitionCount, await db.listTopics()]).toEqual([2, expect.arrayContaining([topic.name])]);
      expect(await codeOf(db.topic(topic.name, { partitions: 3 }))).toBe("USAGE");
      expect(await codeOf(db.topic(topic.name, { config: { "no.such": 1 } }))).toBe("INVALID_CONFIG");
      expect(await codeOf(db.topic("not a name"))).toBe("INVALID_TOPIC_EXCEPTION");
      await using other = await another();
      const theirs = await other.topic(topic.name);
      await theirs.append({ value: 1 });
      const following = codeOf(valuesOf(theirs.follow()));
      expect([await db.deleteTopic(topic.name), await db.deleteTopic(topic.name)]).toEqual([true, false]);
      expect(await db.listTopics()).not.toContain(topic.name);
      expect(await codeOf(topic.append({ value: 2 }))).toBe("UNKNOWN_TOPIC_OR_PARTITION");
      expect(await following).toBe("UNKNOWN_TOPIC_OR_PARTITION");
      expect(await valuesOf((await db.topic(topic.name)).read())).toEqual([]);
    });

    test("records keep their fields, and concurrent appends their order", async () => {
      const topic = await newTopic();
      const record = { key: "ключ", value: { a: ["é"] }, headers: { h: "v", none: null }, timestamp: Date.now() - 5 };
      expect(await topic.append(record)).toEqual({ topic: topic.name, partition: 0, offset: 0 });
      const addresses = await Promise.all(range(3_000).map((value) => topic.append({ value })));
      expect(addresses.map(({ offset }) => offset)).toEqual(range(3_000).map((at) => at + 1));
      const [first, ...rest] = await Array.fromAsync(topic.read());
      expect(first).toEqual({ ...record, topic: topic.name, partition: 0, offset: 0 });
      expect(rest.map(({ value }) => value)).toEqual(range(3_000));
      expect([await topic.startOffset(), await topic.endOffset(), await topic.append([])]).toEqual([0, 3_001, []]);
      if (hasKeys) expect(await topic.get("ключ")).toEqual(first as never);
    });

    test("an array of bytes may be reused as soon as append returns", async () => {
      const topic = await db.topic(`t${count++}`, { values: "bytes" });
      const value = new Uint8Array(1);
      await Promise.all(range(3).map((at) => topic.append({ value: value.fill(at) })));
      expect((await valuesOf(topic.read())).map(([byte]) => byte)).toEqual([0, 1, 2]);
    });

    test.each(["gzip", "snappy", "lz4", "zstd"] as const)("compression %s", async (compression) => {
      await using own = await another({ compression });
      const topic = await own.topic(`t${count++}`, { values: "text" });
      const values = range(2_000).map((at) => `${at} ${crypto.randomUUID()} ${"x".repeat(100)}`);
      await topic.append(values.map((value, at) => ({ key: `k${at}`, value })));
      expect(await valuesOf(topic.read())).toEqual(values);
      if (hasKeys) expect((await topic.get("k7"))?.value).toBe(values[7]!);
    });

    test("reads select by offset, time, count, key and prefix", async () => {
      const topic = await newTopic<number>();
      const base = Date.now() - 1_000;
      await topic.append(
        range(10).map((value) => ({ key: `${"ab"[value % 2]}/${value % 4}`, value, timestamp: base + value })),
      );
      const read = (options: Parameters<typeof topic.read>[0]) => valuesOf(topic.read(options));
      expect(await read({ from: 3, to: 6 })).toEqual([3, 4, 5]);
      expect(await read({ since: base + 7, until: base + 9 })).toEqual([7, 8]);
      expect(await read({ last: 2 })).toEqual([8, 9]);
      expect(await read({ reverse: true, limit: 3 })).toEqual([9, 8, 7]);
      expect(await read({ key: "b/1" })).toEqual([1, 5, 9]);
      expect(await read({ key: "b/1", reverse: true, to: 9 })).toEqual([5, 1]);
      expect(await read({ prefix: "a/", last: 3 })).toEqual([4, 6, 8]);
      await topic.deleteBefore(4);
      expect([await topic.startOffset(), await read({ limit: 1 })]).toEqual([4, [4]]);
      expect(await codeOf(read({ from: 2 }))).toBe("OFFSET_OUT_OF_RANGE");
      expect(await read({ from: 2, onOutOfRange: "earliest", limit: 1 })).toEqual([4]);
      expect(await codeOf(topic.deleteBefore(11))).toBe("OFFSET_OUT_OF_RANGE");
    });

    test("followers get what another connection appends, each its own keys", async () => {
      const topic = await newTopic<number>({ partitions: 3 });
      await topic.append({ key: "a/1", value: 0 });
      const followers = [{ limit: 5 }, { key: "a/1", limit: 3 }, { prefix: "a/", limit: 4 }].map((options) =>
        valuesOf(topic.follow(options)),
      );
      await using other = await another();
      const theirs = await other.topic<number>(topic.name);
      for (const [at, key] of ["b", "a/1", "a/2", "a/1"].entries()) await theirs.append({ key, value: at + 1 });
      expect((await Promise.all(followers)).map((values) => values.sort((a, b) => a - b))).toEqual([
        [0, 1, 2, 3, 4],
        [0, 2, 4],
        [0, 2, 3, 4],
      ]);
    });

    test("a signal, return() and close end the waits", async () => {
      const topic = await newTopic();
      const stop = new AbortController();
      const signalled = topic.follow({ signal: stop.signal });
      const returned = topic.follow({ key: "k" });
      const closed = topic.follow();
      const waits = [signalled.next(), returned.next(), closed.next()];
      await topic.endOffset();
      stop.abort(new Error("enough"));
      await returned.return();
      const { signal } = stop;
      const calls = [
        topic.append({ value: 1 }, { signal }),
        topic.get("k", { signal }),
        topic.position("p", { signal }),
      ];
      expect(await Promise.all(calls.map(codeOf))).toEqual(calls.map(() => "Error: enough"));
      const pending = topic.append({ value: 2 });
      await db.close();
      expect([(await pending).offset, await codeOf(topic.append({ value: 3 }))]).toEqual([0, "USAGE"]);
      expect((await Promise.all(waits)).map(({ done }) => done)).toEqual([true, true, true]);
    });

    test("an invalid or oversized record fails alone, and a large array is one write", async () => {
      const config = { "cleanup.policy": "compact", "max.message.bytes": 2_000 };
      const topic = await db.topic(`t${count++}`, { values: "text", config });
      const many = range(100).map((at) => ({ key: `k${at}`, value: `${at}`.repeat(50) }));
      const huge = { key: "huge", value: "x".repeat(3_000) };
      const writes = [[many[0]!], [{ value: "no key" }], many.slice(1, -1), [many[0]!, huge], many.slice(-1)];
      expect(await Promise.all(writes.map((records) => codeOf(topic.append(records))))).toEqual([
        "nothing",
        "INVALID_RECORD",
        "nothing",
        "MESSAGE_TOO_LARGE",
        "nothing",
      ]);
      expect(await valuesOf(topic.read())).toEqual(many.map(({ value }) => value));
    });

    test("a position is saved, reset, and moved atomically by only one of two readers", async () => {
      const input = await newTopic<number>();
      const output = await newTopic<number>({ partitions: 2 });
      const addresses = await input.append(range(6).map((value) => ({ value })));
      await using other = await another();
      const theirInput = await other.topic<number>(input.name);
      const theirOutput = await other.topic<number>(output.name);
      const position = await input.position(input.name);
      await position.save(addresses[1]!);
      const theirs = await theirInput.position(input.name);
      expect([theirs.offsets, await valuesOf(theirInput.read({ from: theirs, limit: 1 }))]).toEqual([[2], [2]]);
      const step = (own: Connection, topic: typeof output, of: typeof position) =>
        codeOf(
          own
            .atomic()
            .append(
              topic,
              range(4).map((value) => ({ key: `k${value}`, value })),
            )
            .save(of, addresses[3]!)
            .commit(),
        );
      expect((await Promise.all([step(db, output, position), step(other, theirOutput, theirs)])).sort()).toEqual([
        "CONFLICT",
        "nothing",
      ]);
      expect([(await valuesOf(output.read())).length, (await input.position(input.name)).offsets]).toEqual([4, [4]]);
      await position.reset({ to: "end" });
      expect((await theirInput.position(input.name)).offsets).toEqual([6]);
      expect(await codeOf(position.save({ ...addresses[0]!, offset: 6 }))).toBe("USAGE");
    });

    if (!hasKeys)
      return void test("what needs the key index is refused by name", async () => {
        const topic = await newTopic();
        const refusals = {
          get: topic.get("k"),
          keys: Array.fromAsync(topic.keys()),
          ifLastOffset: topic.append({ key: "k", value: 1 }, { ifLastOffset: null }),
          ifEndOffset: topic.append({ value: 1 }, { ifEndOffset: 0 }),
          cleanUp: topic.cleanUp(),
          dropIndex: topic.dropIndex(),
        };
        const outcomes = await Promise.allSettled(Object.values(refusals));
        expect(outcomes.map((outcome) => outcome.status === "rejected" && outcome.reason)).toMatchObject(
          Object.keys(refusals).map((what) => ({
            code: "UNSUPPORTED_VERSION",
            message: expect.stringContaining(what),
          })),
        );
        expect(await valuesOf(topic.read())).toEqual([]);
      });

    test("the position of a key or a prefix stays valid until one of its own records is deleted", async () => {
      const topic = await newTopic<number>();
      const position = await topic.position(topic.name);
      const read = (options: { key: string } | { prefix: string }) =>
        valuesOf(topic.read({ ...options, from: position })).catch((error: { code: string }) => error.code);
      await position.save(await topic.append({ key: "quiet/1", value: 0 }));
      expect(await read({ key: "quiet/1" })).toEqual([]);
      await topic.append(range(5).map((value) => ({ key: `busy/${value}`, value })));
      await topic.deleteBefore(await topic.endOffset());
      await topic.cleanUp();
      await topic.append({ key: "quiet/1", value: 1 });
      const readers = [{ key: "quiet/1" }, { prefix: "quiet/" }, { key: "busy/" }, { key: "busy/1" }, { prefix: "b" }];
      expect(await Promise.all(readers.map(read))).toEqual([
        [1],
        [1],
        [],
        "OFFSET_OUT_OF_RANGE",
        "OFFSET_OUT_OF_RANGE",
      ]);
      await topic.deleteBefore(await topic.endOffset());
      expect(await read({ key: "quiet/1" })).toBe("OFFSET_OUT_OF_RANGE");
    });

    test("conditions see tombstones, ignore markers, and let one racer win", async () => {
      const topic = await newTopic<number | null>();
      const other = await newTopic();
      const racers = range(20).map((value) => codeOf(topic.append({ key: "a", value }, { ifLastOffset: null })));
      expect(await Promise.all(racers)).toEqual(["nothing", ...range(19).map(() => "CONFLICT")]);
      const conflict = await topic.append({ key: "a", value: 3 }, { ifLastOffset: 5 }).catch((error: unknown) => error);
      expect(conflict).toBeInstanceOf(ConflictError);
      expect(conflict).toMatchObject({ actual: 0 });
      await topic.append({ key: "a", value: null }, { ifLastOffset: 0 });
      expect(await topic.get("a")).toBeNull();
      const write = db
        .atomic()
        .append(topic, { key: "a", value: 4 }, { ifLastOffset: null })
        .append(other, { value: 0 });
      const [last] = await write.commit();
      const ends = [5, 6].map((value) => codeOf(topic.append({ value }, { ifEndOffset: last!.offset + 1 })));
      expect(await Promise.all(ends)).toEqual(["nothing", "CONFLICT"]);
      expect(await valuesOf(topic.read())).toEqual([0, null, 4, 5]);
    });

    test("an atomic write has more conditions than one request takes", async () => {
      const topic = await newTopic();
      const keys = range(10_500).map(String);
      const commit = (suffix: string) => {
        const write = db.atomic();
        for (const key of keys) {
          write.append(topic, { key: key + suffix, value: 1 }, { ifLastOffset: null });
          write.check(topic, key + (suffix === "" ? "x" : ""), { ifLastOffset: null });
        }
        return write.commit();
      };
      expect(await commit("")).toHaveLength(keys.length);
      expect(await codeOf(commit("y"))).toBe("CONFLICT");
      expect(await topic.get("0y")).toBeNull();
    }, 120_000);

    test("two writes that check each other's key do not both commit", async () => {
      const left = await newTopic();
      const right = await newTopic();
      await using other = await another();
      const theirLeft = await other.topic(left.name);
      const theirRight = await other.topic(right.name);
      for (const key of range(5).map(String)) {
        const write = (own: Connection, written: typeof left, checked: typeof left) =>
          codeOf(own.atomic().append(written, { key, value: 1 }).check(checked, key, { ifLastOffset: null }).commit());
        const codes = await Promise.all([write(db, left, right), write(other, theirRight, theirLeft)]);
        expect(codes.sort()).toEqual(["CONFLICT", "nothing"]);
      }
    });

    test("listings merge partitions, in pages, in both directions", async () => {
      const topic = await newTopic<number | null>({ partitions: 3 });
      const keys = range(1_500).map((at) => `k${String(at).padStart(4, "0")}`);
      await Promise.all(keys.map((key, value) => topic.append({ key, value })));
      await topic.append({ key: keys.pop()!, value: null });
      expect(await Array.fromAsync(topic.keys())).toEqual(keys);
      expect(await valuesOf(topic.entries({ reverse: true }))).toEqual(range(1_499).reverse());
      expect(await Array.fromAsync(topic.keys({ prefix: "k001", after: "k0016" }))).toEqual(keys.slice(17, 20));
      await topic.dropIndex();
      expect((await Promise.all(keys.map((key) => topic.get(key)))).map((record) => record?.value)).toEqual(
        range(1_499),
      );
    });

    test("a key is found, guarded and deleted in a partition that its hash does not name", async () => {
      const topic = await newTopic<string | null>({ partitions: 2 });
      const { partition: routed } = await (await newTopic({ partitions: 2 })).append({ key: "k", value: 0 });
      const stray = await topic.append({ key: "k", value: "stray", timestamp: 1 }, { partition: 1 - routed });
      expect((await topic.get("k"))?.value).toBe("stray");
      expect(await codeOf(topic.append({ key: "k", value: "no" }, { ifLastOffset: null }))).toBe("CONFLICT");
      await topic.append({ key: "k", value: "routed" }, { ifLastOffset: stray.offset });
      expect((await topic.get("k"))?.value).toBe("routed");
      await topic.append({ key: "k", value: null });
      expect([await topic.get("k"), await topic.get("k", { partition: 1 - routed })]).toEqual([null, null]);
    });

    test("large values fill several responses", async () => {
      const topic = await db.topic(`t${count++}`, { values: "text" });
      const values = range(12).map((at) => String.fromCharCode(97 + at).repeat(900_000));
      await topic.append(values.flatMap((value, at) => [{ key: `k${at + 10}`, value }]));
      const found = await Promise.all(range(12).map((at) => topic.get(`k${at + 10}`)));
      expect(found.map((record, at) => record?.value === values[at])).toEqual(values.map(() => true));
      expect((await valuesOf(topic.entries())).join() === values.join()).toBe(true);
    });

    test("cleanUp compacts", async () => {
      const topic: ConnectionTopic<number> = await newTopic({ config: { "cleanup.policy": "compact" } });
      for (const value of range(5)) await topic.append({ key: "k", value });
      await topic.cleanUp();
      expect([await valuesOf(topic.read()), (await topic.get("k"))?.value]).toEqual([[4], 4]);
    });

    test("the model: random writes and reads of three connections", async () => {
      await using second = await another();
      await using third = await another();
      await runModel([db, second, third], `t${count++}`, new Chance(Number(process.env["MILLRACE_SEED"] ?? 1)));
    });
  });
}
