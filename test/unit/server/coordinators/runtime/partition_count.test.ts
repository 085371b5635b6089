/** Inferring an internal topic's partition count from the partitions that hold its keys. */
import { expect, test } from "bun:test";
import { partitionOfKey } from "../../../../../engine/server/coordinators/runtime/key_partition.ts";
import { partitionCountOf } from "../../../../../engine/server/coordinators/runtime/partition_count.ts";

const placed = (count: number, names: readonly string[]) =>
  names.map((key) => ({ key, partition: partitionOfKey(key, count) }));
const highestOf = (keys: ReturnType<typeof placed>) => Math.max(-1, ...keys.map(({ partition }) => partition));
const GROUPS = Array.from({ length: 40 }, (_, index) => `group-${index * 7}`);

test.each([1, 3, 7, 50, 64, 1000])("with %d partitions every key is found where it lies", (count) => {
  for (let groups = 1; groups <= GROUPS.length; groups++) {
    const keys = placed(count, GROUPS.slice(0, groups));
    const found = partitionCountOf(keys, highestOf(keys), 50);
    expect(found).toBeGreaterThan(highestOf(keys));
    for (const { key, partition } of keys) expect(partitionOfKey(key, found)).toBe(partition);
  }
});

test("the configured count is taken where nothing speaks against it", () => {
  expect(partitionCountOf([], -1, 50)).toBe(50);
  expect(partitionCountOf([], 70, 50)).toBe(71);
  const keys = placed(50, GROUPS);
  expect(partitionCountOf(keys, highestOf(keys), 50)).toBe(50);
});

test("keys that no count explains leave the configured one", () => {
  const keys = [
    { key: "a", partition: 0 },
    { key: "a", partition: 1 },
  ];
  expect(partitionCountOf(keys, 1, 50)).toBe(50);
});
