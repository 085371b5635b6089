/** Clients of stories that do more than produce and consume. */
import type { Chance } from "../support/chance.ts";
import type { Caller } from "./caller.ts";
import type { Machine } from "./machine.ts";
import { DiskFiller } from "./disk_filler.ts";
import { Mover } from "./mover.ts";
import { Renewer } from "./renewer.ts";
import { ShareReader } from "./share_reader.ts";

export interface StoryClient {
  readonly name: string;
  readonly act: (chance: Chance) => Promise<void>;
  /** Though enough is done. */
  readonly goesOn?: () => boolean;
}

/** `caller`: a client of this name. `isOver`: nobody begins anything any more. `filled`: whose disks fill up. */
export function moreClients(
  nodes: readonly Machine[],
  caller: (name: string) => Caller,
  isOver: () => boolean,
  filled: readonly Machine[],
): StoryClient[] {
  const filler = new DiskFiller(caller("filler"), filled, isOver);
  const mover = new Mover(caller("mover"), nodes.length);
  const renewer = new Renewer(caller("renewer"));
  const shares = new ShareReader(caller("shares"));
  return [
    ...(filled.length === 0 ? [] : [{ name: "filler", act: (chance: Chance) => filler.act(chance) }]),
    { name: "mover", act: (chance) => mover.move(chance) },
    { name: "renewer", act: (chance) => renewer.act(chance) },
    { name: "shares", act: (chance) => shares.act(chance, chance.below(3)) },
  ];
}
