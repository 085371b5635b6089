/** With auto.replica.rebalance.enable, the active controller moves replicas to added brokers. */
import { expect, test } from "bun:test";
import { ConfigResourceType } from "../../../engine/cluster/metadata/image.ts";
import type { PartitionImage } from "../../../engine/cluster/metadata/image.ts";
import { configRecord } from "../../../engine/cluster/metadata/configs/topic_configs.ts";
import { isReassigning } from "../../../engine/cluster/metadata/plans/placement.ts";
import { produceRequest, produceResponse } from "../../../engine/core/wire/api/00_produce.ts";
import { SILENT_LOGGER } from "../../../engine/io/logger.ts";
import type { Logger } from "../../../engine/io/logger.ts";
import { makeBatch, readValues } from "../../support/log_harness.ts";
import { configure, createTopic, reassign } from "../actors/admin.ts";
import { Caller, NoResponse } from "../actors/caller.ts";
import { WholeCluster } from "../whole_cluster.ts";
import { World } from "../world.ts";

const PRODUCE = { request: produceRequest, response: produceResponse } as const;
const PRODUCE_BY_NAME = 12;
const PARTITIONS = 10;
const DELAY_MS = 5_000;
const THROTTLED = "follower.replication.throttled.replicas";

/** Three combined nodes with data, and two brokers that have not started yet. */
class Scene {
  readonly world = new World(1);
  readonly cluster: WholeCluster;
  readonly caller = new Caller(this.world, "client", ["n1", "n2", "n3"]);
  readonly logged: string[] = [];
  readonly acknowledged: string[][] = Array.from({ length: PARTITIONS }, () => []);
  readonly #wrong: string[] = [];

  constructor(throttle: number) {
    const failed = ({ message }: Error): void => void this.#wrong.push(message);
    const log = (message: string, fields?: object): void =>
      void this.logged.push(`${message} ${JSON.stringify(fields)}`);
    const logger: Logger = Object.assign(Object.create(SILENT_LOGGER) as Logger, { info: log, warn: log });
    this.cluster = new WholeCluster(this.world, {
      brokers: 5,
      controllers: 3,
      syncMsMax: 3,
      failed,
      gaveUp: (_, error) => failed(error),
      logger: () => logger,
      properties: {
        "auto.replica.rebalance.enable": "true",
        "auto.replica.rebalance.delay.ms": String(DELAY_MS),
        "auto.replica.rebalance.throttle": String(throttle),
        "replica.fetch.max.bytes": "30000",
      },
    });
    this.start(1, 2, 3);
    const replicas = this.acknowledged.map((_, index) => [0, 1, 2].map((at) => 1 + ((index + at) % 3)));
    this.world.wait(createTopic(this.caller, "t", replicas, { "min.insync.replicas": "2" }));
    for (let round = 0; round < 15; round++) this.world.wait(this.produce(20_000));
  }

  get partitions(): readonly PartitionImage[] {
    return this.cluster.image.topic("t")!.partitions;
  }

  get counts(): number[] {
    return [1, 2, 3, 4, 5].map((id) => this.partitions.filter(({ replicas }) => replicas.includes(id)).length);
  }

  start(...ids: number[]): void {
    this.world.wait(Promise.all(ids.map((id) => this.cluster.nodes[id - 1]!.start())), 60_000);
  }

  hasLogged(text: string): boolean {
    return this.logged.some((line) => line.includes(text));
  }

  /** Tries to write one record to each partition. */
  async produce(bytes: number): Promise<void> {
    for (const [index, values] of this.acknowledged.entries()) {
      const value = `${this.world.time.nowMs} `.padEnd(bytes, "x");
      const topicData = [{ name: "t", partitionData: [{ index, records: [makeBatch([value])] }] }];
      try {
        const leader = await this.caller.leaderOf("t", index);
        const { responses } = await this.caller.ask(
          leader,
          PRODUCE,
          { acks: -1, timeoutMs: 1_500, topicData },
          PRODUCE_BY_NAME,
        );
        if (responses[0]!.partitionResponses[0]!.errorCode === 0) values.push(value);
        else this.caller.forgetLeader("t", index);
      } catch (error) {
        if (!(error instanceof NoResponse)) throw error;
        this.caller.lookElsewhere("t", index);
      }
    }
  }

