/** All times are simulated, so round trips can be counted exactly. */
import { expect, test } from "bun:test";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import { TRANSACTIONAL_BIT } from "../../../engine/core/model/record_batch.ts";
import { replicaStreamRequest, replicaStreamResponse } from "../../../engine/core/wire/api/1002_replica_stream.ts";
import { makeBatch } from "../../support/log_harness.ts";
import { CONTROLLER } from "../cluster.ts";
import { PATIENT, PRODUCE, StreamHarness } from "../stream_harness.ts";
import { END_TXN, STATE_TOPIC, TransactionSteps } from "../transaction_steps.ts";
import { decodeStreamFrame } from "../../../engine/core/wire/stream_frame.ts";

const RTT = 20;
const times = <Result>(count: number, work: () => Result) => Array.from({ length: count }, work);

test("an ack takes two round trips, also while earlier records are in flight", () => {
  const harness = new StreamHarness();
  harness.createStreamed("t");
  harness.setRoundTrip(RTT);
  const send = harness.producer("t");
  const acks = times(20, () => (harness.world.time.advance(3), send(100)));
  expect(Math.max(...harness.world.wait(Promise.all(acks))) / RTT).toBeLessThan(2.1);
  harness.until(() => harness.replicaAt(3).highWatermark === 23, 50 + RTT);
});

test("megabytes of one partition are in flight together, across segment rolls", () => {
  const harness = new StreamHarness({ "log.segment.bytes": "2000000" });
  harness.createStreamed("t");
  harness.setRoundTrip(RTT);
  const send = harness.producer("t");
  const burst = () => Math.max(...harness.world.wait(Promise.all(times(8, () => send(500_000)))));
  burst(); // opens the transit window
  expect(burst() / RTT).toBeLessThan(2.5);
  expect(harness.logAt(2, "t").sizeBytes).toBe(harness.logAt(1, "t").sizeBytes);
});

test("a light partition overtakes the backlog of a heavy one on a slow link", () => {
  const harness = new StreamHarness();
  const bytesPerMs = 10_000;
  for (const topic of ["heavy", "light"]) harness.createStreamed(topic, [1, 2]);
  harness.setRoundTrip(2);
  harness.world.network.stateOf("n2").bytesPerMs = bytesPerMs;
  const heavy = harness.producer("heavy", 1);
  const light = harness.producer("light");
  harness.world.wait(Promise.all(times(60, () => heavy(250_000))));
  const waits = times(6, () => harness.world.wait(light(10)));
  expect(harness.logAt(2, "heavy").logEndOffset).toBeLessThan(63);
  expect(Math.max(...waits) * bytesPerMs).toBeLessThan(2_200_000);
});

test("a heavy partition moves to a connection of its own, and back once it is light", () => {
  const harness = new StreamHarness(PATIENT);
  const bytesPerMs = 10_000;
  for (const topic of ["heavy", "light"]) harness.createStreamed(topic, [1, 2]);
  harness.setRoundTrip(2);
  harness.world.network.stateOf("n2").bytesPerMs = bytesPerMs;
  const heavy = harness.producer("heavy", 1);
  const light = harness.producer("light");
  harness.world.wait(Promise.all(times(60, () => heavy(500_000))));
  harness.until(() => harness.logAt(2, "heavy").logEndOffset > 20, 5_000);
  const waits = times(6, () => harness.world.wait(light(10)));
  expect(harness.logAt(2, "heavy").logEndOffset).toBeLessThan(63);
  expect(Math.max(...waits) * bytesPerMs).toBeLessThan(100_000);

  harness.until(() => harness.logAt(2, "heavy").logEndOffset === 63, 5_000);
  expect(harness.warm("heavy")).toBe(0);
  harness.world.time.advance(10_000);
  expect(harness.warm("heavy")).toBe(1);
  expect(harness.logAt(2, "heavy").sizeBytes).toBe(harness.logAt(1, "heavy").sizeBytes);
});

