/**
 * A long random run of one application. Threads join, go silent, lose responses, revoke tasks slowly, die and return.
 * Static ones restart, sometimes in another process. Topics are deleted and recreated, and the broker restarts.
 * A failure prints its seed; rerun with STREAMS_SEED=n.
 */
import { expect, test } from "bun:test";
import { TASK_KINDS, byKind } from "../../../../../../engine/server/coordinators/group/streams/tasks.ts";
import type { ReportedTasks, TaskKind } from "../../../../../../engine/server/coordinators/group/streams/tasks.ts";
import { errorName } from "../../../../../../engine/core/model/error_code.ts";
import { KafkaError } from "../../../../../../engine/core/model/errors.ts";
import { Chance } from "../../../../../support/chance.ts";
import { settle } from "../../../../../support/group/consumer/stage.ts";
import { StreamsStage, contentOf } from "./stage.ts";
import { WORD_COUNT } from "../../../../../support/group/streams/topologies.ts";

const HEARTBEAT_MS = 5_000;
const REBALANCE_MS = 60_000;
const INPUT = "lines";
const PROCESSES = ["a", "b", "c"];

type Owned = Record<TaskKind, Set<string>>;
const nothing = (): Owned => byKind(() => new Set<string>());

/** A stream thread as specified by KIP-1071. It processes its active tasks, which no other thread may process. */
class Thread {
  readonly memberId: string;
  readonly processId: string;
  readonly instanceId: string | null;
  epoch = 0;
  owned = nothing();
  /** The latest assignment received. The thread reaches it by revoking tasks first. */
  assigned = nothing();
  #mustSayAll = true;

  constructor(memberId: string, processId: string, instanceId: string | null) {
    this.memberId = memberId;
    this.processId = processId;
    this.instanceId = instanceId;
  }

  fenced(): void {
    this.epoch = 0;
    this.owned = nothing();
    this.assigned = nothing();
    this.#mustSayAll = true;
  }

  followAssignment(): void {
    const given = byKind((kind) => this.owned[kind].difference(this.assigned[kind]).size);
    if (TASK_KINDS.some((kind) => given[kind] > 0)) this.#mustSayAll = true;
    this.owned = byKind((kind) => new Set(this.assigned[kind]));
  }

  async heartbeat(stage: StreamsStage, loses: boolean): Promise<string> {
    const joins = this.epoch === 0;
    try {
      const response = await stage.heartbeat({
        memberId: this.memberId,
        memberEpoch: this.epoch,
        instanceId: this.instanceId,
        ...(joins ? { topology: WORD_COUNT, rebalanceTimeoutMs: REBALANCE_MS, processId: this.processId } : {}),
        reported: joins || this.#mustSayAll ? reported(this.owned) : null,
      });
      this.#mustSayAll = loses;
      if (loses) return "lost";
      this.epoch = response.memberEpoch;
      const { tasks } = response;
      if (tasks !== null) {
        this.assigned = byKind(
          (kind) =>
            new Set(
              [...tasks[kind]].flatMap(([subtopologyId, epochs]) =>
                [...epochs.keys()].map((partition) => `${subtopologyId}_${partition}`),
              ),
            ),
        );
      }
      return "";
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      this.fenced();
      return errorName(error.errorCode);
    }
  }
}

function reported(owned: Owned): ReportedTasks {
  return byKind((kind) =>
    [...owned[kind]].map((task) => {
      const [subtopologyId, partition] = task.split("_");
      return { subtopologyId: subtopologyId!, partitions: [Number(partition)] };
    }),
  );
}

function holds(condition: boolean, otherwise: string): void {
  if (!condition) throw new Error(otherwise);
}

class World {
  stage: StreamsStage;
  threads: Thread[] = [];
  readonly outcomes = new Set<string>();
  readonly #chance: Chance;
  readonly #replicas: number;
  #nextMember = 1;

