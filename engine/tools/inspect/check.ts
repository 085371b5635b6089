import { METADATA_TOPIC_ID } from "../../core/base/uuid.ts";
import type { Uuid } from "../../core/base/uuid.ts";
import type { Disk } from "../../io/disk.ts";
import type { Codecs } from "../../core/model/compression.ts";
import type { Offset } from "../../core/model/offsets.ts";
import { scans } from "../../io/scans.ts";
import {
  checkMetadataExtras,
  checkSnapshotFile,
  isMetadataFile,
  metadataLogStart,
} from "./check_metadata.ts";
import { checkPartitionFiles, firstDifference } from "./check_partition.ts";
import type { PartitionExtent } from "./check_partition.ts";
import { BECAME_SHORTER, CheckReport } from "./check_report.ts";
import type { CheckProgress, Problem } from "./check_report.ts";
import { isUnwritten } from "./unwritten.ts";
import {
  CLEANER_FILE,
  FRONTS_FILE,
  LOG_START_FILE,
  OFFSET_CHECKPOINT_FILES,
  OffsetCheckpoint,
  PURGED_FILE,
  RECOVERY_POINT_FILE,
  REPLICATION_FILE,
  parseOffsetCheckpoint,
} from "../../storage/log/checkpoint_file.ts";
import {
  CLEAN_SHUTDOWN_FILE, formatCleanShutdown, parseCleanShutdown,
} from "../../storage/directory/clean_shutdown.ts";
import {
  AGE_FILE,
  CRASH_NOTE_FILE,
  WITNESS_NOTE_FILE,
  JOURNAL_DIRECTORY,
  KEPT_JOURNAL_PREFIX,
  KEY_INDEX_FILE,
  LINKS_FILE,
  LOCK_FILE,
  LOST_AND_FOUND,
  METADATA_LOG_DIRECTORY,
  ZNODE_LOG_DIRECTORY,
  BROKERS_DIRECTORY,
  REMOTE_INDEX_DIRECTORY,
  MEMBER_STATE_FILE,
  REMOTE_OWNER_FILE,
  RESERVE_FILE,
  SECURED_FILE,
  TRIAL_FILE,
  parsePartitionDirectory,
} from "../../storage/log/directory_names.ts";
import { META_PROPERTIES_FILE, parseMetaProperties } from "../../storage/directory/meta_properties.ts";
import type { MetaProperties } from "../../storage/directory/meta_properties.ts";
import {
  PARTITION_METADATA_FILE,
  formatPartitionMetadata,
  parsePartitionMetadata,
} from "../../storage/log/partition_metadata.ts";
import { LOST_NOTE_FILE } from "../../storage/directory/lost_note.ts";
import { RUN_NOTE_FILE } from "../../storage/directory/run_note.ts";
import { SCRUB_NOTE_FILE } from "../../storage/segment/scrub_note.ts";
import { LOG_SUFFIX } from "../../storage/segment/segment_names.ts";
import { SKIPPED_NOTE_FILE } from "../../storage/log/skipped_note.ts";
import { DAMAGE_NOTE_FILE } from "../../storage/log/damage_note.ts";
import { unlessGone } from "../../storage/journal/stored_journal.ts";
import { CLOCK_NOTE_FILE } from "../../storage/directory/clock_note.ts";
import { hasChecksums } from "../../storage/log/checkpoint_checksums.ts";
import { formatCheckpointLines } from "../../storage/segment/checkpoint_lines.ts";
import { SALVAGE_NOTE_FILE } from "../../storage/log/salvage_note.ts";

export interface CheckOptions {
  readonly codecs: Codecs;
  readonly onProgress?: (progress: CheckProgress) => void;
  /** A topic's id by the metadata, if it is known there. Absent: ids are compared among themselves. */
  readonly topicIdOf?: (topic: string) => Uuid | undefined;
  /** The directory is of one of several brokers: high watermarks and files of epochs may lag behind logs. */
  readonly isOfCluster?: boolean;
  /** The log of such a topic may start before its first local segment. */
  readonly isTiered?: (topic: string) => boolean;
  /** A follower copies its leader's gaps, and a kill may precede the cleaner's checkpoint. */
  readonly mayBeCompacted?: (topic: string) => boolean;
  readonly mayBePurged?: (topic: string) => boolean;
  /** Up to where the Raft log in this directory is known to be fsynced. Absent: all of it. */
  readonly fsyncedOffsetOf?: (dir: string) => number;
  /** A ZooKeeper server may have a metadata log of an earlier release, which no start recovers. */
  readonly isMetadataUnused?: boolean;
  /** What meta.properties must say. Absent: whatever parses. */
  readonly identity?: Pick<MetaProperties, "clusterId" | "nodeId" | "directoryId">;
}

