import { assert } from "../../core/base/assert.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { MetadataImage } from "../metadata/image.ts";
import type { ImageDelta } from "../metadata/image_delta.ts";
import type { CommitListener } from "../metadata/log/metadata_log.ts";
import type { Outcome } from "../metadata/plans/plan.ts";
import type { Planner, StoreMetadata, Validation } from "./store_metadata.ts";

/** The local files of the metadata log, if any. */
export interface FollowedFiles {
  readonly sizeBytes: number;
  /** Resolves to false if a write failed. */
  close(): Promise<boolean>;
}

const NO_FILES: FollowedFiles = { sizeBytes: 0, close: () => Promise.resolve(true) };

/**
 * FollowedMetadata: this node's read-only copy of a cluster's metadata.
 *
 * Owner: the follower of the metadata log, which calls `take` for each commit, in order.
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

  /** Always false: the controller commits a deletion before it responds, and this node applies commits in order. */
  isDeleting(): boolean {
    return false;
  }

  drained(): Promise<void> {
    return Promise.resolve();
  }

  close(): Promise<boolean> {
    return this.#files.close();
  }
}
