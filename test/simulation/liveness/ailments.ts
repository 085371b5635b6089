/** Faults that stay for good, each with the bounds that the rest of the cluster must keep. */
import { watchFetchConnections } from "../stream_harness.ts";
import type { WholeNode } from "../whole_node.ts";
import type { Ward, WardOptions } from "./ward.ts";

export interface Ailment {
  /** What the cluster must be like for this fault. */
  readonly ward?: Partial<WardOptions>;
  readonly isOnController?: true;
  /** Runs before the bounds apply. */
  prepare?(ward: Ward, victim: WholeNode): void;
  begin(ward: Ward, victim: WholeNode): void;
  /** The fault ends by itself, and the victim must return to every ISR. */
  readonly heals?: true;
  /** The longest wait for an ack on partitions that other brokers lead, from the start. Absent: any. */
  readonly othersWaitMsMax?: number;
  /** The same on all partitions. */
  readonly waitMsMax?: number;
  /** By then other brokers lead the victim's partitions. */
  readonly moveMsMax?: number;
  /** Nobody is sicker than the others, so nothing may change, and acks may stay slow. */
  readonly isHarmless?: true;
}

const FOR_GOOD_MS = 3_600_000;

function eachHostPair(one: WholeNode, other: WholeNode, act: (from: string, to: string) => void): void {
  for (const from of one.hosts) for (const to of other.hosts) act(from, to);
}

/** Drops all packets between `node` and the other machines. The result ends that, towards all or some of them. */
export function cutOff({ cluster, world: { network } }: Ward, node: WholeNode): (peers?: readonly WholeNode[]) => void {
  const others = cluster.nodes.filter((other) => other !== node);
  const eachLink = (peers: readonly WholeNode[], act: "cut" | "mend"): void => {
    for (const peer of peers) {
      eachHostPair(node, peer, (from, to) => {
        network[act](from, to);
        network[act](to, from);
      });
    }
  };
  eachLink(others, "cut");
  return (peers = others) => eachLink(peers, "mend");
}

/** On the `clients`, the name of `node` leads to `other`, and they have to connect again. */
function misdirect(
  { world: { network } }: Ward,
  node: WholeNode,
  other: WholeNode,
  clients: readonly WholeNode[],
): void {
  const hosts = clients.map(({ name }) => name);
  network.misdirect(node.name, other.name, hosts);
  for (const host of hosts) network.resetConnections(host, node.name);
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
  "packet loss": { begin: (ward, victim) => ward.setLink(victim, { lossPercent: 10 }) },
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
  paused: { begin: (_, victim) => victim.freeze(FOR_GOOD_MS), othersWaitMsMax: 500, moveMsMax: 1_500 },
  "wrong names on one node": {
    begin: (ward, victim) => {
      for (const peer of ward.cluster.nodes) {
        if (peer !== victim) misdirect(ward, peer, victim, [victim]);
      }
    },
  },
  "a wrong name for good": {
    begin: (ward, victim) => {
      const others = ward.cluster.nodes.filter((node) => node !== victim);
      misdirect(ward, victim, ward.chance.one(others), others);
    },
  },
  "a wrong name for three seconds": {
    begin: (ward, victim) => {
      const others = ward.cluster.nodes.filter((node) => node !== victim);
      misdirect(ward, victim, ward.chance.one(others), others);
      ward.world.time.after(3_000, () => ward.world.network.correctName(victim.name));
    },
    heals: true,
  },
  "a burst without new connections": {
    ward: { fetchingBrokers: [] },
    prepare: (ward, victim) => {
      // The streams outlast the fetch connections that this reset has opened.
      using connections = watchFetchConnections();
      const others = ward.cluster.nodes.filter((node) => node !== victim);
      for (const node of others) ward.world.network.resetConnections(node.name, victim.name);
      ward.advance(15_000);
      for (const node of ward.cluster.nodes) ward.world.network.dropSyns(node.name, FOR_GOOD_MS);
      connections.close();
    },
    begin: (ward) => ward.load.burst(400_000),
    waitMsMax: 500,
    isHarmless: true,
  },
  "a restart after a throttled burst": {
    ward: {
      properties: { "leader.replication.throttled.rate": "50000" },
      topicConfigs: { "leader.replication.throttled.replicas": "*" },
    },
    prepare: (ward) => {
      ward.load.burst(900_000);
      ward.advance(15_000);
    },
    begin: (_, victim) => void victim.stop().then(() => victim.start()),
    heals: true,
  },
  "off, and the only controller that a broker was given": {
    ward: { brokers: 5, controllers: 3 },
    isOnController: true,
    prepare: (ward, victim) => {
      const { cluster, world } = ward;
      const server = `${victim.identity.controllerHost}:9093`;
      const joined = ward.node(5);
      world.wait(joined.stop());
      cluster.reconfigure(joined, { "controller.quorum.voters": "", "controller.quorum.bootstrap.servers": server });
      world.wait(joined.start());
      ward.until(() => ward.isWhole);
      ward.advance(3_000);
    },
    begin: (ward, victim) => victim.powerOff(ward.chance),
    othersWaitMsMax: 500,
  },
  "a distant replica": {
    ward: { distantBroker: 3, isApart: true, controllers: 3 },
    begin: (ward) => ward.load.burst(500_000),
    isHarmless: true,
  },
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