const BOOTSTRAP_FILE = "bootstrap.checkpoint";

/** One of them at least is left in any data directory that is worth a look. */
const OWN_NAMES: ReadonlySet<string> = new Set([META_PROPERTIES_FILE, METADATA_LOG_DIRECTORY]);

/**
 * Reads everything in a data directory and returns all that is wrong with it: every batch (frame, CRC,
 * records, times, offsets, epochs, sequences), every index entry, snapshots, checkpoints, identity.
 *
 * Takes no lock and changes nothing: a directory in use may be checked, up to the last whole batch that
 * each log had at the start. What may be missing or unfinished after an unclean stop is not reported,
 * or as a warning. Throws DiskFault only when the directory itself cannot be listed.
 */
export function checkDirectory(disk: Disk, dir: string, options: CheckOptions): Problem[] {
  return new DirectoryChecker(disk, dir, options).run();
}

interface Checkpoints {
  readonly recoveryPoints: OffsetCheckpoint;
  readonly logStarts: OffsetCheckpoint;
  readonly highWatermarks: OffsetCheckpoint;
  readonly cleaned: OffsetCheckpoint;
}

class DirectoryChecker {
  readonly #disk: Disk;
  readonly #dir: string;
  readonly #options: CheckOptions;
  readonly #report: CheckReport;
  readonly #topicIds = new Map<string, Uuid>();
  readonly #extents = new Map<string, PartitionExtent | null>();
  #isClean = false;

  constructor(disk: Disk, dir: string, options: CheckOptions) {
    this.#disk = disk;
    this.#dir = dir;
    this.#options = options;
    this.#report = new CheckReport(options.onProgress ?? (() => {}));
  }

  run(): Problem[] {
    const entries = this.#disk.listEntries(this.#dir).sort((one, other) => (one.name < other.name ? -1 : 1));
    this.#checkMeta();
    // Somebody else's files: a line for each of them would say no more.
    if (!entries.some(({ name }) => OWN_NAMES.has(name))) return this.#report.problems;
    this.#isClean = this.#checkMarker();
    // Before the logs: what a checkpoint promises must be there, whatever is appended meanwhile.
    const checkpoints: Checkpoints = {
      recoveryPoints: this.#readCheckpoint(RECOVERY_POINT_FILE),
      logStarts: this.#readCheckpoint(LOG_START_FILE),
      highWatermarks: this.#readCheckpoint(REPLICATION_FILE),
      cleaned: this.#readCheckpoint(CLEANER_FILE),
    };
    const directories = entries.filter((entry) => entry.isDirectory).map((entry) => entry.name);
    for (const name of directories) {
      if (isChecked(name)) this.#report.bytesTotal += unlessGone(() => this.#logBytes(`${this.#dir}/${name}`)) ?? 0;
    }
    for (const { name, isDirectory } of entries) {
      if (isDirectory) this.#checkBesideOwner(name, checkpoints);
      else this.#checkRootFile(name);
    }
    this.#compareCheckpoints(checkpoints);
    return this.#report.problems;
  }

