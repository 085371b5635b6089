import type { Offset } from "../../core/model/offsets.ts";
import type { DirectoryCheckpoints } from "../log/directory_checkpoints.ts";
import type { ReplicaCheckpoints } from "../log/log_parts.ts";

/** One replica's entries in the checkpoint files of its data directory. */
export class ReplicaEntries implements ReplicaCheckpoints {
  readonly #checkpoints: DirectoryCheckpoints;
  readonly #topic: string;
  readonly #partition: number;

  constructor(checkpoints: DirectoryCheckpoints, topic: string, partition: number) {
    this.#checkpoints = checkpoints;
    this.#topic = topic;
    this.#partition = partition;
  }

  persistRecoveryPoint(offset: Offset): Promise<void> {
    return this.#checkpoints.persistRecoveryPoint(this.#topic, this.#partition, offset);
  }

  persistLogStart(offset: Offset): Promise<void> {
    return this.#checkpoints.persistLogStart(this.#topic, this.#partition, offset);
  }

  persistPurgedBelow(offset: Offset): Promise<void> {
    return this.#checkpoints.persistPurgedBelow(this.#topic, this.#partition, offset);
  }
}
