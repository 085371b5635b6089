/** Changes that take several batches: what goes on between them, and a failover after each. */
import { expect, test } from "bun:test";
import { Controller } from "../../../../engine/cluster/controller/controller.ts";
import type { MetadataImage } from "../../../../engine/cluster/metadata/image.ts";
import { KNOWN_FEATURES } from "../../../../engine/cluster/metadata/known_features.ts";
import { planIncrementalAlterConfigs } from "../../../../engine/cluster/metadata/plans/plan_configs.ts";
import { METADATA_SLICES } from "../../../../engine/cluster/metadata/slices.ts";
import { BrokerConfig } from "../../../../engine/core/config/broker_config.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import type { Offset } from "../../../../engine/core/model/offsets.ts";
import { SILENT_LOGGER } from "../../../../engine/io/logger.ts";
import { SystemRandom } from "../../../../engine/io/random.ts";
import { TOPIC_ID, broker, clusterImage, directoryOf, partition } from "../../../support/clusters.ts";
import { numberedId } from "../../../support/images.ts";
import { ManualClock } from "../../../support/manual_clock.ts";
import { MemoryMetadata, takeTurns } from "../../../support/memory_metadata.ts";

const SESSION_MS = 8_000;
const SPARE = numberedId(900);
/** Broker 1 leads all five, and is the only replica of the last two. */
const START = clusterImage({
  brokers: [broker(1, { logDirs: [directoryOf(1), SPARE] }), broker(2), broker(3)],
  partitions: [[1, 2, 3], [1, 2, 3], [1, 3, 2], [1], [1]].map((replicas) => partition(replicas)),
});

function active(image: MetadataImage, batchesMax = Infinity) {
  const clock = new ManualClock();
  const metadata = new MemoryMetadata(image);
  metadata.batchesMax = batchesMax;
  const controller = new Controller({
    metadata,
    clock,
    clusterId: "c",
    configOf: () => BrokerConfig.defaults(),
    random: new SystemRandom(),
    logger: SILENT_LOGGER,
    settings: { sessionMs: SESSION_MS, balanceMs: null, uncleanMs: 1e9 },
    slices: { ...METADATA_SLICES, batchRecords: 1 },
  });
  controller.start();
  const turns = (count = 12) => takeTurns(clock, count);
  const beat = (brokerId: number, more = {}) => {
    const { epoch: brokerEpoch } = metadata.latest.brokers.get(brokerId)!;
    const heartbeat = { brokerId, brokerEpoch, metadataOffset: 1e9 as Offset, wantsFence: false, wantsShutdown: false };
    return controller.heartbeat({ ...heartbeat, ...more }).catch(() => null);
  };
  const live = async (ids: number[], seconds: number) => {
    for (let second = 0; second < seconds; second++) {
      for (const id of ids) void beat(id);
      clock.advance(1_000);
      await turns();
    }
  };
  const leaders = () => metadata.latest.topicById(TOPIC_ID)!.partitions.map(({ leader }) => leader);
  return { beat, clock, controller, leaders, live, metadata, turns };
}

const CUTS = [0, 1, 2, 3, 4, 5];

test.each(CUTS)("a fencing that is cut after %d batches is completed if the broker is dead", async (cut) => {
  const first = active(START, cut);
  await first.live([2, 3], 10);
  expect([first.metadata.batches.length, first.metadata.latest.brokers.get(1)!.fenced]).toEqual([cut, false]);
  const second = active(first.metadata.latest);
  await second.live([2, 3], 10);
  expect(second.leaders()).toEqual([2, 2, 3, -1, -1]);
  expect(second.metadata.latest.brokers.get(1)!.fenced).toBe(true);
});

test.each(CUTS)(
  "a fencing that is cut after %d batches leaves no partition offline if the broker lives",
  async (cut) => {
    const first = active(START, cut);
    await first.live([2, 3], 10);
    const second = active(first.metadata.latest);
    await second.live([1, 2, 3], 2);
    expect(second.leaders()).not.toContain(-1);
  },
);

test.each([0, 1, 2])("an unfencing that is cut after %d batches is completed", async (cut) => {
  const before = active(START);
  await before.live([2, 3], 10);
  const first = active(before.metadata.latest, cut);
  await first.live([1, 2, 3], 1);
  expect(first.leaders()).toContain(-1);
  const second = active(first.metadata.latest);
  await second.live([1, 2, 3], 2);
  expect(second.leaders()).toEqual([2, 2, 3, 1, 1]);
});

test.each(CUTS)("the loss of a directory that is cut after %d batches is completed", async (cut) => {
  const first = active(START, cut);
  void first.beat(1, { failedDirectories: [directoryOf(1)] });
  await first.turns();
  const second = active(first.metadata.latest);
  void second.beat(1, { failedDirectories: [directoryOf(1)] });
  await second.turns();
  expect(second.leaders()).toEqual([2, 2, 3, -1, -1]);
  expect(second.metadata.latest.brokers.get(1)!.logDirs).toEqual([SPARE]);
});

test.each(CUTS)("a broker that has lost records is registered only once it is in no set, cut after %d", async (cut) => {
  const { endpoints, logDirs } = START.brokers.get(1)!;
  const fields = { clusterId: "c", incarnationId: numberedId(1), features: KNOWN_FEATURES, rack: null };
  const register = async ({ clock, controller, turns }: ReturnType<typeof active>) => {
    controller.endSession(1, 101, clock.monotonicMs());
    const epoch = controller.registerBroker({ ...fields, brokerId: 1, endpoints, logDirs, previousEpoch: -1 });
    return (await Promise.all([epoch.catch(() => null), turns()]))[0];
  };
  const first = active(START, cut);
  expect([await register(first), first.metadata.latest.brokers.get(1)!.epoch]).toEqual([null, 101]);
  const second = active(first.metadata.latest);
  expect(await register(second)).toBe(second.metadata.latest.position.offset);
  const { partitions } = second.metadata.latest.topicById(TOPIC_ID)!;
  expect(partitions.flatMap(({ eligibleLeaderReplicas, isr }) => [...isr, ...eligibleLeaderReplicas])).not.toContain(1);
});

