import { assert } from "../../core/base/assert.ts";
import type { Uuid } from "../../core/base/uuid.ts";
import type { Disk } from "../../io/disk.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { DataDirectoryError, KafkaError } from "../../core/model/errors.ts";
import type { Impairment } from "../../core/model/impairment.ts";
import type { LogConfig } from "../../core/config/log_config.ts";
import type { Offset } from "../../core/model/offsets.ts";
import type { Problem } from "../../core/model/problem.ts";
import type { CleanerSettings } from "../cleaner/log_cleaner.ts";
import { NO_BROKER_EPOCH } from "./clean_shutdown.ts";
import { parsePartitionDirectory, partitionDirectoryName } from "../log/directory_names.ts";
import type { PartitionSource } from "./directory_upkeep.ts";
import type { CleaningPace } from "../cleaner/clean_pace.ts";
import type { Log } from "../log/log.ts";
import type { DirectoryFigures, LogDirectory } from "./log_directory.ts";
import type { LinkSource } from "./linked_folder.ts";
import { firstDirectory, machineDirectories } from "./machine_directory.ts";
import { isReservedDirectoryId } from "./meta_properties.ts";
import { PARTITION_METADATA_FILE } from "../log/partition_metadata.ts";
import type { ScrubSettings } from "../scrub/scrub_settings.ts";
import { LOG_SUFFIX } from "../segment/segment_names.ts";
import type { RemoteStart } from "../log/remote_start.ts";
import type { LogDamaged } from "../log/verdict.ts";
import { keepsOrder, worstOf } from "../log/run_end.ts";
import type { RunEnd } from "../log/run_end.ts";

/** Each directory has its own Disk, so that a fault takes only that directory offline. */
export interface MemberDirectory {
  readonly directory: LogDirectory;
  readonly disk: Disk;
}

/** A directory that could not be opened, and why. */
export interface LeftOut {
  readonly dir: string;
  readonly reason: string;
}

interface PartitionName {
  readonly topic: string;
  readonly partition: number;
}

export interface AssignedReplica {
  readonly topicId: Uuid;
  readonly directoryId: Uuid | undefined;
}

interface Member extends MemberDirectory {
  /** Null until `identify`. */
  id: Uuid | null;
  /** Partitions assigned here that have neither a folder nor an open log yet. */
  readonly expected: Set<string>;
}

/**
 * LogDirectories: the data directories of one node, one or more. Each is locked, recovered and closed by its
 * LogDirectory; this class decides which of them holds a partition.
 *
 * Invariants:
 *  1  a partition is in one directory: the one with its folder, else the one in the metadata, else the one with
 *     the fewest partitions
 *  2  no new log is created for a partition whose directory is missing: its records may come back
 *
 * Owner: the Store. The first directory also has the metadata log. Errors: as LogDirectory.
 */
export class LogDirectories {
  readonly cleaner = { configure: (settings: CleanerSettings) => this.#configureCleaners(settings) };
  /** The first directory holds only the metadata log. */
  readonly isFirstApart: boolean;
  /** A directory had no partitions at startup, so it may be the replacement for a lost disk. */
  readonly hasNewDirectory: boolean;
  readonly #members: readonly Member[];
  /** The directories that may hold partitions. */
  readonly #holders: readonly Member[];
  readonly #first: LogDirectory;
  readonly #leftOut: readonly LeftOut[];
  /** Partition directories that had records when the last run ended, and are in no data directory. */
  readonly #lost: Set<string>;
  #missing: readonly Uuid[] = [];
  /** Partitions with an identical folder in another directory, left by a crash in the last steps of a move. */
  readonly #twins: (PartitionName & { readonly directory: LogDirectory })[] = [];

  /** Throws DataDirectoryError if a partition is in two directories, or in a metadata-only directory. */
  constructor(members: readonly MemberDirectory[], leftOut: readonly LeftOut[] = [], isFirstApart = false) {
    assert(members.length > 0, "no directories");
    this.isFirstApart = isFirstApart;
    this.#leftOut = leftOut;
    this.#members = members.map((member) => ({ ...member, id: null, expected: new Set() }));
    this.#first = members[0]!.directory;
    this.#holders = this.#members.slice(isFirstApart ? 1 : 0);
    this.hasNewDirectory = this.#holders.some(({ directory }) => directory.partitionCount === 0);
    if (isFirstApart) this.#checkApart();
    this.#findDoubles();
    this.#lost = new Set(
      members
        .flatMap(({ directory }) => [...directory.lostFolders])
        .filter((name) => !members.some(({ directory, disk }) => disk.exists(`${directory.dir}/${name}`))),
    );
  }

