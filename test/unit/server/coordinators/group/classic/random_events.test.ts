/**
 * Any event at any time: `step` is driven with whatever could come, sensible or not, and what must hold
 * whatever happens is checked after each. A failure names the seed; run one with CLASSIC_SEED=n.
 */
import { describe, expect, test } from "bun:test";
import { ErrorCode } from "../../../../../../engine/core/model/error_code.ts";
import type { ClassicAction, ClassicEvent, JoinAnswer, Purpose } from "../../../../../../engine/server/coordinators/group/classic/event.ts";
import { emptyState } from "../../../../../../engine/server/coordinators/group/classic/state.ts";
import type { ClassicMember, ClassicRules, ClassicState, Ticket } from "../../../../../../engine/server/coordinators/group/classic/state.ts";
import { step } from "../../../../../../engine/server/coordinators/group/classic/step.ts";
import { SeededRandom } from "../../../../../support/programs/seeded_random.ts";
import { GROUP, joinRequest, protocol } from "../../../../../support/group/classic/stage.ts";

class Chance {
  readonly #random: SeededRandom;

  constructor(seed: number) {
    this.#random = new SeededRandom(seed);
  }

  below(bound: number): number {
    return this.#random.between(0, bound - 1);
  }

  one<T>(items: readonly T[]): T {
    return items[this.below(items.length)]!;
  }

  is(share: number): boolean {
    return this.#random.chance(share);
  }
}

const PROTOCOLS = [
  [protocol("a"), protocol("b")],
  [protocol("b"), protocol("a")],
  [protocol("b")],
  [protocol("b", ["u"])],
  [protocol("c")],
];
const CODES = [ErrorCode.NONE, ErrorCode.NONE, ErrorCode.NONE, ErrorCode.UNKNOWN_SERVER_ERROR];

class World {
  state: ClassicState = emptyState(GROUP, 0);
  readonly timers = new Set<string>();
  readonly waiting = new Set<Ticket>();
  readonly writes: Purpose[] = [];
  readonly answered = new Map<ErrorCode, number>();
  readonly phases = new Set<string>();
  readonly #chance: Chance;
  readonly #rules: ClassicRules;
  readonly #ids: string[] = ["nobody"];
  #ticket = 0;
  #nowMs = 0;

  constructor(chance: Chance) {
    this.#chance = chance;
    this.#rules = { initialDelayMs: chance.one([0, 3_000]), membersMax: chance.one([2, 5, 1_000]) };
  }

  /** Something happens; everything that must hold does. */
  happen(event: ClassicEvent): void {
    const before = this.state;
    const copy = this.#chance.is(0.05) ? structuredClone(before) : null;
    const consumed = { members: new Map(before.members), statics: new Map(before.statics), pendingSyncs: new Set(before.pendingSyncs) };
    const { state, actions } = step({ ...before, ...consumed }, event, this.#rules, ++this.#nowMs);
    if (copy !== null) expect(before).toEqual(copy); // nothing changes but those three collections
    this.state = state;
    for (const action of actions) this.#carryOut(action);
    this.phases.add(state.phase);
    this.#checkStep(before, actions);
    checkState(state);
    this.#checkTimers();
    const parked = ticketsOf(state);
    expect([...this.waiting].sort()).toEqual(parked);
  }

  #carryOut(action: ClassicAction): void {
    switch (action.kind) {
      case "startTimer":
        return void this.timers.add(action.timer);
      case "stopTimer":
        return void this.timers.delete(action.timer);
      case "write":
        return void this.writes.push(action.purpose);
      case "note":
        return;
      default: {
        expect(this.waiting.delete(action.ticket)).toBe(true); // once, and only who asked
        const errorCode = action.kind === "answerHeartbeat" ? action.errorCode : action.answer.errorCode;
        this.answered.set(errorCode, (this.answered.get(errorCode) ?? 0) + 1);
        if (action.kind === "answerJoin" && action.answer.memberId !== "") this.#ids.push(action.answer.memberId);
      }
    }
  }

