import { afterAll, expect, test } from "bun:test";
import type { TopicReadOptions } from "../../../../engine/embed/index.ts";
import { codeOf, open, range, removeFolders, valuesOf } from "./helpers.ts";

afterAll(removeFolders);

const timed = (n: number) => ({ key: `k${n % 3}`, value: n, timestamp: 1_000 + n });

test.each<[TopicReadOptions, number[]]>([
  [{ from: 7 }, [7, 8, 9]],
  [{ from: 2, to: 4 }, [2, 3]],
  [{ from: 4, to: 2 }, []],
  [{ from: "end" }, []],
  [{ limit: 2 }, [0, 1]],
  [{ limit: 0 }, []],
  [{ since: 1_003, until: new Date(1_006) }, [3, 4, 5]],
  [{ since: 5_000 }, []],
  [{ last: 3 }, [7, 8, 9]],
  [{ last: 99, to: 2 }, [0, 1]],
  [{ last: 2, reverse: true }, [9, 8]],
  [{ reverse: true, from: 3, to: 6 }, [5, 4, 3]],
  [{ key: "k1" }, [1, 4, 7]],
  [{ key: "k0", from: 1, to: 9 }, [3, 6]],
  [{ key: "k0", reverse: true, limit: 2 }, [9, 6]],
  [{ key: "k0", last: 2 }, [6, 9]],
  [{ key: "nobody" }, []],
  [{ from: 99, onOutOfRange: "earliest", limit: 1 }, [0]],
])("read(%j)", async (options, expected) => {
  await using db = await open();
  const topic = await db.topic<number>("t");
  await topic.append(range(0, 5).map(timed));
  await topic.append(range(5, 10).map(timed));
  expect(await valuesOf(topic.read(options))).toEqual(expected);
});

test("partitions are merged by timestamp, in both directions and across buffers", async () => {
  await using db = await open();
  const topic = await db.topic<[number, string]>("t", { partitions: 4 });
  const all = range(0, 20_000);
  await topic.append(
    all.map((n) => ({ key: `k${n}`, value: [n, "x".repeat(n % 900)] as [number, string], timestamp: n })),
  );
  const numbers = async (options: TopicReadOptions) => (await valuesOf(topic.read(options))).map(([n]) => n);
  expect(await numbers({})).toEqual(all);
  expect(await numbers({ reverse: true })).toEqual(all.toReversed());
  expect(await numbers({ last: 5 })).toEqual(all.slice(-5));
  expect(await Array.fromAsync(topic.readMany({ batchSize: 9_000 }), ({ length }) => length)).toEqual([
    9_000, 9_000, 2_000,
  ]);
  await expect(numbers({ from: 3 })).rejects.toThrow("offsets are per partition");
});

test("follow continues from a position across partitions, and ends with its signal", async () => {
  await using db = await open();
  const topic = await db.topic<number>("t", { partitions: 3 });
  await topic.append(range(0, 6).map(timed));
  await (await topic.position("p")).save(await Array.fromAsync(topic.read({ limit: 4 })));
  const stop = new AbortController();
  const seen: number[] = [];
  const ofKey = valuesOf(topic.follow({ key: "k0", limit: 3 }));
  for await (const records of topic.followMany({ from: await topic.position("p"), signal: stop.signal })) {
    seen.push(...records.map(({ value }) => value));
    if (seen.length < 5) void topic.append(timed(seen.length + 4));
    else setTimeout(() => stop.abort());
  }
  expect([seen, await ofKey]).toEqual([range(4, 9), [0, 3, 6]]);
});

test("a read that is cut short throws, and a follower just ends", async () => {
  const db = await open();
  const topic = await db.topic<number>("t");
  await topic.append(range(0, 10).map(timed));
  const stop = new AbortController();
  const aborted = topic.read({ signal: stop.signal });
  const closed = topic.read();
  const follower = topic.follow({ from: "end" });
  await Promise.all([aborted.next(), closed.next()]);
  const parked = follower.next();
  stop.abort(new Error("enough"));
  await expect(aborted.next()).rejects.toThrow("enough");
  await db.close();
  expect(await codeOf(closed.next())).toBe("USAGE");
  expect((await parked).done).toBe(true);
});

test("a position whose records were deleted is an error, not a silent skip", async () => {
  await using db = await open();
  const topic = await db.topic<number>("t");
  const [first] = await topic.append(range(0, 10).map(timed));
  const position = await topic.position("p");
  await position.save(first!);
  await topic.deleteBefore(8);
  expect(await codeOf(topic.read({ from: position }).next())).toBe("OFFSET_OUT_OF_RANGE");
  expect(await valuesOf(topic.read({ reverse: true }))).toEqual([9, 8]);
  expect(await codeOf(position.save({ ...first!, topic: "other" }))).toBe("USAGE");
});
