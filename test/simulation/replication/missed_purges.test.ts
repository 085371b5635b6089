/** A replica that was away while compaction purged a tombstone or a transaction marker is copied again. */
import { expect, test } from "bun:test";
import { watchProbes } from "../../../engine/core/base/probes.ts";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import { Impairment } from "../../../engine/core/model/impairment.ts";
import { fetchRequest, fetchResponse } from "../../../engine/core/wire/api/01_fetch.ts";
import { PURGED_FILE } from "../../../engine/storage/log/checkpoint_file.ts";
import { CopyingFollowers, STALLED_MS_MAX } from "../../../engine/storage/partition/copying_followers.ts";
import type { MonotonicMs, Offset } from "../../../engine/core/model/offsets.ts";
import { readSeen } from "../../support/clean_harness.ts";
import { DATA_DIR } from "../../support/log_harness.ts";
import { ClusterHarness } from "../cluster_harness.ts";
import { removeOldestSegments } from "../file_damage.ts";
import { STATE_TOPIC, TransactionSteps } from "../transaction_steps.ts";

const COMPACTED = {
  "cleanup.policy": "compact",
  "internal.segment.bytes": "100",
  "min.cleanable.dirty.ratio": "0.01",
  "delete.retention.ms": "500",
};

class PurgeHarness extends ClusterHarness {
  startsOver = 0;
  readonly #probes = watchProbes((name) => (this.startsOver += Number(name === "follower has missed a purge")));

  constructor(brokers: number, configs = {}, properties = {}) {
    super(1, brokers, { "log.cleaner.backoff.ms": "200", ...properties });
    this.createTopic("t", [[1, 2, 3]], { ...COMPACTED, ...configs });
  }

  [Symbol.dispose](): void {
    this.#probes[Symbol.dispose]();
  }

  write(key: string, value: string | null = "v"): void {
    const record = { key: Buffer.from(key), value: value === null ? null : Buffer.from(value) };
    expect(this.produce("t", record).errorCode).toBe(0);
  }

  /** Gives the cleaner work for longer than delete.retention.ms. */
  churn(): void {
    for (let round = 0; round < 8; round++) {
      this.write("filler");
      this.world.time.advance(300);
    }
  }

  /** What a read_committed consumer of this replica ends with. A tombstone that is left counts as `-KEY`. */
  keysAt(id: number): string[] {
    const values = new Map(readSeen(this.logAt(id, "t"), "committed").map(({ key, value }) => [key!, value]));
    values.delete("filler");
    return Array.from(values, ([key, value]) => (value === null ? `-${key}` : key));
  }

  /** Broker 3 has the key "deleted", and is down while the others purge its tombstone. */
  missTombstone(): void {
    for (const key of ["deleted", "kept"]) this.write(key);
    this.world.wait(this.node(3).stop());
    this.write("deleted", null);
    this.churn();
  }

  bringBack(): void {
    this.world.wait(this.node(3).start());
    this.elect("t", 3);
  }
}

test("a replica that is down keeps no tombstone on the others, and does not bring its key back", () => {
  using harness = new PurgeHarness(3);
  harness.missTombstone();
  expect([1, 2].map((id) => harness.keysAt(id))).toEqual([["kept"], ["kept"]]);
  harness.bringBack();
  expect([harness.keysAt(3), harness.startsOver]).toEqual([["kept"], 1]);
  expect(harness.foldersAt(3, "t")).toEqual(["t-0"]);
});

test("an aborted record does not join its producer's next transaction", () => {
  using harness = new PurgeHarness(3);
  harness.createTopic(STATE_TOPIC, [[1]], { "cleanup.policy": "compact" });
  const producer = new TransactionSteps(harness, "x");
  producer.write("t", { key: Buffer.from("aborted"), value: Buffer.from("v") });
  harness.until(() => harness.logAt(3, "t").logEndOffset === 1);
  harness.world.wait(harness.node(3).stop());
  producer.end(false);
  harness.churn();
  producer.write("t", { key: Buffer.from("committed"), value: Buffer.from("v") });
  producer.end(true);
  harness.bringBack();
  harness.write("later");
  expect(harness.keysAt(3)).toEqual(["committed", "later"]);
});

