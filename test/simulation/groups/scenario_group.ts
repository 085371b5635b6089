/** A three-member group acts as one client of a simulation run. Its members stall, crash and leave during faults. */
import type { Chance } from "../../support/chance.ts";
import type { Caller } from "../actors/caller.ts";
import type { History } from "../history.ts";
import { ClassicMember } from "./classic_member.ts";
import { ConsumerMember } from "./consumer_member.ts";
import { CoordinatorClient } from "./coordinator_client.ts";
import { SESSION_MS } from "./member.ts";
import type { Assignment, Member } from "./member.ts";
import { Ownership } from "./ownership.ts";
import { PlainConsumer, Transformer } from "./processors.ts";
import type { Processor } from "./processors.ts";
import type { TransformOutput } from "./transform_output.ts";

const MEMBERS = 3;
const POLL_MS_MAX = 500;
const STALL_STEP_MS = 100;
/** Probabilities for each poll. */
const COMMITS = 0.2;
const STALLS = 0.02;
const RESTARTS = 0.03;
/** Probabilities for each transaction. */
const ABORTS = 0.25;
const STALLS_IN_TRANSACTION = 0.06;

export type GroupProtocol = "classic" | "consumer";

export interface ScenarioGroupOptions {
  /** Also the group's id. */
  readonly protocol: GroupProtocol;
  readonly partitions: readonly number[];
  readonly caller: (name: string) => Caller;
  readonly history: History;
  /** Null: the members commit without transactions. */
  readonly output: TransformOutput | null;
  /** The cluster supports KIP-890. */
  readonly bumpsEpochs: boolean;
  /** The other clients have finished. */
  readonly isOver: () => boolean;
}

/** One process of the application. */
export interface Instance {
  readonly coordinator: CoordinatorClient;
  readonly processor: Processor;
  member: Member;
  assignment: Assignment | null;
}

export class ScenarioGroup {
  readonly instances: readonly Instance[];
  readonly #options: ScenarioGroupOptions;
  readonly #ownership = new Ownership();
  #membersCreated = 0;

  constructor(options: ScenarioGroupOptions) {
    const { bumpsEpochs, caller, history, output, protocol } = (this.#options = options);
    this.instances = Array.from({ length: MEMBERS }, (_, index) => {
      const coordinator = new CoordinatorClient(caller(`${protocol}${index + 1}`), protocol);
      const common = { coordinator, history, ownership: this.#ownership };
      const keepsEpoch = !bumpsEpochs || index === 0;
      const processor =
        output === null ? new PlainConsumer(common) : new Transformer({ ...common, output, keepsEpoch });
      return { coordinator, processor, member: this.#newMember(coordinator), assignment: null };
    });
  }

  /** Resolves when the other clients have finished and the group has converged. */
  async run(chance: Chance): Promise<void> {
    let isDone = false;
    await Promise.all(
      this.instances.map(async (instance) => {
        while (!isDone) {
          await this.#step(instance, chance);
          isDone ||= this.#options.isOver() && this.#hasConverged();
        }
      }),
    );
  }

  async poll(instance: Instance): Promise<Assignment | null> {
    instance.assignment = await instance.member.poll();
    if (instance.assignment !== null) this.#ownership.record(instance.assignment);
    return instance.assignment;
  }

  /** Returns the committed offsets by partition, once none is pending. */
  async offsets(): Promise<number[]> {
    const { coordinator } = this.instances[0]!;
    const offsets: number[] = [];
    while (offsets.length < this.#options.partitions.length) {
      const committed = await coordinator.stableOffset(offsets.length);
      if (committed === null) await coordinator.caller.pause();
      else offsets.push(committed.offset);
    }
    return offsets;
  }

  /** All members are in one epoch, each has a partition, and no partition is left over. */
  #hasConverged(): boolean {
    const epoch = this.instances[0]!.assignment?.epoch;
    const shares = this.instances.map(({ assignment }) =>
      assignment !== null && assignment.epoch === epoch ? assignment.partitions : [],
    );
    return shares.every((share) => share.length > 0) && shares.flat().length === this.#options.partitions.length;
  }

  async #step(instance: Instance, chance: Chance): Promise<void> {
    const { caller } = instance.coordinator;
    const assignment = await this.poll(instance);
    if (assignment === null || this.#options.isOver()) return caller.pause();
    await (chance.is(STALLS) ? this.#stall(caller, chance) : caller.pause(chance.below(POLL_MS_MAX)));
    // A member that has lost a partition without knowing it always tries to commit it: that tests the fencing.
    const lost = assignment.partitions.find(
      (partition) => this.#ownership.successorOf(assignment, partition) !== undefined,
    );
    const hasWork = assignment.partitions.length > 0 && (this.#options.output !== null || chance.is(COMMITS));
    if (lost !== undefined || hasWork) {
      await instance.processor.process({
        assignment,
        partition: lost ?? chance.one(assignment.partitions),
        aborts: chance.is(ABORTS),
        ...(chance.is(STALLS_IN_TRANSACTION) && { beforeEnd: () => this.#stall(caller, chance) }),
      });
    }
    if (!this.#options.isOver() && chance.is(RESTARTS)) await this.#restart(instance, chance.is(0.7));
  }

  /** Pauses long enough for the session to expire. */
  async #stall(caller: Caller, chance: Chance): Promise<void> {
    for (
      let leftMs = SESSION_MS + chance.below(SESSION_MS);
      leftMs > 0 && !this.#options.isOver();
      leftMs -= STALL_STEP_MS
    ) {
      await caller.pause(STALL_STEP_MS);
    }
  }

  async #restart(instance: Instance, isClean: boolean): Promise<void> {
    instance.assignment = null;
    if (isClean) await instance.member.leave();
    instance.coordinator.caller.close();
    instance.member = this.#newMember(instance.coordinator);
  }

  #newMember(coordinator: CoordinatorClient): Member {
    if (this.#options.protocol === "classic") return new ClassicMember(coordinator, this.#options.partitions);
    return new ConsumerMember(coordinator, `${coordinator.caller.name}-${this.#membersCreated++}`);
  }
}
