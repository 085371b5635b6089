import { assert } from "../../core/base/assert.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { MetadataImage } from "../metadata/image.ts";
import type { ImageDelta } from "../metadata/image_delta.ts";
import type { CommitListener } from "../metadata/log/metadata_log.ts";
import type { Outcome } from "../metadata/plans/plan.ts";
import type { Planner, StoreMetadata, Validation } from "./store_metadata.ts";

/** Where the followed records lie on this node, if they do. */
export interface FollowedFiles {
  readonly sizeBytes: number;
  /** Resolves to false when not all could be written. */
  close(): Promise<boolean>;
}

const NO_FILES: FollowedFiles = { sizeBytes: 0, close: () => Promise.resolve(true) };

/**
 * FollowedMetadata: the metadata of a cluster that decides elsewhere, as far as this node has heard of it.
 *
 * Owner: whoever follows the metadata log, and calls `take` for each commit, in order.
 */
export class FollowedMetadata implements StoreMetadata {
  readonly epoch = 0;
  readonly #files: FollowedFiles;
  #image: MetadataImage;
  #listener: CommitListener | null = null;

  constructor(image: MetadataImage, files = NO_FILES) {
    this.#image = image;
    this.#files = files;
  }

  get sizeBytes(): number {
    return this.#files.sizeBytes;
  }

  get image(): MetadataImage {
    return this.#image;
  }

  onCommit(listener: CommitListener): void {
    assert(this.#listener === null, "metadata has one listener");
    this.#listener = listener;
  }

  take(image: MetadataImage, delta: ImageDelta): void {
    assert(delta.base === this.#image, "a commit was left out");
    this.#image = image;
    this.#listener?.(image, delta);
  }

  /** A broker forwards administrators' requests to the controller unplanned (server/kafka/forwarding.ts). */
  change<Result extends Outcome>(_plan: Planner<Result>, _how: Validation): Promise<readonly Result[]> {
    const text = "only the active controller changes the metadata of a cluster";
    return Promise.reject(new KafkaError(ErrorCode.NOT_CONTROLLER, text));
  }

  /** The controller has deleted what its answer said, and this node hears of it in order. */
  isDeleting(): boolean {
    return false;
  }

  settled(): Promise<void> {
    return Promise.resolve();
  }

  close(): Promise<boolean> {
    return this.#files.close();
  }
}
