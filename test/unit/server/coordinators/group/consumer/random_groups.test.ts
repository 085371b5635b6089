/**
 * Members of all kinds in one group for a long time: they join, go silent, lose answers, are slow to give
 * up partitions, change what they want, die and come back; topics appear, grow and go; the broker restarts.
 * A failure names the seed; run one with CONSUMER_SEED=n.
 */
import { describe, expect, test } from "bun:test";
import { errorName } from "../../../../../../engine/core/model/error_code.ts";
import { KafkaError } from "../../../../../../engine/core/model/errors.ts";
import type { ConsumerGroup } from "../../../../../../engine/server/coordinators/group/consumer/consumer_group.ts";
import type { HeartbeatAnswer } from "../../../../../../engine/server/coordinators/group/consumer/heartbeat.ts";
import { Chance } from "../../../../../support/chance.ts";
import { REBALANCE_MS, Stage, contentOf, settle } from "../../../../../support/group/consumer/stage.ts";

const HEARTBEAT_MS = 5_000;

/** A consumer as KIP-848 wants it: what it owns it processes, and nobody else may. */
class Consumer {
  readonly memberId: string;
  readonly instanceId: string | null;
  topicNames: string[];
  topicRegex: string | null;
  epoch = 0;
  isAlive = true;
  /** "topic id:partition". */
  owned = new Set<string>();
  /** What it was told last; it gets there by giving up first. */
  assigned = new Set<string>();
  #mustSayAll = true;

  constructor(memberId: string, instanceId: string | null, topicNames: string[], topicRegex: string | null) {
    this.memberId = memberId;
    this.instanceId = instanceId;
    this.topicNames = topicNames;
    this.topicRegex = topicRegex;
  }

  get isThere(): boolean {
    return this.epoch > 0;
  }

  changes(topicNames: string[], topicRegex: string | null): void {
    this.topicNames = topicNames;
    this.topicRegex = topicRegex;
    this.#mustSayAll = true;
  }

  fenced(): void {
    this.epoch = 0;
    this.owned.clear();
    this.assigned.clear();
    this.#mustSayAll = true;
  }

  /** Gives up what it is to give up, then takes what is new. */
  followAssignment(): boolean {
    const before = [...this.owned].sort().join();
    this.owned = new Set([...this.owned].filter((partition) => this.assigned.has(partition)));
    const isReduced = [...this.owned].sort().join() !== before;
    for (const partition of this.assigned) this.owned.add(partition);
    return isReduced;
  }

  async heartbeat(stage: Stage, loses: boolean, tellsOwned: boolean): Promise<string> {
    const joins = this.epoch === 0;
    const isWhole = joins || this.#mustSayAll || tellsOwned;
    let answer: HeartbeatAnswer;
    try {
      answer = await stage.heartbeat({
        memberId: this.memberId,
        memberEpoch: this.epoch,
        instanceId: this.instanceId,
        ...(isWhole
          ? {
            rebalanceTimeoutMs: REBALANCE_MS,
            topicNames: this.topicNames,
            topicRegex: this.topicRegex ?? "",
            owned: listed(this.owned),
          }
          : {}),
      });
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      const name = errorName(error.errorCode);
      if (["UNKNOWN_MEMBER_ID", "FENCED_MEMBER_EPOCH", "FENCED_INSTANCE_ID", "GROUP_ID_NOT_FOUND"].includes(name)) {
        this.fenced();
      }
      return name;
    }
    if (loses) {
      this.#mustSayAll = true;
      return "lost";
    }
    this.#mustSayAll = false;
    this.epoch = answer.memberEpoch;
    if (answer.assignment !== null) {
      this.assigned = new Set(
        answer.assignment.flatMap(({ partitions, topicId }) => partitions.map((index) => `${topicId}:${index}`)),
      );
    }
    return "";
  }
}

function listed(owned: ReadonlySet<string>) {
  return [...owned].map((text) => {
    const [topicId, partition] = text.split(":");
    return { topicId: topicId as never, partitions: [Number(partition)] };
  });
}

function holds(condition: boolean, otherwise: string): void {
  if (!condition) throw new Error(otherwise);
}

const TOPICS = ["alpha", "beta", "gamma", "delta"];
const REGEXES = ["a.*|b.*", ".*a", "gamma|delta"];

class World {
  stage: Stage;
  readonly consumers: Consumer[] = [];
  readonly outcomes = new Map<string, number>();
  readonly #chance: Chance;
  #nextMember = 1;
  #epochSeen = 0;

