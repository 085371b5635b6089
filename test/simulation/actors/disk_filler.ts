/** Fills the disk of one broker at a time, and then frees the space. */
import type { Chance } from "../../support/chance.ts";
import type { Caller } from "./caller.ts";
import type { Machine } from "../machine.ts";

const PAUSE_MS_MAX = 8_000;
const FULL_MS_MAX = 6_000;
const STEP_MS = 250;
/** All limits are below the threshold at which appends are rejected. The smallest is below the current usage. */
const ROOM_BYTES = [0, 4_096, 1 << 20] as const;

export class DiskFiller {
  readonly #caller: Caller;
  readonly #nodes: readonly Machine[];
  readonly #isOver: () => boolean;

  constructor(caller: Caller, nodes: readonly Machine[], isOver: () => boolean) {
    this.#caller = caller;
    this.#nodes = nodes;
    this.#isOver = isOver;
  }

  async act(chance: Chance): Promise<void> {
    await this.#rest(chance.below(PAUSE_MS_MAX));
    const node = chance.one(this.#nodes);
    node.limitDisk(chance.one(ROOM_BYTES));
    await this.#rest(chance.below(FULL_MS_MAX));
    node.limitDisk(Infinity);
  }

  /** Sleeps in short steps, so that it does not delay the end of the run. */
  async #rest(ms: number): Promise<void> {
    for (let left = ms; left > 0 && !this.#isOver(); left -= STEP_MS) await this.#caller.pause(Math.min(left, STEP_MS));
  }
}
