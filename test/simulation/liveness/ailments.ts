/** Faults that stay for good, each with the bounds that the rest of the cluster must keep. */
import type { WholeNode } from "../whole_node.ts";
import type { Ward } from "./ward.ts";

export interface Ailment {
  begin(ward: Ward, victim: WholeNode): void;
  /** The longest wait for an ack on partitions that other brokers lead, from the start. Absent: any. */
  readonly othersWaitMsMax?: number;
  /** The same on all partitions. */
  readonly waitMsMax?: number;
  /** By then other brokers lead the victim's partitions. */
  readonly moveMsMax?: number;
  /** Nobody is sicker than the others, so nothing may change, and acks may stay slow. */
  readonly isHarmless?: true;
}

function eachHostPair(one: WholeNode, other: WholeNode, act: (from: string, to: string) => void): void {
  for (const from of one.hosts) for (const to of other.hosts) act(from, to);
}

function setLink(ward: Ward, node: WholeNode, link: { lossPercent?: number; extraLatencyMs?: number }): void {
  for (const host of node.hosts) Object.assign(ward.world.network.stateOf(host), link);
}

/** The process runs for `runMs` in each period, as under a CPU quota. */
export function starve(ward: Ward, node: WholeNode, periodMs = 500, runMs = 10): () => void {
  let cancel = () => {};
  const freeze = (): void => {
    node.freeze(periodMs - runMs);
    cancel = ward.world.time.after(periodMs, freeze);
  };
  freeze();
  return () => cancel();
}

export const AILMENTS: Readonly<Record<string, Ailment>> = {
  "slow disk": { begin: (ward, victim) => victim.slowDisk(ward.chance.one([150, 400, 1_500])) },
  "slow CPU": { begin: (ward, victim) => void starve(ward, victim) },
  "packet loss": { begin: (ward, victim) => setLink(ward, victim, { lossPercent: 10 }) },
  "cut from one peer": {
    begin: ({ chance, cluster, world: { network } }, victim) => {
      const peers = cluster.nodes.filter((node) => node !== victim && node !== cluster.active);
      eachHostPair(victim, chance.one(peers), (from, to) => {
        network.cut(from, to);
        network.cut(to, from);
      });
    },
    waitMsMax: 1_000,
  },
  off: { begin: (ward, victim) => victim.powerOff(ward.chance), othersWaitMsMax: 500, moveMsMax: 1_500 },
  paused: { begin: (_, victim) => victim.freeze(3_600_000), othersWaitMsMax: 500, moveMsMax: 1_500 },
  "slow disks everywhere": {
    begin: (ward) => ward.cluster.machines.forEach((machine) => machine.slowDisk(150)),
    isHarmless: true,
  },
  "slow CPUs everywhere": {
    begin: (ward) =>
      ward.cluster.machines.forEach((machine) =>
        ward.world.time.after(ward.chance.below(100), () => starve(ward, machine, 100 + ward.chance.below(20), 20)),
      ),
    isHarmless: true,
  },
};
