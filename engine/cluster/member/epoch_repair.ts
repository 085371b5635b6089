import { assert } from "../../core/base/assert.ts";
import type { IsrProposal } from "../controller/alter_partition.ts";
import { Lifetime } from "../../io/async/lifetime.ts";
import type { Clock } from "../../io/clock.ts";
import type { Logger } from "../../io/logger.ts";
import { epochLags } from "../metadata/epoch_lag.ts";
import type { MetadataImage } from "../metadata/image.ts";
import type { MetadataSource } from "../quorum/metadata_source.ts";
import { isPeerError } from "../raft/peers.ts";
import { DataDirectoryError } from "../../core/model/errors.ts";

export interface EpochRepairOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly source: Pick<MetadataSource, "image" | "raiseEpochs">;
  /** The active controller's image at this offset. Rejects as `rebuildImage` does. */
  readonly rebuild: (offset: number) => Promise<MetadataImage>;
}

/** A refusal is usually explained by a metadata record that arrives well within this time. */
const SUSPECT_MS = 5_000;
const RETRY_MS = 30_000;

/**
 * EpochRepair: heals partition epochs that are too low on this node (see cluster/metadata/epoch_lag.ts). The
 * controller refuses every ISR change of such a partition, and no record that would explain it ever comes.
 *
 *   AlterPartition refused -> no newer epoch in time -> rebuild the image from the controller -> compare
 *
 * Owner: the connection to one cluster, which stops it. Errors: none; a repair that fails is retried.
 */
export class EpochRepair {
  readonly #options: EpochRepairOptions;
  #isRepairing = false;
  readonly #lifetime: Lifetime;

  constructor(options: EpochRepairOptions) {
    this.#lifetime = new Lifetime(options.clock);
    this.#options = options;
  }

  /** The controller has refused these with INVALID_UPDATE_VERSION. */
  suspect(proposals: readonly IsrProposal[], waitMs = SUSPECT_MS): void {
    if (proposals.length === 0) return;
    this.#lifetime.after(waitMs, () => {
      const stuck = proposals.filter((proposal) => this.#isStuck(proposal));
      if (this.#isRepairing) this.suspect(stuck);
      else if (stuck.length > 0) void this.#repair(stuck);
    });
  }

  stop(): void {
    this.#lifetime.stop();
  }

  #isStuck({ partitionEpoch, partitionIndex, topicId }: IsrProposal): boolean {
    const partition = this.#options.source.image.topicById(topicId)?.partitions[partitionIndex];
    return partition?.partitionEpoch === partitionEpoch;
  }

  async #repair(stuck: readonly IsrProposal[]): Promise<void> {
    assert(!this.#isRepairing, "concurrent epoch repairs would raise epochs twice");
    const { logger, rebuild, source } = this.#options;
    const own = source.image;
    this.#isRepairing = true;
    try {
      const lags = epochLags(own, await rebuild(own.position.offset));
      if (lags.length === 0 || this.#lifetime.isStopped) return;
      source.raiseEpochs(lags);
      logger.warn("raised partition epochs to match the controller's", { partitions: lags.length });
    } catch (error) {
      if (!isPeerError(error) && !(error instanceof DataDirectoryError)) throw error;
      logger.debug("partition epochs could not be compared with the controller's", { reason: error.message });
      this.suspect(stuck, RETRY_MS);
    } finally {
      this.#isRepairing = false;
    }
  }
}
