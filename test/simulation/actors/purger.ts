/**
 * Writes and deletes keys in transactions on a compacted topic whose tombstones and markers are purged within a second,
 * and keeps one replica after another away for longer than that.
 */
import type { RecordInput } from "../../../engine/core/model/records.ts";
import type { Chance } from "../../support/chance.ts";
import { readSeen } from "../../support/clean_harness.ts";
import { History, Violation } from "../history.ts";
import type { Machine } from "../machine.ts";
import { TransactionalProducer } from "./actors.ts";
import { createTopic, reassign, someBrokers } from "./admin.ts";
import type { Caller } from "./caller.ts";

const TOPIC = "purged";
const AWAY_MS = 7_000;
/** Transactions that go on while a replica is away, so that segments roll and the cleaner has work. */
const ROUNDS = 6;

export interface PurgerOptions {
  readonly caller: Caller;
  readonly nodes: readonly Machine[];
  readonly keepAway: (brokerId: number, ms: number) => void;
}

/** The value `KEY` writes that key, and `-KEY` deletes it. */
class KeyProducer extends TransactionalProducer {
  override topic = TOPIC;

  protected override recordOf(value: string): RecordInput {
    const isDelete = value.startsWith("-");
    return { key: Buffer.from(value.slice(Number(isDelete))), value: isDelete ? null : Buffer.from(value) };
  }
}

export class Purger {
  readonly #options: PurgerOptions;
  readonly #history = new History();
  readonly #producer: KeyProducer;
  readonly #undeleted: string[] = [];
  #replicas: readonly number[] = [];
  #count = 0;

  constructor(options: PurgerOptions) {
    this.#options = options;
    this.#producer = new KeyProducer(options.caller, this.#history, "purger", true);
  }

  async act(chance: Chance): Promise<void> {
    const { caller, keepAway, nodes } = this.#options;
    if (this.#replicas.length === 0) {
      this.#replicas = someBrokers(chance, nodes.length, 3);
      await createTopic(caller, TOPIC, [this.#replicas], {
        "cleanup.policy": "compact",
        "min.insync.replicas": "2",
        "internal.segment.bytes": "200",
        "min.cleanable.dirty.ratio": "0.01",
        "delete.retention.ms": "300",
        "file.delete.delay.ms": "1000",
      });
    }
    if (chance.is(0.1)) await reassign(caller, TOPIC, 0, (this.#replicas = someBrokers(chance, nodes.length, 3)));
    const isAway = chance.is(0.3);
    // The replica leaves in the middle of a transaction.
    const leave = async (): Promise<boolean> => {
      if (isAway) keepAway(chance.one(this.#replicas), chance.below(AWAY_MS));
      return true;
    };
    await this.#transact(chance, leave);
    for (let round = 0; isAway && round < ROUNDS; round++) {
      await this.#transact(chance);
      await caller.pause(AWAY_MS / ROUNDS / 2);
    }
  }

  async #transact(chance: Chance, beforeEnd?: () => Promise<boolean>): Promise<void> {
    const key = `k${this.#count++}`;
    const deleted = this.#undeleted.splice(0, chance.below(3)).map((each) => `-${each}`);
    const sends = [key, ...deleted].map((value) => ({ partition: 0, value }));
    await this.#producer.run(sends, chance.is(0.6), 0, beforeEnd);
    this.#undeleted.push(key);
  }

  /** Every replica must show a read_committed consumer the same keys, and those that the transactions have left. */
  async check(): Promise<void> {
    const { caller, nodes } = this.#options;
    if (this.#replicas.length === 0) return;
    const logs = () => nodes.flatMap(({ store }) => store?.partitions.openedAt(TOPIC, 0) ?? []);
    const isSettled = () => logs().every(({ lastStableOffset, log }) => lastStableOffset === log.logEndOffset);
    while (!isSettled()) await caller.pause();
    const views = logs().map(({ log }) => {
      const values = new Map(readSeen(log, "committed").map(({ key, value }) => [key!, value]));
      return [...values].flatMap(([key, value]) => (value === null ? [] : [key]));
    });
    const other = views.find((view) => view.join() !== views[0]!.join());
    if (other !== undefined) throw new Violation(`replicas of ${TOPIC} have ${views[0]!.join()}, and ${other.join()}`);
    const outcomes = new Map(
      this.#history.transactions.flatMap(({ outcome, values }) => values.map((v) => [v, outcome])),
    );
    for (let index = 0; index < this.#count; index++) {
      const [written, deleted] = [outcomes.get(`k${index}`) ?? "aborted", outcomes.get(`-k${index}`) ?? "aborted"];
      const isThere = views[0]!.includes(`k${index}`);
      if (isThere ? written === "aborted" || deleted === "committed" : written === "committed" && deleted === "aborted")
        throw new Violation(`${TOPIC} ${isThere ? "has" : "lacks"} k${index}: write ${written}, delete ${deleted}`);
    }
  }
}
