/** A replica whose oldest segments were removed fetches them again, and the others keep theirs. */
import { expect, test } from "bun:test";
import { planUnregisterBroker } from "../../../engine/cluster/controller/plan_unregistration.ts";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import type { Offset } from "../../../engine/core/model/offsets.ts";
import { fetchRequest, fetchResponse } from "../../../engine/core/wire/api/01_fetch.ts";
import { listOffsetsRequest, listOffsetsResponse } from "../../../engine/core/wire/api/02_list_offsets.ts";
import { deleteRecordsRequest, deleteRecordsResponse } from "../../../engine/core/wire/api/21_delete_records.ts";
import { describeQuorumRequest, describeQuorumResponse } from "../../../engine/core/wire/api/55_describe_quorum.ts";
import { replicaDigestsRequest, replicaDigestsResponse } from "../../../engine/core/wire/api/1001_replica_digests.ts";
import { RECOVERY_POINT_FILE, REPLICATION_FILE } from "../../../engine/storage/log/checkpoint_file.ts";
import { risksOf } from "../../../engine/tools/client/cluster_risks.ts";
import { Chance } from "../../support/chance.ts";
import { readSeen } from "../../support/clean_harness.ts";
import { DATA_DIR } from "../../support/log_harness.ts";
import { ClusterHarness } from "../cluster_harness.ts";
import { giveUpReplica } from "../damage.ts";
import { removeOldestSegments } from "../file_damage.ts";
import { TierHarness } from "../tier/tier_harness.ts";
import { STATE_TOPIC, TransactionSteps } from "../transaction_steps.ts";

const ALL = [1, 2, 3];
const VALUES = [..."abcdef"];
const OFTEN = {
  "log.initial.task.delay.ms": "100",
  "log.retention.check.interval.ms": "200",
  "log.cleaner.backoff.ms": "200",
};
/** Each batch has its own segment. */
const TOPIC = { "internal.segment.bytes": "100", "retention.ms": "-1", "file.delete.delay.ms": "0" };

function filled(configs = {}, replicas = ALL): ClusterHarness {
  const harness = new ClusterHarness(1, 3, OFTEN);
  harness.createTopic("t", [replicas], { ...TOPIC, ...configs });
  for (const value of VALUES) harness.produce("t", value);
  return harness;
}

/** `counts` has the number of segments that each broker loses while it is stopped. */
function shorten(harness: ClusterHarness, counts: Record<number, number>): void {
  const nodes = Object.keys(counts).map((id) => harness.node(Number(id)));
  for (const node of nodes) harness.world.wait(node.stop());
  for (const node of nodes) removeOldestSegments(node.disk, "t-0", counts[node.id]!);
  harness.world.wait(Promise.all(nodes.map((node) => node.start())));
}

function problemsAt(harness: ClusterHarness, id: number): string[] {
  return harness
    .node(id)
    .store!.problems.list(10)
    .problems.flatMap(({ kind, reason }) => (kind === "log_damaged" ? [reason] : []));
}

function untilWhole(harness: ClusterHarness, ids = ALL): void {
  harness.until(() => ids.every((id) => problemsAt(harness, id).length === 0));
  harness.untilIsr("t", ids);
}

test("a follower restores its oldest segments, and serves them as the leader", () => {
  const harness = filled();
  shorten(harness, { 3: 3 });
  expect(problemsAt(harness, 3)).toEqual([expect.stringContaining("lacks the segments with offsets 0 to 2")]);
  untilWhole(harness);
  harness.elect("t", 3);
  harness.restart(3);
  for (const id of ALL) expect(harness.valuesAt(id, "t")).toEqual(VALUES);
  for (const id of ALL) harness.world.wait(harness.node(id).stop());
  expect(harness.node(3).checkErrors()).toEqual([]);
});

test.each(["killed", "without power"])("a replica that is %s right after its first rolls notices the loss", (how) => {
  const harness = new ClusterHarness(1, 3, { ...OFTEN, "replica.high.watermark.checkpoint.interval.ms": "3600000" });
  harness.createTopic("t", [ALL], TOPIC);
  for (const value of VALUES) harness.produce("t", value);
  const node = harness.node(3);
  if (how === "killed") node.kill();
  else {
    node.powerOff(new Chance(1));
    node.powerOn();
  }
  removeOldestSegments(node.disk, "t-0", 3);
  harness.world.wait(node.start());
  const problems = problemsAt(harness, 3);
  untilWhole(harness);
  harness.elect("t", 3);
  harness.produce("t", "later");
  for (const id of ALL) expect(harness.valuesAt(id, "t")).toEqual([...VALUES, "later"]);
  expect(problems).toEqual([expect.stringContaining("lacks the segments with offsets 0 to 2")]);
});

