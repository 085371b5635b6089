import { DiskFault } from "../../core/model/errors.ts";
import { PartitionDamaged } from "../../core/model/partition_damaged.ts";
import type { Problem } from "../../core/model/problem.ts";
import { isInternalTopic } from "../../core/model/topic_name.ts";
import type { Logger } from "../../io/logger.ts";
import type { LogDirectories } from "../../storage/directory/log_directories.ts";
import { LOST_NOTE_FILE, readLostNote, writeLostNote } from "../../storage/directory/lost_note.ts";
import type { LostPartition } from "../../storage/directory/lost_note.ts";
import { META_PROPERTIES_FILE } from "../../storage/directory/meta_properties.ts";
import { parsePartitionDirectory, partitionDirectoryName } from "../../storage/log/directory_names.ts";
import type { Log } from "../../storage/log/log.ts";
import type { MetadataImage } from "../metadata/image.ts";
import type { LazyPartitions } from "./lazy_partitions.ts";
import type { DirectoryPlace } from "./several_directories.ts";

interface Node extends DirectoryPlace {
  readonly image: MetadataImage;
  readonly partitions: Pick<LazyPartitions, "find" | "opened">;
}

/**
 * The partitions of a single node whose directory was removed with records in it, and that have had none since. The
 * checkpoints forget such a partition at the next start, so a file of its own remembers it.
 */
export class LostPartitions {
  readonly #node: Node;
  readonly #directory: LogDirectories;
  readonly #logger: Logger;
  /** By directory name. */
  readonly #lost = new Map<string, LostPartition>();
  /** Their end offsets still count the lost records. */
  readonly #removed = new WeakSet<Log>();
  #isStale = false;

  constructor(node: Node, directory: LogDirectories, logger: Logger) {
    this.#node = node;
    this.#directory = directory;
    this.#logger = logger;
  }

  /** At the start, before the checkpoints are rewritten. Throws DiskFault. */
  load(): void {
    for (const lost of readLostNote(this.#node.disk, this.#node.dir)) this.#lost.set(folderOf(lost), lost);
    for (const folder of this.#directory.lostFolders) {
      const { partition, topic } = parsePartitionDirectory(folder)!;
      this.#add({ topic, partition, topicId: this.#node.image.topic(topic)!.id, endOffset: 0 });
    }
    for (const lost of this.#lost.values()) {
      // The log of a directory that is back must be open to show whether it has records.
      if (this.#directory.hasPartition(lost.topic, lost.partition))
        this.#node.partitions.find(lost.topic, lost.partition);
    }
    this.#save();
    for (const warning of this.warnings()) this.#logger.warn(warning);
  }

  warnings(): string[] {
    return Array.from(this.#lost.values(), (lost) => lossText(this.#node.dir, lost));
  }

  *problems(): Generator<Problem, void, undefined> {
    for (const lost of this.#lost.values().filter((each) => this.#isStillLost(each))) {
      const { partition, topic } = lost;
      yield { kind: "log_damaged", reason: lossText(this.#node.dir, lost), topic, partition };
    }
  }

  /** Whether the partition is empty only because its records were lost. */
  isLost(topic: string, partition: number): boolean {
    const lost = this.#lost.size === 0 ? undefined : this.#lost.get(partitionDirectoryName(topic, partition));
    return lost !== undefined && this.#isStillLost(lost);
  }

  /** Throws DataDirectoryError if it is lost. */
  refuse(topic: string, partition: number): void {
    if (this.isLost(topic, partition)) throw new PartitionDamaged(lossText(this.#node.dir, { topic, partition }));
  }

  /** For a log that was opened empty, because its directory was removed after the start. */
  noteEmptied({ logEndOffset, partition, topic, topicId }: Log): void {
    const lost = { topic, partition, topicId, endOffset: logEndOffset };
    this.#add(lost);
    this.#save();
    this.#logger.warn(lossText(this.#node.dir, lost));
  }

  /** Looks for open logs without a directory, whose records the checkpoints may not know yet. */
  noteRemoved(): void {
    for (const { log } of this.#node.partitions.opened()) {
      if (!isRemoved(log)) continue;
      this.#add({ topic: log.topic, partition: log.partition, topicId: log.topicId, endOffset: 0 });
      this.#removed.add(log);
    }
    this.#save();
  }

  #add(lost: LostPartition): void {
    this.#lost.set(folderOf(lost), lost);
    this.#isStale = true;
  }

  #isStillLost({ endOffset, partition, topic, topicId }: LostPartition): boolean {
    if (this.#node.image.topic(topic)?.id !== topicId) return false;
    const log = this.#directory.findLog(topic, partition);
    return log === null || this.#removed.has(log) || log.logEndOffset <= endOffset;
  }

  #save(): void {
    for (const [folder, lost] of this.#lost) {
      if (this.#isStillLost(lost)) continue;
      this.#lost.delete(folder);
      this.#isStale = true;
    }
    const { dir, disk } = this.#node;
    if (!this.#isStale || disk.fault !== null) return;
    try {
      // A file in a data directory that was emptied would keep it from being formatted again.
      if (disk.exists(`${dir}/${META_PROPERTIES_FILE}`)) writeLostNote(disk, dir, [...this.#lost.values()]);
      this.#isStale = false;
    } catch (error) {
      if (!(error instanceof DiskFault)) throw error;
      this.#logger.warn(`${LOST_NOTE_FILE} could not be written`, { dir, reason: error.message });
    }
  }
}

/** Says what happened, and what to do. */
export function lossText(dir: string, lost: Pick<LostPartition, "topic" | "partition">): string {
  const advice = isInternalTopic(lost.topic)
    ? `close the data directories and run \`millrace recover --accept-loss --partition ${folderOf(lost)} DIR...\``
    : "delete the topic";
  return `${folderOf(lost)} had records, but its directory was removed: restore ${dir} from a backup, or ${advice}`;
}

function folderOf({ partition, topic }: Pick<LostPartition, "topic" | "partition">): string {
  return partitionDirectoryName(topic, partition);
}

function isRemoved(log: Log): boolean {
  try {
    return log.isOnDisk && log.logEndOffset > 0 && log.disk.fault === null && !log.disk.exists(log.dir);
  } catch (error) {
    if (error instanceof DiskFault) return false; // a failed stat is no evidence of a removal
    throw error;
  }
}
