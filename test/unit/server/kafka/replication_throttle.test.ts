import { expect, test } from "bun:test";
import { ReplicationThrottle } from "../../../../engine/server/kafka/replication_throttle.ts";

function throttled(replicas: string, rate: string | null = "1000") {
  const world = { nowMs: 0, rate };
  const store = {
    nodeId: 1,
    config: { effectiveText: () => world.rate },
    image: { configs: () => new Map([["leader.replication.throttled.replicas", replicas]]) },
  };
  const throttle = new ReplicationThrottle(store as never, { monotonicMs: () => world.nowMs } as never);
  const leadership = { isr: [1, 2], isAwaited: (id: number) => id <= 2 };
  const partition = (index: number) =>
    ({ topic: "moved", index, traffic: { replicationBytesOut: 0 }, leadership }) as never;
  return { throttle, partition, world };
}

test("a follower that is not in sync waits when more was sent than the rate allows", () => {
  const { partition, throttle, world } = throttled("0:1,1:2");
  throttle.sent(partition(0), 3_000);
  expect(throttle.holdsBack(partition(0), 3)).toBe(true);
  expect(throttle.holdsBack(partition(0), 2)).toBe(false); // in sync
  expect(throttle.holdsBack(partition(1), 3)).toBe(false); // only where broker 2 leads
  world.nowMs = 2_000;
  expect(throttle.holdsBack(partition(0), 3)).toBe(false);
});

test("a burst to in-sync followers delays the others by at most 11 seconds", () => {
  const { partition, throttle, world } = throttled("*");
  for (let count = 0; count < 100; count++) throttle.sent(partition(0), 1_000, 2);
  throttle.sent(partition(0), 100_000);
  for (; world.nowMs < 10_000; world.nowMs += 500) expect(throttle.holdsBack(partition(0), 3)).toBe(true);
  expect(throttle.holdsBack(partition(0), 3)).toBe(false);
});

test("a move pays in full for a batch that is larger than 11 seconds' worth, also with its other partitions", () => {
  const { partition, throttle, world } = throttled("*");
  throttle.sent(partition(0), 100_000, 3);
  throttle.sent(partition(0), 1, 2);
  for (; world.nowMs < 99_000; world.nowMs += 500) expect(throttle.holdsBack(partition(1), 3)).toBe(true);
  expect(throttle.holdsBack(partition(1), 3)).toBe(false);
});

test.each([0, 1])("the debt of a move expires when nobody waits, with %d bytes a second in sync", (byteCount) => {
  const { partition, throttle, world } = throttled("*");
  throttle.sent(partition(0), 1_000_000, 3);
  for (; world.nowMs < 23_000; world.nowMs += 1_000) throttle.sent(partition(0), byteCount, 2);
  expect(throttle.holdsBack(partition(0), 4)).toBe(false);
});

test("another rate is in force at once, and none holds nobody back", () => {
  const { partition, throttle, world } = throttled("*", "0");
  expect(throttle.holdsBack(partition(5), 3)).toBe(false);
  throttle.sent(partition(5), 1);
  expect(throttle.holdsBack(partition(5), 3)).toBe(true);
  world.rate = "1000000";
  expect(throttle.holdsBack(partition(5), 3)).toBe(false);
  throttle.sent(partition(5), 5_000_000);
  expect(throttle.holdsBack(partition(5), 3)).toBe(true);
  world.rate = null;
  expect(throttle.holdsBack(partition(5), 3)).toBe(false);
});
