/** Like sequences.ts, for bugs caused by routine operations and late packets. Each sequence creates its own cluster. */
import { expect } from "bun:test";
import { produceRequest, produceResponse } from "../../../engine/core/wire/api/00_produce.ts";
import { deleteRecordsRequest, deleteRecordsResponse } from "../../../engine/core/wire/api/21_delete_records.ts";
import { committedValues } from "../../support/committed_view.ts";
import { makeBatch } from "../../support/log_harness.ts";
import { ClusterHarness } from "../cluster_harness.ts";
import { API_KEY_AT } from "../faults.ts";
import { END_TXN, OLD_VERSIONS, STATE_TOPIC, TransactionSteps } from "../transaction_steps.ts";
import { WholeHarness } from "../whole_harness.ts";

const PRODUCE = { request: produceRequest, response: produceResponse } as const;
const DELETE_RECORDS = { request: deleteRecordsRequest, response: deleteRecordsResponse } as const;
const FETCH_KEY = 1;
const END_TXN_KEY = 26;
const MARKERS_KEY = 27;
const HEARTBEAT_KEY = 63;
/** Longer than a broker waits for another one's response. */
const LATE_MS = 12_000;
const SOON_MS = 1_000;

function movedAfterDeletion(offset: number): ClusterHarness {
  const harness = new ClusterHarness(1, 2);
  harness.createTopic("t", [[1]]);
  harness.produce("t", ["a", "b", "c"]);
  harness.call(1, DELETE_RECORDS, {
    topics: [{ name: "t", partitions: [{ partitionIndex: 0, offset }] }],
    timeoutMs: 1_500,
  });
  harness.reassign("t", [2]);
  harness.untilIsr("t", [2], 10_000);
  return harness;
}

/** Delays the next matching request like a proxy, and delivers it even if its sender has reset the connection. */
function holdBack({ world: { network } }: ClusterHarness | WholeHarness, sender: string, apiKey: number): void {
  network.deliversAbandoned = true;
  network.delayOf = (from, bytes) => {
    const isForMetadata = Buffer.from(bytes).includes("raft-client");
    if (from !== sender || bytes[API_KEY_AT] !== apiKey || isForMetadata) return 0;
    network.delayOf = null;
    return LATE_MS;
  };
}

/** Broker 1 is the coordinator. Broker 2 leads the topic and has received one marker. */
function afterOneTransaction(replicas: readonly number[]): { harness: ClusterHarness; producer: TransactionSteps } {
  const harness = new ClusterHarness(1, 3);
  harness.createTopic(STATE_TOPIC, [[1]]);
  harness.createTopic("t", [replicas]);
  const producer = new TransactionSteps(harness, "x");
  producer.write("t", "first");
  producer.end(true);
  producer.write("t", "second");
  return { harness, producer };
}

function expectAbortedUnseen(harness: ClusterHarness, producer: TransactionSteps): void {
  producer.write("t", "aborted");
  harness.world.time.advance(LATE_MS);
  producer.end(false);
  const partition = harness.node(2).store!.partitions.find("t", 0)!;
  harness.until(() => partition.lastStableOffset === partition.log.logEndOffset);
  expect(committedValues(partition)).toEqual(["first", "second"]);
}

function expectNobodyFenced({ cluster, world }: WholeHarness): void {
  const fenced = new Set<number>();
  cluster.onCommit = ({ brokers }) => brokers.forEach((broker) => broker.fenced && fenced.add(broker.id));
  world.time.advance(LATE_MS);
  expect([...fenced]).toEqual([]);
}

