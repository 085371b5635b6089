import { expect, test } from "bun:test";
import { SubscriberIndex } from "../../../../../engine/server/coordinators/group/subscriber_index.ts";

test("a lookup after many groups have changed indexes only a few of them", () => {
  const topics = new Map<string, string>();
  let reads = 0;
  const index = new SubscriberIndex((groupId) => {
    reads++;
    return [topics.get(groupId)!];
  });
  for (let id = 0; id < 1_000; id++) {
    index.invalidate(`g${id}`);
    topics.set(`g${id}`, `t${id % 2}`);
  }
  reads = 0;
  expect(index.groupsOf(["t0"]).size).toBe(500);
  expect(reads).toBeLessThan(100);
});
