import { expect, test } from "bun:test";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import { deleteRecordsRequest, deleteRecordsResponse } from "../../../engine/core/wire/api/21_delete_records.ts";
import { TierHarness } from "./tier_harness.ts";
import { planCreateTopics } from "../../../engine/cluster/metadata/plans/plan_topics.ts";
import { StoreNotes } from "../../../engine/cluster/tier/ownership/store_notes.ts";
import { recoveryRequest, storedTopics } from "../../../engine/cluster/tier/objects/stored_topics.ts";
import { DirectTransfers } from "../../../engine/cluster/tier/transfer/transfers.ts";
import { fetchRequest, fetchResponse } from "../../../engine/core/wire/api/01_fetch.ts";

function offloaded(seed: number, replicas = [1, 2], configs = {}, properties = {}): TierHarness {
  const harness = new TierHarness(seed, replicas, configs, properties);
  harness.write(60);
  harness.untilOffloaded(replicas);
  return harness;
}

function untilStoredFromStart(harness: TierHarness): void {
  harness.until(() => harness.storedSegments().filter((base) => base <= harness.log.logStartOffset).length === 1);
}

test("retention.bytes counts local and remote bytes once, and deletes the objects", () => {
  const harness = offloaded(1);
  const recordBytes = harness.log.sizeBytes / (60 - harness.log.localStartOffset);
  expect(harness.configure({ "retention.bytes": String(30 * recordBytes) })).toBeNull();
  harness.until(() => harness.logAt(2, "t").logStartOffset > 0);
  const start = harness.offsetAt(-2).offset;
  expect(start).toBeWithin(22, 31);
  untilStoredFromStart(harness);
  expect(harness.fetch(start - 1).errorCode).toBe(ErrorCode.OFFSET_OUT_OF_RANGE);
  expect(harness.read(start)).toEqual(harness.written.slice(start));
});

test("local.retention.ms rolls the active segment, and retention.ms empties the store", () => {
  const harness = new TierHarness(2, [1], {
    "local.retention.bytes": "-2",
    "local.retention.ms": "1000",
    "retention.ms": "30000",
  });
  harness.write(3);
  harness.until(() => harness.log.localStartOffset === 3);
  expect(harness.read()).toEqual(harness.written);
  harness.untilBucketEmpty();
  expect(harness.offsetAt(-2).offset).toBe(3);
});

test("DeleteRecords inside the remote part holds after restarts, and frees the objects below it", () => {
  const harness = offloaded(3);
  const topics = [{ name: "t", partitions: [{ partitionIndex: 0, offset: 20 }] }];
  const deleted = harness.call(
    1,
    { request: deleteRecordsRequest, response: deleteRecordsResponse },
    { topics, timeoutMs: 5_000 },
  );
  expect(deleted.topics[0]!.partitions[0]).toMatchObject({ errorCode: 0, lowWatermark: 20 });
  untilStoredFromStart(harness);
  for (const id of [1, 2]) harness.restart(id);
  harness.untilIsr("t", [1, 2]);
  expect([1, 2].map((id): number => harness.logAt(id, "t").logStartOffset)).toEqual([20, 20]);
  expect(harness.read(20)).toEqual(harness.written.slice(20));
});

test("a topic that has lost its front to retention becomes tiered, and starts where it did", () => {
  const harness = new TierHarness(
    4,
    [1],
    { "remote.storage.enable": "false", "retention.bytes": "2000" },
    { "log.initial.task.delay.ms": "100", "log.retention.check.interval.ms": "100" },
  );
  harness.write(60);
  harness.until(() => harness.log.sizeBytes < 3000);
  const start = harness.log.logStartOffset;
  harness.world.wait(harness.node(1).stop());
  harness.configure({ "remote.storage.enable": "true", "retention.bytes": "-1" });
  harness.world.wait(harness.node(1).start());
  harness.untilOffloaded();
  expect(harness.offsetAt(-2).offset).toBe(start);
  expect(harness.read(start)).toEqual(harness.written.slice(start));
});

