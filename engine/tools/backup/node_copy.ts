import { readBallotFile } from "../../cluster/raft/election/ballot_box.ts";
import { parseSnapshotName } from "../../cluster/raft/snapshots/snapshot_file.ts";
import { TRANSACTION_STATE_TOPIC } from "../../server/coordinators/runtime/internal_topic.ts";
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
import { DataDirectoryError, UsageError } from "../../core/model/errors.ts";
import { hasMetadataFiles } from "../../cluster/store/lost_metadata.ts";
import { readReplica } from "../../zookeeper/quorum/replica_file.ts";
import { ENSEMBLE_ID } from "../../zookeeper/stored_znodes.ts";
import { endAtBackup } from "./truncation_points.ts";
import { refuseMergedFolders } from "./letter_case.ts";
import type { Checkpoints, LiveNode, Place } from "./live_node.ts";
import { endOfLog, endOfSegment, nameOf } from "./manifest.ts";
import type { Manifest, RemoteFront, SavedFile, SavedLog, SavedMetadata, SavedZnodes } from "./manifest.ts";
import { areUnrelated } from "./lineage.ts";
import type { BackedUpNode } from "./lineage.ts";
import { readRestoredFrom } from "./restored_from.ts";
import { beginningOf, withHistory } from "./saved_history.ts";
import { imageAt, isKnown } from "./saved_metadata.ts";
import { znodesAt } from "./saved_znodes.ts";
import { BackupPace } from "./backup_pace.ts";
import { SegmentCopier, listSegments } from "./segment_copier.ts";
import type { Tools } from "./tools.ts";
import { Overtaken, Unsteady, retryUntilConsistent } from "./unsteady.ts";
import { REMOTE_METADATA_TOPIC } from "../../core/model/topic_name.ts";
import { isTiered } from "../../cluster/metadata/configs/tiered_topics.ts";
import type { Offset } from "../../core/model/offsets.ts";
import { readOwnerFile } from "../../cluster/tier/ownership/owner_file.ts";
import { StoredVerdicts } from "../../storage/directory/stored_verdicts.ts";
import { deletedSince, readFronts, withFront, withTieredFront } from "./log_fronts.ts";
import type { LogFront } from "./log_fronts.ts";
import { readSalvageNote } from "../../storage/log/salvage_note.ts";
import { readSkippedNote } from "../../storage/log/skipped_note.ts";
import { removedPartitions } from "../salvage/removed_partitions.ts";
import { CLEAN_SHUTDOWN_FILE } from "../../storage/directory/clean_shutdown.ts";

const COPIED_LAST: readonly string[] = [TRANSACTION_STATE_TOPIC.name, REMOTE_METADATA_TOPIC];
/** The node's identity and cluster membership. A restore regenerates the other top-level files. */
const NODE_FILES = [BOOTSTRAP_FILE, META_PROPERTIES_FILE, MEMBER_STATE_FILE];

export type Logs = ReadonlyMap<string, SavedLog>;

export interface CopiedMetadata {
  readonly metadata: SavedMetadata;
  readonly image: MetadataImage;
  readonly isMember: boolean;
}

/** NodeCopy: the steps that copy one node's files. take_backup.ts puts those of a machine's brokers in order. */
export class NodeCopy {
  readonly node: LiveNode;
  readonly #tools: Tools;
  readonly #copier: SegmentCopier;
  /** The result of the last pass before the backup time, and metadata that is no newer. */
  #settled: Logs = new Map();
  #settledImage: MetadataImage = EMPTY_IMAGE;
  #fronts: ReadonlyMap<string, LogFront> = new Map();
  #copied: Logs = new Map();

  constructor(tools: Tools, node: LiveNode, onCopied: (byteCount: number) => void) {
    this.node = node;
    this.#tools = tools;
    const paced = node.directories.map(({ path }) => new BackupPace(node.disk, path, tools.clock));
    this.#copier = new SegmentCopier(node.disk, tools.repository, onCopied, paced);
  }

