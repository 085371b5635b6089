import type { MetadataImage, TopicImage } from "../../../cluster/metadata/image.ts";
import { ReadOnlyPartition } from "../../../cluster/store/read_only_partition.ts";
import { DataDirectoryError, KafkaError, UsageError } from "../../../core/model/errors.ts";
import { Lifetime } from "../../../io/async/lifetime.ts";
import { ignore } from "../../../io/async/wait.ts";
import type { Cancel } from "../../../io/clock.ts";
import type { Disk } from "../../../io/disk.ts";
import { syncForeign } from "../../../io/system/foreign_sync.ts";
import { CommitDecisions } from "../../../database/commit_decisions.ts";
import { requireWholeTopic } from "../../local_replica.ts";
import type { Machine } from "../../../database/machine.ts";
import type { Engine } from "../../../database/engine.ts";
import { ForeignPartition } from "./foreign_partition.ts";
import type { OpenPartition } from "../../../database/open_partition.ts";
import { ForeignDirectory } from "../../../cluster/store/foreign_directory.ts";

const SWEEP_MS = 1_000;
/** Loading a large index again after each of the owner's small merges would cost more than their space is worth. */
const DELETED_SHARE_MAX = 0.1;
/** Large metadata is read again less often, so that it takes about this share of the time. */
const METADATA_TIME_SHARE = 0.01;
/** A pause of the process during one reading must not put off the next for long. */
const METADATA_MS_MAX = 10_000;

/** Reads the committed records of a data directory without its lock, and changes nothing in it. */
export class ReadOnlyEngine implements Engine {
  readonly machine: Machine;
  readonly committing = null;
  image: MetadataImage;
  readonly #disk: Disk;
  readonly #directory: ForeignDirectory;
  readonly #decisions: CommitDecisions;
  readonly #lifetime: Lifetime;
  readonly #partitions = new Map<string, ForeignPartition>();
  #nextMetadataMs = 0;

  constructor(disk: Disk, dir: string, machine: Machine, sync = syncForeign) {
    if (!disk.exists(dir)) throw new UsageError(`${dir}: there is no such directory`);
    this.machine = machine;
    this.#disk = disk;
    this.#directory = new ForeignDirectory(disk, machine.clock, dir, sync);
    this.#decisions = new CommitDecisions({ ...machine, disk, directory: this.#directory });
    this.#lifetime = new Lifetime(machine.clock);
    this.image = this.currentImage();
    this.#sweepLater();
  }

  currentImage(): MetadataImage {
    return (this.image = this.#directory.currentImage());
  }

  onImage(): Cancel {
    return ignore;
  }

  requireWhole(topic: TopicImage): void {
    requireWholeTopic(this.#directory, this.image, topic);
  }

  async openTopic(topic: TopicImage): Promise<OpenPartition[]> {
    this.requireWhole(topic);
    return topic.partitions.map((_, index) => this.openPartition(topic, index));
  }

  openPartition({ id, name }: TopicImage, index: number): OpenPartition {
    const opened = this.#partitions.get(`${id} ${index}`) ?? this.#open(name, index);
    this.#partitions.set(`${id} ${index}`, opened);
    return opened;
  }

  async release(pending: Promise<void>): Promise<void> {
    this.#lifetime.stop();
    await pending;
    for (const opened of this.#partitions.values()) {
      await opened.close();
      opened.partition.close();
    }
    this.#decisions.close();
  }

  #sweepLater(): void {
    this.#lifetime.after(SWEEP_MS, () => void this.#sweep());
  }

  /** An idle reader must not keep the owner from freeing a full disk. */
  async #sweep(): Promise<void> {
    for (const [key, opened] of this.#partitions) {
      try {
        await opened.partition.log.closeDeletedFiles();
        if (opened.partition.log.isGone) {
          await this.#forget(key, opened);
          continue;
        }
        const deletedShare = (await opened.indexInUse?.deletedShare()) ?? 0;
        if (this.#lifetime.isStopped) return;
        if (deletedShare > DELETED_SHARE_MAX) await opened.dropIndex(false);
        void opened.indexInUse?.followCompaction();
      } catch (error) {
        // The next read reports it.
        if (!(error instanceof KafkaError)) throw error;
      }
    }
    await this.#decisions.closeDeletedFiles().catch((error: unknown) => {
      if (!(error instanceof KafkaError)) throw error;
    });
    await this.#closeDeletedEmptyLogs();
    this.#sweepLater();
  }

  /** Its followers go on polling, and so find it gone. */
  #forget(key: string, opened: ForeignPartition): Promise<void> {
    this.#partitions.delete(key);
    opened.partition.log.close();
    return opened.close();
  }

  /** A partition has no directory before its first record, so only the metadata shows that it was deleted. */
  async #closeDeletedEmptyLogs(): Promise<void> {
    const { clock } = this.machine;
    const empty = Array.from(this.#partitions.values(), ({ partition }) => partition).filter(
      ({ log }) => !log.isGone && log.readableSegments.length === 0,
    );
    if (empty.length === 0 || clock.monotonicMs() < this.#nextMetadataMs) return;
    try {
      const exists = (await this.#disk.identityLater(this.#directory.dir)) !== null;
      if (this.#lifetime.isStopped) return;
      const startMs = clock.monotonicMs();
      const image = exists ? this.#directory.image.get() : null;
      this.#nextMetadataMs = startMs + Math.min((clock.monotonicMs() - startMs) / METADATA_TIME_SHARE, METADATA_MS_MAX);
      // Its followers find a closed log gone at their next poll.
      for (const { log, topicId } of empty) if (image?.topicById(topicId) === undefined) log.close();
    } catch (error) {
      // The owner or a restore may be replacing the files, so the next sweep tries again.
      if (!(error instanceof KafkaError || error instanceof DataDirectoryError)) throw error;
    }
  }

  #open(topic: string, index: number): ForeignPartition {
    const disk = this.#disk;
    const directory = this.#directory;
    const { machine } = this;
    const partition = ReadOnlyPartition.open(
      { ...machine, disk, directory, topic, index, isRefreshManual: true, decision: this.#decisions.current },
      this.image,
    );
    return new ForeignPartition(partition, directory, { machine, lifetime: this.#lifetime, image: () => this.image });
  }
}
