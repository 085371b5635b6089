import type { Uuid } from "../../core/base/uuid.ts";
import { Turn } from "../../io/async/turn.ts";
import type { Clock } from "../../io/clock.ts";
import type { Logger } from "../../io/logger.ts";
import type { MetadataImage, TopicImage } from "../metadata/image.ts";
import { DataDirectoryError, DiskFault } from "../../core/model/errors.ts";
import type { Partition } from "../../storage/partition/partition.ts";
import { PartitionTable } from "../../storage/partition/partition_table.ts";
import { LogDamaged } from "../../storage/log/verdict.ts";

export interface LazyPartitionsOptions {
  readonly image: () => MetadataImage;
  /** Whether this node leads the partition. */
  readonly isServed: (topic: TopicImage, index: number) => boolean;
  /** Opens the log. Undefined: it may not be served yet. Throws DiskFault, DataDirectoryError. */
  readonly open: (topic: TopicImage, index: number) => Partition | undefined;
  /** See DirectoryUpkeep.openIfLong. */
  readonly openIfLong: (topic: string, index: number) => Promise<void> | null;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** As a request names it: the topic or the partition may not exist. */
export type NamedPartition = readonly [topic: TopicImage | undefined, index: number];

export function* partitionsOf(topic: TopicImage | undefined): Generator<NamedPartition> {
  for (const index of topic?.partitions.keys() ?? []) yield [topic, index];
}

/** A full disk may have room again; to find out can take the scan of a segment. */
export const OPEN_AGAIN_MS = 5_000;

interface Failure {
  readonly error: Error;
  readonly atMs: number;
}

/**
 * The partitions of this node, opened when they are first asked for: a start with ten thousand of them
 * must not wait for each. A partition exists when the metadata says so; the log has no directory before
 * its first append.
 *
 * One that cannot be opened stays away, and is told. It is tried again when its topic changes; after a fault
 * of the disk also when it is asked for later.
 */
export class LazyPartitions extends PartitionTable {
  /** The Store clears it once the start has opened them. Hot paths check it before they call `openLongLogs`. */
  mayHaveLongLogsToOpen = true;
  readonly #options: LazyPartitionsOptions;
  /** Why, by topic id and partition number. */
  readonly #broken = new Map<Uuid, Map<number, Failure>>();

  constructor(options: LazyPartitionsOptions) {
    super();
    this.#options = options;
  }

  override find(topic: string, index: number): Partition | undefined {
    return super.find(topic, index) ?? this.#open(this.#options.image().topic(topic), index);
  }

  override findById(topicId: Uuid, index: number): Partition | undefined {
    return super.findById(topicId, index) ?? this.#open(this.#options.image().topicById(topicId), index);
  }

  override ofTopic(topic: string): Iterable<Partition> {
    this.#openAll(this.#options.image().topic(topic));
    return super.ofTopic(topic);
  }

  /** Opens every partition there is. */
  override *[Symbol.iterator](): IterableIterator<Partition> {
    for (const topic of this.#options.image().topics()) this.#openAll(topic);
    yield* super[Symbol.iterator]();
  }

  /**
   * `find` opens a log in one turn, however many segments it has. A request calls this first, so that the long ones
   * among its logs are read in slices. Returns null if there is nothing to wait for.
   */
  openLongLogs(named: Iterable<NamedPartition>): Promise<void> | null {
    if (!this.mayHaveLongLogsToOpen) return null;
    return this.#openInTurns(named[Symbol.iterator](), new Turn(this.#options.clock), false);
  }

  /** Like `openLongLogs`, and opens the short ones too. */
  openAll(named: Iterable<NamedPartition>): Promise<void> | null {
    return this.#openInTurns(named[Symbol.iterator](), new Turn(this.#options.clock), true);
  }

  #openInTurns(named: Iterator<NamedPartition>, turn: Turn, opensShort: boolean): Promise<void> | null {
    for (let next = named.next(); next.done !== true; next = named.next()) {
      const [topic, index] = next.value;
      if (topic?.partitions[index] === undefined || this.openedAt(topic.name, index) !== undefined) continue;
      const long = this.mayHaveLongLogsToOpen ? this.#options.openIfLong(topic.name, index) : null;
      if (long === null && opensShort) this.#open(topic, index);
      const wait = long ?? (turn.isOver ? turn.next() : null);
      if (wait !== null) return wait.then(() => this.#openInTurns(named, turn, opensShort) ?? undefined);
    }
    return null;
  }

  /** Those that are open already. */
  *opened(): IterableIterator<Partition> {
    yield* super[Symbol.iterator]();
  }

  /** If it is open already. */
  openedAt(topic: string, index: number): Partition | undefined {
    return super.find(topic, index);
  }

  openedById(topicId: Uuid, index: number): Partition | undefined {
    return super.findById(topicId, index);
  }

  /** Of those that are open already. */
  openedOf(topic: string): Iterable<Partition> {
    return super.ofTopic(topic);
  }

  /** Why a partition that there is cannot be found; undefined when it was not tried, or is not served. */
  failureOf(topicId: Uuid, index: number): Error | undefined {
    return this.#broken.get(topicId)?.get(index)?.error;
  }

  /** The topic changed or is gone: what failed may be tried again. */
  forgetFailures(topicId: Uuid): void {
    this.#broken.delete(topicId);
  }

  #openAll(topic: TopicImage | undefined): void {
    topic?.partitions.forEach((_, index) => {
      if (super.find(topic.name, index) === undefined) this.#open(topic, index);
    });
  }

  #open(topic: TopicImage | undefined, index: number): Partition | undefined {
    if (topic?.partitions[index] === undefined) return undefined;
    if (!this.#options.isServed(topic, index)) return undefined;
    const nowMs = this.#options.clock.monotonicMs();
    const failures = this.#broken.get(topic.id);
    const failure = failures?.get(index);
    const mayRetry = failure?.error instanceof DiskFault && nowMs - failure.atMs >= OPEN_AGAIN_MS;
    if (failure !== undefined && !mayRetry) return undefined;
    const { logger } = this.#options;
    const where = { topic: topic.name, partition: index };
    try {
      const partition = this.#options.open(topic, index);
      if (partition === undefined) return undefined;
      this.add(partition);
      if (failures?.delete(index) === true) logger.info("partition can be opened again", where);
      return partition;
    } catch (error) {
      if (!(error instanceof DiskFault || error instanceof DataDirectoryError)) throw error;
      const known = failures ?? new Map<number, Failure>();
      this.#broken.set(topic.id, known.set(index, { error, atMs: nowMs }));
      const reason = error.message;
      // Clients that ask on and on would fill the log.
      const isLogged = error instanceof LogDamaged || reason === failure?.error.message;
      if (!isLogged) logger.error("partition cannot be opened", { ...where, reason });
      return undefined;
    }
  }
}
