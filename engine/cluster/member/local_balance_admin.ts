import { storedReplicas } from "../balance/balance_admin.ts";
import type {
  BalanceAdmin,
  BrokerConnection,
  CurrentPartition,
  RunningReassignment,
} from "../balance/balance_admin.ts";
import { refuseError } from "../client/coordinators.ts";
import type { Controller } from "../controller/controller.ts";
import { planElections, planReassignments } from "../controller/plan_reassignments.ts";
import { ConfigResourceType } from "../metadata/image.ts";
import type { MetadataImage } from "../metadata/image.ts";
import { isActive, isCordoned, isReassigning } from "../metadata/plans/placement.ts";
import { configRecord } from "../metadata/configs/topic_configs.ts";
import type { MetadataRecord } from "../metadata/records.ts";
import { machineOf } from "../metadata/plans/machines.ts";

const { BROKER, TOPIC } = ConfigResourceType;

/** Gives a rebalance access to the active controller's metadata. `controller` throws once the run must end. */
export function localBalanceAdmin(
  controller: () => Controller,
  image: () => MetadataImage,
  connect: (brokerId: number) => Promise<BrokerConnection>,
): BalanceAdmin {
  const write = async (records: (latest: MetadataImage) => MetadataRecord[]): Promise<void> => {
    await controller().change((context) => ({ records: records(context.image), results: [] }));
  };
  return {
    stored: async (id, wanted) => storedReplicas(await connect(id), wanted),
    brokers: () =>
      Promise.resolve(
        Array.from(image().brokers.values(), (broker) => ({
          id: broker.id,
          rack: broker.rack,
          machine: machineOf(broker),
          isCordoned: isCordoned(image(), broker),
          isFenced: !isActive(broker),
        })),
      ),
    partitions: (topics) => Promise.resolve(partitionsOf(image(), topics)),
    reassignments: () => Promise.resolve(reassignmentsOf(image())),
    async reassign(moves) {
      const wanted = moves.map(({ partition, to, topic }) => ({ topic, partitionIndex: partition, replicas: to }));
      const { results } = await controller().change((context) => planReassignments(context, wanted, false));
      for (const { errorCode, errorMessage } of results) refuseError(errorCode, "the reassignment", errorMessage);
    },
    async electPreferred(partitions) {
      const wanted = partitions.map(({ partition, topic }) => ({ topic, partitionIndex: partition }));
      await controller().change((context) => planElections(context, wanted, "preferred"));
    },
    topicConfig(name, topics) {
      const existing = topics.filter((topic) => image().topic(topic) !== undefined);
      return Promise.resolve(new Map(existing.map((topic) => [topic, image().configs(TOPIC, topic).get(name) ?? ""])));
    },
    setTopicConfig: (name, values) =>
      write((latest) =>
        [...values]
          .filter(([topic]) => latest.topic(topic) !== undefined)
          .map(([topic, value]) => configRecord(TOPIC, topic, name, value === "" ? null : value)),
      ),
    brokerConfigNames: (id) => Promise.resolve(new Set(image().configs(BROKER, String(id)).keys())),
    setBrokerConfigs: (id, values) =>
      write(() => Object.entries(values).map(([name, value]) => configRecord(BROKER, String(id), name, value))),
  };
}

function partitionsOf(image: MetadataImage, names: readonly string[] | null): CurrentPartition[] {
  const topics = names === null ? [...image.topics()] : names.flatMap((name) => image.topic(name) ?? []);
  return topics.flatMap(({ name: topic, partitions }) =>
    partitions.map(({ isr, leader, replicas }, partition) => ({ topic, partition, replicas, isr, leader })),
  );
}

function reassignmentsOf(image: MetadataImage): RunningReassignment[] {
  if (image.tally.reassigning === 0) return [];
  const running: RunningReassignment[] = [];
  for (const { name: topic, partitions } of image.topics()) {
    for (const [partition, each] of partitions.entries())
      if (isReassigning(each)) running.push({ ...each, topic, partition });
  }
  return running;
}
