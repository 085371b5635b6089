/** One producer for each partition, which sends with acks=all at a steady rate and retries as the Java client does. */
import { produceRequest, produceResponse } from "../../../engine/core/wire/api/00_produce.ts";
import { makeBatch } from "../../support/log_harness.ts";
import { Caller, NoResponse } from "../actors/caller.ts";
import type { World } from "../world.ts";

const PRODUCE = { request: produceRequest, response: produceResponse } as const;
const PRODUCE_BY_NAME = 12;
const PAUSE_MS = 50;
/** Too large for zeros to be written ahead, whose amount would not shrink with a simulated volume. */
const LARGE_RECORD_BYTES = 34_000;

export interface Write {
  readonly partition: number;
  /** Without its padding. */
  readonly value: string;
  readonly sentMs: number;
  /** Infinity until it is acknowledged. */
  waitedMs: number;
}

export class SteadyLoad {
  acks = -1;
  /** The load that the producers offer together, in large records. Null: small records, with a pause after each. */
  bytesPerSecond: number | null = null;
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
      const value = String(this.writes.length);
      const { bytesPerSecond } = this;
      const padded = value.padEnd(this.#nextBytes.get(partition) ?? (bytesPerSecond === null ? 0 : LARGE_RECORD_BYTES));
      this.#nextBytes.delete(partition);
      const write: Write = { partition, value, sentMs: time.nowMs, waitedMs: Infinity };
      this.writes.push(write);
      while (!(await this.#send(caller, partition, padded))) {
        caller.lookElsewhere(this.#topic, partition);
        await caller.pause();
      }
      write.waitedMs = time.nowMs - write.sentMs;
      if (bytesPerSecond === null) await caller.pause(PAUSE_MS);
      else
        await caller.pause(Math.max(0, (1_000 * this.#partitions * padded.length) / bytesPerSecond - write.waitedMs));
    }
    caller.close();
  }

  async #send(caller: Caller, index: number, value: string): Promise<boolean> {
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
