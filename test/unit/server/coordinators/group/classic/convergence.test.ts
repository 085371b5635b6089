/**
 * Clients as they are: they join, sync and beat, lose answers, die, come back under their instance id, while the
 * broker writes late and is killed. Whatever happened, once it is quiet everybody alive is in one stable
 * generation, with the assignment that its leader made for it. A failure names the seed: CLASSIC_SEED=n.
 */
import { describe, expect, test } from "bun:test";
import { ErrorCode } from "../../../../../../engine/core/model/error_code.ts";
import { KafkaError } from "../../../../../../engine/core/model/errors.ts";
import type { JoinAnswer } from "../../../../../../engine/server/coordinators/group/classic/event.ts";
import { SeededRandom } from "../../../../../support/programs/seeded_random.ts";
import { bytesOf, GROUP, joinRequest, settle, Stage, textOf } from "../../../../../support/group/classic/stage.ts";

const SESSION_MS = 10_000;
const REBALANCE_MS = 15_000;
const BEAT_MS = 3_000;
const TICK_MS = 500;

/** One consumer: what it knows, and the request that it waits for. */
class SimulatedMember {
  readonly instance: string | null;
  memberId = "";
  generation = -1;
  /** Set while it holds an assignment. */
  assignment: string | null = null;
  isFenced = false;
  #isWaiting = false;
  #mustJoin = true;
  #turn = 0;
  #beatAt = 0;
  #joined: JoinAnswer | null = null;

  constructor(instance: string | null) {
    this.instance = instance;
  }

  /** The connection is gone: whatever was asked is not answered, and it joins again. */
  lose(): void {
    this.#turn++;
    this.#isWaiting = false;
    this.#mustJoin = true;
  }

  act(stage: Stage): void {
    if (this.#isWaiting || this.isFenced) return;
    if (this.#mustJoin) this.#join(stage);
    else if (this.#joined !== null) this.#sync(stage, this.#joined);
    else if (stage.clock.now >= this.#beatAt) this.#beat(stage);
  }

  #join(stage: Stage): void {
    const { instance: groupInstanceId, memberId } = this;
    const timeouts = { sessionTimeoutMs: SESSION_MS, rebalanceTimeoutMs: REBALANCE_MS };
    const request = joinRequest({ memberId, groupInstanceId, ...timeouts });
    this.assignment = null;
    this.#wait(stage.classic.join(request), (answer) => {
      if (answer.errorCode === ErrorCode.MEMBER_ID_REQUIRED) this.memberId = answer.memberId;
      if (answer.errorCode !== ErrorCode.NONE) return this.#failed(answer.errorCode);
      this.memberId = answer.memberId;
      this.generation = answer.generationId;
      this.#joined = answer;
      this.#mustJoin = false;
    });
  }

  #sync(stage: Stage, { generationId, members, skipAssignment }: JoinAnswer): void {
    const leads = members.length > 0 && !skipAssignment;
    const assignments = (leads ? members : []).map(({ memberId, groupInstanceId }) => ({
      memberId,
      assignment: bytesOf(`${generationId} ${groupInstanceId ?? memberId}`),
    }));
    const { instance: groupInstanceId, memberId } = this;
    const names = { protocolType: null, protocolName: null, groupId: GROUP, groupInstanceId };
    this.#wait(stage.classic.sync({ ...names, memberId, generationId, assignments }), (answer) => {
      this.#joined = null;
      if (answer.errorCode !== ErrorCode.NONE) return this.#failed(answer.errorCode);
      this.assignment = textOf(answer.assignment);
      // Made for this member, in the generation that it is in.
      expect(this.assignment).toBe(`${this.generation} ${this.instance ?? this.memberId}`);
    });
  }

  #beat(stage: Stage): void {
    this.#beatAt = stage.clock.now + BEAT_MS;
    const { instance: groupInstanceId, memberId, generation: generationId } = this;
    const beat = stage.classic.heartbeat({ groupId: GROUP, groupInstanceId, memberId, generationId });
    this.#wait(beat, (errorCode) => {
      if (errorCode !== ErrorCode.NONE) this.#failed(errorCode);
    });
  }

  #failed(errorCode: ErrorCode): void {
    this.#mustJoin = true;
    this.#joined = null;
    if (errorCode === ErrorCode.UNKNOWN_MEMBER_ID) this.memberId = "";
    if (errorCode === ErrorCode.FENCED_INSTANCE_ID) this.isFenced = true;
  }

  /** Takes the answer, unless it is lost before. */
  #wait<A>(answer: Promise<A>, take: (answer: A) => void): void {
    const turn = ++this.#turn;
    this.#isWaiting = true;
    answer.catch((error: unknown) => {
      if (!(error instanceof KafkaError)) throw error;
      return null;
    }).then((value) => {
      if (turn !== this.#turn) return;
      this.#isWaiting = false;
      if (value === null) this.#failed(ErrorCode.NOT_COORDINATOR);
      else take(value);
    });
  }
}

