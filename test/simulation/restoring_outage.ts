/**
 * Cuts the power of a whole busy cluster. One broker may return with a volume snapshot, and one node returns late.
 * Every record has an intact copy in the ISR, so none may be lost.
 */
import type { Chance } from "../support/chance.ts";
import type { OutageOptions } from "./damaging_outage.ts";
import type { WholeNode } from "./whole_node.ts";

const DOWN_MS_MAX = 2_000;
/** Long enough for the others to elect leaders and take new records. */
const LATE_MS = 10_000;

export class RestoringOutage {
  readonly #options: OutageOptions;
  readonly #restored: WholeNode | null;
  readonly #restore: () => void;

  /** Takes the snapshot. An old copy of a voter could outvote the committed metadata, which is the operator's to avoid. */
  constructor(options: OutageOptions) {
    const { chance, cluster } = options;
    const brokers = cluster.nodes.filter((node) => !cluster.controllers.includes(node));
    this.#options = options;
    this.#restored = brokers.length > 0 && chance.is(0.7) ? chance.one(brokers) : null;
    this.#restore = this.#restored?.takeSnapshot() ?? (() => {});
  }

  strike(): Promise<void> {
    const { chance, cluster, tell } = this.#options;
    const late = chance.one(cluster.nodes);
    tell(`power cut of all; ${late.name} returns late, and ${this.#restored?.name ?? "none"} from a snapshot`);
    for (const node of cluster.machines) {
      node.watch.crashing(node === this.#restored ? null : node.store);
      node.powerOff(chance);
    }
    this.#restore();
    for (const node of cluster.machines) {
      cluster.world.time.after(node === late ? LATE_MS : delayOf(chance), () => {
        tell(`start ${node.name}`);
        node.powerOn();
        void node.start();
      });
    }
    return Promise.resolve();
  }
}

function delayOf(chance: Chance): number {
  return chance.is(0.5) ? 0 : chance.below(DOWN_MS_MAX);
}
