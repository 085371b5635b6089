import { isExtraReplica } from "../../cluster/metadata/extra_replica.ts";
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import { DiskFault } from "../../core/model/errors.ts";
import { ignore, sleep } from "../../io/async/wait.ts";
import type { Clock } from "../../io/clock.ts";
import { isCold } from "../../io/volume/background.ts";
import type { FetchPlan, Partition } from "../../storage/partition/partition.ts";
import type { FileRange } from "../../storage/segment/read_plan.ts";

/** What one partition sends to one new replica. */
interface Copy {
  readonly partitionEpoch: number;
  isReading: boolean;
  /** The fetch offset of the last read. Its records are sent even if they were evicted again. */
  readOffset: number;
  /** In offsets, at `lagMs`. */
  lag: number;
  lagMs: number;
  isGaining: boolean;
}

const GAIN_INTERVAL_MS = 30_000;

/**
 * ColdCopies: reads the old records for a new replica through the leader's Background. Meanwhile the fetch gets nothing
 * of that partition, so its other partitions do not wait.
 *
 * Owner: the broker. Errors: none; the fetch meets them when it sends the records.
 */
export class ColdCopies {
  readonly #store: { readonly image: Pick<MetadataImage, "topicById"> };
  readonly #clock: Clock;
  readonly #copies = new WeakMap<Partition, Map<number, Copy>>();

  constructor(store: { readonly image: Pick<MetadataImage, "topicById"> }, clock: Clock) {
    this.#store = store;
    this.#clock = clock;
  }

  /** True: the plan must not be sent yet. The partition's waiters are woken when it may be. */
  defers(partition: Partition, brokerId: number, offset: number, { byteCount, ranges }: FetchPlan): boolean {
    const lag = partition.highWatermark - offset;
    if (byteCount === 0 || lag <= 0) return false;
    const state = this.#store.image.topicById(partition.topicId)?.partitions[partition.index];
    const { background } = partition.log;
    if (!isExtraReplica(state, brokerId) || !background.isPacing) return false;
    const copy = this.#copyOf(partition, brokerId, state!.partitionEpoch, lag);
    if (copy.isReading) return true;
    if (!copy.isGaining || copy.readOffset === offset) return false;
    if (!ranges.some(needsRead)) return false;
    const read = async (): Promise<void> => {
      for (const { length, position, segment } of ranges) {
        await background.warm(segment, position, length, (ms) => sleep(this.#clock, ms));
      }
    };
    [copy.isReading, copy.readOffset] = [true, offset];
    void read()
      .catch(ignore)
      .then(() => {
        copy.isReading = false;
        partition.wakeWaiters();
      });
    return true;
  }

  /** A copy that does not gain on its producers would never end, so it stops yielding to them. */
  #copyOf(partition: Partition, brokerId: number, partitionEpoch: number, lag: number): Copy {
    const nowMs = this.#clock.monotonicMs();
    const copies = this.#copies.get(partition) ?? new Map<number, Copy>();
    let copy = copies.get(brokerId);
    if (copy?.partitionEpoch !== partitionEpoch) {
      copy = { partitionEpoch, isReading: false, readOffset: -1, lag, lagMs: nowMs, isGaining: true };
      this.#copies.set(partition, copies.set(brokerId, copy));
    }
    if (nowMs - copy.lagMs >= GAIN_INTERVAL_MS) {
      copy.isGaining &&= lag < copy.lag;
      [copy.lag, copy.lagMs] = [lag, nowMs];
    }
    return copy;
  }
}

function needsRead({ length, position, segment }: FileRange): boolean {
  try {
    return isCold(segment, position, length);
  } catch (error) {
    if (!(error instanceof DiskFault)) throw error;
    return false;
  }
}
