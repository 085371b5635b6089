/** A replica cannot lead until the metadata has its directory, so the broker retries reporting it to the controller. */
import { expect, test } from "bun:test";
import type { Uuid } from "../../../../engine/core/base/uuid.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { KafkaError } from "../../../../engine/core/model/errors.ts";
import { DirectoryAssignments } from "../../../../engine/cluster/store/directory_assignments.ts";
import type { ReplicaPlace } from "../../../../engine/cluster/store/directory_assignments.ts";
import { featureLevelRecord, partitionRecord } from "../../../../engine/cluster/metadata/image_records.ts";
import type { PartitionImage } from "../../../../engine/cluster/metadata/image.ts";
import { LOST_DIRECTORY } from "../../../../engine/cluster/controller/directories.ts";
import { ConfigResourceType } from "../../../../engine/cluster/metadata/image.ts";
import { configRecord } from "../../../../engine/cluster/metadata/configs/topic_configs.ts";
import { NODE_ID, bootstrapped, numberedId, replayed } from "../../../support/images.ts";
import { NOW, microtasks } from "../../../support/log_harness.ts";
import { TickingClock } from "../../../support/store_harness.ts";

const TOPIC = numberedId(1) as Uuid;
const OLD = numberedId(2) as Uuid;
const NEW = numberedId(3) as Uuid;

const partition = (replicas: number[], directories: Uuid[]): PartitionImage => ({
  replicas,
  directories,
  isr: replicas,
  removingReplicas: [],
  addingReplicas: [],
  leader: replicas[0]!,
  leaderRecoveryState: 0,
  leaderEpoch: 0 as never,
  partitionEpoch: 0,
  eligibleLeaderReplicas: [],
  lastKnownElr: [],
});

test("the controller hears of replicas that are elsewhere than it thinks, again if need be", async () => {
  const { image: base } = bootstrapped();
  const image = replayed(base, [
    { kind: "topic", version: 0, value: { name: "t", topicId: TOPIC } },
    ...[partition([NODE_ID, 7], [NEW, OLD]), partition([7, NODE_ID], [OLD, OLD]), partition([7], [OLD])].map(
      (state, index) => partitionRecord(TOPIC, index, state, 30),
    ),
  ]);
  const clock = new TickingClock(NOW);
  const told: (readonly ReplicaPlace[])[] = [];
  const assignments = new DirectoryAssignments({
    nodeId: NODE_ID,
    placeOf: () => NEW,
    clock,
    assign(id, replicas) {
      expect(id).toBe(NEW);
      told.push(replicas);
      if (told.length > 1) return Promise.resolve();
      return Promise.reject(new KafkaError(ErrorCode.REQUEST_TIMED_OUT, "nobody there"));
    },
  });
  assignments.begin(image);
  await microtasks();
  clock.advance(1_000);
  await microtasks();
  assignments.recheck(image, []);
  await microtasks();
  const wanted = [{ topicId: TOPIC, partitionIndex: 1 }];
  expect(told).toEqual([wanted, wanted]);
});

test("a broker with several directories tells which replicas lie in each", async () => {
  const { image: base } = bootstrapped();
  const places = [NEW, OLD, NEW, OLD];
  const image = replayed(base, [
    { kind: "topic", version: 0, value: { name: "t", topicId: TOPIC } },
    ...[numberedId(9), numberedId(9), numberedId(9), OLD].map((named, index) =>
      partitionRecord(TOPIC, index, partition([NODE_ID], [named]), 30),
    ),
  ]);
  const told: [Uuid, number[]][] = [];
  const assignments = new DirectoryAssignments({
    nodeId: NODE_ID,
    clock: new TickingClock(NOW),
    placeOf: (_, index) => places[index]!,
    assign(id, replicas) {
      told.push([id, replicas.map(({ partitionIndex }) => partitionIndex)]);
      return Promise.resolve();
    },
  });
  assignments.begin(image);
  await microtasks();
  expect(told).toEqual([
    [NEW, [0, 2]],
    [OLD, [1]],
  ]);
});

test("a replica of a tiered topic is reported as lost, so that no controller elects it", async () => {
  const tiered = (value: string) => configRecord(ConfigResourceType.TOPIC, "t", "remote.storage.enable", value);
  const assigned = (directory: Uuid) =>
    replayed(bootstrapped().image, [
      { kind: "topic", version: 0, value: { name: "t", topicId: TOPIC } },
      partitionRecord(TOPIC, 0, partition([NODE_ID, 7], [directory, OLD]), 30),
    ]);
  const told: Uuid[] = [];
  const assignments = new DirectoryAssignments({
    nodeId: NODE_ID,
    clock: new TickingClock(NOW),
    placeOf: () => NEW,
    assign: (id) => Promise.resolve(void told.push(id)),
  });
  assignments.begin(replayed(assigned(NEW), [tiered("true")]));
  await microtasks();
  assignments.recheck(replayed(assigned(LOST_DIRECTORY), [tiered("false")]), [TOPIC]);
  await microtasks();
  expect(told).toEqual([LOST_DIRECTORY, NEW]);
});

test("nothing is assigned until metadata.version can record directories", async () => {
  const { image: base } = bootstrapped({ "metadata.version": 14 });
  const image = replayed(base, [
    { kind: "topic", version: 0, value: { name: "t", topicId: TOPIC } },
    partitionRecord(TOPIC, 0, partition([NODE_ID], []), 14),
  ]);
  const told: (readonly ReplicaPlace[])[] = [];
  const assign = (_: Uuid, replicas: readonly ReplicaPlace[]) => Promise.resolve(void told.push(replicas));
  const assignments = new DirectoryAssignments({
    nodeId: NODE_ID,
    placeOf: () => NEW,
    clock: new TickingClock(NOW),
    assign,
  });
  assignments.begin(image);
  await microtasks();
  expect(told).toEqual([]);
  assignments.recheck(replayed(image, [featureLevelRecord("metadata.version", 17)]), []);
  await microtasks();
  expect(told).toEqual([[{ topicId: TOPIC, partitionIndex: 0 }]]);
});