test("a short leader refuses the missing offsets, and keeps its start until a replica that is down returns", () => {
  const harness = filled({ "min.insync.replicas": "1" }, [1, 2]);
  harness.world.wait(harness.node(2).stop());
  shorten(harness, { 1: 2 });
  harness.until(() => harness.isLed("t"));
  harness.world.time.advance(10_000);
  const partition = harness.node(1).store!.partitions.find("t", 0)!;
  const errorAt = (offset: number) => partition.planRead(offset as Offset, 1_000, "uncommitted", true).errorCode;
  expect([0, 1, 2].map(errorAt)).toEqual([ErrorCode.KAFKA_STORAGE_ERROR, ErrorCode.KAFKA_STORAGE_ERROR, 0]);
  const listed = (timestamp: number) => {
    const topics = [{ name: "t", partitions: [{ partitionIndex: 0, timestamp }] }];
    const call = { request: listOffsetsRequest, response: listOffsetsResponse };
    return harness.call(1, call, { replicaId: -1, isolationLevel: 0, topics }).topics[0]!.partitions[0]!;
  };
  expect([listed(-2).offset, listed(1).errorCode]).toEqual([0, ErrorCode.KAFKA_STORAGE_ERROR]);
  const digests = { topic: "t", topicId: partition.topicId, partition: 0, from: 0, to: 6, perRecord: false };
  const compared = harness.call(1, { request: replicaDigestsRequest, response: replicaDigestsResponse }, digests, 0);
  expect(compared.errorMessage).toContain("the segments below offset 2 are missing");
  harness.world.wait(harness.node(2).start());
  untilWhole(harness, [1, 2]);
  for (const id of [1, 2]) expect(harness.valuesAt(id, "t")).toEqual(VALUES);
});

test("a short leader whose high watermark is among the missing offsets tells a follower where it diverges", () => {
  const harness = filled({ "min.insync.replicas": "2" }, [1, 2]);
  for (const id of [2, 1]) harness.world.wait(harness.node(id).stop());
  removeOldestSegments(harness.node(1).disk, "t-0", 2);
  harness.node(1).disk.remove(`${DATA_DIR}/${REPLICATION_FILE}`);
  harness.world.wait(harness.node(1).start());
  harness.until(() => harness.isLed("t"));
  const partitions = [{ partition: 0, fetchOffset: 7, lastFetchedEpoch: 0, partitionMaxBytes: 1_000 }];
  const request = { replicaId: 2, maxWaitMs: 0, minBytes: 0, topics: [{ topic: "t", partitions }] };
  const call = { request: fetchRequest, response: fetchResponse };
  const response = harness.call(1, call, { ...request, forgottenTopicsData: [] }, 12).responses[0]!.partitions[0]!;
  expect(response).toMatchObject({ errorCode: 0, highWatermark: 0, divergingEpoch: { endOffset: 6 } });
});

test("only the records that every replica has lost are given up", () => {
  const harness = filled();
  shorten(harness, { 1: 4, 2: 2, 3: 3 });
  untilWhole(harness);
  for (const id of ALL) expect(harness.valuesAt(id, "t")).toEqual(VALUES.slice(2));
});

/** Broker 1 has lost two segments, and broker 2 runs without its replica, which is on `volume`. */
function shortBesideEmpty() {
  const harness = filled({ "min.insync.replicas": "1" }, [1, 2]);
  harness.world.wait(harness.node(2).stop());
  const volume = harness.node(2).disk.kill();
  giveUpReplica(harness.node(2).disk, `${DATA_DIR}/t-0`);
  shorten(harness, { 1: 2 });
  harness.until(() => harness.isLed("t"));
  harness.world.wait(harness.node(2).start());
  harness.world.time.advance(10_000);
  return { harness, volume };
}

