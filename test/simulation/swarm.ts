/**
 * Swarm testing: each run enables a random subset of the faults and workloads. With everything enabled, a fault seldom
 * occurs twice in a run, and some workloads erase the state that a bug needs. Compaction, for example, empties the
 * journal.
 */
import type { Chance } from "../support/chance.ts";
import { SeededRandom } from "./world.ts";

const PERCENTAGES: readonly number[] = [100, 60, 30, 10];

export class Swarm {
  /** The share of the features that this run enables. */
  readonly percent: number;
  readonly #seed: number;

  constructor(seed: number) {
    this.#seed = seed;
    this.percent = PERCENTAGES[new SeededRandom(seed, "swarm").below(PERCENTAGES.length)]!;
  }

  has(feature: string): boolean {
    return this.#rank(feature) < this.percent;
  }

  /** Picks one of the enabled features, of which there are at least `least`. Repeating a feature raises its weight. */
  pick<Feature extends string>(chance: Chance, features: readonly Feature[], least = 1): Feature {
    const first = [...new Set(features)].sort((one, other) => this.#rank(one) - this.#rank(other)).slice(0, least);
    return chance.one(features.filter((feature) => first.includes(feature) || this.has(feature)));
  }

  /** Depends only on the seed and the name, so that a new feature does not change the others. */
  #rank(feature: string): number {
    return new SeededRandom(this.#seed, `swarm ${feature}`).below(100);
  }
}
