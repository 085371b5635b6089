import type { Uuid } from "../../core/base/uuid.ts";
import type { Disk, DiskFile } from "../../io/disk.ts";
import * as step from "../../io/file_steps.ts";
import type { Steps } from "../../io/file_steps.ts";
import { EPOCH_CHECKPOINT_FILE, formatEpochCheckpoint } from "./epoch_checkpoint.ts";
import type { EpochEntry } from "./epoch_history.ts";
import type { GroupCommit } from "./write/group_commit.ts";
import { PARTITION_METADATA_FILE, formatPartitionMetadata } from "./partition_metadata.ts";

/**
 * PartitionFiles: what a partition's directory holds beside segments: its topic's id, its leader epochs.
 * Owner: one Log. What is written here and needs a sync is touched at the group commit. Errors: DiskFault.
 */
export class PartitionFiles {
  readonly #disk: Disk;
  readonly #dir: string;
  readonly #topicId: Uuid;
  readonly #commit: GroupCommit;
  /** The directory was made here: nothing needs to be looked for in it. */
  #isNew = false;
  /** Handles of the few files here that may still wait for a sync. */
  readonly #written: DiskFile[] = [];

  constructor(disk: Disk, dir: string, topicId: Uuid, commit: GroupCommit) {
    this.#disk = disk;
    this.#dir = dir;
    this.#topicId = topicId;
    this.#commit = commit;
  }

  /**
   * Makes the directory and writes the topic's id, as far as they are not there. Who made them may have been
   * killed before a sync: so the next one covers them in any case.
   */
  *materialize(): Steps {
    if ((yield* step.stat(this.#disk, this.#dir))?.isDirectory !== true) {
      yield* step.makeDirectory(this.#disk, this.#dir);
      this.#isNew = true;
    }
    this.touchNames();
    const path = `${this.#dir}/${PARTITION_METADATA_FILE}`;
    const bytes = formatPartitionMetadata({ topicId: this.#topicId });
    // A full disk may have cut an earlier attempt short.
    if (!this.#isNew && ((yield* step.stat(this.#disk, path))?.sizeBytes ?? 0) >= bytes.length) {
      return yield* this.touchFound();
    }
    yield* this.#writeNew(path, bytes, "keep");
  }

  /**
   * A history that is there must survive a crash, so it is replaced safely. The first entry of a log
   * needs no sync of its own: it goes down with the batch that it came with.
   */
  *storeEpochs(entries: readonly EpochEntry[]): Steps {
    const path = `${this.#dir}/${EPOCH_CHECKPOINT_FILE}`;
    const bytes = formatEpochCheckpoint(entries);
    if (entries.length !== 1 || !(this.#isNew || (yield* step.stat(this.#disk, path)) === null)) {
      return yield* step.replaceFile(this.#disk, path, bytes);
    }
    this.#isNew = false;
    yield* this.#writeNew(path, bytes, "refuse");
  }

  *#writeNew(path: string, bytes: Uint8Array, ifThere: "refuse" | "keep"): Steps {
    const file = this.#disk.file(path);
    this.#written.push(file);
    yield* step.create(file, ifThere);
    yield* step.write(file, [bytes], 0);
    this.#commit.touchFile(file);
    this.#commit.touchDirectory(this.#dir);
  }

  /** Lets go of the descriptors. */
  close(): void {
    for (const file of this.#written) file.close();
    this.#written.length = 0;
  }

  /** For the next sync: whoever wrote these files was killed, perhaps before there was one. */
  *touchFound(): Steps {
    for (const name of [PARTITION_METADATA_FILE, EPOCH_CHECKPOINT_FILE]) {
      const path = `${this.#dir}/${name}`;
      if ((yield* step.stat(this.#disk, path)) === null) continue;
      const file = this.#disk.file(path);
      this.#written.push(file);
      this.#commit.touchFile(file);
    }
  }

  /** The names of the directory, and its own, are durable when this returns. */
  syncNames(): void {
    this.#disk.syncDirectory(this.#dir);
    this.#disk.syncDirectory(parentOf(this.#dir));
  }

  touchNames(): void {
    this.#commit.touchDirectory(this.#dir);
    this.#commit.touchDirectory(parentOf(this.#dir));
  }
}

function parentOf(path: string): string {
  return path.slice(0, path.lastIndexOf("/"));
}
