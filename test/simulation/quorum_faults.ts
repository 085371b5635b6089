/** Faults that target the quorum: the active controller, elections and the voter set. */
import { CLUSTER_ID } from "./cluster.ts";
import type { Machine } from "./machine.ts";
import type { Weapons } from "./sieges.ts";
import type { Swarm } from "./swarm.ts";
import type { WholeCluster } from "./whole_cluster.ts";
import type { WholeNode } from "./whole_node.ts";

interface Targets {
  readonly cluster: WholeCluster;
  readonly active: WholeNode;
  /** One of the other controllers. */
  readonly standby: WholeNode;
  /** The duration of the fault. */
  readonly ms: number;
}

const HARM_MS_MAX = 4_000;
/** One in this many election events triggers a power loss. */
const DISTURBED_ONE_IN = 20;

const BLOWS: Readonly<Record<string, (weapons: Weapons, targets: Targets) => void>> = {
  "the active controller dies": ({ remove }, { active, ms }) => remove(active, ms),
  "the active controller loses power": ({ powerOff }, { active, ms }) => powerOff(active, ms),
  "the active controller is stopped": ({ stop }, { active }) => stop(active),
  "the active controller is frozen": (_, { active, ms }) => active.freeze(ms),
  "the active controller's disk stands still": (_, { active, ms }) => active.stallDisk(ms),
  "the active controller is deaf": (weapons, { active, cluster, ms }) => sever(weapons, cluster.machines, [active], ms),
  "the active controller is mute": (weapons, { active, cluster, ms }) => sever(weapons, [active], cluster.machines, ms),
  // The active controller appends records that it cannot commit.
  "only brokers reach the active controller": ({ part }, { active, cluster, ms }) => {
    for (const other of cluster.controllers) part(active.identity.controllerHost!, other.identity.controllerHost!, ms);
  },
  "the cluster is split": (weapons, { cluster: { machines }, ms }) => {
    const { here = [], there = [] } = Object.groupBy(machines, () => weapons.chance.one(["here", "there"]));
    sever(weapons, here, there, ms);
    sever(weapons, there, here, ms);
  },
  // With five controllers, each reaches a different majority. With three, one bridges the other two.
  "a ring": (weapons, { active, cluster: { controllers }, ms, standby }) => {
    const pairs =
      controllers.length === 3
        ? [[active, standby]]
        : controllers.map((node, at) => [node, controllers[(at + 2) % controllers.length]!]);
    for (const pair of pairs) sever(weapons, pair, pair, ms);
  },
  // The followers must have fsynced everything that the leader counted toward a commit.
  "all lose power, and the active controller is back last": (
    { after, powerOff },
    { active, cluster: { controllers } },
  ) => {
    for (const node of controllers) if (node !== active) node.stallDisk(700);
    after(650, () => {
      for (const node of controllers) powerOff(node, node === active ? HARM_MS_MAX : 0);
    });
  },
  // This looks like a crash and may cause a leader change, but must lose no write acknowledged with acks=all.
  "a firewall refuses for a node that lives": (
    { chance },
    {
      cluster: {
        machines,
        world: { network },
      },
      ms,
    },
  ) => {
    for (const host of chance.one(machines).hosts) {
      network.refuse(host, ms);
      for (const other of machines.flatMap(({ hosts }) => hosts)) network.resetConnections(host, other);
    }
  },
  "a standby controller loses its vote": (_, { active, standby }) => takeVote(active, standby),
  "the active controller loses its vote": (_, { active }) => takeVote(active, active),
};

/** Starts disrupting elections, and returns a function that injects one random fault. */
export function aimAtQuorum(cluster: WholeCluster, weapons: Weapons, swarm: Swarm): () => void {
  const { after, chance, powerOff, tell } = weapons;
  cluster.onElection = (node, leaderId) => {
    if (!swarm.has("disturbed elections") || chance.below(DISTURBED_ONE_IN) > 0) return;
    after(chance.below(chance.one([3, 50, 300])), () => {
      tell(`${node.name} loses power in an election`);
      powerOff(node, leaderId === node.id ? chance.below(HARM_MS_MAX) : 0);
    });
  };
  return () => {
    const active = cluster.active ?? chance.one(cluster.controllers);
    const standby = chance.one(cluster.controllers.filter((node) => node !== active));
    const name = swarm.pick(chance, Object.keys(BLOWS));
    const ms = chance.below(HARM_MS_MAX);
    tell(`${name}, ${active.name} ${standby.name}, ${ms} ms`);
    BLOWS[name]!(weapons, { cluster, active, standby, ms });
  };
}

/** Blocks all traffic from `these` to `those`. */
function sever({ cut }: Weapons, these: readonly Machine[], those: readonly Machine[], ms: number): void {
  for (const one of these) {
    const others = those.filter((other) => other !== one).flatMap(({ hosts }) => hosts);
    for (const from of one.hosts) for (const to of others) cut(from, to, ms);
  }
}

/** A quorum with a static voter set rejects the request. */
function takeVote({ quorum }: WholeNode, { directoryId, id }: WholeNode): void {
  void quorum?.requests.removeRaftVoter({ clusterId: CLUSTER_ID, voterId: id, voterDirectoryId: directoryId }, 0);
}