  constructor(chance: Chance) {
    this.#chance = chance;
    const assignor = chance.one(["uniform,range", "range,uniform"]);
    const interval = chance.one(["0", "1000", "7000"]);
    this.stage = new Stage({
      "group.consumer.assignors": assignor,
      "group.consumer.assignment.interval.ms": interval,
    });
    this.stage.onBatch = () => this.check();
    for (const name of TOPICS.slice(0, 2)) this.stage.topics.set(name, 1 + chance.below(6));
  }

  async step(): Promise<void> {
    const { below, is, one } = this.#chance;
    const { topics } = this.stage;
    switch (one(["beat", "beat", "beat", "beat", "time", "time", "come", "topic", "change", "die", "leave", "restart"])) {
      case "come": {
        if (this.consumers.length < 7) this.#come();
        return;
      }
      case "beat": {
        const consumer = this.#any();
        if (consumer === null) return;
        if (is(0.8) && consumer.followAssignment()) {
          // What was given up is told at once, as clients do.
          await this.#beat(consumer, true);
          return;
        }
        await this.#beat(consumer, is(0.3));
        return;
      }
      case "time":
        await this.stage.advance(one([100, 1_000, HEARTBEAT_MS, HEARTBEAT_MS, 20_000]));
        return;
      case "topic": {
        const name = one(TOPICS);
        const count = topics.partitionCount(name);
        if (count === 0) topics.set(name, 1 + below(6));
        else if (is(0.3)) topics.delete(name);
        else topics.set(name, count + below(3));
        return;
      }
      case "change": {
        const consumer = this.#any();
        if (consumer !== null) consumer.changes(...this.#wishes());
        return;
      }
      case "die": {
        const consumer = this.#any();
        if (consumer === null || is(0.5)) return;
        consumer.isAlive = false;
        consumer.owned.clear();
        this.consumers.splice(this.consumers.indexOf(consumer), 1);
        return;
      }
      case "leave": {
        const consumer = this.#any();
        if (consumer?.isThere !== true) return;
        const memberEpoch = consumer.instanceId !== null && is(0.6) ? -2 : -1;
        const { instanceId, memberId } = consumer;
        const outcome = await this.stage.refusal({ memberId, memberEpoch, instanceId });
        this.#count(`leave ${outcome}`);
        consumer.fenced();
        this.consumers.splice(this.consumers.indexOf(consumer), 1);
        if (memberEpoch === -2) this.#come(instanceId);
        return;
      }
      case "restart": {
        if (is(0.7)) return;
        const before = this.stage.consumer.find("orders");
        const { onBatch } = this.stage;
        this.stage.consumer.unloaded();
        const again = this.stage.restarted(is(0.5));
        const after = again.consumer.find("orders");
        if (before !== null) expect(contentOf(after!)).toEqual(contentOf(before));
        this.stage = again;
        this.stage.onBatch = onBatch;
      }
    }
  }

  /** Nothing happens any more but heartbeats: everybody gets to where it should be. */
  async calm(): Promise<void> {
    for (let round = 0; round < 60; round++) {
      for (const consumer of this.consumers) {
        consumer.followAssignment();
        await this.#beat(consumer, true, false);
      }
      await this.stage.advance(HEARTBEAT_MS);
      this.check();
    }
    if (this.consumers.length === 0) return;
    const { group } = this.stage;
    expect(group.stateName).toBe("Stable");
    expect([...group.members.keys()].sort()).toEqual(this.consumers.map(({ memberId }) => memberId).sort());
    const { image } = this.stage.topics;
    const wanted = [...image.topics()].filter(({ name }) => group.isSubscribedTo(name));
    const all = wanted.flatMap(({ id, partitions }) => partitions.map((_, index) => `${id}:${index}`));
    expect(this.consumers.flatMap(({ owned }) => [...owned]).sort()).toEqual(all.sort());
    for (const consumer of this.consumers) {
      const names = this.#wantedBy(consumer);
      for (const partition of consumer.owned) {
        expect(names.has(image.topicById(partition.split(":")[0] as never)!.name)).toBe(true);
      }
    }
  }

  /** What must hold after each batch of records. Plain comparisons: it is asked a hundred thousand times. */
  check(): void {
    const group = this.stage.consumer.find("orders");
    if (group === null) return;
    holds(group.epoch >= this.#epochSeen, "the group's epoch goes back");
    this.#epochSeen = group.epoch;
    holds(group.targetEpoch <= group.epoch, "a target ahead of its group");
    const owners = new Map<string, string>();
    for (const { assigned, epoch, memberId, previousEpoch, revoking } of group.members.values()) {
      holds(epoch <= group.targetEpoch, `${memberId} is ahead of the target`);
      if (epoch >= 0) holds(previousEpoch <= epoch, `${memberId} was ahead of itself`);
      for (const [topicId, epochs] of [...assigned, ...revoking]) {
        for (const [partition, since] of epochs) {
          const key = `${topicId}:${partition}`;
          const other = owners.get(key) ?? memberId;
          holds(other === memberId, `${key} is owned by ${memberId} and ${other}`);
          if (epoch >= 0) holds(since <= epoch, `${memberId} was given ${key} in the future`);
          owners.set(key, memberId);
          holds(group.isOwned(topicId, partition), `${key} is not known to be owned`);
        }
      }
    }
    this.#checkWork(group);
    const given = [...group.targets.values()].flatMap((target) =>
      [...target].flatMap(([topicId, partitions]) => [...partitions].map((index) => `${topicId}:${index}`)));
    holds(new Set(given).size === given.length, "a partition in two targets");
  }

  /** Nobody processes what another, who is a member still, processes too. */
  #checkWork(group: ConsumerGroup): void {
    const busy = new Map<string, string>();
    for (const { memberId, owned } of this.consumers) {
      if (group.member(memberId) === null) continue;
      for (const partition of owned) {
        const other = busy.get(partition) ?? memberId;
        holds(other === memberId, `${partition} is processed by ${memberId} and ${other}`);
        busy.set(partition, memberId);
      }
    }
  }

  async #beat(consumer: Consumer, tellsOwned: boolean, mayLose = true): Promise<void> {
    this.#count(await consumer.heartbeat(this.stage, mayLose && this.#chance.is(0.1), tellsOwned));
    await settle();
  }

