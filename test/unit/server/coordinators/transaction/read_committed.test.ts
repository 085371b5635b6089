/**
 * Several producers at random: sends, commits, aborts, timeouts, takeovers, restarts, segments that roll.
 * After every step a read_committed reader sees what a model of transactions says, at every offset and
 * with every size of fetch; and what it has seen once stays as it was.
 */
import { describe, expect, test } from "bun:test";
import type { SimulatedDisk } from "../../../../support/simulated/disk_simulated.ts";
import { ErrorCode } from "../../../../../engine/core/model/error_code.ts";
import type { Offset } from "../../../../../engine/core/model/offsets.ts";
import { committedRecords } from "../../../../support/committed_view.ts";
import { randomBits } from "../../../../support/crash_states.ts";
import { makeBatch, simulatedDisk } from "../../../../support/log_harness.ts";
import { afterKill } from "../../../../support/store_harness.ts";
import { TIMEOUT_MS, TestProducer, dataPartition, openWorld, passTimeouts, settle } from "../../../../support/transaction/harness.ts";
import type { World } from "../../../../support/transaction/harness.ts";

const { NONE } = ErrorCode;
const PARTITIONS = 2;
const STEPS = 120;

/** An index entry every few batches: what a fetch is told of aborted transactions goes by them. */
const DENSE = { "log.index.interval.bytes": "200" };

interface Written {
  readonly offset: number;
  readonly value: string;
  /** null: written outside any transaction. */
  readonly transaction: ModelTransaction | null;
}

interface ModelTransaction {
  outcome: "open" | "committed" | "aborted";
}

class Model {
  readonly partitions: Written[][] = Array.from({ length: PARTITIONS }, () => []);

  /** What is to be seen below the last stable offset. */
  visible(index: number): { offset: number; value: string }[] {
    const written = this.partitions[index]!;
    const firstOpen = written.find(({ transaction }) => transaction?.outcome === "open")?.offset ?? Infinity;
    return written
      .filter(({ offset, transaction }) =>
        offset < firstOpen && (transaction === null || transaction.outcome === "committed"))
      .map(({ offset, value }) => ({ offset, value }));
  }
}

class Actor {
  readonly producer: TestProducer;
  current: ModelTransaction | null = null;

  constructor(world: World, index: number) {
    this.producer = new TestProducer(world, `actor-${index}`, index % 2 === 0 ? 2 : 0);
  }
}

class Story {
  readonly #bits: () => number;
  readonly #model = new Model();
  readonly #actors: Actor[];
  #world: World;
  #count = 0;

  constructor(world: World, seed: number) {
    this.#bits = randomBits(seed);
    this.#world = world;
    this.#actors = Array.from({ length: 3 }, (_, index) => new Actor(world, index));
  }

