import { ignore } from "../../../io/async/wait.ts";
import type { Partition } from "../../../storage/partition/partition.ts";
import { erasureIdOf } from "../../metadata/configs/topic_configs.ts";
import type { TierContext } from "../tier_context.ts";

/** A purge that keeps failing must not fill the disk. It stays pending, so it also rewrites the later copies. */
const NEW_LEADER_MS_MAX = 300_000;

/**
 * Keeps a leader from uploading erased records that no purge would find: during its own purge, and in a new epoch until
 * it has purged what the other replicas may have forgotten.
 */
export class UploadHold {
  readonly #context: TierContext;
  readonly #partition: Partition;
  #isPurging = false;
  #upload: Promise<unknown> = Promise.resolve();
  #purgedEpoch = -1;
  #held = { leaderEpoch: -1, sinceMs: 0 };

  constructor(context: TierContext, partition: Partition) {
    this.#context = context;
    this.#partition = partition;
  }

  get isOn(): boolean {
    const { clock, host } = this.#context;
    const { leaderEpoch, topicId } = this.#partition;
    if (this.#isPurging) return true;
    if (this.#purgedEpoch === leaderEpoch || erasureIdOf(host.image, topicId) === null) return false;
    if (this.#held.leaderEpoch !== leaderEpoch) this.#held = { leaderEpoch, sinceMs: clock.monotonicMs() };
    return clock.monotonicMs() - this.#held.sinceMs < NEW_LEADER_MS_MAX;
  }

  track<Result>(upload: Promise<Result>): Promise<Result> {
    this.#upload = upload.catch(ignore);
    return upload;
  }

  /** Resolves when the running upload has ended, which the store's timeouts bound. */
  async beginPurge(): Promise<void> {
    this.#isPurging = true;
    await this.#upload;
  }

  endPurge(): void {
    this.#isPurging = false;
  }

  /** The segments that the store lacks are purged. */
  noteLocalPurge(leaderEpoch: number): void {
    this.#purgedEpoch = leaderEpoch;
  }
}
