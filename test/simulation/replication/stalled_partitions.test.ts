/** A partition that cannot commit or replicate blocks no other partition, and the failure is reported. */
import { expect, spyOn, test } from "bun:test";
import { FollowedMetadata } from "../../../engine/cluster/store/followed_metadata.ts";
import { partitionOfKey } from "../../../engine/server/coordinators/runtime/key_partition.ts";
import { SILENT_LOGGER } from "../../../engine/io/logger.ts";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import { TRANSACTIONAL_BIT } from "../../../engine/core/model/record_batch.ts";
import { produceRequest, produceResponse } from "../../../engine/core/wire/api/00_produce.ts";
import { fetchRequest, fetchResponse } from "../../../engine/core/wire/api/01_fetch.ts";
import { committedValues } from "../../support/committed_view.ts";
import { makeBatch } from "../../support/log_harness.ts";
import { ClusterHarness } from "../cluster_harness.ts";
import { END_TXN, OLD_VERSIONS, STATE_TOPIC, TransactionSteps } from "../transaction_steps.ts";

const PRODUCE = { request: produceRequest, response: produceResponse } as const;
const FETCH = { request: fetchRequest, response: fetchResponse } as const;

function idIn(partition: number): string {
  return ["a", "b", "c", "d"].find((id) => partitionOfKey(id, 2) === partition)!;
}

function stableAt(harness: ClusterHarness, id: number, topic: string): number {
  return harness.node(id).store!.partitions.find(topic, 0)!.lastStableOffset;
}

/** Broker 1 coordinates both state partitions; the first one needs broker 3, too. */
function withTwoShards(): ClusterHarness {
  const harness = new ClusterHarness(1, 3, { "transaction.abort.timed.out.transaction.cleanup.interval.ms": "500" });
  harness.createTopic(
    STATE_TOPIC,
    [
      [1, 3],
      [1, 2],
    ],
    { "min.insync.replicas": "2" },
  );
  harness.createTopic("t", [[2]]);
  return harness;
}

test("an EndTxn that cannot be stored gets a response, and is carried out when the ISR is back", () => {
  const harness = withTwoShards();
  const producer = new TransactionSteps(harness, idIn(0));
  producer.write("t", "v");
  harness.node(3).kill();
  const { errorCode } = harness.call(1, END_TXN, { ...producer.who, committed: true }, OLD_VERSIONS.endTxn);
  expect(errorCode).toBe(ErrorCode.COORDINATOR_NOT_AVAILABLE);
  harness.world.wait(harness.node(3).start());
  harness.until(() => stableAt(harness, 2, "t") === 2);
  expect(committedValues(harness.node(2).store!.partitions.find("t", 0)!)).toEqual(["v"]);
});

test("a produce request times out for the partition that cannot commit, and only for that one", () => {
  const harness = new ClusterHarness(1, 3);
  harness.createTopic(
    "t",
    [
      [1, 2],
      [1, 3],
    ],
    { "min.insync.replicas": "2" },
  );
  harness.produce("t", "before");
  harness.node(3).kill();
  const partitionData = [0, 1].map((index) => ({ index, records: [makeBatch(["v"])] }));
  const { responses } = harness.call(
    1,
    PRODUCE,
    { acks: -1, timeoutMs: 1_000, topicData: [{ name: "t", partitionData }] },
    12,
  );
  expect(responses[0]!.partitionResponses.map(({ errorCode }) => errorCode)).toEqual([0, ErrorCode.REQUEST_TIMED_OUT]);
});

test("a produce request keeps its timeout while the transaction coordinator is silent", () => {
  const harness = withTwoShards();
  const { transactionalId, ...producer } = new TransactionSteps(harness, idIn(1), 1).who;
  harness.world.network.cut("n2", "n1");
  const records = [makeBatch(["v"], { ...producer, baseSequence: 0, attributes: TRANSACTIONAL_BIT })];
  const body = {
    transactionalId,
    acks: -1,
    timeoutMs: 1_000,
    topicData: [{ name: "t", partitionData: [{ index: 0, records }] }],
  };
  const { responses } = harness.world.wait(harness.world.connect("n2").call(PRODUCE, body, 12), 1_500);
  expect(responses[0]!.partitionResponses[0]!.errorCode).toBe(ErrorCode.REQUEST_TIMED_OUT);
});