test.each(["its brokers run", "all brokers are down"])("a topic that is deleted while %s leaves no objects", (when) => {
  const harness = offloaded(5);
  const down = when === "its brokers run" ? [] : [1, 2, 3];
  for (const id of down) harness.node(id).kill();
  harness.deleteTopic("t");
  harness.world.wait(Promise.all(down.map((id) => harness.node(id).start())));
  expect(harness.storedSegments()).not.toEqual([]);
  harness.untilBucketEmpty();
});

test("tiering is turned off only together with the deletion of its data, and can be turned on again", () => {
  const harness = offloaded(6);
  const { localStartOffset } = harness.log;
  expect(harness.configure({ "remote.storage.enable": "false" })).toContain("remote.log.delete.on.disable=true");
  expect(harness.configure({ "cleanup.policy": "compact" })).toContain("A compacted topic cannot");
  expect(harness.configure({ "retention.bytes": "100" })).toContain("must not be more than retention.bytes=100");
  expect(harness.configure({ "remote.storage.enable": "false", "remote.log.delete.on.disable": "true" })).toBeNull();
  harness.untilBucketEmpty();
  expect(harness.offsetAt(-2).offset).toBe(localStartOffset);
  harness.configure({ "remote.storage.enable": "true" });
  harness.write(30);
  harness.untilOffloaded();
  expect(harness.read(localStartOffset)).toEqual(harness.written.slice(localStartOffset));
});

test("with an empty cleanup.policy, copied segments leave the disk and no record expires", () => {
  const harness = offloaded(6, [1, 2], { "cleanup.policy": "", "retention.bytes": "500", "retention.ms": "1" });
  harness.world.time.advance(3_000);
  expect(harness.read()).toEqual(harness.written);
});

test("remote.log.copy.disable keeps what is there readable, and copies no more", () => {
  const harness = offloaded(7);
  const stored = harness.storedSegments();
  expect(harness.configure({ "remote.log.copy.disable": "true" })).toContain("local.retention.bytes=500 must be -2");
  expect(harness.configure({ "remote.log.copy.disable": "true", "local.retention.bytes": "-2" })).toBeNull();
  harness.until(() => harness.log.config.remoteLogCopyDisable);
  harness.write(30);
  harness.world.time.advance(3_000);
  expect(harness.storedSegments()).toEqual(stored);
  expect(harness.read()).toEqual(harness.written);
});

test.each([false, true])(
  "a new replica starts from the store with epochs and producers (last tiered offset: %p)",
  (skips) => {
    const properties = { "follower.fetch.last.tiered.offset.enable": String(skips) };
    const harness = new TierHarness(8, [1, 2], { "local.retention.bytes": "2500" }, properties);
    harness.write(20);
    harness.restart(1);
    harness.untilIsr("t", [1, 2]);
    const transaction = harness.transaction("spanning");
    transaction.write("t", "aborted");
    harness.write(60);
    transaction.end(false);
    harness.until(
      () => harness.log.sizeBytes < 3500 && harness.log.tiering.copiedUpTo === harness.log.activeBaseOffset,
    );
    const { activeBaseOffset, epochs, localStartOffset } = harness.log;
    const leader = harness.leader;
    harness.configure({ "local.retention.bytes": "-1" });
    harness.reassign("t", [leader, 3]);
    harness.untilIsr("t", [leader, 3].sort());
    const copy = harness.logAt(3, "t");
    expect([copy.logStartOffset, copy.localStartOffset] as number[]).toEqual([
      0,
      skips ? activeBaseOffset : localStartOffset,
    ]);
    expect(copy.epochs.entries).toEqual(epochs.entries);
    harness.restart(3);
    harness.untilIsr("t", [leader, 3].sort());
    harness.node(leader).kill();
    harness.until(() => harness.partition("t").leader === 3);
    expect(harness.read(0, { committed: true })).toEqual(harness.written);
    harness.configure({ "local.retention.bytes": "500" });
    harness.write(20);
    harness.untilOffloaded();
    expect(harness.read(0, { committed: true })).toEqual(harness.written);
  },
);

