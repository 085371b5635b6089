import type { Uuid } from "../../core/base/uuid.ts";
import { LOST_DIRECTORY } from "../controller/directories.ts";
import { within } from "../../io/async/wait.ts";
import { Lifetime } from "../../io/async/lifetime.ts";
import type { Clock } from "../../io/clock.ts";
import { changedIndexes } from "../metadata/changed_partitions.ts";
import type { MetadataImage, TopicImage } from "../metadata/image.ts";
import type { ImageDelta } from "../metadata/image_delta.ts";
import type { PlaceOf } from "../metadata/plans/place_replicas.ts";
import { recordsDirectories } from "../metadata/record_versions.ts";
import { changedTiering, isTiered } from "../metadata/configs/tiered_topics.ts";
import { KafkaError } from "../../core/model/errors.ts";

/** A replica of this broker. */
export interface ReplicaPlace {
  readonly topicId: Uuid;
  readonly partitionIndex: number;
}

export interface DirectoryAssignmentsOptions {
  readonly nodeId: number;
  readonly placeOf: PlaceOf;
  /** This node has tiered storage. */
  readonly isTiering?: boolean;
  readonly clock: Clock;
  /** Reports the replicas' directory to the controller. Rejects with KafkaError on failure. */
  readonly assign: (directoryId: Uuid, replicas: readonly ReplicaPlace[]) => Promise<void>;
}

interface Due {
  readonly place: ReplicaPlace;
  readonly directoryId: Uuid;
}

/** The most that Kafka's brokers put into one request. */
const REPLICAS_A_REQUEST_MAX = 2250;
const RETRY_MS = 1_000;

/**
 * DirectoryAssignments: reports a replica's directory to the controller if it differs from the metadata (KIP-858). The
 * metadata names none while a broker with several directories has not chosen yet; after a disk was replaced it names
 * one that is gone, and a replica there may not lead.
 *
 * Owner: the connection to one cluster. Errors: none; failed requests are retried.
 */
export class DirectoryAssignments {
  readonly #options: DirectoryAssignmentsOptions;
  readonly #due = new Map<string, Due>();
  /** Null if no report is in progress. */
  #reporting: Promise<void> | null = null;
  readonly #lifetime: Lifetime;

  constructor(options: DirectoryAssignmentsOptions) {
    this.#lifetime = new Lifetime(options.clock);
    this.#options = options;
  }

  /** Checks every topic in the image. */
  begin(image: MetadataImage): void {
    for (const topic of image.topics()) this.#check(image, topic, topic.partitions.keys());
    this.#report(image);
  }

  follow(image: MetadataImage, delta: ImageDelta): void {
    for (const id of delta.changedTopics) {
      const topic = image.topicById(id)!;
      this.#check(image, topic, changedIndexes(delta.base.topicById(id), topic));
    }
    this.recheck(image, changedTiering(image, delta));
  }

  /** For topics whose replicas may have changed directories without a change of their partitions. */
  recheck(image: MetadataImage, topicIds: readonly Uuid[]): void {
    for (const topic of topicIds.flatMap((id) => image.topicById(id) ?? [])) {
      this.#check(image, topic, topic.partitions.keys());
    }
    this.#report(image);
  }

  /** Resolves when the controller has accepted the pending assignments, or after `msMax`. */
  async told(msMax: number): Promise<void> {
    if (this.#reporting === null) return;
    await within(this.#options.clock, msMax, this.#reporting);
  }

  stop(): void {
    this.#lifetime.stop();
  }

  #check(image: MetadataImage, { id: topicId, name, partitions }: TopicImage, indexes: Iterable<number>): void {
    const { nodeId } = this.#options;
    // Every controller takes a replica in the lost directory out of the ISR, and never elects it.
    const isRefused = this.#options.isTiering !== true && isTiered(image, name);
    const placeOf: PlaceOf = isRefused ? () => LOST_DIRECTORY : this.#options.placeOf;
    for (const partitionIndex of indexes) {
      const { directories, replicas } = partitions[partitionIndex]!;
      const at = replicas.indexOf(nodeId);
      const directoryId = at < 0 ? undefined : placeOf(name, partitionIndex, directories[at]);
      if (directoryId !== undefined && directories[at] !== directoryId) {
        this.#due.set(`${topicId} ${partitionIndex}`, { place: { topicId, partitionIndex }, directoryId });
      } else if (this.#due.size > 0) this.#due.delete(`${topicId} ${partitionIndex}`);
    }
  }

  /** Assignments stay pending until metadata.version can record them. */
  #report({ metadataVersion }: MetadataImage): void {
    if (this.#reporting !== null || this.#due.size === 0 || !recordsDirectories(metadataVersion)) return;
    this.#reporting = this.#reportAll().finally(() => {
      this.#reporting = null;
    });
  }

  async #reportAll(): Promise<void> {
    const { assign } = this.#options;
    while (this.#due.size > 0 && !this.#lifetime.isStopped) {
      const { directoryId } = this.#due.values().next().value!;
      const told = [
        ...this.#due
          .entries()
          .filter(([, due]) => due.directoryId === directoryId)
          .take(REPLICAS_A_REQUEST_MAX),
      ];
      try {
        await assign(
          directoryId,
          told.map(([, { place }]) => place),
        );
        for (const [key, due] of told) if (this.#due.get(key) === due) this.#due.delete(key);
      } catch (error) {
        if (!(error instanceof KafkaError)) throw error;
        await this.#lifetime.sleep(RETRY_MS);
      }
    }
  }
}
