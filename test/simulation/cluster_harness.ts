/** A cluster for single-scenario tests, which send requests step by step and wait for conditions. */
import type { Call } from "../../engine/cluster/client/client.ts";
import { planElections } from "../../engine/cluster/controller/plan_reassignments.ts";
import type { Log } from "../../engine/storage/log/log.ts";
import { planCreateTopics } from "../../engine/cluster/metadata/plans/plan_topics.ts";
import { planDeleteTopics } from "../../engine/cluster/metadata/plans/plan_topic_deletion.ts";
import type { PartitionImage } from "../../engine/cluster/metadata/image.ts";
import { ZERO_UUID } from "../../engine/core/base/uuid.ts";
import type { RecordInput } from "../../engine/core/model/records.ts";
import { produceRequest, produceResponse } from "../../engine/core/wire/api/00_produce.ts";
import {
  alterPartitionReassignmentsRequest,
  alterPartitionReassignmentsResponse,
} from "../../engine/core/wire/api/45_alter_partition_reassignments.ts";
import type { Fields, InputOfFields, ValueOfFields } from "../../engine/core/wire/schema.ts";
import { makeBatch, readValues } from "../support/log_harness.ts";
import type { ClusterOptions } from "./cluster.ts";
import { SteadyCluster } from "./steady_cluster.ts";
import type { WholeNode } from "./whole_node.ts";
import { World } from "./world.ts";

const PRODUCE = { request: produceRequest, response: produceResponse } as const;
const REASSIGN = {
  request: alterPartitionReassignmentsRequest,
  response: alterPartitionReassignmentsResponse,
} as const;
const PRODUCE_BY_NAME = 12;
const WAIT_MS_MAX = 60_000;

export class ClusterHarness {
  readonly world: World;
  readonly cluster: SteadyCluster;

  constructor(
    seed: number,
    brokers: number,
    properties: Readonly<Record<string, string>> = {},
    more: Partial<ClusterOptions> = {},
  ) {
    this.world = new World(seed);
    this.cluster = new SteadyCluster(this.world, { brokers, properties, ...more });
    this.cluster.startAll();
  }

  node(id: number): WholeNode {
    return this.cluster.nodes[id - 1]!;
  }

  /** Creates one partition for each list of replicas. */
  createTopic(
    name: string,
    assignments: readonly (readonly number[])[],
    configs: Readonly<Record<string, string>> = {},
  ): void {
    const topic = {
      name,
      numPartitions: -1,
      replicationFactor: -1,
      configs: Object.entries(configs).map(([key, value]) => ({ name: key, value })),
      assignments: assignments.map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds })),
    };
    const { results } = this.world.wait(
      this.cluster.controller.change((context) => planCreateTopics(context, [topic])),
    );
    if (results[0]!.errorCode !== 0) throw new Error(`no topic: ${results[0]!.errorMessage}`);
  }

  deleteTopic(name: string): void {
    const { results } = this.world.wait(
      this.cluster.controller.change((context) => planDeleteTopics(context, [{ name, topicId: ZERO_UUID }])),
    );
    if (results[0]!.errorCode !== 0) throw new Error(`not deleted: ${results[0]!.errorMessage}`);
  }

  /** Starts a reassignment of the topic's first partition. */
  reassign(topic: string, replicas: readonly number[]): void {
    const topics = [{ name: topic, partitions: [{ partitionIndex: 0, replicas }] }];
    const { errorCode } = this.call(replicas[0]!, REASSIGN, { topics }).responses[0]!.partitions[0]!;
    if (errorCode !== 0) throw new Error(`not reassigned: ${errorCode}`);
  }

  /** Makes a replica of the topic's first partition its leader, once it is in sync. */
  elect(topic: string, id: number): void {
    this.until(() => this.partition(topic).isr.includes(id));
    const replicas = [id, ...this.partition(topic).replicas.filter((other) => other !== id)];
    if (replicas.length > 1) this.reassign(topic, replicas);
    const partitions = [{ topic, partitionIndex: 0 }];
    this.world.wait(this.cluster.controller.change((context) => planElections(context, partitions, "preferred")));
    this.until(() => this.partition(topic).leader === id && this.isLed(topic));
  }

  /** Waits until exactly these replicas are in the ISR. */
  untilIsr(topic: string, isr: readonly number[], msMax = WAIT_MS_MAX): void {
    this.until(() => this.partition(topic).isr.toSorted().join() === isr.join(), msMax);
  }

  logAt(id: number, topic: string): Log {
    return this.node(id).store!.partitions.find(topic, 0)!.log;
  }

  /** Shuts the node down cleanly and starts it again. */
  restart(id: number): void {
    this.world.wait(this.node(id).stop());
    this.world.wait(this.node(id).start());
  }

  partition(topic: string, index = 0): PartitionImage {
    return this.cluster.image.topic(topic)!.partitions[index]!;
  }

  call<Q extends Fields, S extends Fields>(
    to: number,
    call: Call<Q, S>,
    body: InputOfFields<Q>,
    version?: number,
  ): ValueOfFields<S> {
    const client = this.world.connect(this.node(to).name);
    const response = this.world.wait(client.call(call, body, version));
    client.close();
    return response;
  }

  /** Produces to the leader, with acks=all by default. */
  produce(topic: string, value: string | RecordInput | string[], index = 0, acks = -1) {
    const partitionData = [{ index, records: [makeBatch([value].flat())] }];
    const body = { acks, timeoutMs: 5_000, topicData: [{ name: topic, partitionData }] };
    this.until(() => this.partition(topic, index).leader > 0 && this.isLed(topic, index));
    return this.call(this.partition(topic, index).leader, PRODUCE, body, PRODUCE_BY_NAME).responses[0]!
      .partitionResponses[0]!;
  }

  /** Leaves a record in the leader's log that no producer has an ack for, so that a handover may discard it. */
  store(topic: string, value: string): void {
    const partition = this.node(this.partition(topic).leader).store!.partitions.find(topic, 0)!;
    const appended = partition.append([makeBatch([value])], "client");
    if (!appended.ok) throw new Error(appended.message);
    this.world.wait(appended.settled);
  }

  isLed(topic: string, index = 0): boolean {
    const { leader } = this.partition(topic, index);
    return this.cluster.nodes[leader - 1]?.store?.partitions.find(topic, index)?.isLed === true;
  }

  valuesAt(id: number, topic: string, index = 0): string[] | null {
    const partition = this.node(id).store?.partitions.openedAt(topic, index);
    return partition === undefined ? null : readValues(partition.log);
  }

  /** Lists a topic's partition directories on a node, including those pending deletion. */
  foldersAt(id: number, topic: string): string[] {
    return this.node(id)
      .disk.list("/data")
      .filter((name) => name.startsWith(`${topic}-`));
  }

  /** Advances simulated time until the condition holds. */
  until(isSo: () => boolean, msMax = WAIT_MS_MAX): void {
    const { time } = this.world;
    const endMs = time.nowMs + msMax;
    while (!isSo()) {
      if (time.nowMs > endMs) throw new Error(`not within ${msMax} simulated ms: ${isSo.toString()}`);
      time.step();
    }
  }
}
