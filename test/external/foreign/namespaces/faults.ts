/** What is done to the machines in a round. `Machine.mend` undoes each. */
import type { Machine } from "./machine.ts";
import { CLIENTS_HOST } from "./network.ts";

export interface Fault {
  /** The others must take records in every partition while it lasts. */
  readonly isSurvived: boolean;
  strike(victim: Machine, others: readonly Machine[]): Promise<unknown>;
}

function hostsOf(machines: readonly Machine[]): string[] {
  return machines.map(({ host }) => host);
}

function part(one: Machine, others: readonly Machine[]): Promise<unknown> {
  return Promise.all([one.block(hostsOf(others)), ...others.map((other) => other.block([one.host]))]);
}

/** Each reaches its two neighbours alone. Three would all be neighbours: their ring is open, and one is in the middle. */
async function ring(victim: Machine, others: readonly Machine[]): Promise<void> {
  if (others.length === 2) await part(victim, others.slice(1));
  const all = [victim, ...others];
  for (const [index, one] of all.entries()) await part(one, all.slice(index + 2, index === 0 ? -1 : all.length));
}

async function blackout(all: readonly Machine[]): Promise<void> {
  for (const machine of all) machine.freeze();
  for (const machine of all) await machine.cutPower();
}

/** Clients reach both sides of a partition, but for "unplugged". */
export const FAULTS: Readonly<Record<string, Fault>> = {
  kill: { isSurvived: true, strike: (victim) => victim.kill() },
  "two-way": { isSurvived: true, strike: part },
  "power-cut": { isSurvived: true, strike: (victim) => victim.cutPower() },
  freeze: { isSurvived: true, strike: (victim) => Promise.resolve(victim.freeze()) },
  deaf: { isSurvived: true, strike: (victim, others) => victim.block(hostsOf(others)) },
  "full-disk": { isSurvived: true, strike: (victim) => victim.fillDisk() },
  ring: { isSurvived: false, strike: ring },
  mute: {
    isSurvived: true,
    strike: (victim, others) => Promise.all(others.map((other) => other.block([victim.host]))),
  },
  unplugged: { isSurvived: true, strike: (victim, others) => victim.block([CLIENTS_HOST, ...hostsOf(others)]) },
  // It can call others, and its own ports refuse them: it seems dead, and is not.
  refusing: {
    isSurvived: false,
    strike: (victim, others) => victim.block(hostsOf(others), "tcp dport 9092-9093 reject with tcp reset"),
  },
  blackout: { isSurvived: false, strike: (victim, others) => blackout([victim, ...others]) },
};