  #come(instanceId: string | null = this.#chance.is(0.3) ? `static-${this.#chance.below(3)}` : null): void {
    if (instanceId !== null && this.consumers.some((one) => one.instanceId === instanceId)) return;
    this.consumers.push(new Consumer(`m${this.#nextMember++}`, instanceId, ...this.#wishes()));
  }

  #wishes(): [string[], string | null] {
    const { is, one } = this.#chance;
    if (is(0.4)) return [[...TOPICS], null];
    if (is(0.4)) return [[], one(REGEXES)];
    return [TOPICS.filter(() => is(0.5)), is(0.1) ? one(REGEXES) : null];
  }

  #wantedBy({ topicNames, topicRegex }: Consumer): Set<string> {
    const matching = this.stage.topics.names().filter((name) =>
      topicRegex !== null && new RegExp(`^(${topicRegex})$`).test(name));
    return new Set([...topicNames, ...matching]);
  }

  #any(): Consumer | null {
    return this.consumers.length === 0 ? null : this.#chance.one(this.consumers);
  }

  #count(outcome: string): void {
    this.outcomes.set(outcome, (this.outcomes.get(outcome) ?? 0) + 1);
  }
}

const SEED = process.env["CONSUMER_SEED"];
const SEEDS = SEED === undefined ? Array.from({ length: 40 }, (_, index) => index + 1) : [Number(SEED)];
const STEPS = 250;

describe("random groups", () => {
  test("every partition has one owner at a time, and one in the end", async () => {
    const outcomes = new Map<string, number>();
    for (const seed of SEEDS) {
      const world = new World(new Chance(seed));
      try {
        for (let step = 0; step < STEPS; step++) await world.step();
        await world.calm();
      } catch (error) {
        throw new Error(`CONSUMER_SEED=${seed}: ${(error as Error).message}`, { cause: error });
      }
      for (const [outcome, count] of world.outcomes) outcomes.set(outcome, (outcomes.get(outcome) ?? 0) + count);
    }
    if (SEED !== undefined) return;
    // The walk went everywhere.
    const seen = ["", "lost", "UNKNOWN_MEMBER_ID", "UNRELEASED_INSTANCE_ID", "FENCED_MEMBER_EPOCH", "leave "];
    for (const outcome of seen) expect([outcome, (outcomes.get(outcome) ?? 0) > 0]).toEqual([outcome, true]);
  }, 180_000);
});