test("a coordinator loads its healthy partitions beside one that cannot commit", () => {
  const harness = withTwoShards();
  const stuck = new TransactionSteps(harness, idIn(0));
  new TransactionSteps(harness, idIn(1), 1, 8_000).write("t", "abandoned");
  harness.createTopic("other", [[2]]);
  stuck.write("other", "v");
  harness.node(3).kill();
  harness.world
    .connect("n1")
    .call(END_TXN, { ...stuck.who, committed: true }, OLD_VERSIONS.endTxn)
    .catch(() => {});
  harness.world.time.advance(50);
  harness.restart(1);
  // No request reaches the second shard, so the transaction times out only if the shard is loaded eagerly.
  harness.until(() => stableAt(harness, 2, "t") === 2);
});

test("markers of a slow partition are written once, however often their requests give way", () => {
  const harness = new ClusterHarness(1, 3);
  harness.createTopic(STATE_TOPIC, [[1]]);
  harness.createTopic("slow", [[2, 3]]);
  harness.createTopic("quick", [[2]]);
  const [slow, quick] = ["slow", "quick"].map((id) => new TransactionSteps(harness, id));
  slow!.write("slow", "v");
  harness.node(3).stallDisk(1_500);
  slow!.end(true);
  let transactions = 0;
  for (; stableAt(harness, 2, "slow") === 0; transactions++) {
    quick!.write("quick", "v");
    quick!.end(true);
  }
  expect(transactions).toBeGreaterThan(5);
  slow!.write("slow", "next");
  expect(harness.logAt(2, "slow").logEndOffset).toBe(3 as never);
});

test("a follower gets a fetch session although consumers hold them all", () => {
  const harness = new ClusterHarness(1, 2, { "max.incremental.fetch.session.cache.slots": "1" });
  harness.createTopic("t", [[1]]);
  harness.produce("t", "v");
  const topics = [{ topic: "t", partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 100 }] }];
  const fetch = (sessionId: number, sessionEpoch: number) =>
    harness.call(1, FETCH, { maxWaitMs: 0, minBytes: 0, sessionId, sessionEpoch, topics }, 12);
  const { sessionId } = fetch(0, 0);
  expect(sessionId).not.toBe(0);
  harness.reassign("t", [1, 2]);
  harness.untilIsr("t", [1, 2]);
  expect(fetch(sessionId, 1).errorCode).toBe(ErrorCode.FETCH_SESSION_ID_NOT_FOUND);
  harness.world.time.advance(180_000);
  expect(fetch(0, 0).sessionId).toBe(0);
});

test("a fetch error that persists is logged, once a minute", () => {
  const lines: object[] = [];
  const warn = (message: string, fields?: object) =>
    void (message === "replica fetches keep failing" && lines.push(fields!));
  const harness = new ClusterHarness(
    1,
    2,
    {},
    { logger: () => ({ ...SILENT_LOGGER, warn, info() {}, debug() {}, error() {} }) },
  );
  const { image } = harness.node(1).store!;
  const { take } = FollowedMetadata.prototype;
  // The leader does not learn of the topic, while its heartbeats go on.
  using _ = spyOn(FollowedMetadata.prototype, "take").mockImplementation(function (this: FollowedMetadata, ...commit) {
    if (this.image !== image) take.apply(this, commit);
  });
  harness.createTopic("t", [[1, 2]]);
  harness.world.time.advance(4_000);
  expect(lines).toEqual([]);
  harness.world.time.advance(50_000);
  expect(lines).toEqual([{ topic: "t", partition: 0, leaderId: 1, offset: 0, response: "UNKNOWN_TOPIC_ID" }]);
});

test("a follower that cannot reach its leader logs each reason once, and reports a problem until it can", () => {
  const reasons: unknown[] = [];
  const warn = (message: string, fields?: { reason?: unknown }) =>
    void (message === "cannot fetch from a leader" && reasons.push(fields!.reason));
  const logger = () => ({ ...SILENT_LOGGER, warn, info() {}, debug() {}, error() {} });
  const harness = new ClusterHarness(1, 2, {}, { logger });
  const { network, time } = harness.world;
  const problems = () => harness.node(2).store!.problems.list(10).problems;
  harness.createTopic("t", [[1, 2]]);
  time.advance(1_000);
  network.resetConnections("n1", "n2");
  time.advance(4);
  network.cut("n2", "n1");
  time.advance(25_000);
  expect(problems()).toMatchObject([{ kind: "broker_unreachable" }]);
  time.advance(60_000);
  expect(reasons).toEqual([expect.stringContaining("is closed"), expect.not.stringContaining("is closed")]);
  expect(problems()).toMatchObject([
    { kind: "replica_fetch_failed", level: "warn", reason: `cannot fetch from broker 1: ${String(reasons[1])}` },
    { kind: "broker_unreachable" },
  ]);
  network.mendAll();
  harness.until(() => problems().length === 0);
});
