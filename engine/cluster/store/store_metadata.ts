import type { Clock } from "../../io/clock.ts";
import type { Logger } from "../../io/logger.ts";
import type { Random } from "../../io/random.ts";
import { tryTls } from "../../io/runtime/tls.ts";
import type { MetadataImage } from "../metadata/image.ts";
import type { CommitListener, MetadataLog } from "../metadata/log/metadata_log.ts";
import { MetadataWriter, outcomesOf, withoutRecords } from "../metadata/metadata_writer.ts";
import type { Outcome, Plan, PlanContext, Steps } from "../metadata/plans/plan.ts";
import { stepOf, stepsOf } from "../metadata/plans/plan.ts";
import { placeReplicas } from "../metadata/plans/place_replicas.ts";
import type { PlaceOf } from "../metadata/plans/place_replicas.ts";
import { planStop } from "../metadata/plans/plan_broker.ts";
import type { MetadataSlices } from "../metadata/slices.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { KafkaError } from "../../core/model/errors.ts";

export interface Validation {
  /** Plan and respond, but change nothing. */
  readonly validateOnly: boolean;
}

export const CHANGE: Validation = { validateOnly: false };

export type Planner<Result extends Outcome> = (context: PlanContext) => Plan<Result> | Steps<Result>;

/** A store's access to read and change metadata, backed by this node's own log or by a cluster. */
export interface StoreMetadata {
  /** The committed metadata. */
  readonly image: MetadataImage;
  readonly sizeBytes: number;
  /** For the note of a run (run_note.ts). */
  readonly epoch: number;
  /** Called after every commit. One listener. */
  onCommit(listener: CommitListener): void;
  /** Runs `plan` on the latest metadata. Resolves after the commit and its listener; failures are in the results. */
  change<Result extends Outcome>(plan: Planner<Result>, how: Validation): Promise<readonly Result[]>;
  /** Whether a deletion of this existing topic is pending. */
  isDeleting(name: string): boolean;
  /** Resolves when the pending changes are committed, or have failed. */
  drained(): Promise<void>;
  /** Resolves to false if a write failed. */
  close(): Promise<boolean>;
}

export interface OwnMetadataOptions {
  readonly log: MetadataLog;
  readonly nodeId: number;
  readonly clock: Clock;
  readonly slices: MetadataSlices;
  readonly logger: Logger;
  readonly random: Random;
  /** The configuration, including the current dynamic values. */
  readonly config: () => BrokerConfig;
  /** Which directory a new partition goes to. */
  readonly placeOf: PlaceOf;
}

/** The metadata of a single node, which stores the log with its data and plans changes itself. */
export class OwnMetadata implements StoreMetadata {
  readonly #options: OwnMetadataOptions;
  readonly #log: MetadataLog;
  readonly #writer: MetadataWriter;

  constructor(options: OwnMetadataOptions) {
    const { clock, log, slices } = options;
    this.#options = options;
    this.#log = log;
    const writable = {
      get latest() {
        return log.latest;
      },
      get nextOffset() {
        return log.nextOffset;
      },
      append: log.append.bind(log),
    };
    this.#writer = new MetadataWriter(writable, clock, slices);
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
    return outcomesOf(await this.#writer.writeRequest(() => this.#plan(plan, how)));
  }

  *#plan<Result extends Outcome>(plan: Planner<Result>, { validateOnly }: Validation): Steps<Result> {
    const { config, nodeId, placeOf, random } = this.#options;
    const image = this.#log.latest;
    const steps = stepsOf(
      plan({ image, config: config(), newId: () => random.uuid(), below: (bound) => random.below(bound), tryTls }),
    );
    if (validateOnly) return yield* withoutRecords(steps);
    for (const { records, results } of steps)
      yield { records: placeReplicas(records, image, nodeId, placeOf), results };
  }

  isDeleting(name: string): boolean {
    return this.#log.isDeleting(name);
  }

  drained(): Promise<void> {
    return this.#log.drained();
  }

  async close(): Promise<boolean> {
    try {
      await this.#recordStop();
      await this.#log.close();
      return true;
    } catch (error) {
      // The disk fault is already reported, and the next start recovers.
      if (!(error instanceof KafkaError)) throw error;
      this.#options.logger.error("metadata was not closed cleanly", { reason: error.message });
      this.#log.discard();
      return false;
    }
  }

  /** On a full disk the shutdown is still clean: without these records Kafka would only start more slowly. */
  async #recordStop(): Promise<void> {
    try {
      await this.#writer.write(() => [stepOf(...planStop(this.#log.latest, this.#options.nodeId))]);
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      this.#options.logger.warn("the stop was not recorded in the metadata", { reason: error.message });
    }
  }
}
