/** An admin client that reassigns partitions, and sometimes cancels a reassignment or changes a topic config. */
import type { Chance } from "../../support/chance.ts";
import { TOPIC } from "./actors.ts";
import { configure, reassign, someBrokers } from "./admin.ts";
import type { Caller } from "./caller.ts";

const TOPICS = [TOPIC, TOPIC, "__consumer_offsets", "__transaction_state"];
const PAUSE_MS_MAX = 3_000;
/** None of these values causes records to be deleted. */
const CONFIGS: Readonly<Record<string, readonly string[]>> = {
  "min.insync.replicas": ["2", "2", "3"],
  "internal.segment.bytes": ["300", "500", "1000000"],
  "segment.ms": ["1000", "604800000"],
  "index.interval.bytes": ["0", "4096"],
};

export class Mover {
  readonly #caller: Caller;
  readonly #nodes: number;
  readonly #replicasMin: number;

  constructor(caller: Caller, nodes: number, replicasMin = 2) {
    this.#caller = caller;
    this.#nodes = nodes;
    this.#replicasMin = replicasMin;
  }

  async move(chance: Chance): Promise<void> {
    await this.#caller.pause(chance.below(PAUSE_MS_MAX));
    const name = chance.one(TOPICS);
    const partitionIndex = chance.below(name === TOPIC ? 3 : 2);
    await reassign(
      this.#caller,
      name,
      partitionIndex,
      chance.is(0.2) ? null : someBrokers(chance, this.#nodes, this.#replicasMin),
    );
    if (!chance.is(0.3)) return;
    const config = chance.one(Object.keys(CONFIGS));
    await configure(this.#caller, TOPIC, config, chance.one(CONFIGS[config]!));
  }
}
