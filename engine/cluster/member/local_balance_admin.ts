import { storedReplicas } from "../balance/balance_admin.ts";
import type {
  BalanceAdmin,
  BrokerConnection,
  CurrentPartition,
  RunningReassignment,
} from "../balance/balance_admin.ts";
import type { Client } from "../client/client.ts";
import { refuseError } from "../client/coordinators.ts";
import type { Controller } from "../controller/controller.ts";
import { planElections, planReassignments } from "../controller/plan_reassignments.ts";
import { ConfigResourceType } from "../metadata/image.ts";
import type { MetadataImage } from "../metadata/image.ts";
import { isActive, isCordoned, isReassigning } from "../metadata/plans/placement.ts";
import { configsOfBroker } from "../metadata/configs/broker_configs.ts";
import { configRecord } from "../metadata/configs/topic_configs.ts";
import type { MetadataRecord } from "../metadata/records.ts";
import { eachSteps } from "../../core/base/steps.ts";
import type { Stepwise } from "../../core/base/steps.ts";
import type { Turn } from "../../io/async/turn.ts";
import { machineOf } from "../metadata/plans/machines.ts";

const { BROKER, TOPIC } = ConfigResourceType;

/** Gives a rebalance access to the active controller's metadata. `controller` throws once the run must end. */
export function localBalanceAdmin(
  controller: () => Controller,
  image: () => MetadataImage,
  connect: (brokerId: number) => Promise<Client>,
  turn: Turn,
): BalanceAdmin {
  const write = async (records: (latest: MetadataImage) => MetadataRecord[]): Promise<void> => {
    await controller().change((context) => ({ records: records(context.image), results: [] }));
  };
  return {
    async stored(id, wanted) {
      const client = await connect(id);
      const broker: BrokerConnection = { call: (call, value) => client.callInTurns(call, value, turn) };
      return storedReplicas(broker, wanted, turn);
    },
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
    partitions: (topics) => turn.finish(partitionsOf(image(), topics)),
    reassignments: () => turn.finish(reassignmentsOf(image())),
    async reassign(moves) {
      const wanted = moves.map(({ partition, to, topic }) => ({ topic, partitionIndex: partition, replicas: to }));
      const { results } = await controller().change((context) => planReassignments(context, wanted, false));
      for (const { errorCode, errorMessage } of results) refuseError(errorCode, "the reassignment", errorMessage);
    },
    async electPreferred(partitions) {
      const wanted = partitions.map(({ partition, topic }) => ({ topic, partitionIndex: partition }));
      await controller().change((context) => planElections(context, wanted, "preferred"));
    },
    topicConfig: (name, topics) => turn.finish(topicConfigOf(image(), name, topics)),
    setTopicConfig: (name, values) =>
      write((latest) =>
        [...values]
          .filter(([topic]) => latest.topic(topic) !== undefined)
          .map(([topic, value]) => configRecord(TOPIC, topic, name, value === "" ? null : value)),
      ),
    brokerConfigNames: (id) => Promise.resolve(new Set(configsOfBroker(image(), id).keys())),
    setBrokerConfigs: (id, values) =>
      write(() => Object.entries(values).map(([name, value]) => configRecord(BROKER, String(id), name, value))),
  };
}

function* topicConfigOf(image: MetadataImage, name: string, topics: readonly string[]): Stepwise<Map<string, string>> {
  const values = new Map<string, string>();
  yield* eachSteps(topics, (topic) => {
    if (image.topic(topic) !== undefined) values.set(topic, image.configs(TOPIC, topic).get(name) ?? "");
  });
  return values;
}

function* partitionsOf(image: MetadataImage, names: readonly string[] | null): Stepwise<CurrentPartition[]> {
  const current: CurrentPartition[] = [];
  const topics = names === null ? image.topics() : names.flatMap((name) => image.topic(name) ?? []);
  yield* eachSteps(topics, ({ name: topic, partitions }) => {
    partitions.forEach(({ isr, leader, replicas }, partition) =>
      current.push({ topic, partition, replicas, isr, leader }),
    );
  });
  return current;
}

function* reassignmentsOf(image: MetadataImage): Stepwise<RunningReassignment[]> {
  const running: RunningReassignment[] = [];
  if (image.tally.reassigning === 0) return running;
  yield* eachSteps(image.topics(), ({ name: topic, partitions }) => {
    for (const [partition, each] of partitions.entries())
      if (isReassigning(each)) running.push({ ...each, topic, partition });
  });
  return running;
}
