import { afterAll, expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { ConflictError, openDatabase, openLog, startBroker } from "../../../../engine/embed/index.ts";
import { millrace } from "../../../support/programs/millrace.ts";
import { until } from "../../../support/programs/until.ts";
import { COMPACTED, codeOf, copyOf, newFolder, open, range, removeFolders, valuesOf } from "./helpers.ts";
import { producerAt } from "../../../support/testing/clients.ts";

afterAll(removeFolders);

test.each(["append", "atomic"])("concurrent increments by %s lose no update", async (how) => {
  await using db = await openDatabase(newFolder());
  const counters = await db.topic<number>("counters");
  const audit = await db.topic("audit");
  const increment = async (key: string): Promise<void> => {
    for (;;) {
      const last = await counters.get(key);
      const record = { key, value: (last?.value ?? 0) + 1 };
      const options = { ifLastOffset: last?.offset ?? null };
      try {
        if (how === "append") await counters.append(record, options);
        else await db.atomic().append(counters, record, options).append(audit, record).commit();
        return;
      } catch (error) {
        if (!(error instanceof ConflictError)) throw error;
      }
    }
  };
  await Promise.all(range(0, 60).map((n) => increment(`k${n % 4}`)));
  expect(await valuesOf(counters.read({ key: "k1" }))).toEqual(range(1, 16));
  expect(await valuesOf(audit.read())).toHaveLength(how === "atomic" ? 60 : 0);
});

test("ifLastOffset sees tombstones and other writers in the process, durable or not", async () => {
  const dir = newFolder();
  await using db = await openDatabase(dir);
  await using log = await openLog({ dir, topic: "t" });
  const topic = await db.topic<number | null>("t");
  await topic.append({ key: "a", value: 1 }, { ifLastOffset: null });
  const other = log.append({ key: "a", value: "2" });
  await expect(topic.append({ key: "a", value: 3 }, { ifLastOffset: 0 })).rejects.toMatchObject({
    code: "CONFLICT",
    actual: 1,
  });
  await topic.append({ key: "a", value: null }, { ifLastOffset: await other });
  expect(await topic.get("a")).toBeNull();
  await topic.append({ key: "a", value: 4 }, { ifLastOffset: null });
  expect(await valuesOf(topic.read({ key: "a" }))).toEqual([1, 2, null, 4]);
});

test("ifEndOffset ignores transaction markers, and lets one of two racers win", async () => {
  await using db = await open();
  const topic = await db.topic("t");
  const other = await db.topic("other");
  const [last] = await db.atomic().append(topic, { value: 0 }, { ifEndOffset: 0 }).append(other, { value: 0 }).commit();
  expect(topic.endOffset()).toBe(2);
  const racers = [1, 2].map((value) => codeOf(topic.append({ value }, { ifEndOffset: last!.offset + 1 })));
  expect(await Promise.all(racers)).toEqual(["nothing", "CONFLICT"]);
  expect(await codeOf(topic.append({ value: 3 }, { ifEndOffset: 4 }))).toBe("CONFLICT");
});

test("a failing atomic write changes nothing, and does not harm those that share its transaction", async () => {
  await using db = await open();
  const plain = await db.topic("plain");
  const compacted = await db.topic("compacted", { config: COMPACTED });
  const input = await plain.append({ value: 0 });
  const position = await plain.position("p");
  const write = (n: number, key: string | null, options = {}) =>
    codeOf(db.atomic().append(plain, { value: n }).append(compacted, { key, value: n }, options).commit());
  const conflict = db.atomic().save(position, input).append(compacted, { key: "a", value: 9 }, { ifLastOffset: null });
  const codes = [
    write(1, "a"),
    write(2, null),
    write(3, "b", { ifLastOffset: 7 }),
    write(4, "b"),
    codeOf(conflict.commit()),
  ];
  expect(await Promise.all(codes)).toEqual(["nothing", "INVALID_RECORD", "CONFLICT", "nothing", "CONFLICT"]);
  expect([await valuesOf(plain.read()), await valuesOf(compacted.read()), position.offsets]).toEqual([
    [0, 1, 4],
    [1, 4],
    [0],
  ]);
  expect(await codeOf(conflict.commit())).toBe("USAGE");
  const broken = db.atomic().append(plain, { value: 5 });
  expect(() => broken.append(plain, { value: undefined })).toThrow("needs a value");
  expect(await codeOf(broken.commit())).toBe("USAGE");
});

test.each(["producer", "zstd"])(
  "an array larger than a batch is one write, in order with others: %s",
  async (codec) => {
    await using db = await open();
    const topic = await db.topic("t", {
      values: "text",
      config: { "max.message.bytes": 2_000, "compression.type": codec },
    });
    const values = range(0, 200).map((n) => `${n}`.repeat(50));
    const writes = [
      topic.append({ value: "first" }),
      topic.append(values.map((value) => ({ key: value, value }))),
      topic.append({ value: "last" }),
    ];
    await Promise.all(writes);
    expect(await valuesOf(topic.read())).toEqual(["first", ...values, "last"]);
    expect((await topic.get(values[77]!))?.value).toBe(values[77]!);
    const huge = range(0, 400)
      .map(() => crypto.randomUUID())
      .join();
    expect(await codeOf(topic.append([{ value: "lost" }, { value: huge }]))).toBe("MESSAGE_TOO_LARGE");
    expect(await valuesOf(topic.read({ last: 1 }))).toEqual(["last"]);
  },
);

test("whenever a transaction is interrupted, the next open has all of it or nothing, at once", async () => {
  const dir = newFolder();
  await using db = await openDatabase(dir, {
    properties: { "offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1 },
  });
  const input = await db.topic("in");
  const output = await db.topic("out", { partitions: 2 });
  const record = await input.append({ value: 0 });
  const position = await input.position("p");
  const records = range(0, 8).map((n) => ({ key: `k${n}`, value: n }));
  await output.append(records);
  const copies = new Map<string, string>();
  let isDone = false;
  const committed = db
    .atomic()
    .append(output, records)
    .save(position, record)
    .commit()
    .then(() => (isDone = true));
  for (; !isDone; await new Promise(setImmediate)) {
    const key = Array.from(new Bun.Glob("*/*.log").scanSync(dir), (name) =>
      Bun.hash(readFileSync(join(dir, name))),
    ).join();
    if (!copies.has(key)) copies.set(key, copyOf(dir));
  }
  await committed;
  copies.set("acknowledged", copyOf(dir));
  const outcomes = new Set<string>();
  for (const copy of copies.values()) {
    await using again = await open(copy);
    const { offsets } = await (await again.topic("in")).position("p");
    const out = await again.topic("out");
    await out.append({ key: "k0", value: "after" });
    outcomes.add(`${offsets.join()} ${(await valuesOf(out.read())).length}`);
  }
  expect([...outcomes]).toEqual(["0 9", "1 17"]);
});

test("transactions continue after the transactional id and the producer state have expired", async () => {
  const properties = {
    "transactional.id.expiration.ms": 2_000,
    "transaction.remove.expired.transaction.cleanup.interval.ms": 5,
    "producer.id.expiration.ms": 1,
    "producer.id.expiration.check.interval.ms": 5,
  };
  const dir = newFolder();
  await using db = await open(dir, { properties });
  await using broker = await startBroker({ dir, port: 0 });
  const a = await db.topic("a");
  const b = await db.topic("b");
  for (const value of [1, 2]) {
    await db.atomic().append(a, { value }).append(b, { value }).commit();
    const list = () => millrace(["transactions", "list", "--bootstrap-server", `127.0.0.1:${broker.port}`]);
    await until("the id has expired", async () => !(await list()).stdout.includes("millrace-embedded"));
  }
  expect(await valuesOf(b.read())).toEqual([1, 2]);
});

test("a Kafka client's transaction counts only once it commits", async () => {
  const dir = newFolder();
  await using db = await open(dir);
  await using broker = await startBroker({ dir, port: 0 });
  const topic = await db.topic("t");
  await topic.append({ key: "a", value: 0 });
  const producer = await producerAt([`127.0.0.1:${broker.port}`], {
    transactionalId: "other",
    idempotent: true,
    maxInFlightRequests: 1,
  });
  try {
    for (const [end, expected] of [
      ["abort", "nothing"],
      ["commit", "CONFLICT"],
    ] as const) {
      const before = (await topic.get("a"))!;
      const transaction = await producer.transaction();
      await transaction.send({ topic: "t", compression: 1, messages: [{ key: "a", value: '"theirs"' }] });
      expect(await topic.get("a")).toEqual(before);
      const ours = codeOf(topic.append({ key: "a", value: "ours" }, { ifLastOffset: before.offset }));
      await transaction[end]();
      expect(await ours).toBe(expected);
    }
  } finally {
    await producer.disconnect();
  }
  expect(await valuesOf(topic.read({ key: "a" }))).toEqual([0, "ours", "theirs"]);
});

test("a record that could not be read back is refused", async () => {
  await using db = await open();
  const topic = await db.topic("t");
  const coded = await db.topic<unknown>("t", {
    values: { encode: (value) => Buffer.from(String(value)), decode: String },
  });
  const promise = Promise.resolve(1);
  for (const value of [promise, { user: promise }, [new Map([[1, 2]])], new ArrayBuffer(1), new Error("lost")]) {
    expect(await codeOf(topic.append({ value }))).toBe("USAGE");
  }
  for (const headers of [{ "\ud800": "" }, promise as never])
    expect(await codeOf(topic.append({ value: 1, headers }))).toBe("USAGE");
  expect(await codeOf(coded.append({ value: promise }))).toBe("USAGE");
  await topic.append({ value: { then: "{}", empty: {} } });
  expect(await valuesOf(topic.read())).toEqual([{ then: "{}", empty: {} }]);
});
