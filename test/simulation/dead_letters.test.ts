/** Dead-letter queues of share groups (KIP-1191), where the queue's leader is another broker than the source's. */
import { describe, expect, test } from "bun:test";
import { planIncrementalAlterConfigs } from "../../engine/cluster/metadata/plans/plan_configs.ts";
import { isHeld } from "../../engine/cluster/metadata/ack_leases.ts";
import { planUpdateFeatures } from "../../engine/cluster/metadata/plans/plan_features.ts";
import { batchesIn, recordsOfBatch } from "../../engine/core/model/batch_run.ts";
import { ErrorCode } from "../../engine/core/model/error_code.ts";
import type { Offset } from "../../engine/core/model/offsets.ts";
import { OriginalRecords } from "../../engine/server/coordinators/share/original_records.ts";
import { Chance } from "../support/chance.ts";
import { codecs, readBytes } from "../support/log_harness.ts";
import { ACCEPT, REJECT, RELEASE, ShareMemberClient } from "../support/share/wire_shares.ts";
import type { Said } from "../support/share/wire_shares.ts";
import { ClusterHarness } from "./cluster_harness.ts";
import { SHARE_PROPERTIES, joinShareGroup, shareOffsetsOf } from "./share_harness.ts";

const GROUP = 32;
const BROKER = 4;
const TOPIC = 2;
const ENABLED = { "errors.deadletterqueue.group.enable": "true" };
const NAME = "errors.deadletterqueue.topic.name";
const COPY = { "errors.deadletterqueue.copy.record.enable": "true" };
const REJECTED = "Offset rejected by client.";
const EXHAUSTED = "Offset delivery count exceeded the threshold.";
const text = (bytes: Uint8Array | null) => bytes && Buffer.from(bytes).toString();

/** The group "g" reads the topic "t" from its start. */
class Stage {
  readonly harness: ClusterHarness;
  member!: ShareMemberClient;

  constructor(configs: Record<string, string> = {}, { replicas = [1], seed = 71 } = {}) {
    this.harness = new ClusterHarness(seed, 3, SHARE_PROPERTIES);
    this.harness.createTopic("t", [replicas]);
    this.setShareVersion(2);
    const own = { [NAME]: "dlq.t", "share.auto.offset.reset": "earliest", "share.delivery.count.limit": "2" };
    expect(this.configure(GROUP, "g", { ...own, ...configs }).errorCode).toBe(0);
    joinShareGroup(this.harness, "g");
    this.connect();
  }

  connect(): void {
    const { harness } = this;
    harness.until(() => harness.isLed("t"));
    this.member = new ShareMemberClient(harness.world.connect(`n${harness.partition("t").leader}`), "g", "m");
  }

  setShareVersion(level: number): void {
    const update = { feature: "share.version", maxVersionLevel: level, upgradeType: level === 2 ? 1 : 2 };
    const { cluster, world } = this.harness;
    const { results } = world.wait(cluster.controller.change((context) => planUpdateFeatures(context, [update])));
    expect(results[0]!.errorMessage).toBeNull();
  }

  configure(resourceType: number, resourceName: string, values: Record<string, string>) {
    const configs = Object.entries(values).map(([name, value]) => ({ name, value, configOperation: 0 }));
    const resources = [{ resourceType, resourceName, configs }];
    const { cluster, world } = this.harness;
    const changed = cluster.controller.change((context) => planIncrementalAlterConfigs(context, resources));
    const [result] = world.wait(changed).results;
    world.time.advance(1_000);
    return result!;
  }

