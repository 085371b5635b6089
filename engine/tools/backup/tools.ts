import type { Clock } from "../../io/clock.ts";
import type { Random } from "../../io/random.ts";
import type { Codecs } from "../../core/model/compression.ts";
import type { Crc32c } from "../../core/model/records.ts";
import type { Repository } from "./repository.ts";

/** The dependencies of backup and restore. */
export interface Tools {
  readonly repository: Repository;
  readonly clock: Clock;
  readonly random: Random;
  readonly codecs: Codecs;
  readonly crc32c: Crc32c;
  readonly onProgress: (step: string, bytesDone: number, bytesTotal: number) => void;
}
