import { assert } from "../../core/base/assert.ts";
import type { MetadataImage } from "../metadata/image.ts";
import type { ImageDelta } from "../metadata/image_delta.ts";
import type { CommitListener } from "../metadata/metadata_log.ts";
import type { Outcome } from "../metadata/plan.ts";
import type { Offset } from "../../core/model/offsets.ts";
import type { Planner, StoreMetadata, Validation } from "./store_metadata.ts";

/** What the controller made of a change. */
export interface Changed<Result> {
  readonly results: readonly Result[];
  /** The last record of it; -1 when there is none. */
  readonly offset: Offset;
}

/** Asks the controller. Rejects with KafkaError when it cannot be reached. */
export type AskController = <Result extends Outcome>(plan: Planner<Result>) => Promise<Changed<Result>>;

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
  readonly #ask: AskController;
  readonly #files: FollowedFiles;
  #image: MetadataImage;
  #listener: CommitListener | null = null;
  #waiting: { readonly offset: Offset; readonly resolve: () => void }[] = [];

  constructor(image: MetadataImage, ask: AskController, files = NO_FILES) {
    this.#image = image;
    this.#ask = ask;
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
    const { offset } = image.position;
    const arrived = this.#waiting.filter((each) => each.offset <= offset);
    this.#waiting = this.#waiting.filter((each) => each.offset > offset);
    for (const { resolve } of arrived) resolve();
  }

  async change<Result extends Outcome>(plan: Planner<Result>, how: Validation): Promise<readonly Result[]> {
    const planned = how.validateOnly
      ? await this.#ask((context) => ({ records: [], results: plan(context).results }))
      : await this.#ask(plan);
    if (planned.offset > this.#image.position.offset) await this.#reached(planned.offset);
    return planned.results;
  }

  #reached(offset: Offset): Promise<void> {
    return new Promise((resolve) => this.#waiting.push({ offset, resolve }));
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