  /** The result of the last pass. */
  get copied(): Logs {
    return this.#copied;
  }

  /** Lets the passes skip what this earlier backup of the node has. */
  async buildOn({ logs, metadata, znodes }: Manifest): Promise<void> {
    await this.#copier.remember(METADATA_LOG_DIRECTORY, metadata.segments);
    await this.#copier.remember(ZNODE_LOG_DIRECTORY, znodes?.segments ?? []);
    for (const log of logs) await this.#copier.remember(`${log.topicId} ${nameOf(log)}`, log.segments);
  }

  /** Resolves to the bytes to copy. */
  survey(): Promise<number> {
    return retryUntilConsistent(() => this.#survey());
  }

  copyMetadata(): Promise<CopiedMetadata> {
    return retryUntilConsistent(() => this.#copyMetadata());
  }

  /** Runs just before a backup time is taken. */
  async settle(image: MetadataImage): Promise<void> {
    [this.#settled, this.#settledImage] = [this.#copied, image];
    this.#fronts = await readFronts(this.node);
  }

  /** Resolves to null if a later backup time would give a better backup. */
  async conclude(timeMs: number, last: CopiedMetadata, acceptsLoss: boolean): Promise<BackedUpNode | null> {
    const { image, isMember, metadata } = last;
    const before = this.#settled;
    const fronts = this.#fronts;
    const { clusterId, disk, nodeId } = this.node;
    refuseMergedFolders(this.node, image, this.#copied.values());
    const found = [...this.#copied.values()]
      .filter((log) => isKnown(image, log))
      .map((log) => ({ ...log, topicId: image.topic(log.topic)!.id }))
      .map((log) => (isTiered(image, log.topic) ? log : { ...log, remote: undefined }));
    this.#refuseShort(image, found);
    this.#refuseRemovedReplica(image);
    const logs = await Array.fromAsync(found, (log) => {
      const withStart = isTiered(image, log.topic) ? withTieredFront : withFront;
      return withStart(this.#tools, log, fronts.get(nameOf(log)), before.get(nameOf(log)));
    });
    const imagesBefore = async () => [this.#settledImage, await imageAt(this.#tools, metadata, timeMs)];
    const deletedTopics = await deletedSince(fronts, image, imagesBefore);
    const hasLost = deletedTopics.length > 0 || logs.some(({ lostFrom }) => lostFrom !== undefined);
    const isOvertaken = (log: SavedLog) => this.#isOvertaken(log, before.get(nameOf(log)), timeMs);
    if ((hasLost && !acceptsLoss) || (await Array.fromAsync(found, isOvertaken)).includes(true)) return null;
    const directories = await Array.fromAsync(this.node.directories, async (one) => ({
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
    const store = readOwnerFile(disk, directories[0]!.path)?.location;
    const restoredFrom = readRestoredFrom(disk, directories[0]!.path);
    return { image, restoredFrom, manifest: { ...manifest, ...(znodes && { znodes }), ...(store && { store }) } };
  }

  /** A node that has lost its volume comes back under the same IDs if its image or chart fixes them. */
  async refuseUnrelated(metadata: SavedMetadata, newest: Manifest): Promise<void> {
    const isEnsemble = this.node.clusterId === ENSEMBLE_ID;
    const ours = isEnsemble ? await retryUntilConsistent(() => this.#copyZnodes()) : metadata;
    const theirs = isEnsemble ? newest.znodes : newest.metadata;
    if (ours?.history === undefined || theirs === undefined) return;
    if (!areUnrelated(ours.history, await beginningOf(this.#tools, theirs))) return;
    throw new UsageError(
      `${this.#tools.repository.name} has the backups of another cluster with this node's IDs. If the node has lost ` +
        "its data, stop it and run `millrace restore` into a new directory. Otherwise give it its own folder",
    );
  }

  /** A backup without the lost records would look complete, and `--keep` would delete those that have them. */
  #refuseDamage(): void {
    const { directories, disk } = this.node;
    const dirs = directories.map(({ path }) => path);
    const removed = () => dirs.flatMap((dir) => removedPartitions(disk, dir, dirs))[0]?.found;
    // The first look may overlap a move, or a topic's deletion and creation.
    const found = removed() && removed();
    if (found !== undefined) throw new DataDirectoryError("DAMAGED", `No backup was made: ${found.message}`, found);
    const verdicts = dirs.map((dir) => new StoredVerdicts(disk, dir));
    for (const { partition, topic } of this.node.places()) {
      for (const each of verdicts) {
        const damage = each.damageOf(topic, partition, "kill")?.onNode(dirs);
        if (damage !== undefined)
          throw new DataDirectoryError("DAMAGED", `No backup was made: ${damage.message}`, damage);
      }
    }
  }

  /** A restored replica would take its first segment for the log's start, and pass that on to the others. */
  #refuseShort(image: MetadataImage, logs: readonly SavedLog[]): void {
    // After the copy, because a replica checkpoints its new start before retention deletes a segment.
    const checkpoints = this.node.checkpoints();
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

  /** A member that runs has forgotten such a replica, and after a crash its checkpoints may name a deleted topic. */
  #refuseRemovedReplica(image: MetadataImage): void {
    const { directories, disk, nodeId } = this.node;
    if (!directories.some(({ path }) => disk.exists(`${path}/${CLEAN_SHUTDOWN_FILE}`))) return;
    for (const { offset, partition, topic } of this.node.checkpoints().flatMap(({ synced }) => [...synced])) {
      const name = nameOf({ topic, partition });
      const isAssigned = image.topic(topic)?.partitions[partition]?.replicas.includes(nodeId) === true;
      if (offset === 0 || !isAssigned || this.#copied.has(name) || this.node.find({ topic, partition }) !== null)
        continue;
      const remedy = "Put it back, or start the broker and wait until it has fetched the records";
      const loss = `${name} had records, but its directory was removed`;
      throw new DataDirectoryError("DAMAGED", `No backup was made: ${loss}. ${remedy}`);
    }
  }

  #survey(): number {
    this.#refuseDamage();
    const { disk } = this.node;
    return this.node
      .places()
      .flatMap((place) => this.node.find(place) ?? [])
      .flatMap(({ path }) => listSegments(disk, path))
      .reduce((sum, { path }) => sum + disk.fileSize(path), 0);
  }

  /**
   * Copies the logs other than COPIED_LAST, and resolves to the step that copies those. The transaction state comes
   * last, so that it covers every batch in the other logs, and the remote segment metadata, so that it lists every
   * segment that those logs have deleted locally.
   */
  async beginPass(): Promise<() => Promise<void>> {
    await retryUntilConsistent(() => this.#copier.readJournals(this.node.directories.map(({ path }) => path)));
    const places = this.node.places();
    const logs = new Map<string, SavedLog>();
    let checkpoints = this.node.checkpoints();
    const copyAll = async (isLast: boolean): Promise<void> => {
      for (const place of places.filter(({ topic }) => COPIED_LAST.includes(topic) === isLast)) {
        const log = await retryUntilConsistent((isRetry) => {
          if (isRetry) checkpoints = this.node.checkpoints();
          return this.#copyLog(place, checkpoints, this.#settled.get(nameOf(place)));
        });
        if (log !== null) logs.set(nameOf(log), log);
      }
    };
    await copyAll(false);
    return async () => {
      await copyAll(true);
      this.#copied = this.#withCleanedOffsets(logs);
    };
  }

  #withCleanedOffsets(logs: Map<string, SavedLog>): Logs {
    const afterwards = this.node.checkpoints();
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
    const found = this.node.find(place);
    if (found === null) return null;
    const { partition, topic } = place;
    const { directory, path } = found;
    const topicId = this.node.topicIdIn(path);
    const segments = await this.#copier.copy(`${topicId} ${nameOf(place)}`, path);
    if (topicId !== this.node.topicIdIn(path)) throw new Overtaken(`${path} keeps being recreated`);
    if (segments.length === 0) return null;
    const { cleaned, starts, synced } = checkpoints[directory]!;
    // The cleaner updates its checkpoint only after a compaction finishes.
    const isBeingCleaned = this.node.disk
      .list(path)
      .some((name) => name.endsWith(CLEANED_SUFFIX) || name.endsWith(SWAP_SUFFIX));
    const start = starts.get(topic, partition) ?? 0;
    const { baseOffset } = segments[0]!;
    const givenUp = readSalvageNote(this.node.disk, path);
    const log = {
      topic,
      partition,
      topicId,
      directory,
      segments,
      startOffset: Math.max(start, baseOffset),
      remote: start < baseOffset ? this.#remoteFront(path, start, baseOffset) : undefined,
      ...(givenUp.length > 0 && { givenUp }),
      skipped: readSkippedNote(this.node.disk, path) ?? undefined,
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
    const bytes = this.node.disk.readAll(path) ?? this.node.disk.readAll(path + DELETED_SUFFIX);
    return { logStartOffset, localStartOffset, producers: bytes && Buffer.from(bytes).toString("base64") };
  }

  /** Whether compaction may have removed records that are superseded by ones that a restore truncates. */
  async #isOvertaken(log: SavedLog, before: SavedLog | undefined, timeMs: number): Promise<boolean> {
    if (log.cleanedOffset === null) return false;
    const identities = new Set(log.segments.map(({ identity }) => identity));
    if (before?.segments.every(({ identity }) => identities.has(identity)) === true) return false;
    return (await endAtBackup(this.#tools, log, timeMs)) < log.segments.at(-1)!.baseOffset;
  }

  async #copyMetadata(): Promise<CopiedMetadata> {
    const { directories, disk, nodeId } = this.node;
    const dir = `${directories[0]!.path}/${METADATA_LOG_DIRECTORY}`;
    if (this.node.clusterId === ENSEMBLE_ID) {
      const folder = `${directories[0]!.path}/${ZNODE_LOG_DIRECTORY}`;
      const isMember = (readBallotFile(disk, folder)?.currentVoters ?? []).length > 1;
      return { metadata: { files: [], segments: [] }, image: EMPTY_IMAGE, isMember };
    }
    const log = await this.#copyRaftLog(METADATA_LOG_DIRECTORY);
    const metadata = { ...log, files: [...log.files, ...(await this.#copyFiles(dir, [QUORUM_STATE_FILE]))] };
    try {
      const image = await imageAt(this.#tools, metadata, Infinity);
      this.node.requireAll(image);
      const nodes = [...image.brokers.keys(), ...image.controllers.keys()];
      return { metadata, image, isMember: !image.brokers.has(nodeId) || nodes.some((id) => id !== nodeId) };
    } catch (error) {
      if (!(error instanceof DataDirectoryError) || error.code !== "DAMAGED") throw error;
      throw new Unsteady(`${dir}: ${error.message}`, { cause: error });
    }
  }

  async #copyZnodes(): Promise<SavedZnodes | null> {
    const { directories, disk } = this.node;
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
    const { directories, disk } = this.node;
    const folder = `${directories[0]!.path}/${name}`;
    return withHistory(this.#tools, { disk, folder }, async () => ({
      files: await this.#copyFiles(folder, disk.list(folder).filter(isSnapshot)),
      segments: await this.#copier.copy(name, folder),
    }));
  }

  async #copyFiles(dir: string, names: readonly string[]): Promise<SavedFile[]> {
    const files: SavedFile[] = [];
    for (const name of names) {
      const bytes = this.node.disk.readAll(`${dir}/${name}`);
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