  /** Only a single node's clean stop leaves logs, checkpoints and metadata in step with each other. */
  get #mayLag(): boolean {
    return !this.#isClean || this.#options.isOfCluster === true;
  }

  #checkMeta(): void {
    const path = `${this.#dir}/${META_PROPERTIES_FILE}`;
    const bytes = this.#disk.readAll(path);
    if (bytes === null) return this.#report.error(path, "missing: this is not a formatted data directory");
    const meta = parseMetaProperties(bytes);
    if (!meta.ok) return this.#report.error(path, meta.reason, meta.start, meta.end);
    const { identity } = this.#options;
    if (identity === undefined) return;
    for (const key of ["clusterId", "nodeId", "directoryId"] as const) {
      if (meta.value[key] === identity[key]) continue;
      this.#report.error(path, `${key} is ${meta.value[key]}, not ${identity[key]}`, 0, bytes.length);
    }
  }

  #checkMarker(): boolean {
    const path = `${this.#dir}/${CLEAN_SHUTDOWN_FILE}`;
    const bytes = this.#disk.readAll(path);
    if (bytes === null) return false;
    const marker = parseCleanShutdown(bytes);
    if (!marker.ok) this.#report.error(path, marker.reason, marker.start, marker.end);
    else if (bytes.length > 0) this.#expectBytes(path, bytes, formatCleanShutdown(marker.value));
    return true;
  }

  #readCheckpoint(name: string): OffsetCheckpoint {
    const path = `${this.#dir}/${name}`;
    const bytes = this.#disk.readAll(path);
    if (bytes === null) {
      if (this.#isClean) this.#report.warning(path, "missing after a clean stop");
      return new OffsetCheckpoint();
    }
    const checkpoint = parseOffsetCheckpoint(bytes);
    if (!checkpoint.ok) {
      this.#report.error(path, checkpoint.reason, checkpoint.start, checkpoint.end);
      return new OffsetCheckpoint();
    }
    if (bytes.length === 0 || hasChecksums(bytes)) return checkpoint.value;
    // Also finds a partition that is named twice: only its last line is kept.
    const lines = Array.from(checkpoint.value, ({ offset, partition, topic }) => `${topic} ${partition} ${offset}`);
    this.#expectBytes(path, bytes, formatCheckpointLines(lines), sameLines);
    return checkpoint.value;
  }

  #expectBytes(
    path: string,
    bytes: Uint8Array,
    expected: Uint8Array,
    isSame: (one: Uint8Array, other: Uint8Array) => boolean = () => false,
  ): void {
    const at = firstDifference(bytes, expected);
    if (at < 0 || isSame(bytes, expected)) return;
    this.#report.error(path, "is not what its content would be written as", at, at + 1);
  }

  #logBytes(path: string): number {
    let bytes = 0;
    for (const name of this.#disk.list(path)) {
      if (name.endsWith(LOG_SUFFIX)) bytes += Math.max(0, this.#disk.fileSize(`${path}/${name}`));
    }
    return bytes;
  }

  #checkRootFile(name: string): void {
    const path = `${this.#dir}/${name}`;
    if (name === BOOTSTRAP_FILE) checkSnapshotFile(this.#snapshotCheck(path, 0));
    else if (name.startsWith(KEPT_JOURNAL_PREFIX)) this.#report.warning(path, "not in use (a damaged journal)");
    else if (name === FRONTS_FILE || name === PURGED_FILE) this.#readCheckpoint(name);
    else if (!ROOT_FILES.has(name)) this.#report.warning(path, "no file of this name belongs here");
  }

  #snapshotCheck(path: string, epoch: number) {
    const tools = { native: scans(), codecs: this.#options.codecs };
    return { disk: this.#disk, path, epoch, tools, report: this.#report };
  }

  /** A running owner may delete the directory, or trim one of its segments, during the check. */
  #checkBesideOwner(name: string, checkpoints: Checkpoints, attempts = 3): void {
    const { problems } = this.#report;
    const [known, isGone] = [problems.length, () => !this.#disk.exists(`${this.#dir}/${name}`)];
    try {
      this.#checkSubdirectory(name, checkpoints);
    } catch (error) {
      if (!isGone()) throw error;
    }
    const mayRepeat = attempts > 1 && problems.slice(known).some(({ message }) => message === BECAME_SHORTER);
    if (mayRepeat || isGone()) problems.length = known;
    if (mayRepeat) this.#checkBesideOwner(name, checkpoints, attempts - 1);
  }

  #checkSubdirectory(name: string, checkpoints: Checkpoints): void {
    const path = `${this.#dir}/${name}`;
    if (name === REMOTE_INDEX_DIRECTORY || name === BROKERS_DIRECTORY) return;
    if (name === METADATA_LOG_DIRECTORY && this.#options.isMetadataUnused === true) return;
    if (name === LOST_AND_FOUND) return this.#report.warning(path, "ignored; Apache Kafka would not start");
    if (name === JOURNAL_DIRECTORY) {
      const message = "in use, or not stopped cleanly: after `millrace recover` Kafka opens the directory";
      return this.#report.warning(path, message);
    }
    if (name === METADATA_LOG_DIRECTORY || name === ZNODE_LOG_DIRECTORY) return this.#checkMetadataLog(path);
    const parsed = parsePartitionDirectory(name);
    if (parsed === null) {
      return this.#report.error(path, "is not of the form topic-partition: a broker would not start");
    }
    if (parsed.kind === "delete") return;
    if (parsed.kind !== "live") return this.#report.warning(path, `not in use (${parsed.kind})`);
    const { topic, partition } = parsed;
    this.#checkTopicId(path, topic);
    const extent = checkPartitionFiles({
      disk: this.#disk,
      dir: path,
      tools: { native: scans(), codecs: this.#options.codecs },
      report: this.#report,
      isClean: this.#isClean,
      recoveryPoint: checkpoints.recoveryPoints.get(topic, partition) ?? (0 as Offset),
      logStart: checkpoints.logStarts.get(topic, partition) ?? null,
      mayLoseSegments: true,
      isTiered: this.#options.isTiered?.(topic) === true,
      mayHaveGaps: checkpoints.cleaned.get(topic, partition) !== undefined ||
        (this.#mayLag && this.#options.mayBeCompacted?.(topic) === true),
      mayBePurged: this.#options.mayBePurged?.(topic) === true,
      epochsMayLag: this.#options.isOfCluster === true,
      // Coordinators write their own logs, and number nothing there.
      checkSequences: !topic.startsWith("__"),
      isKnownFile: (file) =>
        [PARTITION_METADATA_FILE, DAMAGE_NOTE_FILE, SALVAGE_NOTE_FILE, SKIPPED_NOTE_FILE].includes(file) ||
        file.startsWith(KEY_INDEX_FILE),
    });
    this.#extents.set(name, extent);
  }

  #checkMetadataLog(path: string): void {
    const known = (name: string) => name === PARTITION_METADATA_FILE || isMetadataFile(name);
    this.#checkTopicId(path, METADATA_LOG_DIRECTORY);
    const extent = checkPartitionFiles({
      disk: this.#disk,
      dir: path,
      tools: { native: scans(), codecs: this.#options.codecs },
      report: this.#report,
      isClean: this.#isClean,
      // Recovered in full at every start: nothing in it is promised by a checkpoint.
      recoveryPoint: 0 as Offset,
      logStart: metadataLogStart(this.#disk, path),
      fsyncedOffset: this.#options.fsyncedOffsetOf?.(path) ?? Infinity,
      mayLoseSegments: false,
      mayHaveGaps: false,
      epochsMayLag: true,
      mayKeepPresizedIndexes: true,
      checkSequences: false,
      isKnownFile: known,
    });
    checkMetadataExtras(path, extent, this.#isClean, (file, epoch) => this.#snapshotCheck(file, epoch));
  }

  #checkTopicId(dir: string, topic: string): void {
    const path = `${dir}/${PARTITION_METADATA_FILE}`;
    const bytes = this.#disk.readAll(path);
    if (bytes === null) return this.#report.warning(path, "missing: the topic id is unknown");
    if (isUnwritten(bytes) && !this.#isClean) {
      return this.#report.warning(path, "empty, perhaps never fsynced: the next start rewrites it");
    }
    const metadata = parsePartitionMetadata(bytes);
    if (!metadata.ok) return this.#report.error(path, metadata.reason, metadata.start, metadata.end);
    this.#expectBytes(path, bytes, formatPartitionMetadata(metadata.value));
    const { topicId } = metadata.value;
    const { topicIdOf } = this.#options;
    let other = topicIdOf === undefined ? (this.#topicIds.get(topic) ?? topicId) : topicIdOf(topic);
    if (topic === METADATA_LOG_DIRECTORY) other = METADATA_TOPIC_ID;
    const mayBeReplaced = this.#options.isOfCluster === true && topic !== METADATA_LOG_DIRECTORY;
    if (other === undefined && this.#mayLag) {
      // The stop, or this look, came between the deletion of the topic and that of its directory.
      this.#report.warning(path, "belongs to no existing topic: the next start sets its directory aside");
    } else if (mayBeReplaced && other !== undefined && areUnrelated(topicId, other)) {
      this.#report.warning(path, "belongs to another topic of this name, which was deleted or created anew");
    } else if (other !== topicId) {
      const message = `topic id is ${topicId}, elsewhere it is ${other ?? "unknown"}`;
      this.#report.error(path, message, 0, bytes.length);
    }
    if (!this.#topicIds.has(topic)) this.#topicIds.set(topic, topicId);
  }

  #compareCheckpoints(checkpoints: Checkpoints): void {
    this.#eachLine(RECOVERY_POINT_FILE, checkpoints.recoveryPoints, (where, offset, extent) => {
      if (offset > extent.logEnd || (this.#isClean && offset !== extent.logEnd)) {
        return `recovery point of ${where} is ${offset}, its log ends at ${extent.logEnd}`;
      }
      return null;
    });
    this.#eachLine(LOG_START_FILE, checkpoints.logStarts, (where, offset, extent) => {
      const isLocal = this.#options.isTiered?.(where.split(" ")[0]!) !== true;
      const isShort = this.#isClean && isLocal && offset < extent.firstBase;
      if (isShort && this.#options.isOfCluster === true) {
        const loss = `${where} lacks the segments with offsets ${offset} to ${extent.firstBase - 1}`;
        return `${loss}: keep this file and start the broker, which fetches them from another replica`;
      }
      if (offset > extent.logEnd || isShort) {
        return `log start of ${where} is ${offset}, its log spans ${extent.firstBase} to ${extent.logEnd}`;
      }
      return null;
    });
    this.#eachLine(REPLICATION_FILE, checkpoints.highWatermarks, (where, offset, extent) => {
      // A follower, or a power cut without commits, may leave less or more; not a clean single node.
      if (!this.#isClean || offset === extent.logEnd) return null;
      if (this.#options.isOfCluster === true && offset < extent.logEnd) return null;
      return `high watermark of ${where} is ${offset}, its log ends at ${extent.logEnd}`;
    });
    this.#eachLine(CLEANER_FILE, checkpoints.cleaned, (where, offset, extent) =>
      offset > extent.logEnd ? `${where} is cleaned up to ${offset}, but ends at ${extent.logEnd}` : null);
    if (!this.#isClean) return;
    for (const [name, extent] of this.#extents) {
      if (extent === null) continue; // made, and never appended to
      const { topic, partition } = parsePartitionDirectory(name)!;
      for (const [file, checkpoint] of [
        [RECOVERY_POINT_FILE, checkpoints.recoveryPoints],
        [REPLICATION_FILE, checkpoints.highWatermarks],
      ] as const) {
        if (checkpoint.get(topic, partition) !== undefined) continue;
        this.#report.warning(`${this.#dir}/${file}`, `no line for ${topic} ${partition}`);
      }
    }
  }

  #eachLine(
    file: string,
    checkpoint: OffsetCheckpoint,
    judge: (where: string, offset: Offset, extent: PartitionExtent) => string | null,
  ): void {
    const path = `${this.#dir}/${file}`;
    for (const { topic, partition, offset } of checkpoint) {
      const extent = this.#extents.get(`${topic}-${partition}`);
      if (extent === undefined) {
        this.#report.warning(path, `names ${topic} ${partition}, which has no directory`);
        continue;
      }
      const reason = extent === null ? null : judge(`${topic} ${partition}`, offset, extent);
      if (reason !== null) this.#report.error(path, reason);
    }
  }
}