test("an empty replica is no evidence that the records are lost", () => {
  const { harness, volume } = shortBesideEmpty();
  expect<number>(harness.logAt(1, "t").logStartOffset).toBe(0);
  harness.world.wait(harness.node(2).stop());
  harness.node(2).disk = volume;
  harness.world.wait(harness.node(2).start());
  untilWhole(harness, [1, 2]);
  for (const id of [1, 2]) expect(harness.valuesAt(id, "t")).toEqual(VALUES);
});

test("DeleteRecords gives up the records that only an empty replica could have had", () => {
  const { harness } = shortBesideEmpty();
  expect(problemsAt(harness, 1)).toEqual([expect.stringContaining("lacks the segments with offsets 0 to 1")]);
  const topics = [{ name: "t", partitions: [{ partitionIndex: 0, offset: 2 }] }];
  harness.call(1, { request: deleteRecordsRequest, response: deleteRecordsResponse }, { topics, timeoutMs: 1_500 });
  untilWhole(harness, [1, 2]);
  for (const id of [1, 2]) expect(harness.valuesAt(id, "t")).toEqual(VALUES.slice(2));
});

/** Broker 1 has lost two segments, and broker 3 is to replace broker 2, which is down. */
function shortBesideLeaving(): ClusterHarness {
  const harness = filled({}, [1, 2]);
  harness.node(2).kill();
  harness.untilIsr("t", [1]);
  shorten(harness, { 1: 2 });
  harness.reassign("t", [1, 3]);
  harness.world.time.advance(10_000);
  return harness;
}

test("a replica that is down while a reassignment removes it is no evidence that the records are lost", () => {
  const harness = shortBesideLeaving();
  harness.world.wait(harness.node(2).start());
  untilWhole(harness, [1, 3]);
  for (const id of [1, 3]) expect(harness.valuesAt(id, "t")).toEqual(VALUES);
});

test("the replacement of a dead broker completes beside short replicas once that broker is unregistered", () => {
  const harness = shortBesideLeaving();
  harness.world.wait(harness.cluster.controller.change((context) => planUnregisterBroker(context, 2)));
  untilWhole(harness, [1, 3]);
  expect(harness.valuesAt(3, "t")).toEqual(VALUES.slice(2));
});

test("an empty replica that a reassignment removes is no evidence either", () => {
  const { harness, volume } = shortBesideEmpty();
  harness.reassign("t", [1, 3]);
  harness.world.time.advance(60_000);
  harness.world.wait(harness.node(2).stop());
  harness.node(2).disk = volume;
  harness.world.wait(harness.node(2).start());
  untilWhole(harness, [1, 3]);
  expect(harness.valuesAt(3, "t")).toEqual(VALUES);
});

test("retention passes segments that were removed from a running broker", () => {
  const harness = filled({ "retention.ms": "10000" });
  for (const id of ALL) removeOldestSegments(harness.node(id).disk, "t-0", 3);
  harness.until(() => ALL.every((id) => harness.logAt(id, "t").sizeBytes === 0));
  expect(harness.produce("t", "later").errorCode).toBe(0);
});

test("a coordinator that has handed its short partition over reports no problem with it", () => {
  const harness = new ClusterHarness(5, 3, OFTEN);
  harness.createTopic(STATE_TOPIC, [ALL], { "internal.segment.bytes": "200", "cleanup.policy": "compact" });
  const ids = ["x", "y", "z"].map((id) => new TransactionSteps(harness, id).who.producerId);
  for (const id of [3, 2, 1]) harness.world.wait(harness.node(id).stop());
  removeOldestSegments(harness.node(1).disk, `${STATE_TOPIC}-0`, 1);
  expect(harness.node(1).checkErrors()).toEqual([expect.stringContaining("lacks the segments with offsets 0 to")]);
  const kinds = () =>
    harness
      .node(1)
      .store!.problems.list(10)
      .problems.map(({ kind }) => kind);
  harness.world.wait(harness.node(1).start());
  harness.until(() => kinds().includes("coordinator_not_loaded"));
  // The repair is refused meanwhile, so that leadership moves first.
  harness.node(1).limitDisk(1 << 20);
  for (const id of [2, 3]) harness.world.wait(harness.node(id).start());
  harness.until(() => harness.partition(STATE_TOPIC).leader > 1);
  harness.node(1).limitDisk(Infinity);
  harness.until(() => kinds().length === 0);
  harness.elect(STATE_TOPIC, 1);
  expect(new TransactionSteps(harness, "x").who.producerId).toBe(ids[0]!);
});

