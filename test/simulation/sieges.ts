/**
 * Sequences of faults around one partition that have lost records in one system or another. Each leaves the moments
 * to chance; what happens in between is up to the clients.
 */
import type { Chance } from "../support/chance.ts";
import { CONTROLLER, SESSION_MS } from "./cluster.ts";
import type { Machine } from "./machine.ts";

/** What a siege can do. Everything ends by itself. */
export interface Weapons {
  readonly chance: Chance;
  after(ms: number, action: () => void): void;
  cut(from: string, to: string, ms: number): void;
  part(one: string, other: string, ms: number): void;
  /** Dead, or alone where too many must not die. */
  remove(node: Machine, ms: number): void;
  isolate(node: Machine, ms: number): void;
  powerOff(node: Machine, downMs: number): void;
  stop(node: Machine): void;
  tell(line: string): void;
}

/** Who leads, who does so next, and who last. */
export interface Replicas {
  readonly leader: Machine;
  readonly next: Machine;
  readonly last: Machine;
}

/** Where a siege belongs, when it is no matter of chance. */
export const SIEGED_TOPICS: ReadonlyMap<string, string> = new Map([["a late letter", "__transaction_state"]]);

/** Each says how long it takes, where that is longer than usual. */
export const SIEGES: Readonly<Record<string, (weapons: Weapons, replicas: Replicas) => number | void>> = {
  // A follower that acknowledged too early is the last one, and dies as well.
  "one after the other": (weapons, { last, leader, next }) => {
    const { after, chance, powerOff, remove } = weapons;
    remove(last, 7_000);
    after(untilReplaced(chance), () => {
      next.stallDisk(5_000);
      after(100 + chance.below(600), () => {
        remove(leader, 6_000);
        after(untilReplaced(chance), () => powerOff(next, 0));
      });
    });
  },
  // Who lost its memory is the only one there.
  "back with less than all, alone": (weapons, { last, leader, next }) => {
    const { after, chance, part, powerOff, remove } = weapons;
    remove(last, 8_000);
    after(untilReplaced(chance), () => {
      part(leader.name, next.name, 6_000);
      powerOff(next, 0);
      after(untilReplaced(chance) + 500, () => remove(leader, 4_000));
    });
  },
  // It is counted by what it had before.
  "back with less than all": (weapons, { leader, next }) => {
    const { after, chance, isolate, part, powerOff } = weapons;
    part(leader.name, next.name, 7_000);
    powerOff(next, 0);
    after(untilReplaced(chance) + 500 + chance.below(1_500), () => isolate(leader, 4_000));
  },
  // Two leaders, one after the other, write what the next one has not.
  "two histories": (weapons, { last, leader, next }) => {
    const { after, chance, part, remove } = weapons;
    part(leader.name, next.name, 8_000);
    part(next.name, last.name, 6_000);
    after(200 + chance.below(600), () => {
      remove(leader, 5_000);
      after(untilReplaced(chance), () => remove(next, 2_000));
    });
  },
  // It goes on following who leads anew in a later epoch.
  "slow to learn": (weapons, { last, leader }) => {
    weapons.cut(CONTROLLER, last.name, 9_000);
    weapons.remove(leader, 0);
  },
  // Each leads for a while what the other one does not hear of, then the first of them leads again (KIP-279).
  "in turns": (weapons, { last, leader, next }) => {
    const { after, chance, isolate, part, remove } = weapons;
    part(next.name, last.name, 9_000);
    remove(leader, 9_000);
    const reignMs = () => untilReplaced(chance) + 400 + chance.below(400);
    after(reignMs(), () => {
      isolate(next, SESSION_MS + 800);
      after(reignMs(), () => isolate(last, SESSION_MS + 800));
    });
    return 7_500;
  },
  // What it had sent arrives when others have long done its work.
  "a late letter": (weapons, { last, leader, next }) => {
    const { after, chance, part, remove } = weapons;
    part(leader.name, chance.one([next, last]).name, 8_000 + chance.below(2_000));
    after(4_000 + chance.below(1_000), () => remove(leader, 4_000));
    return 10_000;
  },
  // One follower cannot say what it has, then neither hears any more of what is committed, or of what comes after.
  "link by link": (weapons, { last, leader, next }) => {
    const { after, chance, cut, remove } = weapons;
    const silentMs = 600 + chance.below(600);
    cut(next.name, leader.name, silentMs);
    after(silentMs * 0.3, () => cut(leader.name, next.name, 4_000));
    after(silentMs * (0.5 + chance.below(50) / 100), () => cut(leader.name, last.name, 4_000));
    after(silentMs + 50 + chance.below(200), () => remove(leader, 6_000));
  },
  // It does not know that another one has taken over, and finishes what it had begun.
  forgotten: (weapons, { last, leader, next }) => {
    const { chance, part } = weapons;
    part(leader.name, CONTROLLER, 6_000);
    part(leader.name, chance.one([next, last]).name, 2_000 + chance.below(1_500));
  },
};

/** Until the controller has given up a silent broker, and a bit more. */
function untilReplaced(chance: Chance): number {
  return SESSION_MS + 200 + chance.below(700);
}
