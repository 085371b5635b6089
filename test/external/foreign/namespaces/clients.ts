/** Runs the simulation's clients against real nodes and records their results in one history. */
import { Client } from "../../../../engine/cluster/client/client.ts";
import { SystemClock } from "../../../../engine/io/clock.ts";
import { Committer, IdempotentProducer, Reader, TransactionalProducer } from "../../../simulation/actors/actors.ts";
import { Caller } from "../../../simulation/actors/caller.ts";
import { HastyProducer } from "../../../simulation/actors/hasty_producer.ts";
import { History } from "../../../simulation/history.ts";
import { ShareReader } from "../../../simulation/actors/share_reader.ts";
import type { Chance } from "../../../support/chance.ts";
import { PORT } from "./machine.ts";

export { createTopic, reassign } from "../../../simulation/actors/admin.ts";

export const PARTITIONS = [0, 1, 2];
/** The longest pause between two operations of a client. */
const PAUSE_MS_MAX = 200;
const clock = new SystemClock();

export function callerOf(name: string, hosts: readonly string[], first = 0): Caller {
  const connect = (host: string) => Client.connect({ host, port: PORT, clientId: name, clock });
  return new Caller({ first, connect, after: (ms, then) => clock.after(ms, then) }, name, hosts);
}

export class Clients {
  readonly history = new History();
  /** The first violation or other error that a client threw. */
  wrong: Error | null = null;
  readonly #chance: Chance;
  readonly #acts = new Map<string, () => Promise<void>>();
  /** Clients that have not completed an operation since `goOn` was called. */
  readonly waiting = new Set<string>();
  #running: Promise<void>[] = [];
  #isResting = true;
  #values = 0;

  constructor(hosts: readonly string[], chance: Chance) {
    this.#chance = chance;
    const caller = (name: string) => callerOf(name, hosts, chance.below(hosts.length));
    // Each partition has its own clients, so those with a healthy leader continue during a fault.
    for (const partition of PARTITIONS) {
      const producer = new IdempotentProducer(caller("producer"), this.history);
      this.#acts.set(`producer ${partition}`, () => producer.produce(partition, this.#value("p")));
      const reader = new Reader(caller("reader"), this.history);
      this.#acts.set(`reader ${partition}`, () => reader.read(partition));
    }
    for (const id of ["x1", "x2"]) {
      const producer = new TransactionalProducer(caller(id), this.history, id);
      const send = () => ({ partition: chance.one(PARTITIONS), value: this.#value(id) });
      const sends = () => Array.from({ length: 1 + chance.below(4) }, send);
      this.#acts.set(`transactions ${id}`, () => producer.run(sends(), chance.is(0.7), chance.below(PAUSE_MS_MAX)));
    }
    const hasty = new HastyProducer(caller("hasty"));
    this.#acts.set("acks=1", () => hasty.produce(chance.one(PARTITIONS), chance));
    const committer = new Committer(caller("committer"), "g");
    this.#acts.set("group", () => (chance.is(0.6) ? committer.commit() : committer.check()));
    const shares = new ShareReader(caller("shares"));
    this.#acts.set("share group", () => shares.act(chance, chance.one(PARTITIONS)));
  }

  /** Resolves when every client has completed one more operation. */
  async goOn(): Promise<void> {
    for (const name of this.#acts.keys()) this.waiting.add(name);
    if (this.#isResting) {
      this.#isResting = false;
      this.#running = Array.from(this.#acts, ([name, act]) => this.#run(name, act));
    }
    while (this.waiting.size > 0) await Bun.sleep(20);
  }

  /** Pauses the clients, and resolves when no operation is in flight. */
  async rest(): Promise<void> {
    this.#isResting = true;
    await Promise.all(this.#running);
  }

  /** Writes a record to every partition with a new producer that bootstraps from only these hosts. */
  async writeThrough(hosts: readonly string[]): Promise<void> {
    const caller = callerOf("newcomer", hosts);
    const producer = new IdempotentProducer(caller, this.history);
    for (const partition of PARTITIONS) {
      const value = this.#value("n");
      while (!this.history.acknowledged.has(value)) await producer.produce(partition, value);
    }
    caller.close();
  }

  #value(prefix: string): string {
    return `${prefix}-${this.#values++}`;
  }

  async #run(name: string, act: () => Promise<void>): Promise<void> {
    try {
      while (!this.#isResting) {
        await act();
        this.history.operations++;
        this.waiting.delete(name);
        await Bun.sleep(this.#chance.below(PAUSE_MS_MAX));
      }
    } catch (error) {
      this.wrong ??= error as Error;
    }
  }
}
