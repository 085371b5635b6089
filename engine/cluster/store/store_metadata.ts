import type { Logger } from "../../io/logger.ts";
import type { Random } from "../../io/random.ts";
import { tryTls } from "../../io/runtime/tls.ts";
import type { MetadataImage } from "../metadata/image.ts";
import type { CommitListener, MetadataLog } from "../metadata/log/metadata_log.ts";
import type { Outcome, Plan, PlanContext } from "../metadata/plans/plan.ts";
import { refused } from "../metadata/plans/plan.ts";
import { placeReplicas } from "../metadata/plans/place_replicas.ts";
import type { PlaceOf } from "../metadata/plans/place_replicas.ts";
import { planStop } from "../metadata/plans/plan_broker.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";

export interface Validation {
  /** Plan and answer, but change nothing. */
  readonly validateOnly: boolean;
}

export const CHANGE: Validation = { validateOnly: false };

export type Planner<Result extends Outcome> = (context: PlanContext) => Plan<Result>;

/**
 * The metadata that a store follows, and the way to whoever may change it: this node's own log, or a
 * cluster's.
 */
export interface StoreMetadata {
  /** What is committed. */
  readonly image: MetadataImage;
  readonly sizeBytes: number;
  /** For the note of a run (run_note.ts). */
  readonly epoch: number;
  /** Called after every commit. One listener. */
  onCommit(listener: CommitListener): void;
  /**
   * Carries out what is planned on the latest metadata. Resolves when it is committed and the listener has
   * heard of it; when it cannot be, the results say so.
   */
  change<Result extends Outcome>(plan: Planner<Result>, how: Validation): Promise<readonly Result[]>;
  /** Whether the topic of this name, which is there, is about to go. */
  isDeleting(name: string): boolean;
  /** Resolves when the changes of now are committed, or have failed. */
  settled(): Promise<void>;
  /** Resolves to false when not all could be written. */
  close(): Promise<boolean>;
}

export interface OwnMetadataOptions {
  readonly log: MetadataLog;
  readonly nodeId: number;
  readonly logger: Logger;
  readonly random: Random;
  /** With the dynamic values of now. */
  readonly config: () => BrokerConfig;
  /** Which directory a new partition goes to. */
  readonly placeOf: PlaceOf;
}

/** The metadata of a cluster of one: its log lies beside the data, and this node decides. */
export class OwnMetadata implements StoreMetadata {
  readonly #options: OwnMetadataOptions;
  readonly #log: MetadataLog;

  constructor(options: OwnMetadataOptions) {
    this.#options = options;
    this.#log = options.log;
  }

  get image(): MetadataImage {
    return this.#log.image;
  }

  get sizeBytes(): number {
    return this.#log.sizeBytes;
  }

  get epoch(): number {
    return this.#log.epoch;
  }

  onCommit(listener: CommitListener): void {
    this.#log.onCommit(listener);
  }

  async change<Result extends Outcome>(plan: Planner<Result>, how: Validation): Promise<readonly Result[]> {
    const { config, nodeId, placeOf, random } = this.#options;
    const planned = plan({
      image: this.#log.latest,
      config: config(),
      newId: () => random.uuid(),
      below: (bound) => random.below(bound),
      tryTls,
    });
    if (how.validateOnly || planned.records.length === 0) return planned.results;
    const placed = placeReplicas(planned.records, this.#log.latest, nodeId, placeOf);
    try {
      await this.#log.append(placed);
      return planned.results;
    } catch (error) {
      return refuseGranted(planned.results, error);
    }
  }

  isDeleting(name: string): boolean {
    return this.#log.isDeleting(name);
  }

  settled(): Promise<void> {
    return this.#log.settled();
  }

  async close(): Promise<boolean> {
    try {
      await this.#recordStop();
      await this.#log.close();
      return true;
    } catch (error) {
      // A disk that fails now has been told about; the next start recovers.
      if (!(error instanceof KafkaError)) throw error;
      this.#options.logger.error("metadata was not closed cleanly", { reason: error.message });
      this.#log.discard();
      return false;
    }
  }

  /** Without room on the disk the stop is clean all the same: a Kafka would only start more slowly. */
  async #recordStop(): Promise<void> {
    const records = planStop(this.#log.latest, this.#options.nodeId);
    if (records.length === 0) return;
    try {
      await this.#log.append(records);
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      this.#options.logger.warn("the stop was not recorded in the metadata", { reason: error.message });
    }
  }
}

/** What a plan granted, refused because it cannot be written. Throws errors that are none of the disk's. */
export function refuseGranted<Result extends Outcome>(
  results: readonly Result[],
  error: unknown,
): readonly Result[] {
  if (!(error instanceof KafkaError)) throw error;
  const failure = refused(error.errorCode, error.message);
  return results.map((result) => (result.errorCode === ErrorCode.NONE ? { ...result, ...failure } : result));
}