  async run(): Promise<void> {
    for (const { producer } of this.#actors) expect(await producer.init()).toBe(NONE);
    for (let step = 0; step < STEPS; step++) {
      await this.#step();
      this.#verify(step);
    }
    await passTimeouts(this.#world);
    this.#timedOut();
    this.#verify(STEPS);
    this.#world.coordinator.stop();
    await this.#world.store.close();
  }

  #pick(below: number): number {
    return this.#bits() % below;
  }

  async #step(): Promise<void> {
    const actor = this.#actors[this.#pick(this.#actors.length)]!;
    const dice = this.#pick(100);
    if (dice < 50) await this.#send(actor);
    else if (dice < 62) await this.#end(actor, true);
    else if (dice < 74) await this.#end(actor, false);
    else if (dice < 82) await this.#plain();
    else if (dice < 88) await this.#takeOver(actor);
    else if (dice < 91) await this.#timeout();
    else if (dice < 94) await this.#restart();
    else if (dice < 97) this.#readAnywhere();
    else dataPartition(this.#world, this.#pick(PARTITIONS)).log.roll();
  }

  async #send({ producer }: Actor): Promise<void> {
    const actor = this.#actors.find((one) => one.producer === producer)!;
    const index = this.#pick(PARTITIONS);
    const values = Array.from({ length: 1 + this.#pick(3) }, () => `${producer.id} ${this.#count++}`);
    const offset = dataPartition(this.#world, index).log.logEndOffset;
    const errorCode = await this.#patiently(() => producer.send(index, ...values));
    expect(errorCode, `${producer.id} sends`).toBe(NONE);
    const transaction = (actor.current ??= { outcome: "open" });
    this.#note(index, offset, values, transaction);
  }

  #note(index: number, offset: number, values: readonly string[], transaction: ModelTransaction | null): void {
    const written = this.#model.partitions[index]!;
    values.forEach((value, at) => written.push({ offset: offset + at, value, transaction }));
  }

  async #end(actor: Actor, committed: boolean): Promise<void> {
    if (actor.current === null && (committed || actor.producer.version < 2)) return;
    expect(await this.#patiently(() => actor.producer.end(committed))).toBe(NONE);
    await settle();
    if (actor.current !== null) actor.current.outcome = committed ? "committed" : "aborted";
    actor.current = null;
  }

  async #plain(): Promise<void> {
    const index = this.#pick(PARTITIONS);
    const partition = dataPartition(this.#world, index);
    const value = `plain ${this.#count++}`;
    const result = partition.append([makeBatch([value])], "client");
    if (!result.ok) throw new Error(result.message);
    await result.settled;
    this.#note(index, result.baseOffset, [value], null);
  }

  /** Another process of the same id: what was open is aborted. */
  async #takeOver(actor: Actor): Promise<void> {
    expect(await actor.producer.init()).toBe(NONE);
    await settle();
    if (actor.current !== null) actor.current.outcome = "aborted";
    actor.current = null;
  }

  async #timeout(): Promise<void> {
    this.#world.clock.advance(TIMEOUT_MS + 1);
    await passTimeouts(this.#world);
    this.#timedOut();
    for (const { producer } of this.#actors) expect(await producer.init()).toBe(NONE);
  }

  #timedOut(): void {
    for (const actor of this.#actors) {
      if (actor.current !== null) actor.current.outcome = "aborted";
      actor.current = null;
    }
  }

  /** A kill, or a clean stop: open transactions go on afterwards. */
  async #restart(): Promise<void> {
    const { clock, coordinator, disk, store } = this.#world;
    coordinator.stop();
    const isClean = this.#pick(2) === 0;
    if (isClean) await store.close();
    const left = isClean ? disk : afterKill(disk);
    this.#world = await openWorld({ disk: left, clock, properties: DENSE });
    clock.advance(1);
    await settle();
    for (const { producer } of this.#actors) producer.moveTo(this.#world);
  }

  #readAnywhere(): void {
    for (let index = 0; index < PARTITIONS; index++) {
      const partition = dataPartition(this.#world, index);
      const from = this.#pick(partition.log.logEndOffset + 1);
      const maxBytes = 1 + this.#pick(1000);
      const expected = this.#model.visible(index).filter(({ offset }) => offset >= from);
      expect(committedRecords(partition, from, maxBytes), `from ${from} by ${maxBytes}`).toEqual(expected);
    }
  }

  #verify(step: number): void {
    for (let index = 0; index < PARTITIONS; index++) {
      const partition = dataPartition(this.#world, index);
      expect(committedRecords(partition), `step ${step}, partition ${index}`).toEqual(this.#model.visible(index));
      const open = this.#model.partitions[index]!.find(({ transaction }) => transaction?.outcome === "open");
      expect(partition.lastStableOffset).toBe((open?.offset ?? partition.highWatermark) as Offset);
    }
  }

  async #patiently(action: () => Promise<ErrorCode>): Promise<ErrorCode> {
    for (let attempt = 0; attempt < 20; attempt++) {
      const errorCode = await action();
      if (errorCode !== ErrorCode.CONCURRENT_TRANSACTIONS) return errorCode;
      await settle();
    }
    return ErrorCode.CONCURRENT_TRANSACTIONS;
  }
}

describe("read_committed equals the model", () => {
  const seeds = (process.env["MILLRACE_SEED"] ?? "1 2 3 4").split(" ").map(Number);
  for (const seed of seeds) {
    test(`seed ${seed}`, async () => {
      const disk: SimulatedDisk = simulatedDisk();
      const world = await openWorld({ disk, partitionCount: PARTITIONS, properties: DENSE });
      await new Story(world, seed).run();
    }, 180_000);
  }
});