test.each(["was killed", "has no note of its purges"])("a leader that %s still knows what it has purged", (what) => {
  using harness = new PurgeHarness(3);
  harness.missTombstone();
  harness.node(1).kill();
  if (what !== "was killed") expect(harness.node(1).disk.remove(`${DATA_DIR}/${PURGED_FILE}`)).toBe(true);
  harness.world.wait(harness.node(1).start());
  harness.elect("t", 1);
  harness.bringBack();
  expect(harness.keysAt(3)).toEqual(["kept"]);
});

test("a leader that has only copied the compacted log knows it too", () => {
  using harness = new PurgeHarness(4);
  harness.missTombstone();
  harness.reassign("t", [4, 3]);
  harness.until(() => harness.partition("t").isr.includes(4));
  harness.restart(4);
  harness.elect("t", 4);
  harness.bringBack();
  expect(harness.keysAt(3)).toEqual(["kept"]);
});

test("a replica that has missed only ordinary compaction goes on where it was", () => {
  using harness = new PurgeHarness(3, { "delete.retention.ms": "3600000" });
  harness.missTombstone();
  harness.bringBack();
  expect([harness.keysAt(3), harness.startsOver]).toEqual([["-deleted", "kept"], 0]);
});

test("a slow copy finishes while tombstones keep expiring, and the purges then go on", () => {
  const throttled = { "follower.replication.throttled.replicas": "*" };
  const slow = { "follower.replication.throttled.rate": "150", "replica.fetch.max.bytes": "100" };
  using harness = new PurgeHarness(3, throttled, slow);
  for (let index = 0; index < 30; index++) harness.write(`old ${index}`);
  harness.missTombstone();
  harness.world.wait(harness.node(3).start());
  let rounds = 0;
  for (; !harness.partition("t").isr.includes(3); rounds++) {
    expect(rounds).toBeLessThan(100);
    harness.write(`old ${rounds}`, null);
    harness.world.time.advance(2_000);
  }
  expect([rounds > 3, harness.startsOver]).toEqual([true, 1]);
  harness.churn();
  for (const id of [1, 3]) expect(harness.keysAt(id).filter((key) => key.startsWith("-"))).toEqual([]);
  expect(harness.keysAt(3)).toEqual(harness.keysAt(1));
});

test("a follower of Apache Kafka is told to truncate to the log start", () => {
  using harness = new PurgeHarness(3);
  harness.missTombstone();
  const partitions = [{ partition: 0, fetchOffset: 2, lastFetchedEpoch: 0, partitionMaxBytes: 1_000 }];
  const request = { replicaId: 3, maxWaitMs: 0, minBytes: 0, topics: [{ topic: "t", partitions }] };
  const call = { request: fetchRequest, response: fetchResponse };
  const response = harness.call(1, call, { ...request, forgottenTopicsData: [] }, 12).responses[0]!.partitions[0]!;
  expect(response).toMatchObject({ errorCode: ErrorCode.NONE, divergingEpoch: { epoch: 0, endOffset: 0 } });
});

test("a short leader on a full disk does not empty the follower that has its missing records", () => {
  using harness = new PurgeHarness(3, { "min.insync.replicas": "1" });
  harness.missTombstone();
  for (const id of [2, 1]) harness.world.wait(harness.node(id).stop());
  removeOldestSegments(harness.node(1).disk, "t-0", 1);
  harness.node(1).limitDisk(1 << 20);
  harness.world.wait(harness.node(1).start());
  harness.until(() => harness.isLed("t") && harness.logAt(1, "t").impairment === Impairment.DISK_FULL);
  harness.world.wait(harness.node(3).start());
  harness.world.time.advance(10_000);
  expect([harness.keysAt(3), harness.startsOver]).toEqual([["deleted", "kept"], 0]);
});

test("a follower that fetches without progress holds purges back for a limited time", () => {
  const followers = new CopyingFollowers();
  const purges = { purgedBelow: 0 as Offset, purgeCount: 0 };
  const position = { brokerId: 3, brokerEpoch: 1, offset: 5 as Offset, isEmpty: false };
  const limits = [0, STALLED_MS_MAX, STALLED_MS_MAX + 1].map((nowMs) => {
    followers.admit(position, purges, nowMs as MonotonicMs);
    return followers.purgeLimit(purges, nowMs as MonotonicMs);
  });
  expect(limits).toEqual([5, 5, Infinity]);
});