test("a sole replica starts at its first segment", () => {
  const harness = filled({}, [1]);
  shorten(harness, { 1: 2 });
  harness.until(() => harness.logAt(1, "t").logStartOffset === 2);
  expect(harness.valuesAt(1, "t")).toEqual(VALUES.slice(2));
});

test("an aborted transaction in the restored segments stays hidden", () => {
  const harness = new ClusterHarness(2, 3, OFTEN);
  harness.createTopic("t", [ALL], TOPIC);
  harness.createTopic(STATE_TOPIC, [[1]], { "cleanup.policy": "compact" });
  const producer = new TransactionSteps(harness, "x");
  for (const value of ["aborted", "committed", "aborted later"]) {
    producer.write("t", value);
    producer.end(value === "committed");
  }
  harness.until(() => harness.logAt(3, "t").logEndOffset === 6);
  harness.produce("t", "last");
  shorten(harness, { 3: 5 });
  untilWhole(harness);
  harness.restart(3);
  harness.elect("t", 3);
  expect(readSeen(harness.logAt(3, "t"), "committed").map(({ value }) => value)).toEqual(["committed", "last"]);
});

test.each(["has been aborted", "is open"])(
  "a transaction that begins in the lost segments and %s is known again",
  (state) => {
    const harness = new ClusterHarness(2, 3, { ...OFTEN, "replica.high.watermark.checkpoint.interval.ms": "100" });
    harness.createTopic("t", [ALL], TOPIC);
    harness.createTopic(STATE_TOPIC, [[1]], { "cleanup.policy": "compact" });
    const producer = new TransactionSteps(harness, "x");
    producer.write("t", "aborted");
    harness.produce("t", "a");
    if (state !== "is open") producer.end(false);
    harness.produce("t", "b");
    harness.world.time.advance(1_000);
    const node = harness.node(3);
    node.kill();
    removeOldestSegments(node.disk, "t-0", 1);
    // Without these, recovery derives the producers' state from the segments that are left.
    const derived = node.disk.list(`${DATA_DIR}/t-0`).filter((name) => name.endsWith(".snapshot"));
    for (const name of [...derived.map((each) => `t-0/${each}`), RECOVERY_POINT_FILE])
      node.disk.remove(`${DATA_DIR}/${name}`);
    harness.world.wait(node.start());
    untilWhole(harness);
    if (state === "is open") producer.end(false);
    harness.elect("t", 3);
    harness.until(() => harness.logAt(3, "t").logEndOffset === 4 && harness.logAt(3, "t").firstUnstableOffset === null);
    expect(readSeen(harness.logAt(3, "t"), "committed").map(({ value }) => value)).toEqual(["a", "b"]);
  },
);

test("a key does not come back from a replica that has not compacted its tombstone away", () => {
  const harness = new ClusterHarness(3, 2, OFTEN);
  const compacted = { "cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0.01", "delete.retention.ms": "1" };
  harness.createTopic("t", [[1, 2]], { ...TOPIC, ...compacted });
  harness.world.wait(harness.node(1).stop());
  harness.cluster.reconfigure(harness.node(1), { "log.cleaner.threads": "0" });
  harness.world.wait(harness.node(1).start());
  const write = (key: string, value: string | null) => {
    harness.produce("t", { key: Buffer.from(key), value: value === null ? null : Buffer.from(value) });
    harness.world.time.advance(500);
  };
  const keysAt = (id: number) => new Map(readSeen(harness.logAt(id, "t")).map(({ key, value }) => [key, value]));
  for (const key of ["deleted", "a", "b"]) write(key, "1");
  write("deleted", null);
  for (const key of "cdef") write(key, "1");
  expect([keysAt(1).has("deleted"), keysAt(2).has("deleted")]).toEqual([true, false]);
  shorten(harness, { 2: 1 });
  untilWhole(harness, [1, 2]);
  expect([keysAt(2).get("deleted") ?? null, keysAt(2).get("a")]).toEqual([null, "1"]);
});

