/** A cluster with the default timeouts under a steady load, which records what its controllers change. */
import { planCreateTopics } from "../../../engine/cluster/metadata/plans/plan_topics.ts";
import type { PartitionImage } from "../../../engine/cluster/metadata/image.ts";
import { Chance } from "../../support/chance.ts";
import { readValues } from "../../support/log_harness.ts";
import { WholeCluster } from "../whole_cluster.ts";
import type { WholeClusterOptions } from "../whole_cluster.ts";
import type { WholeNode } from "../whole_node.ts";
import { World } from "../world.ts";
import { SteadyLoad } from "./steady_load.ts";

export const TOPIC = "steady";
const WARM_MS = 3_000;
const WAIT_MS_MAX = 60_000;

/** A change of an ISR, a leader, a broker's fencing or the quorum's leader. */
export interface Change {
  readonly atMs: number;
  readonly what: string;
}

export interface WardOptions extends Partial<WholeClusterOptions> {
  readonly seed: number;
  readonly topicConfigs?: Readonly<Record<string, string>>;
  /** This broker is on another continent from the start. */
  readonly distantBroker?: number;
  /** This broker leads all partitions of a cluster of three. */
  readonly onlyLeader?: number;
}

export class Ward {
  readonly world: World;
  readonly cluster: WholeCluster;
  readonly chance: Chance;
  readonly load: SteadyLoad;
  readonly changes: Change[] = [];
  readonly #wrong: Error[] = [];

  constructor({ distantBroker, onlyLeader, seed, topicConfigs = {}, ...options }: WardOptions) {
    const { brokers = 3 } = options;
    const failed = (error: Error) => void this.#wrong.push(error);
    this.world = new World(seed);
    this.chance = new Chance(seed);
    this.cluster = new WholeCluster(this.world, {
      brokers,
      controllers: 3,
      syncMsMax: 3,
      hasDefaultTimeouts: true,
      failed,
      gaveUp: (_, error) => failed(error),
      ...options,
    });
    if (distantBroker !== undefined) this.setLink(this.node(distantBroker), { extraLatencyMs: 150 });
    this.cluster.startAll();
    this.#createTopic(brokers, topicConfigs, onlyLeader);
    const hosts = this.cluster.nodes.map(({ name }) => name);
    this.load = new SteadyLoad(this.world, hosts, TOPIC, this.partitions.length);
    this.#recordChanges();
    this.advance(WARM_MS);
  }

  get nowMs(): number {
    return this.world.time.nowMs;
  }

  get partitions(): readonly PartitionImage[] {
    return this.cluster.image.topic(TOPIC)!.partitions;
  }

  get sickIds(): number[] {
    return this.cluster.active?.controller!.role.active?.sickBrokers.map(({ brokerId }) => brokerId) ?? [];
  }

  get isWhole(): boolean {
    return this.partitions.every(({ isr, replicas }) => isr.length === replicas.length);
  }

  setLink(node: WholeNode, link: { lossPercent?: number; extraLatencyMs?: number }): void {
    for (const host of node.hosts) Object.assign(this.world.network.stateOf(host), link);
  }

  node(id: number): WholeNode {
    return this.cluster.nodes[id - 1]!;
  }

  advance(ms: number): void {
    this.world.time.advance(ms);
    if (this.#wrong.length > 0) throw this.#wrong[0];
  }

  until(isSo: () => boolean, msMax = WAIT_MS_MAX): void {
    const endMs = this.nowMs + msMax;
    while (!isSo()) {
      if (this.#wrong.length > 0) throw this.#wrong[0];
      if (!this.world.time.step(endMs)) throw new Error(`not within ${msMax} simulated ms: ${isSo.toString()}`);
    }
  }

  /** The longest wait for an ack among the writes that were sent or still waiting at `sinceMs`. */
  longestWaitMs(sinceMs: number, counts: (partition: number) => boolean = () => true): number {
    return Math.round(Math.max(0, ...this.#waitsMs(sinceMs, counts)));
  }

  p99WaitMs(sinceMs: number): number {
    const waitsMs = this.#waitsMs(sinceMs, () => true).toSorted((one, other) => one - other);
    return Math.round(waitsMs[Math.floor(0.99 * waitsMs.length)]!);
  }

  #waitsMs(sinceMs: number, counts: (partition: number) => boolean): number[] {
    return this.load.writes
      .filter(({ partition, sentMs, waitedMs }) => counts(partition) && sentMs + waitedMs >= sinceMs)
      .map(({ sentMs, waitedMs }) => Math.min(waitedMs, this.nowMs - sentMs));
  }

  /** Ends the load, and lists the acknowledged records that the leaders lack. */
  lostValues(): string[] {
    this.world.wait(this.load.stop(), WAIT_MS_MAX);
    return this.partitions.flatMap(({ leader }, index) => {
      const { log } = this.node(leader).store!.partitions.find(TOPIC, index)!;
      const stored = new Set(readValues(log).map((value) => value.trimEnd()));
      const written = this.load.writes.filter(({ partition }) => partition === index);
      return written.map(({ value }) => value).filter((value) => !stored.has(value));
    });
  }

  /** Each broker leads two partitions. */
  #createTopic(brokers: number, more: Readonly<Record<string, string>>, onlyLeader?: number): void {
    const assignments = Array.from({ length: 2 * brokers }, (_, partitionIndex) => ({
      partitionIndex,
      brokerIds: (partitionIndex < brokers ? [0, 1, 2] : [0, 2, 1]).map(
        (at) => (((onlyLeader ?? partitionIndex + 1) - 1 + at) % brokers) + 1,
      ),
    }));
    const configs = Object.entries({ "min.insync.replicas": "2", ...more }).map(([name, value]) => ({ name, value }));
    const topic = { name: TOPIC, numPartitions: -1, replicationFactor: -1, configs, assignments };
    this.until(() => this.cluster.whatIsMissing() === "");
    const controller = this.cluster.active!.controller!.role.require();
    this.world.wait(controller.change((context) => planCreateTopics(context, [topic])));
  }

  #recordChanges(): void {
    const note = (what: string) => this.changes.push({ atMs: this.nowMs, what });
    this.cluster.onElection = (node, leaderId) => node.id === leaderId && note(`node ${leaderId} leads the quorum`);
    let previous = this.cluster.image;
    this.cluster.onCommit = (image) => {
      const base = previous;
      previous = image;
      for (const { fenced, id } of image.brokers.values()) {
        if (base.brokers.get(id)?.fenced !== fenced) note(`broker ${id} is ${fenced ? "fenced" : "in service"}`);
      }
      for (const [index, { isr, leader, partitionEpoch }] of image.topic(TOPIC)!.partitions.entries()) {
        const isChanged = base.topic(TOPIC)!.partitions[index]!.partitionEpoch !== partitionEpoch;
        if (isChanged) note(`partition ${index} has leader ${leader} and ISR ${isr.join()}`);
      }
    };
  }
}
