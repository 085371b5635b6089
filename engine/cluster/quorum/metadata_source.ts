import type { EpochLag } from "../metadata/epoch_lag.ts";
import type { MetadataImage } from "../metadata/image.ts";
import type { ImageDelta } from "../metadata/image_delta.ts";
import type { Suspicions } from "../raft/election/challenger.ts";

/** A broker's source of cluster metadata: a QuorumObserver, or a controller in the same process. */
export interface MetadataSource {
  /** The committed metadata. */
  readonly image: MetadataImage;
  readonly sizeBytes: number;
  /** The level of the feature kraft.version, which is in no image. */
  readonly kraftVersion: number;
  /** Rejects when the metadata cannot be followed any more. */
  readonly failed: Promise<never>;
  /** May throw UsageError. */
  start(): void;
  /** Called after every commit from now on. One listener. */
  onCommit(listener: (image: MetadataImage, delta: ImageDelta) => void): void;
  /** Resolves when the local image satisfies `isWanted`. */
  until(isWanted: (image: MetadataImage) => boolean): Promise<void>;
  /** Corrects partition epochs that are lower here than at the active controller. */
  raiseEpochs(lags: readonly EpochLag[]): void;
  /** Reacts if the broker finds the active controller's node sick. */
  consider(suspicions: Suspicions): void;
  /** Resolves to false if a write failed. */
  close(): Promise<boolean>;
}
