/** One producer for each partition, which sends with acks=all at a steady rate and retries as the Java client does. */
import { produceRequest, produceResponse } from "../../../engine/core/wire/api/00_produce.ts";
import { makeBatch } from "../../support/log_harness.ts";
import { Caller, NoResponse } from "../actors/caller.ts";
import type { World } from "../world.ts";

const PRODUCE = { request: produceRequest, response: produceResponse } as const;
const PRODUCE_BY_NAME = 12;
const PAUSE_MS = 50;

export interface Write {
  readonly partition: number;
  readonly value: string;
  readonly sentMs: number;
  /** Infinity until it is acknowledged. */
  waitedMs: number;
}

export class SteadyLoad {
  acks = -1;
  readonly writes: Write[] = [];
  /** The next record of each partition has at least this size. */
  readonly #nextBytes = new Map<number, number>();
  readonly #world: World;
  readonly #topic: string;
  readonly #ended: Promise<unknown>;
  readonly #partitions: number;
  #isStopped = false;

  constructor(world: World, hosts: readonly string[], topic: string, partitions: number) {
    this.#world = world;
    this.#topic = topic;
    this.#partitions = partitions;
    const run = (_: unknown, index: number) => this.#run(new Caller(world, `producer${index}`, hosts), index);
    this.#ended = Promise.all(Array.from({ length: partitions }, run));
  }

  burst(bytes: number): void {
    for (let index = 0; index < this.#partitions; index++) this.#nextBytes.set(index, bytes);
  }

  /** Resolves when every write is acknowledged. */
  stop(): Promise<unknown> {
    this.#isStopped = true;
    return this.#ended;
  }

  async #run(caller: Caller, partition: number): Promise<void> {
    const { time } = this.#world;
    await caller.pause((PAUSE_MS * partition) / this.#partitions);
    while (!this.#isStopped) {
      const value = String(this.writes.length).padEnd(this.#nextBytes.get(partition) ?? 0);
      this.#nextBytes.delete(partition);
      const write: Write = { partition, value, sentMs: time.nowMs, waitedMs: Infinity };
      this.writes.push(write);
      while (!(await this.#send(caller, write))) {
        caller.lookElsewhere(this.#topic, partition);
        await caller.pause();
      }
      write.waitedMs = time.nowMs - write.sentMs;
      await caller.pause(PAUSE_MS);
    }
    caller.close();
  }

  async #send(caller: Caller, { partition: index, value }: Write): Promise<boolean> {
    const topicData = [{ name: this.#topic, partitionData: [{ index, records: [makeBatch([value])] }] }];
    try {
      const leader = await caller.leaderOf(this.#topic, index);
      const { responses } = await caller.ask(
        leader,
        PRODUCE,
        { acks: this.acks, timeoutMs: 30_000, topicData },
        PRODUCE_BY_NAME,
      );
      return responses[0]!.partitionResponses[0]!.errorCode === 0;
    } catch (error) {
      if (!(error instanceof NoResponse)) throw error;
      return false;
    }
  }
}