const ROOT_FILES: ReadonlySet<string> = new Set([
  META_PROPERTIES_FILE,
  LOCK_FILE,
  CLEAN_SHUTDOWN_FILE,
  RUN_NOTE_FILE,
  LOST_NOTE_FILE,
  SCRUB_NOTE_FILE,
  CRASH_NOTE_FILE,
  WITNESS_NOTE_FILE,
  MEMBER_STATE_FILE,
  REMOTE_OWNER_FILE,
  RESERVE_FILE,
  SECURED_FILE,
  TRIAL_FILE,
  AGE_FILE,
  LINKS_FILE,
  PURGED_FILE,
  FRONTS_FILE,
  CLOCK_NOTE_FILE,
  ...OFFSET_CHECKPOINT_FILES,
]);

function isChecked(directoryName: string): boolean {
  const partition = parsePartitionDirectory(directoryName);
  return directoryName === METADATA_LOG_DIRECTORY || partition?.kind === "live";
}

/** Two random ids differ in nearly every character; a damaged id differs from the true one in few. */
function areUnrelated(one: Uuid, other: Uuid): boolean {
  return one.split("").filter((character, at) => character !== other[at]).length > one.length / 2;
}

/** The order of lines is free. */
function sameLines(one: Uint8Array, other: Uint8Array): boolean {
  const sorted = (bytes: Uint8Array) => {
    const lines = new TextDecoder("latin1").decode(bytes).split("\n");
    return [...lines.slice(0, 2), ...lines.slice(2).sort()].join("\n");
  };
  return sorted(one) === sorted(other);
}