test("brokers whose sessions expire together are fenced together, so none of them is elected", async () => {
  const { leaders, live, metadata } = active(START);
  await live([3], 10);
  expect(leaders()).toEqual([3, 3, 3, -1, -1]);
  expect(metadata.batches.flat().filter(({ kind }) => kind === "partitionChange")).toHaveLength(5);
});

test("during a fencing, heartbeats are answered, and nobody adds the broker to an ISR again", async () => {
  const { beat, controller, metadata, turns } = active(START);
  void beat(1, { wantsFence: true });
  expect(await beat(2)).toMatchObject({ isFenced: false });
  expect(metadata.batches).toHaveLength(1);
  const { leaderEpoch, partitionEpoch } = metadata.latest.topicById(TOPIC_ID)!.partitions[0]!;
  const newIsr = [1, 2, 3].map((brokerId) => ({ brokerId, brokerEpoch: -1 }));
  const proposal = {
    topicId: TOPIC_ID,
    partitionIndex: 0,
    leaderEpoch,
    partitionEpoch,
    newIsr,
    leaderRecoveryState: 0,
  };
  const [[response]] = await Promise.all([controller.alterPartitions(2, 102, [proposal]), turns()]);
  expect(response!.errorCode).toBe(ErrorCode.INELIGIBLE_REPLICA);
});

test("a broker that returns during its fencing ends in service", async () => {
  const { beat, leaders, metadata, turns } = active(START);
  void beat(1, { wantsFence: true });
  const [response] = await Promise.all([beat(1), turns(20)]);
  expect([response!.isFenced, metadata.latest.brokers.get(1)!.fenced]).toEqual([false, false]);
  expect(leaders()).toEqual([2, 2, 3, 1, 1]);
});

test("a session does not expire while the controller holds the broker's heartbeat", async () => {
  const { beat, live, metadata, turns } = active(START);
  await live([2, 3], 10);
  const commits = (metadata.uncommitted = []) as PromiseWithResolvers<void>[];
  const response = beat(1);
  await live([2, 3], 20);
  metadata.uncommitted = null;
  for (const commit of commits) commit.resolve();
  await turns();
  expect((await response)!.isFenced).toBe(false);
  await live([2, 3], 9);
  expect(metadata.latest.brokers.get(1)!.fenced).toBe(true);
});

test.each([0, 1, 2, 3])(
  "a change of min.insync.replicas follows the ELRs that it clears, cut after %d",
  async (cut) => {
    const led = partition([1, 2, 3], { isr: [1], eligibleLeaderReplicas: [2] });
    const offline = partition([1, 2, 3], { leader: -1, isr: [], eligibleLeaderReplicas: [2] });
    const brokers = [broker(1), broker(2, { fenced: true }), broker(3, { fenced: true })];
    const { controller, metadata, turns } = active(clusterImage({ brokers, partitions: [led, offline, led] }), cut);
    const configs = [{ name: "min.insync.replicas", configOperation: 0, value: "1" }];
    const written = controller.request((context) =>
      planIncrementalAlterConfigs(context, [{ resourceType: 4, resourceName: "", configs }]),
    );
    await turns();
    const { latest } = metadata;
    const counts = latest.topic("t")!.partitions.map(({ eligibleLeaderReplicas }) => eligibleLeaderReplicas.length);
    expect(counts).toEqual([cut > 0 ? 0 : 1, 1, cut > 1 ? 0 : 1]);
    const isDone = cut === 3;
    expect([latest.configs(4, "").has("min.insync.replicas"), (await written).committedResults]).toEqual([
      isDone,
      +isDone,
    ]);
  },
);

test("a broker that validates a change of min.insync.replicas visits no partition", () => {
  const led = partition([1, 2, 3], { isr: [1], eligibleLeaderReplicas: [2] });
  const image = clusterImage({ brokers: [broker(1), broker(2), broker(3)], partitions: [led, led] });
  const config = BrokerConfig.defaults();
  const context = { image, config, newId: () => SPARE, below: () => 0, validatesOnly: true };
  const configs = [{ name: "min.insync.replicas", configOperation: 0, value: "1" }];
  const steps = [...planIncrementalAlterConfigs(context, [{ resourceType: 4, resourceName: "", configs }])];
  expect(steps).toMatchObject([{ records: [], results: [{ errorCode: ErrorCode.NONE }] }]);
});

test("a stopping broker's partitions move with pauses, and it may stop when the others have seen the last", async () => {
  const { beat, clock, leaders, metadata, turns } = active(START);
  await Promise.all([beat(1, { wantsShutdown: true }), turns()]);
  expect(leaders()).toEqual([2, 1, 1, 1, 1]);
  for (let pauses = 0; pauses < 4; pauses++) {
    clock.advance(1);
    await turns();
  }
  expect(leaders()).toEqual([2, 2, 3, -1, -1]);
  const mayStop = async (metadataOffset: number) => {
    await Promise.all([2, 3].map((id) => beat(id, { metadataOffset })));
    return (await Promise.all([beat(1, { wantsShutdown: true }), turns()]))[0]!.shouldShutDown;
  };
  const { offset } = metadata.latest.position;
  expect([await mayStop(offset - 1), await mayStop(offset)]).toEqual([false, true]);
});
