/** A cluster with a quorum, for tests of single scenarios. `until` also checks the quorum invariants. */
import { expect } from "bun:test";
import { createTopicsRequest, createTopicsResponse } from "../../engine/core/wire/api/19_create_topics.ts";
import { Caller } from "./actors/caller.ts";
import { WholeCluster } from "./whole_cluster.ts";
import type { WholeClusterOptions } from "./whole_cluster.ts";
import { World } from "./world.ts";

const CREATE = { request: createTopicsRequest, response: createTopicsResponse } as const;
const WAIT_MS_MAX = 60_000;

export class WholeHarness {
  readonly world = new World(1);
  readonly cluster: WholeCluster;
  readonly caller: Caller;
  readonly #wrong: string[] = [];

  constructor(options: Partial<WholeClusterOptions> = {}) {
    const failed = ({ message }: Error) => this.#wrong.push(message);
    this.cluster = new WholeCluster(this.world, {
      brokers: 3,
      controllers: 3,
      syncMsMax: 3,
      failed,
      gaveUp: (_, error) => failed(error),
      ...options,
    });
    this.caller = new Caller(
      this.world,
      "client",
      this.cluster.nodes.map(({ name }) => name),
    );
    this.cluster.startAll();
  }

  /** Creates a topic with one partition. */
  createTopic(name: string, brokerIds: readonly number[]): void {
    const topic = {
      name,
      numPartitions: -1,
      replicationFactor: -1,
      configs: [],
      assignments: [{ partitionIndex: 0, brokerIds }],
    };
    this.world.wait(this.caller.anybody(CREATE, { topics: [topic], timeoutMs: 3_000 }));
    this.until(() => this.cluster.image.topic(name) !== undefined);
  }

  until(isSo: () => boolean, msMax = WAIT_MS_MAX): void {
    const { time } = this.world;
    const endMs = time.nowMs + msMax;
    while (!isSo() && this.#wrong.length === 0) {
      if (!time.step(endMs)) throw new Error(`not within ${msMax} simulated ms: ${isSo.toString()}`);
    }
    expect(this.#wrong).toEqual([]);
  }
}