test("after an unclean election only the new leader's records are served, and the others' objects go in time", () => {
  const harness = new TierHarness(
    9,
    [1, 2],
    { "unclean.leader.election.enable": "true" },
    { "rlmm.config.remote.log.metadata.topic.min.isr": "1" },
  );
  harness.write(22);
  harness.untilOffloaded([1, 2]);
  harness.node(2).kill();
  harness.untilIsr("t", [1]);
  harness.write(30, "lost");
  harness.untilOffloaded();
  harness.node(1).kill();
  harness.world.wait(harness.node(2).start());
  harness.until(() => harness.partition("t").leader === 2);
  harness.written.length = 22;
  harness.write(50, "instead");
  harness.untilOffloaded();
  expect(harness.read()).toEqual(harness.written);
  harness.world.wait(harness.node(1).start());
  harness.untilIsr("t", [1, 2]);
  expect(harness.read(0, { at: 1 })).toEqual(harness.written);
  harness.configure({ "retention.ms": "1" });
  harness.until(() => harness.log.logStartOffset === 72);
  harness.untilBucketEmpty();
});

test("a log that has lost its epoch file gets its past back from the catalog", () => {
  const harness = offloaded(10, [1]);
  harness.restart(1);
  harness.write(40);
  harness.untilOffloaded();
  const { entries } = harness.log.epochs;
  harness.world.wait(harness.node(1).stop());
  for (const name of harness
    .node(1)
    .disk.list("/data/t-0")
    .filter((each) => /epoch|index/.test(each)))
    harness.node(1).disk.remove(`/data/t-0/${name}`);
  harness.world.wait(harness.node(1).start());
  expect(harness.read()).toEqual(harness.written);
  expect(entries).toHaveLength(2);
  expect(harness.log.epochs.entries).toEqual(entries);
});

test("a new cluster recovers a topic from the store, and aborts the transaction whose end was not uploaded", () => {
  const lost = new TierHarness(11, [1, 2]);
  lost.write(20);
  const transaction = lost.transaction("spanning");
  transaction.write("t", "undecided");
  lost.write(20);
  transaction.end(true);
  lost.untilOffloaded();
  const harness = new TierHarness(12, [1]);
  harness.deleteTopic("t");
  for (const [key, bytes] of lost.bucket.objects) harness.bucket.objects.set(key, bytes);
  const { clock } = harness.node(1).store!;
  const [topic] = harness.world.wait(
    storedTopics(new StoreNotes(new DirectTransfers(harness.bucket.clientOf("tool", clock), clock), "")),
  );
  harness.world.wait(
    harness.cluster.controller.change((context) => planCreateTopics(context, [recoveryRequest(topic!, 3)])),
  );
  harness.written.push(...lost.written.slice(0, lost.log.tiering.copiedUpTo - 1));
  harness.write(1, "new");
  harness.untilIsr("t", [1, 2, 3]);
  harness.node(harness.leader).kill();
  harness.write(1, "new");
  expect(harness.read(0, { committed: true })).toEqual(harness.written);
});

test("a leader with a stale high watermark checkpoint does not make a diverging follower drop its log", () => {
  const properties = { "replica.high.watermark.checkpoint.interval.ms": "3600000" };
  const harness = offloaded(1, [1, 2], { "min.insync.replicas": "2" }, properties);
  for (const id of [2, 1]) harness.node(id).kill();
  harness.world.wait(harness.node(1).start());
  const { localStartOffset } = harness.log;
  const { leaderEpoch: currentLeaderEpoch } = harness.partition("t");
  const partitions = [
    { partition: 0, currentLeaderEpoch, fetchOffset: 61, lastFetchedEpoch: 0, partitionMaxBytes: 700 },
  ];
  const request = {
    replicaId: 2,
    maxWaitMs: 0,
    minBytes: 0,
    topics: [{ topic: "t", partitions }],
    forgottenTopicsData: [],
  };
  const { responses } = harness.call(1, { request: fetchRequest, response: fetchResponse }, request, 12);
  expect(responses[0]!.partitions).toMatchObject([
    { errorCode: 0, divergingEpoch: { endOffset: 60 }, highWatermark: localStartOffset },
  ]);
});