class Crowd {
  stage = new Stage();
  readonly members: SimulatedMember[] = [];
  readonly #random: SeededRandom;

  constructor(seed: number) {
    this.#random = new SeededRandom(seed);
  }

  get living(): SimulatedMember[] {
    return this.members.filter(({ isFenced }) => !isFenced);
  }

  async tick(): Promise<void> {
    for (const member of this.members) {
      member.act(this.stage);
      await settle();
    }
    await this.stage.advance(TICK_MS);
  }

  async disturb(): Promise<void> {
    const random = this.#random;
    const roll = random.between(0, 99);
    const some = this.members[random.between(0, Math.max(0, this.members.length - 1))];
    if (roll < 15 && this.members.length < 8) this.#comes();
    else if (roll < 20 && some !== undefined) this.members.splice(this.members.indexOf(some), 1); // silently
    else if (roll < 25 && some !== undefined) await this.#leaves(some);
    else if (roll < 35) some?.lose();
    else if (roll < 40) this.stage.holdsWrites = true;
    else if (roll < 55) await this.stage.release();
    else if (roll < 58) await this.stage.release(new KafkaError(ErrorCode.MESSAGE_TOO_LARGE, "too large"));
    else if (roll < 60) await this.#restart();
  }

  #comes(): void {
    const instance = this.#random.chance(1 / 3) ? `i${this.#random.between(0, 2)}` : null;
    // A process that is started anew has ended before.
    const former = this.members.findIndex((member) => instance !== null && member.instance === instance);
    if (former >= 0) this.members.splice(former, 1);
    this.members.push(new SimulatedMember(instance));
  }

  async #leaves(member: SimulatedMember): Promise<void> {
    this.members.splice(this.members.indexOf(member), 1);
    // Answered when it is stored, which may take until a release.
    void this.stage.leave({ memberId: member.memberId });
    await settle();
  }

  /** A kill: what was not durable is gone, and so is every connection. */
  async #restart(): Promise<void> {
    const { stage } = this;
    this.stage = stage.restarted();
    stage.classic.unloaded();
    await settle();
    for (const member of this.members) if (this.#random.chance(1 / 2)) member.lose();
  }

  get isQuiet(): boolean {
    const { state } = this.stage;
    const generations = new Set(this.living.map(({ assignment, generation }) => assignment === null ? -1 : generation));
    return state.phase === "Stable" && state.members.size === this.living.length
      && generations.size === 1 && generations.has(state.generation);
  }
}

const SEEDS = process.env["CLASSIC_SEED"] === undefined
  ? Array.from({ length: 40 }, (_, seed) => seed + 1)
  : [Number(process.env["CLASSIC_SEED"])];
const TICKS = 200;
/** The longest that anything waits is a new member's five minutes, once. */
const QUIET_TICKS_MAX = 2 * 300_000 / TICK_MS;

describe("a crowd of clients", () => {
  test("ends in one stable generation, whatever happened", async () => {
    let generations = 0;
    for (const seed of SEEDS) {
      const crowd = new Crowd(seed);
      try {
        for (let count = 0; count < TICKS; count++) {
          await crowd.disturb();
          await crowd.tick();
        }
        crowd.members.push(new SimulatedMember(null));
        await crowd.stage.release();
        let ticks = 0;
        for (; ticks < QUIET_TICKS_MAX && !crowd.isQuiet; ticks++) await crowd.tick();
        expect(crowd.isQuiet).toBe(true);
        generations += crowd.stage.state.generation;
        const ids = crowd.living.map(({ memberId }) => memberId).sort();
        expect([...crowd.stage.state.members.keys()].sort()).toEqual(ids);
        // And it stays so.
        const { generation } = crowd.stage.state;
        for (let count = 0; count < 100; count++) await crowd.tick();
        expect(crowd.isQuiet).toBe(true);
        expect(crowd.stage.state.generation).toBe(generation);
      } catch (error) {
        throw new Error(`seed ${seed}: ${String(error)}`, { cause: error });
      }
    }
    if (SEEDS.length > 1) expect(generations / SEEDS.length).toBeGreaterThan(5);
  }, 180_000);
});
