import { readBallotFile } from "../../cluster/raft/election/ballot_box.ts";
import { parseSnapshotName } from "../../cluster/raft/snapshots/snapshot_file.ts";
import { TRANSACTION_STATE_TOPIC } from "../../server/coordinators/runtime/internal_topic.ts";
import { pause } from "../../io/clock.ts";
import { METADATA_LOG_DIRECTORY, MEMBER_STATE_FILE, ZNODE_LOG_DIRECTORY } from "../../storage/log/directory_names.ts";
import { META_PROPERTIES_FILE } from "../../storage/directory/meta_properties.ts";
import {
  CLEANED_SUFFIX,
  DELETED_SUFFIX,
  SNAPSHOT_SUFFIX,
  SWAP_SUFFIX,
  segmentPath,
} from "../../storage/segment/segment_names.ts";
import { BOOTSTRAP_FILE } from "../../cluster/metadata/log/format.ts";
import { EMPTY_IMAGE } from "../../cluster/metadata/image.ts";
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import { QUORUM_STATE_FILE } from "../../cluster/raft/election/quorum_state.ts";
import { DataDirectoryError, DiskFault, UsageError } from "../../core/model/errors.ts";
import { hasMetadataFiles } from "../../cluster/store/lost_metadata.ts";
import { readReplica } from "../../zookeeper/quorum/replica_file.ts";
import { ENSEMBLE_ID } from "../../zookeeper/stored_znodes.ts";
import { endAtBackup, hasCommitBy } from "./truncation_points.ts";
import { refuseMergedFolders } from "./letter_case.ts";
import type { Checkpoints, LiveNode, Place } from "./live_node.ts";
import { endOfLog, endOfSegment, nameOf } from "./manifest.ts";
import type { Manifest, RemoteFront, SavedFile, SavedLog, SavedMetadata, SavedZnodes } from "./manifest.ts";
import { areStrangers, continues } from "./lineage.ts";
import type { BackedUpNode } from "./lineage.ts";
import { readRestoredFrom } from "./restored_from.ts";
import { beginningOf, withHistory } from "./saved_history.ts";
import { imageAt, isKnown } from "./saved_metadata.ts";
import { znodesAt } from "./saved_znodes.ts";
import { SegmentCopier, listSegments } from "./segment_copier.ts";
import type { Tools } from "./tools.ts";
import { Overtaken, Unsteady, retryUntilConsistent } from "./unsteady.ts";
import { REMOTE_METADATA_TOPIC } from "../../core/model/topic_name.ts";
import { isTiered } from "../../cluster/metadata/configs/tiered_topics.ts";
import type { Offset } from "../../core/model/offsets.ts";
import { readOwnerFile } from "../../cluster/tier/ownership/owner_file.ts";
import { StoredVerdicts } from "../../storage/directory/stored_verdicts.ts";
import { deletedSince, readFronts, withFront, withTieredFront } from "./log_fronts.ts";

export interface BackupOptions {
  /** Trust no earlier backup: read everything, and compare it with what is stored. */
  readonly isFull: boolean;
  /** The number of backups to retain. */
  readonly keep: number;
  /** `keep` also applies to backups that have data which the node lacks. */
  readonly takesOver?: boolean;
}

export interface TakenBackup {
  readonly id: number;
  readonly manifest: Manifest;
  readonly removed: readonly number[];
}

/** Timestamps have millisecond resolution, so the copy waits until the backup's millisecond has passed. */
const SETTLE_MS = 2;
/** Allows for replication lag and for clock skew between leader and follower. */
const MEMBER_SETTLE_MS = 1000;
const PASSES_MAX = 50;
/** Where every pass loses a race with a deletion, a backup that says what it lacks is better than none. */
const FRONT_PASSES_MAX = 10;
const COPIED_LAST: readonly string[] = [TRANSACTION_STATE_TOPIC.name, REMOTE_METADATA_TOPIC];
/** The node's identity and cluster membership. A restore regenerates the other top-level files. */
const NODE_FILES = [BOOTSTRAP_FILE, META_PROPERTIES_FILE, MEMBER_STATE_FILE];