  #checkApart(): void {
    const { dir, partitionCount } = this.#first;
    if (partitionCount > 0) {
      throw new DataDirectoryError("FOREIGN", `metadata.log.dir ${dir} has partitions: add it to log.dirs`);
    }
    if (this.#holders.length > 0) return;
    throw new DataDirectoryError("READ_ONLY", `none of log.dirs can be opened: ${this.#leftOut[0]!.reason}`);
  }

  #findDoubles(): void {
    for (const [at, member] of this.#members.entries()) {
      if (at === 0) continue;
      const { directory } = member;
      for (const { partition, topic } of directory.partitions()) {
        const other = this.#members.slice(0, at).find((one) => one.directory.hasPartition(topic, partition));
        if (other === undefined) continue;
        const name = partitionDirectoryName(topic, partition);
        if (areTwins(other, member, name)) {
          this.#twins.push({ directory, topic, partition });
          continue;
        }
        const where = `${name} is in ${other.directory.dir} and in ${directory.dir}`;
        throw new DataDirectoryError("DAMAGED", `${where}: move the older of the two directories elsewhere`);
      }
    }
  }

  /** `ids` follow the directories' order. `missing` are known to the metadata but not configured. */
  identify(ids: readonly Uuid[], missing: readonly Uuid[]): void {
    assert(ids.length === this.#members.length, "an id for each directory", ids.length);
    this.#members.forEach((member, at) => (member.id = ids[at]!));
    this.#missing = missing;
    for (const { directory, partition, topic } of this.#twins.splice(0)) directory.removal.setAside(topic, partition);
  }

  /** The directory with this path. */
  memberAt(dir: string): MemberDirectory | null {
    return this.#members.find(({ directory }) => directory.dir === dir) ?? null;
  }

  idAt(dir: string): Uuid {
    const member = this.#members.find(({ directory }) => directory.dir === dir);
    assert(member !== undefined, "no such directory", dir);
    return member.id!;
  }

  /** Sets the directory for a partition that this node does not have yet. */
  prefer(topic: string, partition: number, dir: string): void {
    const name = partitionDirectoryName(topic, partition);
    for (const { directory, expected } of this.#members) {
      if (directory.dir === dir) expected.add(name);
      else expected.delete(name);
    }
  }

  /** Deletes the copies of moves that the last run left unfinished. Returns their partitions and destinations. */
  async clearArrivals(): Promise<(PartitionName & { readonly dir: string })[]> {
    const cleared = await Promise.all(
      this.#working().map(async (directory) => {
        const { dir } = directory;
        return (await directory.moves.clearArrivals()).map(({ partition, topic }) => ({ topic, partition, dir }));
      }),
    );
    return cleared.flat();
  }

  /** Returns the partition's directory, assigning one if needed. Returns `named` if that directory is missing. */
  resolvePlace(topic: string, partition: number, named: Uuid | undefined): Uuid {
    const home = this.#find(topic, partition);
    if (home !== null) return home.id!;
    if (named !== undefined && this.#isMissing(named)) return named;
    if (this.#holders.length === 1) return this.#holders[0]!.id!; // nothing to remember for each partition
    const name = partitionDirectoryName(topic, partition);
    const member =
      this.#holders.find(({ id }) => id === named) ??
      this.#members.find(({ expected }) => expected.has(name)) ??
      this.#emptiest();
    for (const { expected } of this.#members) expected.delete(name);
    member.expected.add(name);
    return member.id!;
  }

  /** A directory that failed to open may have no known id, so any unknown id is attributed to it. */
  #isMissing(id: Uuid): boolean {
    if (this.#missing.includes(id)) return true;
    const isKnown = isReservedDirectoryId(id) || this.#members.some((one) => one.id === id);
    return this.#leftOut.length > 0 && !isKnown;
  }

  /** Prefers directories with a healthy disk. */
  #emptiest(): Member {
    const working = this.#holders.filter(({ disk }) => disk.fault === null);
    const size = ({ directory, expected }: Member) => directory.partitionCount + expected.size;
    return (working.length > 0 ? working : this.#holders).reduce((best, one) => (size(one) < size(best) ? one : best));
  }

  /** The ids of directories whose disk has latched. */
  failedIds(): Uuid[] {
    return this.#members.filter(({ disk }) => disk.fault !== null).map(({ id }) => id!);
  }

  get dir(): string {
    return this.#first.dir;
  }

  /** It is clean only if the directory of the metadata log was not left unclean either. */
  get runEnd(): RunEnd {
    const { dataRunEnd } = this;
    return dataRunEnd === "clean" ? worstOf([dataRunEnd, this.#first.runEnd]) : dataRunEnd;
  }

  /** Ignores newly added directories, and metadata.log.dir, where Kafka writes no clean-shutdown marker. */
  get dataRunEnd(): RunEnd {
    return worstOf(this.#holders.map(({ directory }) => directory.runEnd));
  }

  /** The last run has not stopped cleanly, and not on this page cache. It may have lost power, or still be running. */
  get mayBeSnapshot(): boolean {
    return this.#holders.some(({ directory }) => !keepsOrder(directory.runEnd));
  }

  /** A broker that has lost a partition's directory since its clean stop must not stay an eligible leader. */
  get previousBrokerEpoch(): number {
    if (this.#lost.size > 0) return NO_BROKER_EPOCH;
    const [epoch, ...others] = this.#holders.map(({ directory }) => directory.previousBrokerEpoch);
    return others.every((other) => other === epoch) ? epoch! : NO_BROKER_EPOCH;
  }

  get hasCloseFailed(): boolean {
    return this.#directories().some(({ hasCloseFailed }) => hasCloseFailed);
  }

  get impairment(): Impairment {
    return Math.max(...this.#directories().map(({ impairment }) => impairment)) as Impairment;
  }

  recall(lastEpoch: number): void {
    for (const directory of this.#directories()) directory.recall(lastEpoch);
  }

  async noteRun(epoch: number): Promise<void> {
    await Promise.all(this.#directories().map((directory) => directory.noteRun(epoch)));
  }

  start(source: PartitionSource): void {
    for (const directory of this.#directories()) directory.start(source);
  }

  configureScrub(settings: ScrubSettings): void {
    for (const directory of this.#directories()) directory.configureScrub(settings);
  }

  *problems(): Generator<Problem, void, undefined> {
    for (const { dir, reason } of this.#leftOut) {
      const text = `the broker runs without this data directory, which it could not open: ${reason}`;
      yield { kind: "disk_failed", reason: text, path: dir };
    }
    for (const id of this.#leftOut.length > 0 ? [] : this.#missing) {
      const advice = "name it in log.dirs, or delete the topics that it had";
      const reason = `the data directory with directory.id=${id} is missing: ${advice}`;
      yield { kind: "disk_failed", reason };
    }
    for (const directory of this.#directories()) yield* directory.problems();
  }

  async wipeJournals(): Promise<void> {
    for (const directory of this.#directories()) await directory.wipeJournal();
  }

  figures(): DirectoryFigures[] {
    return this.#directories().flatMap((directory) => directory.figures());
  }

  *partitions(): Generator<{ readonly topic: string; readonly partition: number }, void, undefined> {
    for (const directory of this.#directories()) yield* directory.partitions();
  }

  hasPartition(topic: string, partition: number): boolean {
    return this.#find(topic, partition) !== null;
  }

  /** Its directory vanished while the node was down, and it has had no record since. */
  isLost(topic: string, partition: number): boolean {
    if (this.#lost.size === 0 || !this.#lost.has(partitionDirectoryName(topic, partition))) return false;
    return (this.findLog(topic, partition)?.logEndOffset ?? 0) === 0;
  }

  /** At the start, once `assigned` can say which replicas this node has, and in which directory. */
  reconcile(assigned: (topic: string, partition: number) => AssignedReplica | null): void {
    for (const { directory, id } of this.#holders) {
      directory.takeBackStrays((topic, partition) => {
        const replica = this.hasPartition(topic, partition) ? null : assigned(topic, partition);
        const named = replica?.directoryId ?? id!;
        return replica !== null && (named === id || isReservedDirectoryId(named)) ? replica.topicId : null;
      });
    }
    for (const name of this.#lost) {
      const { partition = -1, topic = "" } = parsePartitionDirectory(name) ?? {};
      if (assigned(topic, partition) === null || this.hasPartition(topic, partition)) this.#lost.delete(name);
    }
  }

  /** On a single node, after `reconcile`. `noted` are lost too, although the checkpoints have forgotten them. */
  refuseLost(noted: readonly PartitionName[]): void {
    const refused = new Set(this.#lost);
    for (const directory of this.#directories()) {
      directory.settleLost(refused);
      for (const name of directory.lostFolders) refused.delete(name);
    }
    for (const { partition, topic } of noted) {
      if (!this.hasPartition(topic, partition)) this.#holders[0]!.directory.refuseRemoved(topic, partition);
    }
  }

  /** Reported in the startup log. */
  get lostFolders(): readonly string[] {
    return [...this.#lost];
  }

  topicIdOnDisk(topic: string, partition: number): Uuid | null {
    return this.#homeOf(topic, partition).topicIdOnDisk(topic, partition);
  }

  checkpointedHighWatermark(topic: string, partition: number): Offset | null {
    return this.#homeOf(topic, partition).checkpointedHighWatermark(topic, partition);
  }

  /** `named`: the directory that the metadata names for it, which counts while the log has no folder. */
  openLog(topic: string, partition: number, topicId: Uuid, config: LogConfig, named?: Uuid): Log {
    if (this.#holders.length > 1) this.#clearReplaced(topic, partition, topicId, named);
    const id = this.resolvePlace(topic, partition, named);
    const member = this.#members.find((one) => one.id === id);
    if (member === undefined) {
      const name = partitionDirectoryName(topic, partition);
      const advice =
        this.#leftOut.length > 0 ? "restart when its disk is repaired" : "name it in log.dirs, or delete the topic";
      const why = `${name} is in the directory ${id}, which is missing`;
      throw new DataDirectoryError("DAMAGED", `${why}: ${advice}`);
    }
    const log = member.directory.openLog(topic, partition, topicId, config);
    member.expected.delete(partitionDirectoryName(topic, partition));
    return log;
  }

  /** Sets aside a deleted topic's folder, so that it does not decide the placement of the recreated topic. */
  #clearReplaced(topic: string, partition: number, topicId: Uuid, named: Uuid | undefined): void {
    const home = this.#find(topic, partition);
    if (home === null || home.id === named || home.directory.findLog(topic, partition) !== null) return;
    const found = home.directory.topicIdOnDisk(topic, partition);
    if (found !== null && found !== topicId) home.directory.removal.setAside(topic, partition);
  }

  damageOf(topic: string, partition: number): LogDamaged | null {
    return this.#homeOf(topic, partition).damageOf(topic, partition);
  }

  acceptSalvage(topic: string, partition: number): void {
    this.#homeOf(topic, partition).truncation.acceptSalvage(topic, partition);
  }

  setAsideDamage(topic: string, partition: number): Promise<void> {
    return this.#homeOf(topic, partition).truncation.setAsideDamage(topic, partition);
  }

  truncationNeedsRepair(log: Log, offset: Offset, committed: Offset): Promise<boolean> {
    if (!log.isOpen) return Promise.reject(isMoving(log));
    return this.#homeOf(log.topic, log.partition).truncationNeedsRepair(log, offset, committed);
  }

  truncateLog(log: Log, offset: Offset, losesCommitted = false): Promise<Log> {
    if (!log.isOpen) return Promise.reject(isMoving(log));
    return this.#homeOf(log.topic, log.partition).truncation.truncateLog(log, offset, losesCommitted);
  }

  restartLog(log: Log, offset: Offset, remote?: RemoteStart): Promise<Log> {
    if (!log.isOpen) return Promise.reject(isMoving(log));
    return this.#homeOf(log.topic, log.partition).truncation.restartLog(log, offset, remote);
  }

  linkLog(log: Log, source: LinkSource, isWanted: () => boolean): Promise<Log> {
    if (!log.isOpen) return Promise.reject(isMoving(log));
    return this.#homeOf(log.topic, log.partition).truncation.linkLog(log, source, isWanted);
  }

  /** The data directories of the machine's other brokers. `slot` is this broker's. Throws DiskFault. */
  neighborDirs(slot: number): string[] {
    return this.#members.flatMap(({ directory: { dir }, disk }) =>
      machineDirectories(disk, [firstDirectory(dir, slot)]).flatMap((each) => (each.slot === slot ? [] : each.dirs)),
    );
  }

  findLog(topic: string, partition: number): Log | null {
    return this.#find(topic, partition)?.directory.findLog(topic, partition) ?? null;
  }

  /** See DirectoryUpkeep.longLogsOpened. */
  get longLogsOpened(): Promise<unknown> {
    return Promise.all(this.#directories().map((directory) => directory.longLogsOpened));
  }

  /** See DirectoryUpkeep.openIfLong. */
  openIfLong(topic: string, partition: number): Promise<void> | null {
    return this.#find(topic, partition)?.directory.openIfLong(topic, partition) ?? null;
  }

  /** See LogCleaner.compact. */
  compact(log: Log): Promise<boolean> {
    return this.#homeOf(log.topic, log.partition).cleaner.compact(log);
  }

  async trimFront(log: Log): Promise<boolean> {
    const home = this.#homeOf(log.topic, log.partition);
    const { logStartOffset } = log;
    await home.persistLogStarts();
    return home.cleaner.trimFront(log, logStartOffset);
  }

  /** See LogCleaner.rewrite. */
  rewrite(log: Log, work: (pace: CleaningPace) => Promise<void>): Promise<boolean> {
    return this.#homeOf(log.topic, log.partition).cleaner.rewrite(log, work);
  }

  async checkSpace(): Promise<void> {
    for (const { space } of this.#working()) {
      space.look();
      await space.looking;
    }
  }

  reopenLog(log: Log): Log {
    return this.#homeOf(log.topic, log.partition).truncation.reopenLog(log);
  }

  setAside(topic: string, partition: number): void {
    this.#homeOf(topic, partition).removal.setAside(topic, partition);
  }

  deleteLogs(topic: string, partitions: Iterable<number>): void {
    const all = [...partitions];
    for (const partition of this.#lost.size > 0 ? all : []) this.#lost.delete(partitionDirectoryName(topic, partition));
    let fault: unknown = null;
    for (const { directory, expected } of this.#members) {
      for (const partition of expected.size > 0 ? all : []) expected.delete(partitionDirectoryName(topic, partition));
      const own = all.filter((partition) => directory.hasPartition(topic, partition));
      if (own.length === 0) continue;
      try {
        directory.removal.deleteLogs(topic, own);
      } catch (error) {
        fault ??= error; // continue with the other disks
      }
    }
    if (fault !== null) throw fault;
  }

  isForgetting(topic: string): boolean {
    return this.#working().some((directory) => directory.removal.isForgetting(topic));
  }

  deletionsDone(): Promise<unknown> {
    return Promise.all(this.#working().map((directory) => directory.removal.deletionsDone()));
  }

  async persistDeletions(): Promise<void> {
    await Promise.all(this.#working().map((directory) => directory.removal.persistDeletions()));
  }

  async persistLogStarts(): Promise<void> {
    await Promise.all(this.#working().map((directory) => directory.persistLogStarts()));
  }

  persistLogStart(log: Log): Promise<void> {
    return this.#homeOf(log.topic, log.partition).persistLogStart(log);
  }

  /** `othersClosed` applies only to the first directory, whose metadata log is closed separately. */
  async close(brokerEpoch = NO_BROKER_EPOCH, othersClosed = true): Promise<boolean> {
    const closed = await Promise.all(
      this.#directories().map((directory) => directory.close(brokerEpoch, othersClosed || directory !== this.#first)),
    );
    return closed.every((isClean) => isClean);
  }

  abandon(isUnchanged: boolean, keepsPageCache = false): void {
    abandonAll(this.#directories(), isUnchanged, keepsPageCache);
  }

  #directories(): LogDirectory[] {
    return this.#members.map(({ directory }) => directory);
  }

  /** Skips failed disks, so that they do not block operations on healthy ones. */
  #working(): LogDirectory[] {
    const working = this.#members.filter(({ disk }) => disk.fault === null);
    return (working.length > 0 ? working : this.#members).map(({ directory }) => directory);
  }

  /** An open log takes precedence over a stale folder that a failed disk could not remove. */
  #find(topic: string, partition: number): Member | null {
    let found: Member | null = null;
    for (const member of this.#members) {
      if (!member.directory.hasPartition(topic, partition)) continue;
      if (member.directory.findLog(topic, partition) !== null) return member;
      found ??= member;
    }
    return found;
  }

  /** Falls back to the first data directory, which reports the partition as absent. */
  #homeOf(topic: string, partition: number): LogDirectory {
    return (this.#find(topic, partition) ?? this.#holders[0]!).directory;
  }

  /** The cleaners split the I/O rate limit evenly. */
  #configureCleaners(settings: CleanerSettings): void {
    const ioBytesPerSecond = settings.ioBytesPerSecond / this.#holders.length;
    const share = { ...settings, ioBytesPerSecond };
    for (const directory of this.#directories()) directory.cleaner.configure(share);
  }
}

/** Whether the partition's folder has the same topic id and segment sizes in both directories. */
function areTwins(one: MemberDirectory, other: MemberDirectory, name: string): boolean {
  const contentOf = ({ directory, disk }: MemberDirectory) => {
    const path = `${directory.dir}/${name}`;
    const segments = disk.list(path).filter((file) => file.endsWith(LOG_SUFFIX));
    const topic = disk.readAll(`${path}/${PARTITION_METADATA_FILE}`);
    if (topic === null || segments.length === 0) return null;
    return [...segments.map((file) => `${file} ${disk.fileSize(`${path}/${file}`)}`), ...topic].join();
  };
  const content = contentOf(one);
  return content !== null && content === contentOf(other);
}

/** Releases every directory, even if one throws, then rethrows the first error. */
export function abandonAll(directories: readonly LogDirectory[], isUnchanged: boolean, keepsPageCache = false): void {
  let first: unknown = null;
  for (const directory of directories) {
    try {
      directory.abandon(isUnchanged, keepsPageCache);
    } catch (error) {
      first ??= error;
    }
  }
  if (first !== null) throw first;
}

/** The retriable error for truncating a log that is moving between directories. */
function isMoving({ partition, topic }: Log): KafkaError {
  const text = `${topic}-${partition} is moving to another directory`;
  return new KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER, text);
}
