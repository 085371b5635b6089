/**
 * Fault sequences that target one partition and are known to lose records in some systems. Their timing is random,
 * and the clients keep running between the faults.
 */
import type { Chance } from "../support/chance.ts";
import { CONTROLLER, SESSION_MS } from "./cluster.ts";
import { LEDGER } from "./library/library_user.ts";
import type { Machine } from "./machine.ts";

/** The faults that a sequence can inject. Each one ends automatically. */
export interface Weapons {
  readonly chance: Chance;
  after(ms: number, action: () => void): void;
  cut(from: string, to: string, ms: number): void;
  part(one: string, other: string, ms: number): void;
  /** Kills the node, or only isolates it in runs with flush.mode=os. */
  remove(node: Machine, ms: number): void;
  isolate(node: Machine, ms: number): void;
  powerOff(node: Machine, downMs: number): void;
  stop(node: Machine): void;
  tell(line: string): void;
}

/** The current leader and its successors, in election order. */
export interface Replicas {
  readonly leader: Machine;
  readonly next: Machine;
  readonly last: Machine;
}

/** The topic that a sequence targets, if it is not chosen at random. */
export const SIEGED_TOPICS: ReadonlyMap<string, string> = new Map([
  ["a late letter", "__transaction_state"],
  ["two leaders", LEDGER],
]);

/** A sequence that takes longer than usual returns its duration in ms. */
export const SIEGES: Readonly<Record<string, (weapons: Weapons, replicas: Replicas) => number | void>> = {
  // A follower that may have acknowledged too early becomes the last replica, and then loses power.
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
  // A replica that lost its unsynced records becomes the only one available.
  "back with less than all, alone": (weapons, { last, leader, next }) => {
    const { after, chance, part, powerOff, remove } = weapons;
    remove(last, 8_000);
    after(untilReplaced(chance), () => {
      part(leader.name, next.name, 6_000);
      powerOff(next, 0);
      after(untilReplaced(chance) + 500, () => remove(leader, 4_000));
    });
  },
  // The leader still remembers the offset that the follower had before its power loss.
  "back with less than all": (weapons, { leader, next }) => {
    const { after, chance, isolate, part, powerOff } = weapons;
    part(leader.name, next.name, 7_000);
    powerOff(next, 0);
    after(untilReplaced(chance) + 500 + chance.below(1_500), () => isolate(leader, 4_000));
  },
  // Two consecutive leaders each write records that their successor lacks.
  "two histories": (weapons, { last, leader, next }) => {
    const { after, chance, part, remove } = weapons;
    part(leader.name, next.name, 8_000);
    part(next.name, last.name, 6_000);
    after(200 + chance.below(600), () => {
      remove(leader, 5_000);
      after(untilReplaced(chance), () => remove(next, 2_000));
    });
  },
  // A follower with stale metadata keeps fetching from a leader that was re-elected in a later epoch.
  "slow to learn": (weapons, { last, leader }) => {
    weapons.cut(CONTROLLER, last.name, 9_000);
    weapons.remove(leader, 0);
  },
  // Two replicas lead in turn without replicating to each other, and then the first leads again (KIP-279).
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
  // The old leader's requests arrive long after its successor has completed the same work.
  "a late letter": (weapons, { last, leader, next }) => {
    const { after, chance, part, remove } = weapons;
    part(leader.name, chance.one([next, last]).name, 8_000 + chance.below(2_000));
    after(4_000 + chance.below(1_000), () => remove(leader, 4_000));
    return 10_000;
  },
  // One follower cannot report its offset. Then both stop receiving the high watermark and new records.
  "link by link": (weapons, { last, leader, next }) => {
    const { after, chance, cut, remove } = weapons;
    const silentMs = 600 + chance.below(600);
    cut(next.name, leader.name, silentMs);
    after(silentMs * 0.3, () => cut(leader.name, next.name, 4_000));
    after(silentMs * (0.5 + chance.below(50) / 100), () => cut(leader.name, last.name, 4_000));
    after(silentMs + 50 + chance.below(200), () => remove(leader, 6_000));
  },
  // The leader does not learn that it was replaced, and completes its in-flight work.
  forgotten: (weapons, { last, leader, next }) => {
    const { chance, part } = weapons;
    part(leader.name, CONTROLLER, 6_000);
    part(leader.name, chance.one([next, last]).name, 2_000 + chance.below(1_500));
  },
  // Clients can still look keys up at the old leader while its successor acknowledges writes.
  "two leaders": (weapons, { leader }) => weapons.isolate(leader, untilReplaced(weapons.chance) + 2_500),
};

/** Returns slightly more than the time that the controller takes to fence a silent broker. */
function untilReplaced(chance: Chance): number {
  return SESSION_MS + 200 + chance.below(700);
}