/** Rejects with DataDirectoryError, DiskFault or UsageError, leaving earlier backups intact. */
export async function takeBackup(tools: Tools, node: LiveNode, options: BackupOptions): Promise<TakenBackup> {
  const { repository } = tools;
  const lock = await repository.lock();
  try {
    const copied = await new Backup(tools, node).copy(options.isFull);
    const lacks = options.takesOver === true ? [] : await notContinued(tools, copied);
    const manifest = { ...copied.manifest, ...(lacks.length > 0 && { lacks }) };
    const id = await repository.commit(manifest);
    const removed = await repository.keep(options.keep, lacks);
    await repository.sweep();
    return { id, manifest, removed };
  } catch (error) {
    // Sweep only if the disk is full. After other failures, the next run reuses the stored chunks.
    if (error instanceof DiskFault && ["ENOSPC", "EDQUOT"].includes(error.systemCode)) {
      await repository.sweep();
    }
    throw error;
  } finally {
    await lock.release();
  }
}

async function notContinued({ repository }: Tools, node: BackedUpNode): Promise<number[]> {
  const lacks: number[] = [];
  for (const id of await repository.ids()) {
    const earlier = await repository.soundManifest(id);
    if (earlier !== null && !continues(node, earlier)) lacks.push(id);
  }
  return lacks;
}

type Logs = ReadonlyMap<string, SavedLog>;

/**
 *   first pass: bulk copy | backup time | second pass: new appends | metadata
 *
 * Every log thus contains all records written by the backup time. A restore truncates unsafe later ones
 * (truncation_points.ts).
 */
class Backup {
  readonly #tools: Tools;
  readonly #node: LiveNode;
  readonly #copier: SegmentCopier;
  #bytesDone = 0;
  #bytesTotal = 0;

