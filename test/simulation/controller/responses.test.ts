/** Tests the content and timing of the active controller's responses, on a simulated quorum of three. */
import { expect, test } from "bun:test";
import { ZERO_UUID } from "../../../engine/core/base/uuid.ts";
import { Controller } from "../../../engine/cluster/controller/controller.ts";
import { SILENT_LOGGER } from "../../../engine/io/logger.ts";
import { featureLevelRecord } from "../../../engine/cluster/metadata/image_records.ts";
import { KNOWN_FEATURES } from "../../../engine/cluster/metadata/known_features.ts";
import { outcomesOf } from "../../../engine/cluster/metadata/metadata_writer.ts";
import { planDeleteTopics } from "../../../engine/cluster/metadata/plans/plan_topic_deletion.ts";
import { planCreateTopics } from "../../../engine/cluster/metadata/plans/plan_topics.ts";
import { BrokerConfig } from "../../../engine/core/config/broker_config.ts";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import type { Offset } from "../../../engine/core/model/offsets.ts";
import { CLUSTER_ID, Quorum } from "../quorum/voters.ts";
import { directoryOf } from "../../support/clusters.ts";
import { ManualClock } from "../../support/manual_clock.ts";

const NEVER = 1e9;

/** Starts an active controller with two unfenced brokers. */
function active(idleMs = 0) {
  const quorum = new Quorum().start();
  const { world } = quorum;
  const leader = quorum.leader();
  const clock = new ManualClock();
  const metadata = leader.led!;
  world.wait(metadata.append([featureLevelRecord("metadata.version", 30)]));
  const controller = new Controller({
    metadata,
    clock,
    clusterId: CLUSTER_ID,
    configOf: () => BrokerConfig.defaults(),
    random: world.random("controller"),
    logger: SILENT_LOGGER,
    settings: { sessionMs: NEVER, balanceMs: null, uncleanMs: NEVER, idleMs },
  });
  controller.start();
  const beat = (brokerId: number, more = {}) =>
    world.wait(
      controller.heartbeat({
        brokerId,
        brokerEpoch: metadata.latest.brokers.get(brokerId)!.epoch,
        metadataOffset: NEVER as Offset,
        wantsFence: false,
        wantsShutdown: false,
        ...more,
      }),
    );
  for (const brokerId of [1, 2]) {
    world.wait(
      controller.registerBroker({
        brokerId,
        clusterId: CLUSTER_ID,
        incarnationId: directoryOf(brokerId),
        endpoints: [],
        features: KNOWN_FEATURES,
        rack: null,
        logDirs: [directoryOf(brokerId)],
        previousEpoch: -1,
      }),
    );
    beat(brokerId);
  }
  const create = (name: string) =>
    controller
      .change((context) =>
        planCreateTopics(context, [{ name, numPartitions: 2, replicationFactor: 2, assignments: [], configs: [] }]),
      )
      .then(
        ({ results }) => results[0]!.errorCode,
        (error: { errorCode: ErrorCode }) => error.errorCode,
      );
  return { beat, clock, controller, create, leader, metadata, quorum, world };
}

test("a topic that never reaches a majority is not said to exist", () => {
  const { create, leader, quorum, world } = active();
  expect(world.wait(Promise.all([create("a"), create("a")]))).toEqual([ErrorCode.NONE, ErrorCode.TOPIC_ALREADY_EXISTS]);
  for (const node of quorum.nodes) if (node !== leader) node.powerOff();
  expect(world.wait(Promise.all([create("b"), create("b")]))).toEqual([
    ErrorCode.NOT_CONTROLLER,
    ErrorCode.NOT_CONTROLLER,
  ]);
});

test("a controller that is cut off does not say that a topic is missing, which its successor may have created", () => {
  const { controller, leader, quorum, world } = active();
  const remove = () => {
    const written = controller.request((context) => planDeleteTopics(context, [{ name: "new", topicId: ZERO_UUID }]));
    return outcomesOf(world.wait(written))[0]!.errorCode;
  };
  expect(remove()).toBe(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION);
  for (const node of quorum.nodes) if (node !== leader) node.powerOff();
  expect(remove()).toBe(ErrorCode.NOT_CONTROLLER);
});

test("a broker that takes no ack leases keeps leading until its session expires", () => {
  const { clock, controller, create, metadata, world } = active();
  world.wait(create("t"));
  const isrs = () => metadata.latest.topic("t")!.partitions.map(({ isr, leader }) => [leader, isr.length]);
  expect(world.wait(controller.declareDead(2, controller.registrationOf(2)!.epoch, clock.monotonicMs()))).toBe(false);
  expect(isrs().toSorted(([one], [other]) => one! - other!)).toEqual([
    [1, 1],
    [2, 2],
  ]);
});

test("a broker gets no replicas while it stops, but afterwards", () => {
  const { beat, create, world } = active();
  world.wait(create("led"));
  expect(beat(2, { wantsShutdown: true }).shouldShutDown).toBe(false);
  expect(world.wait(create("a"))).toBe(ErrorCode.INVALID_REPLICATION_FACTOR);
  expect(beat(2, { wantsShutdown: true }).shouldShutDown).toBe(true);
  expect(world.wait(create("a"))).toBe(ErrorCode.NONE);
});

test("a broker gets no replicas while all its directories are cordoned", () => {
  const { beat, create, world } = active();
  beat(2, { cordonedDirectories: [directoryOf(2)] });
  expect(world.wait(create("a"))).toBe(ErrorCode.INVALID_REPLICATION_FACTOR);
  beat(2, { cordonedDirectories: [] });
  expect(world.wait(create("a"))).toBe(ErrorCode.NONE);
});

test.each([
  [0, 0],
  [500, 2],
])("with metadata.max.idle.interval.ms=%d a second has %d empty records", (idleMs, count) => {
  const { clock, metadata, world } = active(idleMs);
  const before = metadata.latest.position.offset;
  void clock.advance(1_000);
  expect(world.wait(metadata.drained()).position.offset - before).toBe(count);
});