test.each(["frozen", "stalled"])("a %s follower is sent one window, leaves the ISR, and returns", (fault) => {
  const harness = new StreamHarness({
    "replica.fetch.response.max.bytes": "200000",
    "broker.session.timeout.ms": "60000",
  });
  harness.createStreamed("t", [1, 2]);
  if (fault === "frozen") harness.node(2).freeze(6_000);
  else harness.node(2).stallDisk(6_000, "everything");
  const send = harness.producer("t");
  harness.world.wait(Promise.all(times(100, () => send(20_000))));
  expect(harness.partition("t").isr).toEqual([1]);
  expect(harness.replicaAt(1).traffic.replicationBytesOut).toBeLessThan(2 * 200_000);
  harness.untilIsr("t", [1, 2]);
  expect(harness.logAt(2, "t").sizeBytes).toBe(harness.logAt(1, "t").sizeBytes);
});

test("a follower that never reaches the end of a saturated log stays in the ISR", () => {
  const harness = new StreamHarness({ "replica.fetch.response.max.bytes": "4000" }, 10);
  harness.createStreamed("t");
  harness.setRoundTrip(RTT);
  const { time } = harness.world;
  const send = harness.producer("t");
  const endMs = time.nowMs + 8_000;
  const keepSending = async () => {
    while (time.nowMs < endMs) await send(2_000);
  };
  harness.world.wait(Promise.all(times(40, keepSending)));
  expect(harness.partition("t")).toMatchObject({ isr: [1, 2, 3], partitionEpoch: 0 });
  expect(harness.warm("t")).toBe(0); // no follower has left its stream
});

test.each([
  [1, "replica.stream.enable", "false", 0],
  [2, "replica.stream.enable", "false", 1],
  [2, "replica.fetch.min.bytes", "2", 1],
])("after broker %d restarts with %s=%s, %d followers stream and the others fetch", (id, name, value, count) => {
  const harness = new StreamHarness();
  harness.createStreamed("before");
  harness.cluster.reconfigure(harness.node(id), { [name]: value });
  harness.restart(id);
  harness.untilIsr("before", [1, 2, 3]);
  harness.createTopic("t", [[1, 2, 3]]);
  expect(harness.warm("t")).toBe(count);
  for (const follower of [2, 3]) expect(harness.valuesAt(follower, "t")).toHaveLength(3);
});

test("a follower whose write fails gets the record again", () => {
  const harness = new StreamHarness(PATIENT);
  harness.createStreamed("t");
  let failures = 0;
  harness.node(2).disk.plan = ({ kind, path }) =>
    kind === "write" && /t-0.*\.log$/.test(path) && failures++ === 0 ? "ENOSPC" : "go";
  harness.world.wait(harness.producer("t")(10));
  expect(failures).toBeGreaterThan(1);
  expect<number>(harness.logAt(2, "t").syncedOffset).toBe(4);
});

test.each([
  ["another leader epoch", { leaderEpoch: 1 }, []],
  ["a diverged log", { lastEpoch: 5 }, []],
  ["a longer log", { offset: 5 }, []],
  ["an unknown partition", { partition: 9 }, []],
  ["an ack for what was not sent", { offset: 3 }, [{ handle: 7, offset: 4, logStartOffset: 0 }]],
])("the leader detaches %s, and commits nothing", (_, wrong, acks) => {
  const harness = new StreamHarness(PATIENT);
  harness.createStreamed("t", [1, 2]);
  harness.node(2).freeze(5_000);
  harness.produce("t", "uncommitted", 0, 1);
  const client = harness.world.connect("n1");
  const detached = [] as number[];
  client.subscribe({ onFrame: (frame) => detached.push(...decodeStreamFrame(frame).detached), onEnd() {} });
  const { topicId } = harness.replicaAt(1);
  const attached = [
    { handle: 7, topicId, partition: 0, leaderEpoch: 0, lastEpoch: 0, offset: 4, logStartOffset: 0, ...wrong },
  ];
  const follower = { replicaId: 2, replicaEpoch: -1, windowBytes: 1_000, partitionMaxBytes: 1_000 };
  client.tell(replicaStreamRequest, { ...follower, isHeartbeat: false, receipts: 0, attached, acks, detached: [] }, 0);
  harness.until(() => detached.includes(7), 1_000);
  expect<number>(harness.replicaAt(1).highWatermark).toBe(3);
});

