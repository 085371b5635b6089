/** Producers wait neither for the timers of followers nor for their catch-up traffic. */
import { expect, spyOn, test } from "bun:test";
import { Client } from "../../../engine/cluster/client/client.ts";
import { fetchRequest } from "../../../engine/core/wire/api/01_fetch.ts";
import type { InputOf } from "../../../engine/core/wire/schema.ts";
import { ClusterHarness } from "../cluster_harness.ts";

/** Here a fetch waits for 1,000 simulated ms, and a failed partition backs off for at most 200. */
const SOON_MS = 120;

test("a partition that is new to a follower is copied at once, whoever hears of it first", () => {
  const harness = new ClusterHarness(41, 3);
  const { time } = harness.world;
  for (let index = 0; index < 20; index++) {
    const topic = `t${index}`;
    harness.createTopic(topic, [[1, 2, 3]]);
    harness.until(() => harness.cluster.nodes.every(({ store }) => store!.image.topic(topic) !== undefined));
    const knownMs = time.nowMs;
    expect(harness.produce(topic, "x").errorCode).toBe(0);
    expect(time.nowMs - knownMs).toBeLessThan(SOON_MS);
  }
});

test("a replica that is far behind catches up over another connection, and comes back", () => {
  const harness = new ClusterHarness(42, 2);
  harness.createTopic("t", [
    [1, 2],
    [1, 2],
  ]);
  harness.node(2).kill();
  harness.until(() => harness.partition("t").isr.length === 1);
  for (let at = 0; at < 10; at++) expect(harness.produce("t", "x".repeat(200_000)).errorCode).toBe(0);
  using calls = spyOn(Client.prototype, "call");
  harness.world.wait(harness.node(2).start());
  harness.until(() => harness.partition("t").isr.length === 2);
  expect(harness.produce("t", "last").errorCode).toBe(0);
  const connectionOf = (index: number, offset: number) =>
    calls.mock.calls.findLastIndex(
      ([{ request }, body]) =>
        request.apiKey === fetchRequest.apiKey &&
        (body as InputOf<typeof fetchRequest>).topics.some(({ partitions }) =>
          partitions.some(({ fetchOffset, partition }) => partition === index && fetchOffset === offset),
        ),
    );
  const [near, behind, back] = [connectionOf(1, 0), connectionOf(0, 5), connectionOf(0, 11)].map(
    (at) => calls.mock.contexts[at],
  );
  expect([behind instanceof Client, behind === near, back === near]).toEqual([true, false, true]);
  expect(harness.valuesAt(2, "t")).toEqual(harness.valuesAt(1, "t"));
});

test("a broker that comes back is in sync at once, in all partitions, also where nothing is written", () => {
  const harness = new ClusterHarness(44, 2);
  harness.createTopic("t", [
    [1, 2],
    [1, 2],
    [1, 2],
  ]);
  const areInSync = (count: number) => [0, 1, 2].every((index) => harness.partition("t", index).isr.length === count);
  for (let round = 0; round < 10; round++) {
    harness.node(2).kill();
    harness.until(() => areInSync(1));
    if (round % 2 === 0) for (const index of [0, 1, 2]) harness.produce("t", "x", index);
    harness.world.wait(harness.node(2).start());
    harness.until(() => !harness.node(1).store!.image.brokers.get(2)!.fenced);
    harness.until(() => areInSync(2), SOON_MS);
  }
});

test("a slow fsync costs no parked fetch with a leader that, like Apache Kafka, ignores an empty fetch", () => {
  const STALL_MS = 150;
  const harness = new ClusterHarness(45, 2, { "flush.mode": "commit", "replica.stream.enable": "false" });
  const { time } = harness.world;
  // The idle partition keeps a fetch parked while the other one is left out.
  harness.createTopic("t", [
    [1, 2],
    [1, 2],
  ]);
  for (const index of [0, 1]) expect(harness.produce("t", "first", index).errorCode).toBe(0);
  const { call } = Client.prototype;
  let ignored = 0;
  using _calls = spyOn(Client.prototype, "call").mockImplementation(function (this: Client, ...given) {
    const [{ request }, body] = given;
    if (request.apiKey !== fetchRequest.apiKey || "sessionId" in (body as object)) return call.apply(this, given);
    ignored++;
    return new Promise(() => {});
  } as typeof call);
  for (let round = 0; round < 5; round++) {
    const beganMs = time.nowMs;
    harness.node(2).stallDisk(STALL_MS);
    expect(harness.produce("t", "x").errorCode).toBe(0);
    expect(time.nowMs - beganMs).toBeGreaterThanOrEqual(STALL_MS);
    expect(time.nowMs - beganMs).toBeLessThan(STALL_MS + SOON_MS);
  }
  expect(ignored).toBeGreaterThan(0);
});
