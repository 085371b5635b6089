/** A follower reports replicas that do not advance, and does not stay with a peer that denies being the leader. */
import { expect, spyOn, test } from "bun:test";
import { Client } from "../../../engine/cluster/client/client.ts";
import { FollowedMetadata } from "../../../engine/cluster/store/followed_metadata.ts";
import { SILENT_LOGGER } from "../../../engine/io/logger.ts";
import { ClusterHarness } from "../cluster_harness.ts";
import { watchFetchConnections } from "../stream_harness.ts";

function reasonsAt(harness: ClusterHarness, id: number): string[] {
  const { problems } = harness.node(id).store!.problems.list(100);
  return problems.filter(({ kind }) => kind === "replica_not_advancing").map(({ reason }) => reason);
}

/** Broker 1 learns of no change, while its heartbeats go on. Disposal delivers what it has missed. */
function delayMetadata(harness: ClusterHarness): Disposable {
  const { image } = harness.node(1).store!;
  const { take } = FollowedMetadata.prototype;
  const missed: (() => void)[] = [];
  const spy = spyOn(FollowedMetadata.prototype, "take").mockImplementation(function (
    this: FollowedMetadata,
    ...commit
  ) {
    if (this.image === image) missed.push(() => take.apply(this, commit));
    else take.apply(this, commit);
  });
  const dispose = (): void => {
    spy.mockRestore();
    for (const deliver of missed) deliver();
  };
  return { [Symbol.dispose]: dispose };
}

function expectReport(harness: ClusterHarness, reason: unknown): void {
  harness.world.time.advance(25_000);
  expect(reasonsAt(harness, 2)).toEqual([]);
  harness.world.time.advance(20_000);
  expect<unknown[]>(reasonsAt(harness, 2)).toEqual([reason]);
}

test("refused replicas are one problem, which is logged once and ends with the refusal", () => {
  const lines: unknown[] = [];
  const warn = (message: string, fields?: object) => void (message === "replicas do not advance" && lines.push(fields));
  const logger = () => ({ ...SILENT_LOGGER, warn, info() {}, debug() {}, error() {} });
  const harness = new ClusterHarness(1, 2, {}, { logger });
  harness.createTopic("idle", [[1, 2]]);
  harness.produce("idle", "v");
  const reason =
    "replica t-0 (and 2 more) does not advance from broker 1: the leader refuses its fetches with UNKNOWN_TOPIC_ID";
  {
    using _ = delayMetadata(harness);
    harness.createTopic(
      "t",
      [0, 1, 2].map(() => [1, 2]),
    );
    expectReport(harness, reason);
    harness.world.time.advance(30_000);
    expect(lines).toEqual([{ reason }]);
  }
  harness.until(() => reasonsAt(harness, 2).length === 0, 3_000);
});

test("a replica whose writes fail is reported until they succeed", () => {
  const harness = new ClusterHarness(1, 2);
  harness.createTopic("t", [[1, 2]]);
  harness.produce("t", "first");
  const { disk } = harness.node(2);
  disk.plan = ({ kind, path }) => (kind === "write" && /t-0.*\.log$/.test(path) ? "ENOSPC" : "go");
  harness.produce("t", "second", 0, 1);
  expectReport(harness, expect.stringContaining("t-0 does not advance from broker 1: its records cannot be appended"));
  disk.plan = () => "go";
  harness.untilIsr("t", [1, 2]);
  expect(reasonsAt(harness, 2)).toEqual([]);
});

test("a replica whose disk hangs is reported", () => {
  const harness = new ClusterHarness(1, 2, { "replica.stream.enable": "false" });
  harness.createTopic("t", [[1, 2]]);
  harness.produce("t", "first");
  using _ = spyOn(harness.logAt(2, "t"), "written").mockReturnValue(new Promise<void>(() => {}));
  harness.world.network.cut("n1", "n2");
  for (let count = 0; count < 10; count++) harness.produce("t", "x".repeat(100_000), 0, 1);
  harness.untilIsr("t", [1]);
  harness.world.network.mendAll();
  expectReport(harness, expect.stringContaining("it waits for a write, an fsync or a truncation"));
});

function startThrottledCopy(side: string, rate: number): ClusterHarness {
  const harness = new ClusterHarness(1, 2, { [`${side}.replication.throttled.rate`]: String(rate) });
  harness.createTopic("t", [[1]], { [`${side}.replication.throttled.replicas`]: "*" });
  for (let count = 0; count < 30; count++) harness.produce("t", "x".repeat(100_000));
  harness.reassign("t", [1, 2]);
  return harness;
}

test.each([
  ["leader", "the leader has more records but sends none"],
  ["follower", "it waits for follower.replication.throttled.rate"],
])("a replica that the %s's throttle holds back is reported, but not one that it slows down", (side, cause) => {
  expectReport(startThrottledCopy(side, 1_000), expect.stringContaining(cause));
  const slow = startThrottledCopy(side, 50_000);
  slow.until(() => slow.partition("t").isr.length === 2 || reasonsAt(slow, 2).length > 0, 120_000);
  expect(reasonsAt(slow, 2)).toEqual([]);
});

test("a follower that a stale name has led to another broker finds its leader", () => {
  const harness = new ClusterHarness(1, 3);
  const connect = Client.connect.bind(Client);
  {
    using _ = spyOn(Client, "connect").mockImplementation((options) =>
      connect(options.traffic === "fetches" ? { ...options, host: "n3" } : options),
    );
    harness.createTopic("t", [[1, 2]]);
    harness.world.time.advance(3_000);
  }
  harness.produce("t", "v", 0, 1);
  harness.until(() => harness.valuesAt(2, "t")?.length === 1, 5_000);
});

test("a refusal replaces the connection only if no partition advances, and a new one can be opened", () => {
  using connections = watchFetchConnections();
  const harness = new ClusterHarness(1, 2, { "replica.stream.enable": "false" });
  const { network, time } = harness.world;
  const states = () => connections.clients.map(({ isLost }) => (isLost ? "closed" : "open"));
  harness.createTopic("served", [[1, 2]]);
  harness.produce("served", "v");
  using _ = delayMetadata(harness);
  harness.createTopic("refused", [[1, 2]]);
  for (let count = 0; count < 10; count++) {
    time.advance(1_000);
    harness.produce("served", "v");
  }
  expect(states()).toEqual(["open"]);
  network.refuse("n1", 20_000);
  time.advance(20_000);
  expect(states()).toEqual(["open"]);
  harness.until(() => states().join() === "closed,open", 7_000);
  expect(harness.produce("served", "v").errorCode).toBe(0);
});
