import type { EpochLag } from "../metadata/epoch_lag.ts";
import type { MetadataImage } from "../metadata/image.ts";
import type { ImageDelta } from "../metadata/image_delta.ts";

/**
 * Where a broker has the metadata of its cluster from: fetched from the controllers (QuorumObserver), or kept
 * in this process by one of them.
 */
export interface MetadataSource {
  /** All that is known to be committed. */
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
  /** Resolves when the image is as wanted. */
  until(isWanted: (image: MetadataImage) => boolean): Promise<void>;
  /** Corrects partition epochs that are lower here than at the active controller. */
  raiseEpochs(lags: readonly EpochLag[]): void;
  /** Resolves to false when not all could be written. */
  close(): Promise<boolean>;
}
