import { expect, test } from "bun:test";
import { OffsetMap } from "../../../../../engine/server/coordinators/group/offset_map.ts";
import { Chance } from "../../../../support/chance.ts";

test.each([2, 12])("it agrees with a plain map, with up to %d partitions of two topics", (partitions) => {
  const map = new OffsetMap<number>((value) => value);
  const plain = new Map<string, number>();
  const chance = new Chance(1);
  const texts = () => Array.from(map.entriesOf("g"), ([topic, partition, value]) => `${topic} ${partition},${value}`);
  for (let step = 1; step < 500; step++) {
    const topic = chance.one(["a", "b"]);
    const partition = chance.below(partitions);
    const key = `${topic} ${partition}`;
    expect(map.get("g", topic, partition)).toBe(plain.get(key));
    if (chance.is(0.4)) expect(map.delete("g", topic, partition) !== undefined).toBe(plain.delete(key));
    else map.set("g", topic, partition, plain.set(key, step).get(key)!);
    expect(texts().sort()).toEqual([...plain].map(String).sort());
  }
  for (const [topic, partition] of map.entriesOf("g")) map.delete("g", topic, partition);
  expect([map.bytes, map.hasGroup("g")]).toEqual([0, false]);
});

test("a walk that has paused sees the current values", () => {
  const map = new OffsetMap<string>(() => 1);
  for (const partition of [0, 1, 2]) map.set("g", "t", partition, "old");
  const walk = map.entriesOf("g");
  walk.next();
  map.delete("g", "t", 1);
  map.set("g", "t", 2, "new");
  expect([...walk]).toEqual([["t", 2, "new"]]);
});