  constructor(tools: Tools, node: LiveNode) {
    this.#tools = tools;
    this.#node = node;
    this.#copier = new SegmentCopier(node.disk, tools.repository, (count) =>
      tools.onProgress("copying", (this.#bytesDone += count), this.#bytesTotal),
    );
  }

  async copy(isFull: boolean): Promise<BackedUpNode> {
    const { clusterId, nodeId } = this.#node;
    const newest = await this.#buildOnNewest(isFull);
    await retryUntilConsistent(() => this.#survey());
    const { image: firstImage, isMember, metadata: first } = await retryUntilConsistent(() => this.#copyMetadata());
    if (newest !== null) await this.#refuseStranger(first, newest);
    let [before, beforeImage] = [await this.#pass(new Map()), firstImage];
    for (let pass = 0; pass < PASSES_MAX; pass++) {
      const fronts = await readFronts(this.#node);
      const timeMs = this.#tools.clock.wallMs();
      await pause(isMember ? MEMBER_SETTLE_MS : SETTLE_MS);
      const copied = await (isMember ? this.#pass(before) : this.#passesUpTo(timeMs, before));
      const { image, metadata } = await retryUntilConsistent(() => this.#copyMetadata());
      refuseMergedFolders(this.#node, image, copied.values());
      const found = [...copied.values()]
        .filter((log) => isKnown(image, log))
        .map((log) => ({ ...log, topicId: image.topic(log.topic)!.id }))
        .map((log) => (isTiered(image, log.topic) ? log : { ...log, remote: undefined }));
      this.#refuseShort(image, found);
      const logs = await Array.fromAsync(found, (log) => {
        const withStart = isTiered(image, log.topic) ? withTieredFront : withFront;
        return withStart(this.#tools, log, fronts.get(nameOf(log)), before.get(nameOf(log)));
      });
      const earlier = beforeImage;
      const imagesBefore = async () => [earlier, await imageAt(this.#tools, metadata, timeMs)];
      const deletedTopics = await deletedSince(fronts, image, imagesBefore);
      const hasLost = deletedTopics.length > 0 || logs.some(({ lostFrom }) => lostFrom !== undefined);
      const isLossAvoidable = hasLost && pass < FRONT_PASSES_MAX;
      const isOvertaken = (log: SavedLog) => this.#isOvertaken(log, before.get(nameOf(log)), timeMs);
      if (!isLossAvoidable && !(await Array.fromAsync(found, isOvertaken)).includes(true)) {
        const directories = await Array.fromAsync(this.#node.directories, async (one) => ({
          ...one,
          files: await this.#copyFiles(one.path, NODE_FILES),
        }));
        const znodes = await retryUntilConsistent(() => this.#copyZnodes());
        const manifest = {
          timeMs,
          clusterId,
          nodeId,
          isMember,
          directories,
          metadata,
          logs,
          ...(deletedTopics.length > 0 && { deletedTopics }),
        };
        const store = readOwnerFile(this.#node.disk, directories[0]!.path)?.location;
        const restoredFrom = readRestoredFrom(this.#node.disk, directories[0]!.path);
        return { image, restoredFrom, manifest: { ...manifest, ...(znodes && { znodes }), ...(store && { store }) } };
      }
      [before, beforeImage] = [copied, image];
    }
    throw new UsageError("logs are compacted faster than they can be copied: raise min.compaction.lag.ms");
  }

  /**
   * An atomic write of an embedded database has its timestamp before it is in any file, so a pass may catch only some
   * of its parts. The next pass begins with the journal, which had all parts before the first one was written.
   */
  async #passesUpTo(timeMs: number, settled: Logs): Promise<Logs> {
    let before = settled;
    for (let pass = 0; pass < PASSES_MAX; pass++) {
      const copied = await this.#pass(settled);
      const isLate = (log: SavedLog) => hasCommitBy(this.#tools, log, before.get(nameOf(log)), timeMs);
      if (!(await Array.fromAsync(copied.values(), isLate)).includes(true)) return copied;
      before = copied;
    }
    throw new UsageError("the clock was set back during the backup: try again");
  }

  /** Resolves to the newest sound backup. */
  async #buildOnNewest(isFull: boolean): Promise<Manifest | null> {
    const { repository } = this.#tools;
    for (const id of (await repository.ids()).toReversed()) {
      const newest = await repository.soundManifest(id);
      if (newest === null) continue;
      if (newest.clusterId !== this.#node.clusterId || newest.nodeId !== this.#node.nodeId) {
        const whose = `node ${newest.nodeId} of cluster ${newest.clusterId}`;
        throw new UsageError(`${repository.name} has the backups of ${whose}: give each node its own folder`);
      }
      if (isFull) return newest;
      await this.#copier.remember(METADATA_LOG_DIRECTORY, newest.metadata.segments);
      await this.#copier.remember(ZNODE_LOG_DIRECTORY, newest.znodes?.segments ?? []);
      for (const log of newest.logs) {
        await this.#copier.remember(`${log.topicId} ${nameOf(log)}`, log.segments);
      }
      return newest;
    }
    return null;
  }

  /** A node that has lost its volume comes back under the same IDs if its image or chart fixes them. */
  async #refuseStranger(metadata: SavedMetadata, newest: Manifest): Promise<void> {
    const isEnsemble = this.#node.clusterId === ENSEMBLE_ID;
    const ours = isEnsemble ? await retryUntilConsistent(() => this.#copyZnodes()) : metadata;
    const theirs = isEnsemble ? newest.znodes : newest.metadata;
    if (ours?.history === undefined || theirs === undefined) return;
    if (!areStrangers(ours.history, await beginningOf(this.#tools, theirs))) return;
    throw new UsageError(
      `${this.#tools.repository.name} has the backups of another cluster with this node's IDs. If the node has lost ` +
        "its data, stop it and run `millrace restore` into a new directory. Otherwise give it its own folder",
    );
  }

  /** A backup without the lost records would look complete, and `--keep` would delete those that have them. */
  #refuseDamage(): void {
    const { directories, disk } = this.#node;
    const verdicts = directories.map(({ path }) => new StoredVerdicts(disk, path));
    for (const { partition, topic } of this.#node.places()) {
      for (const each of verdicts) {
        const damage = each.damageOf(topic, partition, "kill")?.onNode(directories.map(({ path }) => path));
        if (damage !== undefined)
          throw new DataDirectoryError("DAMAGED", `No backup was made: ${damage.message}`, damage);
      }
    }
  }

  /** A restored replica would take its first segment for the log's start, and pass that on to the others. */
  #refuseShort(image: MetadataImage, logs: readonly SavedLog[]): void {
    // After the copy, because a replica checkpoints its new start before retention deletes a segment.
    const checkpoints = this.#node.checkpoints();
    for (const log of logs) {
      const { directory, partition, startOffset, topic } = log;
      const start = checkpoints[directory]!.starts.get(topic, partition) ?? startOffset;
      const replicas = image.topic(topic)!.partitions[partition]?.replicas ?? [];
      if (start >= startOffset || replicas.length < 2 || isTiered(image, topic)) continue;
      const loss = `${nameOf(log)} lacks the segments with offsets ${start} to ${startOffset - 1}`;
      const remedy = "Start the broker if it is stopped, and wait until it has fetched them from another replica";
      throw new DataDirectoryError("DAMAGED", `No backup was made: ${loss}. ${remedy}`);
    }
  }

  #survey(): void {
    this.#refuseDamage();
    const { disk } = this.#node;
    this.#bytesTotal = this.#node
      .places()
      .flatMap((place) => this.#node.find(place) ?? [])
      .flatMap(({ path }) => listSegments(disk, path))
      .reduce((sum, { path }) => sum + disk.fileSize(path), 0);
  }

  /**
   * Copies the transaction state last, so that it covers every batch in the other logs. The remote segment metadata
   * also comes last, so that it lists every segment that those logs have deleted locally.
   */
  async #pass(before: Logs): Promise<Logs> {
    await retryUntilConsistent(() => this.#copier.readJournals(this.#node.directories.map(({ path }) => path)));
    const isState = ({ topic }: Place) => Number(COPIED_LAST.includes(topic));
    const places = this.#node.places().sort((one, other) => isState(one) - isState(other));
    const logs = new Map<string, SavedLog>();
    let checkpoints = this.#node.checkpoints();
    for (const place of places) {
      const log = await retryUntilConsistent((isRetry) => {
        if (isRetry) checkpoints = this.#node.checkpoints();
        return this.#copyLog(place, checkpoints, before.get(nameOf(place)));
      });
      if (log !== null) logs.set(nameOf(log), log);
    }
    const afterwards = this.#node.checkpoints();
    for (const [name, log] of logs) {
      const cleaned = afterwards[log.directory]!.cleaned.get(log.topic, log.partition) ?? -1;
      if (cleaned > (log.cleanedOffset ?? -1)) logs.set(name, { ...log, cleanedOffset: cleaned });
    }
    return logs;
  }

  async #copyLog(
    place: Place,
    checkpoints: readonly Checkpoints[],
    before: SavedLog | undefined,
  ): Promise<SavedLog | null> {
    const found = this.#node.find(place);
    if (found === null) return null;
    const { partition, topic } = place;
    const { directory, path } = found;
    const topicId = this.#node.topicIdIn(path);
    const segments = await this.#copier.copy(`${topicId} ${nameOf(place)}`, path);
    if (topicId !== this.#node.topicIdIn(path)) throw new Overtaken(`${path} keeps being recreated`);
    if (segments.length === 0) return null;
    const { cleaned, starts, synced } = checkpoints[directory]!;
    // The cleaner updates its checkpoint only after a compaction finishes.
    const isBeingCleaned = this.#node.disk
      .list(path)
      .some((name) => name.endsWith(CLEANED_SUFFIX) || name.endsWith(SWAP_SUFFIX));
    const [start, { baseOffset }] = [starts.get(topic, partition) ?? 0, segments[0]!];
    const log = {
      topic,
      partition,
      topicId,
      directory,
      segments,
      startOffset: Math.max(start, baseOffset),
      remote: start < baseOffset ? this.#remoteFront(path, start, baseOffset) : undefined,
      settledOffset: before?.topicId === topicId ? endOfLog(before) : 0,
      cleanedOffset: isBeingCleaned ? segments.at(-1)!.baseOffset : (cleaned.get(topic, partition) ?? null),
    };
    const lost = firstLostOffset(log, synced.get(topic, partition) ?? 0);
    if (lost !== null) throw new Unsteady(`${path} lacks records from offset ${lost} on`);
    return log;
  }

  #remoteFront(dir: string, logStartOffset: number, localStartOffset: number): RemoteFront {
    const path = segmentPath(dir, localStartOffset as Offset, SNAPSHOT_SUFFIX);
    // Retention may have deleted the segment during the copy.
    const bytes = this.#node.disk.readAll(path) ?? this.#node.disk.readAll(path + DELETED_SUFFIX);
    return { logStartOffset, localStartOffset, producers: bytes && Buffer.from(bytes).toString("base64") };
  }

  /** Whether compaction may have removed records that are superseded by ones that a restore truncates. */
  async #isOvertaken(log: SavedLog, before: SavedLog | undefined, timeMs: number): Promise<boolean> {
    if (log.cleanedOffset === null) return false;
    const identities = new Set(log.segments.map(({ identity }) => identity));
    if (before?.segments.every(({ identity }) => identities.has(identity)) === true) return false;
    return (await endAtBackup(this.#tools, log, timeMs)) < log.segments.at(-1)!.baseOffset;
  }

  async #copyMetadata(): Promise<{ metadata: SavedMetadata; image: MetadataImage; isMember: boolean }> {
    const { directories, disk, nodeId } = this.#node;
    const dir = `${directories[0]!.path}/${METADATA_LOG_DIRECTORY}`;
    if (this.#node.clusterId === ENSEMBLE_ID) {
      const folder = `${directories[0]!.path}/${ZNODE_LOG_DIRECTORY}`;
      const isMember = (readBallotFile(disk, folder)?.currentVoters ?? []).length > 1;
      return { metadata: { files: [], segments: [] }, image: EMPTY_IMAGE, isMember };
    }
    const log = await this.#copyRaftLog(METADATA_LOG_DIRECTORY);
    const metadata = { ...log, files: [...log.files, ...(await this.#copyFiles(dir, [QUORUM_STATE_FILE]))] };
    try {
      const image = await imageAt(this.#tools, metadata, Infinity);
      this.#node.requireAll(image);
      const nodes = [...image.brokers.keys(), ...image.controllers.keys()];
      return { metadata, image, isMember: !image.brokers.has(nodeId) || nodes.some((id) => id !== nodeId) };
    } catch (error) {
      if (!(error instanceof DataDirectoryError) || error.code !== "DAMAGED") throw error;
      throw new Unsteady(`${dir}: ${error.message}`, { cause: error });
    }
  }

  async #copyZnodes(): Promise<SavedZnodes | null> {
    const { directories, disk } = this.#node;
    const dir = `${directories[0]!.path}/${ZNODE_LOG_DIRECTORY}`;
    if (!hasMetadataFiles(disk, dir)) return null;
    const saved = { ...(await this.#copyRaftLog(ZNODE_LOG_DIRECTORY)), treeId: readReplica(disk, dir)?.treeId ?? null };
    try {
      await znodesAt(this.#tools, saved, Infinity); // a new snapshot may have replaced the log's front
      return saved;
    } catch (error) {
      if (!(error instanceof DataDirectoryError) || error.code !== "DAMAGED") throw error;
      throw new Unsteady(`${dir}: ${error.message}`, { cause: error });
    }
  }

  #copyRaftLog(name: string): Promise<SavedMetadata> {
    const { directories, disk } = this.#node;
    const folder = `${directories[0]!.path}/${name}`;
    return withHistory(this.#tools, { disk, folder }, async () => ({
      files: await this.#copyFiles(folder, disk.list(folder).filter(isSnapshot)),
      segments: await this.#copier.copy(name, folder),
    }));
  }

  async #copyFiles(dir: string, names: readonly string[]): Promise<SavedFile[]> {
    const files: SavedFile[] = [];
    for (const name of names) {
      const bytes = this.#node.disk.readAll(`${dir}/${name}`);
      if (bytes !== null) files.push({ name, ...(await this.#tools.repository.put(bytes)) });
    }
    return files;
  }
}

function isSnapshot(name: string): boolean {
  return parseSnapshotName(name)?.isRest === false;
}

/** Returns null if the log reaches its recovery point and has no gap that compaction cannot explain. */
function firstLostOffset(log: SavedLog, recoveryPoint: number): number | null {
  if (endOfLog(log) < recoveryPoint) return endOfLog(log);
  if (log.cleanedOffset !== null) return null;
  const { segments } = log;
  const short = segments.find((segment, at) => endOfSegment(segment) < (segments[at + 1]?.baseOffset ?? 0));
  return short === undefined ? null : endOfSegment(short);
}
