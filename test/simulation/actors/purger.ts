/**
 * Writes and deletes keys in transactions on a compacted topic whose tombstones and markers are purged within a second.
 */
import type { RecordInput } from "../../../engine/core/model/records.ts";
import type { Chance } from "../../support/chance.ts";
import { readSeen } from "../../support/clean_harness.ts";
import { History, Violation } from "../history.ts";
import { STATE_TOPIC } from "../transaction_steps.ts";
import type { WholeNode } from "../whole_node.ts";
import { TransactionalProducer } from "./actors.ts";
import { createTopic, reassign, someBrokers } from "./admin.ts";
import type { Caller } from "./caller.ts";

const PURGED_TOPIC = "purged";
/** Transactions go on while a replica is away, so that segments roll and the cleaner has work. */
const ROUND_MS = 500;
const ROUNDS_MAX = 12;

export interface PurgerOptions {
  readonly caller: Caller;
  readonly nodes: readonly WholeNode[];
  readonly tell: (line: string) => void;
}

/** The value `KEY` writes that key, and `-KEY` deletes it. */
class KeyProducer extends TransactionalProducer {
  override topic = PURGED_TOPIC;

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
    const { caller, nodes } = this.#options;
    if (this.#replicas.length === 0) {
      this.#replicas = someBrokers(chance, nodes.length, 3);
      await createTopic(caller, PURGED_TOPIC, [this.#replicas], {
        "cleanup.policy": "compact",
        "min.insync.replicas": "2",
        "internal.segment.bytes": "200",
        "min.cleanable.dirty.ratio": "0.01",
        "delete.retention.ms": "300",
        "file.delete.delay.ms": "1000",
      });
    }
    await this.#transact(chance);
    if (chance.is(0.1))
      await reassign(caller, PURGED_TOPIC, 0, (this.#replicas = someBrokers(chance, nodes.length, 3)));
  }

  /** A broker is down from the middle of a transaction until the others have purged what follows. */
  async keepReplicaAway(chance: Chance): Promise<void> {
    const { caller, nodes, tell } = this.#options;
    if (this.#replicas.length === 0) return;
    const logOn = ({ store }: WholeNode) => store?.partitions.openedAt(PURGED_TOPIC, 0)?.log;
    await this.#transact(chance);
    const replicas = nodes.filter((node) => logOn(node) !== undefined);
    const states = nodes[0]!.store!.image.topic(STATE_TOPIC)?.partitions ?? [];
    const isNeeded = ({ id }: WholeNode) =>
      states.some((state) => state.replicas.length < 3 && state.replicas.includes(id));
    if (replicas.every(isNeeded)) return;
    const away = chance.one(replicas.filter((node) => !isNeeded(node)));
    const left = Promise.withResolvers<number>();
    let isAway = true;
    const leave = async (): Promise<boolean> => {
      tell(`${away.name} is away during a purge`);
      const { logEndOffset } = logOn(away)!;
      await away.stop();
      left.resolve(logEndOffset);
      return true;
    };
    const writing = (async () => {
      await this.#transact(chance, leave);
      left.resolve(-1); // the transaction has failed before
      for (;;) {
        if (!isAway) return;
        await Promise.all([this.#transact(chance), caller.pause(ROUND_MS)]);
      }
    })();
    const endOffset = await left.promise;
    const isPurged = () => replicas.some((node) => (logOn(node)?.compaction.purgedBelow ?? 0) > endOffset + 2);
    // Clocks that are split evenly can delay a purge for longer than a run.
    for (let round = 0; round < ROUNDS_MAX && !isPurged(); round++) await caller.pause(ROUND_MS);
    isAway = false;
    await Promise.all([away.start(), writing]);
    if (chance.is(0.5)) return;
    await caller.pause(chance.below(ROUND_MS));
    const restarted = chance.one(replicas);
    tell(`restart ${restarted.name}`);
    await restarted.stop();
    await restarted.start();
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
    const logs = () => nodes.flatMap(({ store }) => store?.partitions.openedAt(PURGED_TOPIC, 0) ?? []);
    const isSettled = () => logs().every(({ lastStableOffset, log }) => lastStableOffset === log.logEndOffset);
    while (!isSettled()) await caller.pause();
    const views = logs().map(({ log }) => {
      const values = new Map(readSeen(log, "committed").map(({ key, value }) => [key!, value]));
      return [...values].flatMap(([key, value]) => (value === null ? [] : [key]));
    });
    const other = views.find((view) => view.join() !== views[0]!.join());
    if (other !== undefined)
      throw new Violation(`replicas of ${PURGED_TOPIC} have ${views[0]!.join()}, and ${other.join()}`);
    const outcomes = new Map(
      this.#history.transactions.flatMap(({ outcome, values }) => values.map((v) => [v, outcome])),
    );
    for (let index = 0; index < this.#count; index++) {
      const written = outcomes.get(`k${index}`) ?? "aborted";
      const deleted = outcomes.get(`-k${index}`) ?? "aborted";
      const isThere = views[0]!.includes(`k${index}`);
      if (isThere ? written === "aborted" || deleted === "committed" : written === "committed" && deleted === "aborted")
        throw new Violation(
          `${PURGED_TOPIC} ${isThere ? "has" : "lacks"} k${index}: write ${written}, delete ${deleted}`,
        );
    }
  }
}
