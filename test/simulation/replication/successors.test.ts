/** A leader that gets no metadata learns from its followers that it has been replaced. */
import { expect, test } from "bun:test";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import type { LeaderEpoch } from "../../../engine/core/model/offsets.ts";
import { fetchRequest, fetchResponse } from "../../../engine/core/wire/api/01_fetch.ts";
import { makeBatch } from "../../support/log_harness.ts";
import { CONTROLLER } from "../cluster.ts";
import { PRODUCE, StreamHarness } from "../stream_harness.ts";

/** Broker 1 leads, and loses the controller. Returns the first response with an error. */
function produceUntilRefused() {
  const harness = new StreamHarness({ "broker.session.timeout.ms": "3000" });
  const { network, time } = harness.world;
  harness.createStreamed("t");
  network.cut("n1", CONTROLLER);
  network.cut(CONTROLLER, "n1");
  const client = harness.world.connect("n1");
  for (let acknowledged = 0; ; acknowledged++) {
    const topicData = [
      { name: "t", partitionData: [{ index: 0, records: makeBatch([{ value: new Uint8Array(1) }]) }] },
    ];
    const response = harness.world.wait(client.call(PRODUCE, { acks: -1, timeoutMs: 10_000, topicData }, 10));
    const [refusal] = response.responses[0]!.partitionResponses;
    if (refusal!.errorCode !== 0) return { harness, refusal, acknowledged, endpoints: response.nodeEndpoints };
    time.advance(20);
  }
}

test("it sends its producers to the new leader at once", () => {
  const { endpoints, harness, refusal } = produceUntilRefused();
  expect(harness.node(1).store!.image.topic("t")!.partitions[0]!.leader).toBe(1);
  expect(refusal).toMatchObject({
    errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER,
    currentLeader: { leaderId: 2, leaderEpoch: harness.partition("t").leaderEpoch },
  });
  expect(endpoints).toMatchObject([{ nodeId: 2 }]);
});

test("it rejoins with the acknowledged records, and can lead again", () => {
  const { acknowledged, harness } = produceUntilRefused();
  harness.world.network.mendAll();
  harness.elect("t", 1);
  expect(harness.produce("t", "last").errorCode).toBe(0);
  expect(harness.valuesAt(1, "t")).toHaveLength(3 + acknowledged + 1);
});

/** Broker 1 leads "t" on brokers 1 and 2, or on `replicas`. The result hands it a claim. */
function claims(replicas = [1, 2]) {
  const harness = new StreamHarness();
  harness.createStreamed("t", replicas);
  const store = harness.node(1).store!;
  const replica = harness.replicaAt(1);
  const claim = ({ from = 2, fromEpoch = store.image.brokers.get(from)!.epoch, leaderId = 2, ahead = 5 } = {}) => {
    const leaderEpoch = (replica.leaderEpoch + ahead) as LeaderEpoch;
    store.yieldTo(replica, { leaderId, leaderEpoch }, { brokerId: from, brokerEpoch: fromEpoch });
  };
  return { claim, harness, replica, store };
}

test("metadata of the same epoch does not make it lead again", () => {
  const { claim, harness, replica, store } = claims([1, 2, 3]);
  const { leaderEpoch } = replica;
  claim();
  harness.node(3).kill();
  harness.until(() => store.image.topic("t")!.partitions[0]!.isr.length === 2);
  expect(store.image.topic("t")!.partitions[0]!.leaderEpoch).toBe(leaderEpoch);
  harness.createTopic("next", [[1, 2]]);
  expect(harness.produce("next", "still applies metadata").errorCode).toBe(0);
  expect(harness.replicaAt(1)).toBe(replica);
  expect(replica.isLed).toBe(false);
});

test("it sends a waiting consumer to the new leader, although consumers may read from followers", () => {
  const { claim, harness, replica } = claims();
  const { leaderEpoch: currentLeaderEpoch } = replica;
  const partitions = [{ partition: 0, currentLeaderEpoch, fetchOffset: 3, partitionMaxBytes: 100 }];
  const request = { maxWaitMs: 500, minBytes: 1, topics: [{ topic: "t", partitions }] };
  const fetched = harness.world.connect("n1").call({ request: fetchRequest, response: fetchResponse }, request, 12);
  harness.world.time.advance(100);
  claim();
  expect(harness.world.wait(fetched).responses[0]!.partitions[0]).toMatchObject({
    errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER,
    currentLeader: { leaderId: 2, leaderEpoch: currentLeaderEpoch + 5 },
  });
});

test("an election ends a false claim", () => {
  const { claim, harness, replica } = claims();
  claim({ ahead: 16 });
  expect(replica.isLed).toBe(false);
  harness.elect("t", 2);
  expect(harness.produce("t", "at the other leader").errorCode).toBe(0);
  harness.elect("t", 1);
  expect(harness.produce("t", "back").errorCode).toBe(0);
  expect(replica.successor).toBeNull();
});

test("a claim that no metadata confirms is a problem, and a restart ends it", () => {
  const { claim, harness } = claims();
  const node = harness.node(1);
  const problems = () => node.store!.problems.list(9).problems;
  claim();
  expect(problems()).toEqual([]);
  harness.world.time.advance(5_000);
  expect(problems()).toMatchObject([{ kind: "leader_unconfirmed", topic: "t", partition: 0 }]);
  harness.world.wait(node.stop().then(() => node.start()));
  expect(harness.produce("t", "led again").errorCode).toBe(0);
  expect(problems()).toEqual([]);
});

test.each([
  ["from a broker without a replica", { from: 3 }],
  ["from another process of the replica", { fromEpoch: 123_456 }],
  ["from a client without a broker epoch", { fromEpoch: -1 }],
  ["for a broker without a replica", { leaderId: 3 }],
  ["for itself", { leaderId: 1 }],
  ["of its own epoch", { ahead: 0 }],
  ["of an epoch far ahead", { ahead: 17 }],
])("it ignores a claim %s", (_, fields) => {
  const { claim, harness } = claims();
  claim(fields);
  expect(harness.produce("t", "still led").errorCode).toBe(0);
});