export const OPERATION_SEQUENCES: Readonly<Record<string, () => void>> = {
  "forgotten-start": () => {
    const harness = movedAfterDeletion(3);
    harness.restart(2);
    expect(harness.produce("t", "d").baseOffset).toBe(3);
  },
  "start-inside-batch": () => void movedAfterDeletion(1),
  "late-marker": () => {
    const { harness, producer } = afterOneTransaction([2]);
    holdBack(harness, "n1", MARKERS_KEY);
    producer.end(true);
    expectAbortedUnseen(harness, producer);
  },
  "late-marker-after-move": () => {
    const { harness, producer } = afterOneTransaction([2, 3]);
    holdBack(harness, "n1", MARKERS_KEY);
    producer.end(true);
    harness.world.time.advance(50);
    harness.reassign("t", [3]);
    harness.until(() => harness.node(3).store!.partitions.find("t", 0)!.lastStableOffset === 4);
    harness.reassign("t", [2]);
    harness.untilIsr("t", [2]);
    expectAbortedUnseen(harness, producer);
  },
  "late-end": () => {
    const { harness, producer } = afterOneTransaction([2]);
    const abandoned = harness.world.connect("n1");
    holdBack(harness, "client", END_TXN_KEY);
    abandoned.call(END_TXN, { ...producer.who, committed: true }, OLD_VERSIONS.endTxn).catch(() => {});
    producer.end(true);
    expectAbortedUnseen(harness, producer);
  },
  "stranded-waiter": () => {
    const harness = new ClusterHarness(1, 2);
    harness.createTopic("t", [[1, 2]]);
    harness.produce("t", "before");
    harness.node(1).stallDisk(500);
    const topicData = [{ name: "t", partitionData: [{ index: 0, records: [makeBatch(["under way"])] }] }];
    const answered = harness.world.connect("n1").call(PRODUCE, { acks: -1, timeoutMs: 5_000, topicData }, 12);
    harness.reassign("t", [1]);
    expect(harness.world.wait(answered).responses[0]!.partitionResponses[0]!.errorCode).toBe(0);
  },
  "late-fetch": () => {
    const harness = new ClusterHarness(1, 2, {}, { fetchingBrokers: [2] });
    harness.createTopic("t", [[1, 2]], { "min.insync.replicas": "2" });
    harness.produce("t", "a");
    holdBack(harness, "n2", FETCH_KEY);
    harness.until(() => harness.world.network.delayOf === null);
    harness.produce("t", "b", 0, 1);
    harness.untilIsr("t", [1]);
    harness.untilIsr("t", [1, 2]);
    harness.world.time.advance(2 * LATE_MS);
    expect(harness.produce("t", "c").errorCode).toBe(0);
  },
  "silent-rejoin": () => {
    const harness = new ClusterHarness(1, 2);
    harness.createTopic("t", [[1, 2]], { "min.insync.replicas": "2" });
    harness.produce("t", "a");
    harness.world.network.cut("n1", "n2");
    harness.produce("t", "b", 0, 1);
    harness.untilIsr("t", [1]);
    const { partitionEpoch } = harness.partition("t");
    harness.world.time.advance(10_000);
    expect(harness.partition("t").partitionEpoch).toBe(partitionEpoch);
  },
  "blocking-marker": () => {
    const harness = new ClusterHarness(1, 3);
    harness.createTopic(STATE_TOPIC, [[1]]);
    harness.createTopic("strict", [[2, 3]], { "min.insync.replicas": "2" });
    harness.createTopic("healthy", [[2, 1]], { "min.insync.replicas": "2" });
    const [stuck, other] = ["stuck", "other"].map((id) => new TransactionSteps(harness, id));
    stuck!.write("strict", "v");
    harness.node(3).kill();
    stuck!.end(true);
    const { time } = harness.world;
    // The loop covers the time before and after the dead follower leaves the ISR.
    for (const endMs = time.nowMs + 5_000; time.nowMs < endMs; time.advance(100)) {
      const beganMs = time.nowMs;
      other!.write("healthy", "v");
      other!.end(true);
      expect(time.nowMs - beganMs).toBeLessThan(SOON_MS);
    }
    harness.world.wait(harness.node(3).start());
    stuck!.write("strict", "next");
    expect(committedValues(harness.node(2).store!.partitions.find("strict", 0)!)).toEqual(["v"]);
  },
  "starved-follower": () => {
    const sizes = { "replica.fetch.max.bytes": "4000000", "replica.fetch.response.max.bytes": "1048576" };
    const harness = new ClusterHarness(
      1,
      2,
      { "max.incremental.fetch.session.cache.slots": "0", ...sizes },
      { fetchingBrokers: [2] },
    );
    harness.createTopic("t", [
      [1, 2],
      [1, 2],
    ]);
    harness.produce("t", "first");
    harness.world.network.cut("n2", "n1");
    for (let index = 0; index < 8; index++) harness.produce("t", "x".repeat(300_000), 0, 1);
    harness.produce("t", "x".repeat(900_000), 1, 1);
    harness.world.network.mendAll();
    harness.until(() => harness.node(2).store!.partitions.find("t", 1)!.log.logEndOffset === 1);
    expect(harness.logAt(2, "t").logEndOffset).toBeLessThan(6);
  },
  "silent-controller": () => {
    const harness = new WholeHarness({ isApart: true });
    harness.world.network.powerOff(harness.cluster.active!.name);
    expectNobodyFenced(harness);
  },
  "kept-heartbeat-connection": () => {
    const harness = new WholeHarness({ isApart: true });
    holdBack(harness, "n1", HEARTBEAT_KEY);
    expectNobodyFenced(harness);
  },
};