/** A connection that acts as follower 2, which is frozen. */
function ownFollower(properties = {}) {
  const harness = new StreamHarness({ ...PATIENT, ...properties });
  harness.createTopic("t", [[1, 2]]);
  harness.warm("t");
  harness.node(2).freeze(30_000);
  const client = harness.world.connect("n1");
  const detached = [] as number[];
  client.subscribe({ onFrame: (frame) => detached.push(...decodeStreamFrame(frame).detached), onEnd() {} });
  const follower = { replicaId: 2, replicaEpoch: 2 ** 40, windowBytes: 1_000, partitionMaxBytes: 1_000, receipts: 0 };
  const { topicId } = harness.replicaAt(1);
  const place = { topicId, partition: 0, leaderEpoch: 0, lastEpoch: 0, offset: 3, logStartOffset: 0 };
  const requestOf = (handles: number[]) => {
    const attached = handles.map((handle) => ({ ...place, handle }));
    return { ...follower, isHeartbeat: true, attached, acks: [], detached: [] };
  };
  const call = { request: replicaStreamRequest, response: replicaStreamResponse };
  const attach = (handles: number[]) => harness.world.wait(client.call(call, requestOf(handles), 0)).errorCode;
  return { attach, detached, harness };
}

test("a partition that is attached again loses its earlier handle", () => {
  const { attach, detached, harness } = ownFollower();
  expect(attach([1, 2, 3])).toBe(0);
  harness.until(() => detached.length === 2, 1_000);
  expect(detached).toEqual([1, 2]);
});

test("a leader with replica.stream.enable=false refuses a stream", () => {
  const { attach } = ownFollower({ "replica.stream.enable": "false" });
  expect(attach([1])).toBe(ErrorCode.UNSUPPORTED_VERSION);
});

test("a request that waits for a frozen follower times out for that partition only", () => {
  const harness = new StreamHarness(PATIENT);
  harness.createStreamed("frozen", [1, 2]);
  harness.createStreamed("healthy", [1, 3]);
  harness.node(2).freeze(10_000);
  const topicData = ["frozen", "healthy"].map((name) => ({
    name,
    partitionData: [{ index: 0, records: makeBatch(["value"]) }],
  }));
  const { world } = harness;
  const { responses } = world.wait(world.connect("n1").call(PRODUCE, { acks: -1, timeoutMs: 1_000, topicData }, 9));
  expect(responses.map((topic) => topic.partitionResponses[0]!.errorCode)).toEqual([ErrorCode.REQUEST_TIMED_OUT, 0]);
});

test("a leader whose write fails does not acknowledge it when another record gets its offset", () => {
  const harness = new StreamHarness(PATIENT);
  harness.createStreamed("t");
  let failures = 0;
  harness.node(1).disk.plan = ({ kind, path }) =>
    kind === "write" && /t-0.*\.log$/.test(path) && failures++ === 0 ? "ENOSPC" : "go";
  expect(() => harness.world.wait(harness.producer("t")(10))).toThrow(`error ${ErrorCode.KAFKA_STORAGE_ERROR}`);
  expect<number>(harness.logAt(1, "t").logEndOffset).toBe(3);
});