  constructor(chance: Chance) {
    this.#chance = chance;
    this.#replicas = chance.below(3);
    this.stage = new StreamsStage({
      "group.streams.assignment.interval.ms": chance.one(["0", "1000", "7000"]),
      "group.streams.initial.rebalance.delay.ms": chance.one(["0", "3000"]),
      "group.streams.num.standby.replicas": String(this.#replicas),
    });
    this.stage.onBatch = () => this.check();
    this.stage.topics.set(INPUT, 1 + chance.below(7));
  }

  async step(): Promise<void> {
    const { is, one } = this.#chance;
    const thread = this.threads.length === 0 ? null : one(this.threads);
    switch (one(["beat", "beat", "beat", "beat", "beat", "time", "time", "come", "topics", "go", "restart"])) {
      case "come":
        if (this.threads.length < 7) this.#addThread(one(PROCESSES), is(0.5) ? `i${this.#nextMember}` : null);
        return;
      case "beat":
        if (thread === null) return;
        if (is(0.8)) thread.followAssignment();
        return this.#beat(thread, is(0.1));
      case "time":
        return this.stage.advance(one([100, 1_000, HEARTBEAT_MS, HEARTBEAT_MS, 20_000]));
      case "topics": {
        this.stage.creates = is(0.7);
        const { topics } = this.stage;
        const gone = one(topics.names());
        if (!is(0.2)) return;
        const count = topics.partitionCount(gone);
        topics.delete(gone);
        if (gone === INPUT) topics.set(INPUT, count);
        return;
      }
      case "go": {
        if (thread === null || is(0.4)) return;
        this.threads = this.threads.filter((other) => other !== thread);
        const { instanceId, memberId, processId } = thread;
        if (instanceId !== null && is(0.7)) {
          await this.stage.heartbeat({ memberId, instanceId, memberEpoch: -2 }).catch(() => {});
          return this.#addThread(is(0.5) ? processId : one(PROCESSES), instanceId);
        }
        // The thread either leaves explicitly or lets its session expire.
        if (thread.epoch > 0 && is(0.5)) {
          await this.stage.heartbeat({ memberId: thread.memberId, memberEpoch: -1 }).catch(() => {});
        }
        return;
      }
      case "restart": {
        if (is(0.7)) return;
        const before = this.stage.group;
        const { onBatch } = this.stage;
        this.stage.streams.unloaded();
        const again = this.stage.restarted(is(0.5));
        if (before !== null) expect(contentOf(again.group!)).toEqual(contentOf(before));
        this.stage = again;
        this.stage.onBatch = onBatch;
      }
    }
  }

  /** Sends only heartbeats from here on, and checks that every thread converges to its target assignment. */
  async calm(): Promise<void> {
    this.stage.creates = true;
    for (let round = 0; round < 40; round++) {
      for (const thread of this.threads) {
        thread.followAssignment();
        await this.#beat(thread, false);
      }
      await this.stage.advance(HEARTBEAT_MS);
    }
    if (this.threads.length === 0) return;
    const group = this.stage.group!;
    expect([group.stateName, group.members.size]).toEqual(["Stable", this.threads.length]);
    const count = this.stage.topics.partitionCount(INPUT);
    const all = ["0", "1"].flatMap((id) => Array.from({ length: count }, (_, partition) => `${id}_${partition}`));
    expect(this.threads.flatMap(({ owned }) => [...owned.active]).sort()).toEqual(all.sort());
    const processes = new Set(this.threads.map(({ processId }) => processId)).size;
    const copies = this.threads.reduce((sum, { owned }) => sum + owned.standby.size, 0);
    expect(copies).toBe(count * Math.min(this.#replicas, processes - 1));
  }

  /** Checks the invariants that must hold after each batch of records. */
  check(): void {
    const { group } = this.stage;
    if (group === null) return;
    holds(group.targetEpoch <= group.epoch, "a target ahead of its group");
    const active = new Map<string, string>();
    const inProcess = new Map<string, string>();
    for (const { assigned, epoch, memberId, processId, revoking } of group.members.values()) {
      holds(epoch <= group.targetEpoch, `${memberId} is ahead of the target`);
      for (const kind of TASK_KINDS) {
        for (const [subtopologyId, epochs] of [...assigned[kind], ...revoking[kind]]) {
          for (const [partition, since] of epochs) {
            const task = `${subtopologyId}_${partition}`;
            // A static member that has left keeps its tasks with epoch 0.
            holds(epoch === -2 ? since === 0 : since <= epoch, `${memberId} was given ${task} in the future`);
            const place = `${processId} ${task}`;
            holds((inProcess.get(place) ?? memberId) === memberId, `two threads of ${processId} have ${task}`);
            inProcess.set(place, memberId);
            if (kind !== "active") continue;
            holds(!active.has(task), `${task} is active at ${memberId} and ${active.get(task)}`);
            active.set(task, memberId);
          }
        }
      }
    }
    this.#checkWork();
  }

  /** No two current members may process the same task. */
  #checkWork(): void {
    const busy = new Map<string, string>();
    for (const { memberId, owned } of this.threads) {
      if (this.stage.group!.member(memberId) === null) continue;
      for (const task of owned.active) {
        holds(!busy.has(task), `${task} is processed by ${memberId} and ${busy.get(task)}`);
        busy.set(task, memberId);
      }
    }
  }

  #addThread(processId: string, instanceId: string | null): void {
    this.threads.push(new Thread(`m${this.#nextMember++}`, processId, instanceId));
  }

  async #beat(thread: Thread, loses: boolean): Promise<void> {
    this.outcomes.add(await thread.heartbeat(this.stage, loses));
    await settle();
  }
}

const SEED = process.env["STREAMS_SEED"];
const SEEDS = SEED === undefined ? Array.from({ length: 25 }, (_, index) => index + 1) : [Number(SEED)];
const STEPS = 250;

test("every task is processed by one thread at a time, and by one in the end", async () => {
  const outcomes = new Set<string>();
  for (const seed of SEEDS) {
    const world = new World(new Chance(seed));
    try {
      for (let step = 0; step < STEPS; step++) await world.step();
      await world.calm();
    } catch (error) {
      throw new Error(`STREAMS_SEED=${seed}: ${(error as Error).message}`, { cause: error });
    }
    for (const outcome of world.outcomes) outcomes.add(outcome);
  }
  // The random runs must have covered every outcome.
  if (SEED === undefined)
    expect([...outcomes].sort()).toEqual([
      "",
      "FENCED_MEMBER_EPOCH",
      "UNKNOWN_MEMBER_ID",
      "UNRELEASED_INSTANCE_ID",
      "lost",
    ]);
}, 180_000);
