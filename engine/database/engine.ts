import type { MetadataImage, TopicImage } from "../cluster/metadata/image.ts";
import type { Cancel } from "../io/clock.ts";
import type { Machine } from "./machine.ts";
import type { OpenPartition } from "./open_partition.ts";

/** What reads need of a data directory: the SharedEngine of its owner, or a ReadOnlyEngine. */
export interface Engine {
  readonly machine: Machine;
  readonly image: MetadataImage;
  /** Resolves when the transaction whose markers are being written has ended. Null if there is none. */
  readonly committing: Promise<void> | null;
  /** Like `image`, but reads the metadata again if another process owns it. */
  currentImage(): MetadataImage;
  onImage(listener: () => void): Cancel;
  /** Only in another process: throws KafkaError if the directory may lack records of the topic. */
  requireWhole?(topic: TopicImage): void;
  openTopic(topic: TopicImage): Promise<OpenPartition[]>;
  /** Throws KafkaError or DataDirectoryError. */
  openPartition(topic: TopicImage, index: number): OpenPartition;
  /** `pending` are the operations of the handle that closes. */
  release(pending: Promise<void>): Promise<void>;
}