test("a transaction of several produce requests takes six and a half round trips", () => {
  const harness = new StreamHarness({ "transaction.state.log.num.partitions": "1" });
  const { world } = harness;
  const topics = ["a", "b", "c"];
  for (const topic of topics) harness.createStreamed(topic);
  harness.createTopic(STATE_TOPIC, [[2, 3, 1]]);
  let { who } = new TransactionSteps(harness, "x");
  const leader = world.connect("n1");
  const coordinator = world.connect("n2");
  const write = async (name: string) => {
    const records = makeBatch(["value"], { ...who, baseSequence: 0, attributes: TRANSACTIONAL_BIT });
    const topicData = [{ name, partitionData: [{ index: 0, records }] }];
    const { responses } = await leader.call(
      PRODUCE,
      { transactionalId: "x", acks: -1, timeoutMs: 5_000, topicData },
      12,
    );
    return responses[0]!.partitionResponses[0]!.errorCode;
  };
  const transact = () => {
    const beganMs = world.time.nowMs;
    expect(world.wait(Promise.all(topics.map(write)))).toEqual([0, 0, 0]);
    const { errorCode, producerEpoch } = world.wait(coordinator.call(END_TXN, { ...who, committed: true }, 5));
    expect(errorCode).toBe(0);
    who = { ...who, producerEpoch };
    return (world.time.nowMs - beganMs) / RTT;
  };
  times(3, transact);
  harness.setRoundTrip(RTT);
  expect(times(3, transact).at(-1)).toBeCloseTo(6.5, 0);
});

test("a follower honours a flush.messages that is set while it streams", () => {
  const harness = new StreamHarness({ "flush.mode": "os" });
  harness.createStreamed("t");
  const log = harness.logAt(3, "t");
  log.configure({ ...log.config, flushMessages: 1 });
  harness.node(3).stallDisk(300);
  harness.world.wait(harness.producer("t")(10));
  expect<number>(log.syncedOffset).toBe(4);
  expect(harness.warm("t")).toBe(0);
});

test("the partitions of a hung disk do not get a window each", () => {
  const sizes = { "replica.fetch.response.max.bytes": "400000", "replica.fetch.max.bytes": "1" };
  const harness = new StreamHarness({ ...PATIENT, ...sizes });
  const topics = ["a", "b", "c"];
  for (const topic of topics) {
    harness.createTopic(topic, [[1, 2]]);
    // With this limit every partition is heavy, so it enters both streams in turn.
    expect(harness.warm(topic) + harness.warm(topic)).toBe(2);
  }
  harness.node(2).stallDisk(30_000, "everything");
  for (const topic of topics) {
    const send = harness.producer(topic, 1);
    harness.world.wait(Promise.all(times(30, () => send(20_000))));
    harness.world.time.advance(3_000);
  }
  const sent = topics.map((topic) => harness.replicaAt(1, topic).traffic.replicationBytesOut);
  expect(sent.map((bytes) => bytes > 50_000)).toEqual([true, false, false]);
});

test("a held transactional request is verified again for a partition that has appeared meanwhile", () => {
  const harness = new StreamHarness({ ...PATIENT, "transaction.state.log.num.partitions": "1" });
  const { world } = harness;
  harness.createTopic("old", [[1]]);
  harness.createTopic(STATE_TOPIC, [[2]]);
  const { who } = new TransactionSteps(harness, "x");
  const leader = world.connect("n1");
  const write = async (sequences: Record<string, number>) => {
    const topicData = Object.entries(sequences).map(([name, baseSequence]) => {
      const records = makeBatch(["value"], { ...who, baseSequence, attributes: TRANSACTIONAL_BIT });
      return { name, partitionData: [{ index: 0, records }] };
    });
    const request = { transactionalId: "x", acks: -1, timeoutMs: 5_000, topicData };
    return (await leader.call(PRODUCE, request, 12)).responses.map((topic) => topic.partitionResponses[0]!.errorCode);
  };
  harness.node(2).freeze(1_000);
  const written = Promise.all([write({ old: 0 }), write({ old: 1, new: 0 })]);
  world.time.advance(50);
  harness.createTopic("new", [[1]]);
  expect(world.wait(written)).toEqual([[0], [0, 0]]);
});

test("every partition leaves the stream when its follower is removed from many ISRs at once", () => {
  const harness = new StreamHarness();
  const topics = [..."abcdefghijkl"];
  for (const topic of topics) harness.createStreamed(topic);
  harness.world.network.cut("n2", CONTROLLER);
  for (const topic of topics) harness.untilIsr(topic, [1, 3]);
  for (const topic of topics) harness.produce(topic, "missed");
  harness.world.network.mendAll();
  for (const topic of topics) harness.untilIsr(topic, [1, 2, 3]);
});