  produceUntil(isSo: () => boolean, bytes = 20): void {
    const endMs = this.world.time.nowMs + 200_000;
    while (!isSo()) {
      if (this.world.time.nowMs > endMs)
        throw new Error(`never: ${isSo.toString()}\n${this.logged.slice(-20).join("\n")}`);
      this.world.wait(
        this.produce(bytes).then(() => this.caller.pause(500)),
        60_000,
      );
      expect(this.#wrong).toEqual([]);
    }
  }

  produceFor(ms: number): void {
    const endMs = this.world.time.nowMs + ms;
    this.produceUntil(() => this.world.time.nowMs > endMs);
  }
}

test("a new controller finishes its predecessor's rebalance, and no acknowledged record is lost", () => {
  const scene = new Scene(100_000);
  const { cluster } = scene;
  scene.world.wait(configure(scene.caller, "t", THROTTLED, "0:1"));
  cluster.onCommit = () => expect(Math.min(...scene.partitions.map(({ isr }) => isr.length))).toBeGreaterThanOrEqual(2);
  scene.start(4, 5);
  const joinedMs = scene.world.time.nowMs;
  scene.produceUntil(() => scene.partitions.some(isReassigning));
  expect(scene.world.time.nowMs - joinedMs).toBeGreaterThan(DELAY_MS - 500);
  const active = cluster.active!;
  active.kill();
  scene.produceUntil(() => cluster.active !== undefined && cluster.active !== active);
  scene.start(active.id);
  scene.produceUntil(() => scene.hasLogged("rebalance is complete"));
  expect(scene.logged.filter((line) => line.includes("rebalance starts")).at(-1)).toMatch(/"resumed":[1-9]/);
  expect(scene.counts).toEqual([6, 6, 6, 6, 6]);
  expect([1, 2, 3, 4, 5].map((id) => scene.partitions.filter(({ leader }) => leader === id).length)).toEqual([
    2, 2, 2, 2, 2,
  ]);
  expect(cluster.image.configs(ConfigResourceType.TOPIC, "t").get(THROTTLED)).toBe("0:1");
  for (const { id } of cluster.nodes) expect(cluster.image.configs(ConfigResourceType.BROKER, String(id)).size).toBe(0);
  scene.produceUntil(() => scene.partitions.every(({ isr }) => isr.length === 3));
  for (const [index, { replicas }] of scene.partitions.entries()) {
    for (const id of replicas) {
      const stored = new Set(readValues(cluster.nodes[id - 1]!.store!.partitions.find("t", index)!.log));
      expect(new Set(scene.acknowledged[index]).difference(stored).size).toBe(0);
    }
  }
}, 120_000);

test("it waits for a stopped broker and an operator's reassignment, and a restart alone moves nothing", () => {
  const scene = new Scene(10_000_000);
  const { caller, cluster, world } = scene;
  scene.start(4, 5);
  cluster.nodes[4]!.kill();
  scene.produceFor(3 * DELAY_MS);
  expect(scene.counts).toEqual([10, 10, 10, 0, 0]);
  // A low throttle keeps the operator's reassignment in progress.
  world.wait(configure(caller, "t", THROTTLED, "0:5"));
  cluster.reconfigure(cluster.nodes[4]!, { "follower.replication.throttled.rate": "10000" });
  world.wait(reassign(caller, "t", 0, [1, 2, 5]));
  scene.start(5);
  scene.produceFor(3 * DELAY_MS);
  expect(scene.partitions.map(isReassigning)).toEqual(scene.partitions.map((_, index) => index === 0));
  expect(scene.hasLogged("rebalance starts")).toBe(false);
  scene.produceUntil(() => scene.hasLogged("rebalance is complete"));
  expect(scene.counts).toEqual([6, 6, 6, 6, 6]);
  for (const index of scene.partitions.keys()) world.wait(reassign(caller, "t", index, [1, 2, 3]));
  world.wait(cluster.active!.stop());
  scene.start(1, 2, 3);
  scene.produceFor(4 * DELAY_MS);
  expect(scene.counts).toEqual([10, 10, 10, 0, 0]);
}, 120_000);

test("a throttle below the producers' rate is raised, with a warning", () => {
  const scene = new Scene(10_000);
  scene.start(4, 5);
  scene.produceUntil(() => scene.hasLogged("rebalance is complete"), 5_000);
  expect(scene.hasLogged("its throttle is raised")).toBe(true);
  expect(scene.counts).toEqual([6, 6, 6, 6, 6]);
}, 120_000);

test("a rebalance whose new brokers are drained meanwhile leaves no throttle behind", () => {
  const scene = new Scene(100_000);
  const { cluster } = scene;
  scene.produceFor(3 * DELAY_MS);
  scene.start(4, 5);
  scene.produceUntil(() => scene.partitions.some(isReassigning));
  const records = ["4", "5"].map((id) => configRecord(ConfigResourceType.BROKER, id, "cordoned.log.dirs", "*"));
  scene.world.wait(cluster.active!.controller!.role.active!.change(() => ({ records, results: [] })));
  scene.produceUntil(() => scene.counts.join() === "10,10,10,0,0");
  scene.produceFor(DELAY_MS);
  expect(cluster.image.configs(ConfigResourceType.TOPIC, "t").has(THROTTLED)).toBe(false);
}, 120_000);
