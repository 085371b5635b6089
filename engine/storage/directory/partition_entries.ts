import type { Uuid } from "../../core/base/uuid.ts";
import type { Log } from "../log/log.ts";
import type { UpkeepEntry } from "./directory_upkeep.ts";

/** One partition of the directory, whether its log is open or not. */
export interface PartitionEntry {
  readonly topic: string;
  readonly partition: number;
  log: Log | null;
  /** The last stop was unclean and the log was not opened since. */
  needsRecovery: boolean;
  outlook: UpkeepEntry["outlook"];
  preview: UpkeepEntry["preview"];
  /** Why it could not be opened when that was last tried. */
  failure: Error | null;
  /** In `partition.metadata`, if that was read since the log was last opened. */
  foundTopicId: Uuid | null;
  /** See LogDirectory.distrust. */
  isDistrusted: boolean;
  /** A follower is removing the end of this log, and fetches again whatever follows its valid batches. */
  isTruncating: boolean;
}

/** The partitions of one data directory that are open or have a folder. */
export class PartitionEntries {
  readonly #topics = new Map<string, Map<number, PartitionEntry>>();
  #count = 0;

  get count(): number {
    return this.#count;
  }

  find(topic: string, partition: number): PartitionEntry | null {
    return this.#topics.get(topic)?.get(partition) ?? null;
  }

  findLog(topic: string, partition: number): Log | null {
    return this.find(topic, partition)?.log ?? null;
  }

  add(entry: Pick<PartitionEntry, "topic" | "partition"> & Partial<PartitionEntry>): void {
    let partitions = this.#topics.get(entry.topic);
    if (partitions === undefined) this.#topics.set(entry.topic, (partitions = new Map()));
    if (!partitions.has(entry.partition)) this.#count++;
    partitions.set(entry.partition, { ...NEW_ENTRY, ...entry });
  }

  remove(topic: string, partition: number): void {
    const partitions = this.#topics.get(topic);
    if (partitions?.delete(partition) === true) this.#count--;
    if (partitions?.size === 0) this.#topics.delete(topic);
  }

  /** By topic and number. Each topic is sorted when it is reached. */
  *sorted(): Generator<PartitionEntry, void, undefined> {
    for (const topic of Array.from(this.#topics.keys()).sort()) {
      yield* Array.from(this.#topics.get(topic)?.values() ?? []).sort((one, other) => one.partition - other.partition);
    }
  }

  *all(): Generator<PartitionEntry, void, undefined> {
    for (const partitions of this.#topics.values()) yield* partitions.values();
  }
}

const NEW_ENTRY = {
  log: null,
  needsRecovery: false,
  outlook: null,
  preview: null,
  failure: null,
  foundTopicId: null,
  isDistrusted: false,
  isTruncating: false,
};

/** Its log is closed, and its files are not trusted until they are scanned. */
export function markForRecovery(entry: PartitionEntry, isTruncating: boolean): void {
  entry.isTruncating = isTruncating;
  entry.log = null;
  entry.needsRecovery = true;
  entry.isDistrusted = true;
}
