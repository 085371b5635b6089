import type { Codecs } from "../core/model/compression.ts";
import type { Clock } from "../io/clock.ts";
import type { Logger } from "../io/logger.ts";
import type { Random } from "../io/random.ts";

/** The parts of this machine that an engine in this process works with. */
export interface Machine {
  readonly clock: Clock;
  readonly random: Random;
  readonly codecs: Codecs;
  readonly logger: Logger;
}
