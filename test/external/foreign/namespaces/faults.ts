/** The faults that a round can inject. `Machine.mend` undoes each. */
import type { Machine } from "./machine.ts";
import { CLIENTS_HOST } from "./network.ts";

export interface Fault {
  /** Whether the other nodes must accept writes to every partition during the fault. */
  readonly isSurvived: boolean;
  strike(victim: Machine, others: readonly Machine[]): Promise<unknown>;
}

function hostsOf(machines: readonly Machine[]): string[] {
  return machines.map(({ host }) => host);
}

function part(one: Machine, others: readonly Machine[]): Promise<unknown> {
  return Promise.all([one.block(hostsOf(others)), ...others.map((other) => other.block([one.host]))]);
}

/** Each node reaches only its two neighbours. Three nodes would stay fully connected, so they form a chain. */
async function ring(victim: Machine, others: readonly Machine[]): Promise<void> {
  if (others.length === 2) await part(victim, others.slice(1));
  const all = [victim, ...others];
  for (const [index, one] of all.entries()) await part(one, all.slice(index + 2, index === 0 ? -1 : all.length));
}

async function blackout(all: readonly Machine[]): Promise<void> {
  for (const machine of all) machine.freeze();
  for (const machine of all) await machine.cutPower();
}

/** Clients reach both sides of a network partition, except with "unplugged". */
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
  // The victim can connect to its peers but refuses their connections, so it looks dead while it is alive.
  refusing: {
    isSurvived: false,
    strike: (victim, others) => victim.block(hostsOf(others), "tcp dport 9092-9093 reject with tcp reset"),
  },
  blackout: { isSurvived: false, strike: (victim, others) => blackout([victim, ...others]) },
};
