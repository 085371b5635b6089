/** Simulation clients that do more than produce and consume. */
import type { Chance } from "../../support/chance.ts";
import type { Caller } from "./caller.ts";
import type { Machine } from "../machine.ts";
import type { WholeNode } from "../whole_node.ts";
import { DiskFiller } from "./disk_filler.ts";
import { Housekeeper } from "./housekeeper.ts";
import { Mover } from "./mover.ts";
import { Purger } from "./purger.ts";
import { Renewer } from "./renewer.ts";
import { ShareReader } from "./share_reader.ts";

export interface ScenarioClient {
  readonly name: string;
  readonly act: (chance: Chance) => Promise<void>;
  /** Whether the client continues after the run has reached its operation count. */
  readonly goesOn?: () => boolean;
  /** A fault of its own, once the cluster has recovered from the others. */
  readonly finale?: (chance: Chance) => Promise<void>;
  /** A final check, run after the cluster has recovered. */
  readonly check?: () => Promise<void>;
}

export interface MoreClientsOptions {
  readonly nodes: readonly WholeNode[];
  /** Creates a client with this name. */
  readonly caller: (name: string) => Caller;
  /** Whether clients must stop starting new operations. */
  readonly isOver: () => boolean;
  /** The machines whose disks fill up. */
  readonly filled: readonly Machine[];
  /** The minimum replica count of a reassignment. */
  readonly replicasMin: number;
  readonly hasShareGroups: boolean;
  readonly restart: (brokerId: number) => void;
  readonly tell: (line: string) => void;
}

export function moreClients(options: MoreClientsOptions): ScenarioClient[] {
  const { caller, filled, hasShareGroups, isOver, nodes, replicasMin, restart, tell } = options;
  const housekeepers = (["delete", "compact"] as const).map((policy) => {
    const name = `${policy} keeper`;
    const keeper = new Housekeeper({ caller: caller(name), policy, brokers: nodes.length, replicasMin, restart });
    return { name, act: (chance: Chance) => keeper.act(chance), check: () => keeper.check() };
  });
  const filler = new DiskFiller(caller("filler"), filled, isOver);
  const mover = new Mover(caller("mover"), nodes.length, replicasMin);
  const renewer = new Renewer(caller("renewer"));
  const purger = new Purger({ caller: caller("purger"), nodes, tell });
  const shares = new ShareReader(caller("shares"));
  return [
    ...(filled.length === 0 ? [] : [{ name: "filler", act: (chance: Chance) => filler.act(chance) }]),
    { name: "mover", act: (chance) => mover.move(chance) },
    { name: "renewer", act: (chance) => renewer.act(chance) },
    ...(hasShareGroups ? [{ name: "shares", act: (chance: Chance) => shares.act(chance, chance.below(3)) }] : []),
    ...housekeepers,
    {
      name: "purger",
      act: (chance) => purger.act(chance),
      finale: (chance) => purger.keepReplicaAway(chance),
      check: () => purger.check(),
    },
  ];
}