  fetch(): number[] {
    const { harness, member } = this;
    const asked = member.fetch(this.#topicId, member.sessionEpoch === 0 ? { 0: [] } : {}, { maxWaitMs: 500 });
    const [got] = harness.world.wait(asked);
    expect(got?.errorCode ?? 0).toBe(0);
    return got?.offsets ?? [];
  }

  acknowledge(said: Said[], fields = {}) {
    return this.harness.world.wait(this.member.acknowledge(this.#topicId, { 0: said }, fields));
  }

  /** Produces the records, and rejects them all. */
  reject(values: string[], fields = {}): void {
    const { baseOffset, errorCode } = this.harness.produce("t", values);
    expect(errorCode).toBe(0);
    expect(this.fetch()).toHaveLength(values.length);
    expect(this.acknowledge([[baseOffset, baseOffset + values.length - 1, REJECT]], fields)).toEqual([0]);
  }

  letters(): Record<string, string | null>[] {
    const { harness } = this;
    if (harness.cluster.image.topic("dlq.t") === undefined || !harness.isLed("dlq.t")) return [];
    const log = harness.logAt(harness.partition("dlq.t").leader, "dlq.t");
    const bytes = readBytes(log, 0, log.stableOffset);
    const spans = [...batchesIn(bytes, 0, bytes.length)];
    const records = spans.flatMap((span) => [...recordsOfBatch(bytes, span, log.logStartOffset, codecs)]);
    return records.map(({ headers, key, value }) => ({
      key: text(key),
      value: text(value),
      ...Object.fromEntries(headers.map((one) => [one.key.replace("__dlq.errors.", ""), text(one.value)])),
    }));
  }

  untilStartAt(offset: number): void {
    for (let looks = 0; this.startOffset !== offset && looks < 120; looks++) this.harness.world.time.advance(500);
    expect(this.startOffset).toBe(offset);
  }

  get startOffset(): number {
    return shareOffsetsOf(this.harness, "g")[0]?.startOffset ?? -1;
  }

  get counts() {
    return this.harness.node(this.harness.partition("t").leader).broker!.shares.partitions.deadLetterCounts;
  }

  get #topicId() {
    return this.harness.cluster.image.topic("t")!.id;
  }
}

describe.each([1, 2])("a queue on broker %d", (leader) => {
  test("gets rejected and exhausted records, and no others", () => {
    const stage = new Stage();
    stage.harness.createTopic("dlq.t", [[leader]], ENABLED);
    stage.harness.produce("t", ["a", "b", "c", "d", "e"]);
    expect(stage.fetch()).toEqual([0, 1, 2, 3, 4]);
    expect(stage.acknowledge([[0, 4, ACCEPT, REJECT, RELEASE, 0, RELEASE]])).toEqual([0]);
    expect(stage.fetch()).toEqual([2, 4]);
    expect(stage.acknowledge([[2, 2, RELEASE]])).toEqual([0]); // the lock of the other expires
    stage.untilStartAt(5);
    const about = { key: null, value: null, topic: "t", partition: "0", group: "g" };
    expect(stage.letters()).toEqual([
      { ...about, offset: "1", "delivery.count": "1", message: REJECTED },
      { ...about, offset: "2", "delivery.count": "2", message: EXHAUSTED },
      { ...about, offset: "4", "delivery.count": "2", message: EXHAUSTED },
    ]);
    expect(stage.counts).toEqual({ written: 3, dropped: 0, retries: 0 });
  });

  test("gets copies in batches that it accepts, and only the headers of a record that is too large", () => {
    const stage = new Stage(COPY);
    stage.harness.createTopic("dlq.t", [[leader]], { ...ENABLED, "max.message.bytes": "1000" });
    const values = [300, 300, 2_000, 300, 300].map((length, at) => `${at}`.repeat(length));
    stage.reject(values);
    stage.untilStartAt(5);
    expect(stage.letters().map(({ value }) => value)).toEqual(values.with(2, null!));
  });
});

test("letters are written after the group's last member has left", () => {
  const stage = new Stage();
  stage.harness.createTopic("dlq.t", [[2]], ENABLED);
  stage.reject(["a", "b"], { shareSessionEpoch: -1 });
  stage.untilStartAt(2);
  expect(stage.letters()).toHaveLength(2);
  stage.harness.until(() => stage.harness.node(1).broker!.shares.partitions.size === 0);
});

test("the topic is created if the cluster allows that", () => {
  const stage = new Stage();
  stage.configure(BROKER, "", { "errors.deadletterqueue.auto.create.topics.enable": "true" });
  stage.reject(["a"]);
  stage.untilStartAt(1);
  expect(stage.letters()).toMatchObject([{ offset: "0" }]);
});

test("a name needs no prefix if the cluster has none", () => {
  const stage = new Stage({ [NAME]: "failures" });
  stage.configure(BROKER, "", { "errors.deadletterqueue.topic.name.prefix": "" });
  stage.harness.createTopic("failures", [[2]], ENABLED);
  stage.reject(["a"]);
  stage.untilStartAt(1);
  expect(stage.counts).toMatchObject({ written: 1, dropped: 0 });
});

test.each([
  ["does not exist", "dlq.t", null],
  ["does not allow dead letters", "dlq.t", {}],
  ["lacks the prefix", "payments", ENABLED],
  ["needs keys", "dlq.t", { ...ENABLED, "cleanup.policy": "compact" }],
])("a topic that %s gets nothing, and the group goes on", (_, name, configs) => {
  const stage = new Stage({ [NAME]: name });
  if (configs !== null) stage.harness.createTopic(name, [[2]], configs);
  stage.reject(["a", "b"]);
  stage.untilStartAt(2);
  expect(stage.harness.valuesAt(2, name) ?? []).toEqual([]);
  expect(stage.counts).toMatchObject({ written: 0, dropped: 2 });
});

test("records wait for a queue that is offline, also through a failover of their own partition", () => {
  const stage = new Stage(COPY, { replicas: [1, 3] });
  const { harness } = stage;
  harness.createTopic("dlq.t", [[2]], ENABLED);
  harness.node(2).kill();
  harness.until(() => harness.partition("dlq.t").leader < 0);
  stage.reject(["a", "b"]);
  harness.world.time.advance(120_000);
  expect([stage.startOffset, stage.counts.retries > 0]).toEqual([0, true]);
  harness.elect("t", 3);
  harness.world.wait(harness.node(2).start());
  stage.connect();
  expect(stage.fetch()).toEqual([]);
  stage.untilStartAt(2);
  expect(stage.letters()).toMatchObject(["a", "b"].map((value) => ({ value, message: REJECTED })));
});

test("a record above the high watermark, as on a new leader, is not taken for a deleted one", () => {
  const { harness } = new Stage(COPY, { replicas: [1, 3] });
  harness.produce("t", "a", 0, 1);
  const partition = harness.node(1).store!.partitions.find("t", 0)!;
  const lease = { brokerId: 1, topicId: partition.topicId };
  harness.until(() => partition.highWatermark === 1 && isHeld(harness.node(1).store!.image, lease));
  const originals = new OriginalRecords(partition, codecs);
  harness.produce("t", "b", 0, 1);
  expect([partition.highWatermark, partition.log.logEndOffset]).toEqual([1, 2] as Offset[]);
  expect(() => harness.world.wait(originals.at(1 as Offset))).toThrow("OFFSET_NOT_AVAILABLE");
  harness.until(() => partition.highWatermark === 2);
  expect(text(harness.world.wait(originals.at(1 as Offset))!.value)).toBe("b");
});

test("a value that has rotted since its delivery is not copied", () => {
  const stage = new Stage(COPY);
  const { harness } = stage;
  harness.createTopic("dlq.t", [[2]], ENABLED);
  for (const value of ["rots", "stays"]) harness.produce("t", value);
  expect(stage.fetch()).toEqual([0, 1]);
  const log = harness.logAt(1, "t");
  const at = Buffer.from(readBytes(log, 0, log.stableOffset)).indexOf("rots");
  harness.node(1).disk.flip(`${log.dir}/00000000000000000000.log`, at, 1);
  expect(stage.acknowledge([[0, 1, REJECT]])).toEqual([0]);
  stage.untilStartAt(2);
  expect(stage.letters()).toMatchObject([
    { offset: "0", value: null },
    { offset: "1", value: "stays" },
  ]);
});

test("a record that is deleted while it waits for the queue gets a letter without its value", () => {
  const stage = new Stage(COPY);
  const { harness } = stage;
  harness.createTopic("dlq.t", [[2]], ENABLED);
  harness.node(2).kill();
  harness.until(() => harness.partition("dlq.t").leader < 0);
  stage.reject(["deleted"]);
  stage.reject(["kept"]);
  harness
    .node(1)
    .store!.partitions.find("t", 0)!
    .log.deleteRecordsBefore(1 as Offset);
  harness.world.wait(harness.node(2).start());
  stage.untilStartAt(2);
  expect(stage.letters()).toMatchObject([
    { offset: "0", value: null },
    { offset: "1", value: "kept" },
  ]);
});

test("a queue that is the group's source gets nothing", () => {
  const stage = new Stage({ [NAME]: "t" });
  stage.configure(BROKER, "", { "errors.deadletterqueue.topic.name.prefix": "" });
  stage.configure(TOPIC, "t", ENABLED);
  stage.reject(["a"]);
  stage.untilStartAt(1);
  expect(stage.harness.valuesAt(1, "t")).toEqual(["a"]);
});

test("a compacted queue gets the letters that have a key", () => {
  const stage = new Stage(COPY);
  stage.harness.createTopic("dlq.t", [[2]], { ...ENABLED, "cleanup.policy": "compact" });
  for (const key of [Buffer.from("a"), null, Buffer.from("c")]) stage.harness.produce("t", { key, value: null });
  expect(stage.fetch()).toEqual([0, 1, 2]);
  stage.acknowledge([[0, 2, REJECT]]);
  stage.untilStartAt(3);
  expect(stage.letters().map(({ key }) => key)).toEqual(["a", "c"]);
});

test("letters that wait are a problem of the broker, and go to another queue", () => {
  const stage = new Stage({ [NAME]: "dlq.off" });
  const { harness } = stage;
  harness.createTopic("dlq.off", [[2]], ENABLED);
  harness.createTopic("dlq.t", [[3]], ENABLED);
  harness.node(2).kill();
  harness.until(() => harness.partition("dlq.off").leader < 0);
  stage.reject(["a", "b"]);
  harness.world.time.advance(60_000);
  const { shares, store } = harness.node(1).broker!;
  const isReported = () => store.problems.list(100).problems.some(({ kind }) => kind === "dead_letters_wait");
  expect([shares.partitions.pendingDeadLetters, isReported()]).toEqual([2, true]);
  stage.configure(GROUP, "g", { [NAME]: "dlq.t" });
  stage.untilStartAt(2);
  expect([stage.letters().length, shares.partitions.pendingDeadLetters, isReported()]).toEqual([2, 0, false]);
});

test("taking the queue away frees the records that wait for it", () => {
  const stage = new Stage();
  stage.harness.createTopic("dlq.t", [[2]], ENABLED);
  stage.harness.node(2).kill();
  stage.harness.until(() => stage.harness.partition("dlq.t").leader < 0);
  stage.reject(["a"]);
  stage.configure(GROUP, "g", { [NAME]: "" });
  stage.untilStartAt(1);
});

test("a queue needs share.version 2 and a name that is not internal", () => {
  const stage = new Stage();
  expect(stage.configure(GROUP, "h", { [NAME]: "__consumer_offsets" }).errorCode).toBe(ErrorCode.INVALID_CONFIG);
  stage.setShareVersion(1);
  expect(stage.configure(GROUP, "h", { [NAME]: "dlq.t" }).errorMessage).toContain("--feature share.version=2");
  stage.harness.createTopic("dlq.t", [[2]], ENABLED);
  stage.reject(["a"]);
  stage.untilStartAt(1);
  expect(stage.letters()).toEqual([]);
});

test.each([1, 2, 3, 4])("a kill soon after a rejection loses no letter, seed %d", (seed) => {
  const stage = new Stage(COPY, { replicas: [1, 2, 3], seed });
  const { harness } = stage;
  const chance = new Chance(seed);
  harness.createTopic("dlq.t", [[2, 3, 1]], { ...ENABLED, "min.insync.replicas": "2" });
  const values = Array.from({ length: 6 }, (_, at) => `v${at}`);
  for (const value of values) {
    stage.reject([value]);
    harness.world.time.advance(chance.below(4));
    const victim = harness.node(1 + chance.below(3));
    victim.kill();
    harness.world.time.advance(15_000);
    harness.world.wait(victim.start());
    for (const topic of ["t", "dlq.t"]) harness.untilIsr(topic, [1, 2, 3]);
    harness.world.time.advance(15_000); // the preferred leaders take over
    stage.connect();
    expect(stage.fetch()).toEqual([]);
  }
  stage.untilStartAt(values.length);
  expect([...new Set(stage.letters().map(({ value }) => value))]).toEqual(values);
});