test("a tiered leader that has lost segments before their upload does not move the start past them", () => {
  const harness = new TierHarness(4, [1, 2], { "local.retention.bytes": "100000", "internal.segment.bytes": "150" });
  harness.bucket.onStep = () => "fail";
  harness.write(6);
  shorten(harness, { 2: 3 });
  harness.elect("t", 2);
  harness.bucket.onStep = () => 1;
  harness.world.time.advance(10_000);
  expect(harness.problemsAt(2).map(({ kind }) => kind)).toContain("remote_copy_failed");
  harness.elect("t", 1);
  harness.until(() => harness.log.tiering.copiedUpTo >= 3);
  harness.elect("t", 2);
  expect(harness.read()).toEqual(harness.written);
});

test("a disk without room for the segments is not filled with them", () => {
  const harness = filled();
  harness.node(3).limitDisk(1 << 20);
  shorten(harness, { 3: 3 });
  harness.until(() => problemsAt(harness, 3)[0]!.includes("the disk has no room for about"));
  harness.node(3).limitDisk(Infinity);
  untilWhole(harness);
  expect(harness.valuesAt(3, "t")).toEqual(VALUES);
});

test("a log that cannot be opened right after its repair is opened later", () => {
  const harness = filled();
  shorten(harness, { 3: 2 });
  const { disk } = harness.node(3);
  const short = harness.logAt(3, "t");
  disk.lacksDescriptors = () => !short.isOpen && disk.exists(`${DATA_DIR}/t-0/${"0".repeat(20)}.log`);
  const { problems } = harness.node(3).store!;
  harness.until(() => problems.list(10).problems.some(({ kind }) => kind === "partition_unreadable"));
  disk.lacksDescriptors = null;
  expect(harness.produce("t", "later").errorCode).toBe(0);
  untilWhole(harness);
  expect(harness.valuesAt(3, "t")).toEqual([...VALUES, "later"]);
});

test("the risks of the cluster name a short replica until it is whole", () => {
  const harness = filled({ "min.insync.replicas": "1" }, [3, 2]);
  const risks = () => {
    const topics = [{ topicName: "__cluster_metadata", partitions: [{ partitionIndex: 0 }] }];
    const call = { request: describeQuorumRequest, response: describeQuorumResponse };
    const { impairedBrokers } = harness.call(1, call, { topics });
    const quorum = { leaderId: 1, voters: ALL.map((id) => ({ id, isFollowing: true })), impairedBrokers };
    return risksOf({ brokers: [], partitions: [], quorum }).map(({ what }) => what);
  };
  harness.world.wait(harness.node(2).stop());
  shorten(harness, { 3: 2 });
  harness.until(() => harness.isLed("t"));
  harness.until(() => risks().includes("node 3 has a replica that should not lead: its log is damaged"));
  harness.world.wait(harness.node(2).start());
  untilWhole(harness, [2, 3]);
  harness.until(() => risks().length === 0);
  expect(harness.valuesAt(3, "t")).toEqual(VALUES);
});

/** Crashes broker 3 before its disk call number `step` from now. False: `isOver` held before that. */
function crashAt(harness: ClusterHarness, step: number, isOver: () => boolean): boolean {
  const node = harness.node(3);
  const { disk } = node;
  const at = disk.points + step;
  disk.plan = ({ index }) => {
    if (index !== at) return "go";
    if (step % 2 === 0) node.kill();
    else node.powerOff(new Chance(step));
    return "go";
  };
  harness.until(() => !node.isUp || isOver());
  if (node.isUp) return false;
  node.powerOn();
  harness.world.wait(node.start());
  return true;
}

test("a crash at any step of the repair loses nothing", () => {
  for (let step = 0; ; step++) {
    const harness = filled();
    shorten(harness, { 3: 2 });
    if (!crashAt(harness, step, () => problemsAt(harness, 3).length === 0)) return expect(step).toBeGreaterThan(15);
    untilWhole(harness);
    for (const id of ALL) expect(harness.valuesAt(id, "t"), `step ${step}`).toEqual(VALUES);
  }
}, 120_000);

test("a crash at any step of retention is not taken for a loss", () => {
  for (let step = 0; ; step++) {
    // The other replica is down, so that nothing but the checkpoint explains the start.
    const harness = filled({ "retention.ms": "7000" }, [3, 1]);
    harness.world.wait(harness.node(1).stop());
    harness.until(() => harness.world.time.nowMs > 6_500);
    if (!crashAt(harness, step, () => harness.logAt(3, "t").sizeBytes === 0)) return expect(step).toBeGreaterThan(15);
    expect(problemsAt(harness, 3), `step ${step}`).toEqual([]);
  }
}, 120_000);