  #checkStep(before: ClassicState, actions: readonly ClassicAction[]): void {
    const { state } = this;
    expect(state.generation === before.generation || state.generation === before.generation + 1).toBe(true);
    const joined: JoinAnswer[] = actions.flatMap((action) =>
      action.kind === "answerJoin" && action.answer.errorCode === ErrorCode.NONE ? [action.answer] : []);
    // One leader: everybody who is told of a generation at once is told the same.
    expect(new Set(joined.map(({ leader, generationId }) => `${generationId} ${leader}`)).size).toBeLessThan(2);
    const withMembers = joined.filter(({ members }) => members.length > 0);
    expect(withMembers.length).toBeLessThan(2);
    for (const { memberId, leader, members } of withMembers) {
      expect(memberId).toBe(leader);
      expect(members.map((member) => member.memberId)).toEqual([...state.members.keys()]);
    }
    const phases: ClassicState["phase"][] = ["Empty", "Stable"];
    // Stable comes from a stored assignment alone, a generation from a rebalance alone.
    if (state.phase === "Stable" && before.phase !== "Stable") expect(before.phase).toBe("CompletingRebalance");
    if (state.generation > before.generation) expect(phases.includes(state.phase)).toBe(state.phase === "Empty");
  }

  #checkTimers(): void {
    const { members, pendingJoins, pendingSyncs, phase } = this.state;
    for (const timer of this.timers) {
      if (!timer.startsWith("session:")) continue;
      const memberId = timer.slice("session:".length);
      expect(members.has(memberId) || pendingJoins.has(memberId)).toBe(true); // none for the dead
    }
    for (const [memberId] of pendingJoins.entries()) expect(this.timers.has(`session:${memberId}`)).toBe(true);
    for (const { memberId, joinTicket, syncTicket } of members.values()) {
      // Nobody stays for ever: silent members go, and who waits is bound by the rebalance.
      const isBound = this.timers.has(`session:${memberId}`) || joinTicket !== null || syncTicket !== null;
      expect(isBound).toBe(true);
    }
    expect(this.timers.has("join")).toBe(phase === "PreparingRebalance");
    const awaitsSyncs = pendingSyncs.size > 0;
    expect(this.timers.has("sync")).toBe(awaitsSyncs);
  }

  /** One random event. */
  next(): void {
    const chance = this.#chance;
    const roll = chance.below(100);
    if (roll < 30) return this.#join();
    if (roll < 50) return this.#sync();
    if (roll < 60) return this.#heartbeat();
    if (roll < 66) return this.#leave();
    if (roll < 80 && this.writes.length > 0) return this.#written(chance.one(CODES));
    if (this.timers.size > 0) this.fire(chance.one([...this.timers]));
  }

  fire(timer: string): void {
    this.timers.delete(timer);
    if (timer === "join") this.happen({ kind: "joinTimeUp" });
    else if (timer === "sync") this.happen({ kind: "syncTimeUp" });
    else this.happen({ kind: "sessionsEnded", memberIds: [timer.slice("session:".length)] });
  }

  get isBusy(): boolean {
    return this.timers.size > 0 || this.writes.length > 0;
  }

  writeAll(): void {
    while (this.writes.length > 0) this.#written(ErrorCode.NONE);
  }

  #written(errorCode: ErrorCode): void {
    this.happen({ kind: "written", purpose: this.writes.shift()!, errorCode });
  }

  #join(): void {
    const chance = this.#chance;
    const memberId = chance.is(0.4) ? "" : this.#someId();
    const member = this.state.members.get(memberId);
    const instance = chance.is(0.3) ? `i${chance.below(3)}` : null;
    this.happen({
      kind: "join",
      ticket: this.#ask(),
      freshId: `m${this.#ticket}`,
      request: joinRequest({
        memberId,
        groupInstanceId: member !== undefined && chance.is(0.9) ? member.groupInstanceId : instance,
        protocols: member !== undefined && chance.is(0.5) ? member.protocols : chance.one(PROTOCOLS),
        apiVersion: chance.below(10),
        protocolType: chance.is(0.97) ? "consumer" : "connect",
      }),
    });
  }

  #sync(): void {
    const memberId = this.#chance.is(0.3) ? (this.state.leaderId ?? "") : this.#someId();
    const request = { ...this.#sender(memberId), protocolType: null, protocolName: null };
    const assignments = [...this.state.members.keys()].filter(() => this.#chance.is(0.9))
      .map((id) => ({ memberId: id, assignment: new Uint8Array([this.state.generation & 0xff]) }));
    const isLeader = memberId === this.state.leaderId;
    const asked = { ...request, assignments: isLeader ? assignments : [] };
    this.happen({ kind: "sync", ticket: this.#ask(), request: asked });
  }

  #heartbeat(): void {
    this.happen({ kind: "heartbeat", ticket: this.#ask(), request: this.#sender(this.#someId()) });
  }

  #leave(): void {
    const members = Array.from({ length: 1 + this.#chance.below(3) }, () => {
      const { memberId, groupInstanceId } = this.#sender(this.#someId());
      return { memberId: this.#chance.is(0.2) ? "" : memberId, groupInstanceId, reason: null };
    });
    this.happen({ kind: "leave", ticket: this.#ask(), request: { groupId: GROUP, members } });
  }

  #sender(memberId: string) {
    const chance = this.#chance;
    const own = this.state.members.get(memberId)?.groupInstanceId ?? null;
    return {
      groupId: GROUP,
      memberId,
      generationId: this.state.generation - (chance.is(0.9) ? 0 : 1),
      groupInstanceId: chance.is(0.9) ? own : `i${chance.below(3)}`,
    };
  }

  #someId(): string {
    const { members, pendingJoins } = this.state;
    const living = [...members.keys(), ...[...pendingJoins.entries()].map(([memberId]) => memberId)];
    return living.length > 0 && this.#chance.is(0.85) ? this.#chance.one(living) : this.#chance.one(this.#ids);
  }

  #ask(): Ticket {
    const ticket = ++this.#ticket;
    this.waiting.add(ticket);
    return ticket;
  }
}

function ticketsOf(state: ClassicState): Ticket[] {
  return [...state.members.values()]
    .flatMap(({ joinTicket, syncTicket }: ClassicMember) => [joinTicket, syncTicket])
    .filter((ticket) => ticket !== null)
    .sort();
}

/** G1 to G9 of ClassicState. */
function checkState(state: ClassicState): void {
  const { members, phase, leaderId, statics, pendingJoins, pendingSyncs, protocolName } = state;
  const all = [...members.values()];
  expect(state.joinedCount).toBe(all.filter(({ joinTicket }) => joinTicket !== null).length);
  if (phase === "Empty") expect(members.size).toBe(0);
  if (phase === "CompletingRebalance" || phase === "Stable") {
    expect(members.size).toBeGreaterThan(0);
    expect(all.every(({ protocols }) => protocols.some(({ name }) => name === protocolName))).toBe(true);
  }
  expect(leaderId === null ? members.size === 0 : members.has(leaderId)).toBe(true);
  const expected = all.filter(({ groupInstanceId }) => groupInstanceId !== null)
    .map(({ groupInstanceId, memberId }) => `${groupInstanceId} ${memberId}`);
  expect([...statics].map(([instance, memberId]) => `${instance} ${memberId}`).sort()).toEqual(expected.sort());
  for (const [memberId] of pendingJoins.entries()) expect(members.has(memberId)).toBe(false);
  for (const memberId of pendingSyncs) expect(members.has(memberId)).toBe(true);
  const counts = new Map<string, number>();
  for (const { name } of all.flatMap(({ protocols }) => protocols)) counts.set(name, (counts.get(name) ?? 0) + 1);
  expect([...state.protocolCounts.entries()].sort()).toEqual([...counts].sort());
  if (state.initialDelay !== null) expect(phase).toBe("PreparingRebalance");
  for (const { syncTicket } of all) if (syncTicket !== null) expect(phase).toBe("CompletingRebalance");
}

const SEEDS = process.env["CLASSIC_SEED"] === undefined
  ? Array.from({ length: 60 }, (_, seed) => seed)
  : [Number(process.env["CLASSIC_SEED"])];
const EVENTS = 400;

describe("any event at any time", () => {
  test("leaves nothing undone", () => {
    const seen = new Map<ErrorCode, number>();
    const phases = new Set<string>();
    for (const seed of SEEDS) {
      const world = new World(new Chance(seed));
      try {
        for (let count = 0; count < EVENTS; count++) world.next();
        // Then silence: everything ends by itself.
        for (let round = 0; round < 10_000 && world.isBusy; round++) {
          world.writeAll();
          for (const timer of [...world.timers]) if (world.timers.has(timer)) world.fire(timer);
        }
        expect(world.state.phase).toBe("Empty");
        expect([world.timers.size, world.waiting.size, world.state.pendingJoins.size]).toEqual([0, 0, 0]);
        world.happen({ kind: "ended", errorCode: ErrorCode.NOT_COORDINATOR });
      } catch (error) {
        throw new Error(`seed ${seed}: ${String(error)}`, { cause: error });
      }
      for (const [code, count] of world.answered) seen.set(code, (seen.get(code) ?? 0) + count);
      for (const phase of world.phases) phases.add(phase);
    }
    if (SEEDS.length === 1) return;
    // The events were worth the name: every phase was reached, every code that a group gives was given.
    expect([...phases].sort()).toEqual(["CompletingRebalance", "Dead", "Empty", "PreparingRebalance", "Stable"]);
    expect([...seen.keys()].sort((one, other) => one - other)).toEqual([
      ErrorCode.UNKNOWN_SERVER_ERROR, ErrorCode.NONE, ErrorCode.ILLEGAL_GENERATION,
      ErrorCode.INCONSISTENT_GROUP_PROTOCOL, ErrorCode.UNKNOWN_MEMBER_ID, ErrorCode.REBALANCE_IN_PROGRESS,
      ErrorCode.MEMBER_ID_REQUIRED, ErrorCode.GROUP_MAX_SIZE_REACHED, ErrorCode.FENCED_INSTANCE_ID,
    ]);
  });
});
