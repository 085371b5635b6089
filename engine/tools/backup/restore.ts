import { NEW_REPLICA, formatHistoryFile, historyPath } from "../../cluster/raft/history/history_file.ts";
import { snapshotFileName } from "../../cluster/raft/snapshots/snapshot_file.ts";
import { METADATA_TOPIC_ID, ZERO_UUID } from "../../core/base/uuid.ts";
import { recordRuns } from "../../server/coordinators/runtime/state_batch.ts";
import type { AppendResult } from "../../storage/log/append_result.ts";
import { SKIPPED_NOTE_FILE, formatSkippedNote } from "../../storage/log/skipped_note.ts";
import { Log } from "../../storage/log/log.ts";
import { policyOfTopic } from "../../storage/log/log_policy.ts";
import { META_PROPERTIES_FILE, formatMetaProperties } from "../../storage/directory/meta_properties.ts";
import { PARTITION_METADATA_FILE, formatPartitionMetadata } from "../../storage/log/partition_metadata.ts";
import { LOG_SUFFIX, SNAPSHOT_SUFFIX, segmentPath } from "../../storage/segment/segment_names.ts";
import { SHARED_SYNC_MIN } from "../../storage/segment/syncer.ts";
import { BOOTSTRAP_FILE, newDirectoryId } from "../../cluster/metadata/log/format.ts";
import { QUORUM_STATE_FILE, formatQuorumState } from "../../cluster/raft/election/quorum_state.ts";
import { encodeSnapshot } from "../../cluster/metadata/log/snapshot.ts";
import { DataDirectoryError, KafkaError, UsageError } from "../../core/model/errors.ts";
import { LOG_CONFIG_DEFAULTS } from "../../core/config/log_config.ts";
import { NO_OFFSET } from "../../core/model/offsets.ts";
import type { Offset, TimestampMs } from "../../core/model/offsets.ts";
import { plainBatch } from "../../core/model/records.ts";
import { METADATA_TOPIC_NAME, REMOTE_METADATA_TOPIC, isInternalTopic } from "../../core/model/topic_name.ts";
import type { DirectoryPlace } from "../../cluster/store/several_directories.ts";
import { ZNODE_LOG_DIRECTORY } from "../../storage/log/directory_names.ts";
import { writeReplica } from "../../zookeeper/quorum/replica_file.ts";
import { ZNODE_PARTITION } from "../../zookeeper/quorum/znode_state.ts";
import { ENSEMBLE_ID, writeFreshStart } from "../../zookeeper/stored_znodes.ts";
import { Destination, requireVacant } from "./destination.ts";
import { planBrokers } from "./machine_restore.ts";
import type { PlannedBroker } from "./machine_restore.ts";
import type { Clock } from "../../io/clock.ts";
import { refuseSharedFolders } from "./letter_case.ts";
import { batchChunksOf, bytesOf, endOfLog, nameOf } from "./manifest.ts";
import type { SavedFile, SavedMetadata, SavedSegment, SavedZnodes } from "./manifest.ts";
import { writeFile } from "./folder_place.ts";
import type { PlannedLog, RestorePlan } from "./restore_plan.ts";
import { restoredFromLine } from "./restored_from.ts";
import { restoredEpoch, restoredRecords } from "./restored_metadata.ts";
import { batchesOfChunk, boundsOfChunks, requireRisingOffsets, truncateBatch } from "./saved_batches.ts";
import type { OffsetBounds } from "./saved_batches.ts";
import { repairsOf } from "./state_repairs.ts";
import type { Tools } from "./tools.ts";
import { RESTORED_OWNER, writeOwnerFile } from "../../cluster/tier/ownership/owner_file.ts";
import { topicsWithCopies } from "../../cluster/metadata/configs/tiered_topics.ts";
import { RewoundMark } from "../../cluster/metadata/rewound.ts";
import { CLOCK_NOTE_FILE, formatClockNote } from "../../storage/directory/clock_note.ts";
import { SALVAGE_NOTE_FILE, formatSalvageNote } from "../../storage/log/salvage_note.ts";

/** Throws UsageError unless the plan can be carried out in these directories. */
export function requirePlaces(plan: RestorePlan, places: readonly DirectoryPlace[]): void {
  places.forEach(requireVacant);
  const paths = plan.manifest.directories.map(({ path }) => path);
  if (places.length === paths.length || (places.length === 1 && !plan.keepsMetadata)) return;
  throw new UsageError(`backup ${plan.id} is of ${paths.join(", ")}: name one directory for each`);
}

/** Resolves once everything is fsynced. Rejects with DiskFault, DataDirectoryError, UsageError. */
export async function restore(given: Tools, plan: RestorePlan, places: readonly DirectoryPlace[]) {
  requirePlaces(plan, places);
  const brokers = planBrokers(plan, places);
  const tools = brokers.length === 1 ? given : { ...given, clock: stoppedAt(given.clock, given.clock.wallMs()) };
  const opened: Destination[] = [];
  const open = (place: DirectoryPlace): Destination => opened[opened.push(new Destination(tools, place)) - 1]!;
  try {
    // The first broker's directories are marked first and finished last, so the machine cannot start in between.
    const all = brokers.map((broker) => ({ ...broker, destinations: broker.places.map(open) }));
    for (const broker of all) refuseSharedFolders(broker.plan.logs, broker.destinations);
    const shared = sharedBy(tools, plan, brokers);
    for (const broker of all) await new Restore(tools, broker.plan, broker.destinations, shared).run();
  } catch (error) {
    for (const destination of opened) destination.abandon();
    throw error;
  }
  for (const destination of opened.toReversed()) destination.finish();
}

/** What the restores of a machine's brokers have in common. */
interface Shared {
  /** By partition name. Null: a single node, whose logs tell as they are written. */
  readonly ends: ReadonlyMap<string, number> | null;
  readonly onWritten: (byteCount: number) => void;
}

function sharedBy({ onProgress }: Tools, { logs }: RestorePlan, brokers: readonly PlannedBroker[]): Shared {
  const total = bytesOf(brokers.flatMap(({ plan }) => plan.logs).flatMap(batchChunksOf));
  let done = 0;
  return {
    ends: brokers.length === 1 ? null : new Map(logs.map((log) => [nameOf(log), log.endOffset])),
    onWritten: (count) => onProgress("restoring", (done += count), total),
  };
}

/** Stops the wall clock, so that the replicas of a partition get the same markers and repairs, byte for byte. */
function stoppedAt(clock: Clock, timeMs: TimestampMs): Clock {
  return {
    wallMs: () => timeMs,
    monotonicMs: () => clock.monotonicMs(),
    after: (delayMs, action) => clock.after(delayMs, action),
    every: (periodMs, action) => clock.every(periodMs, action),
    atEndOfTick: (action) => clock.atEndOfTick(action),
  };
}

/** If true, the restored node uses the tiered store read-only, because the original node may still use it. */
export function hasTieredTopics({ image, logs }: RestorePlan): boolean {
  return topicsWithCopies(image).length > 0 || logs.some(({ topic }) => topic === REMOTE_METADATA_TOPIC);
}

/** State collected while writing a log's segments. */
interface Written {
  endOffset: number;
  /** The timestamp of each producer's last marker. */
  readonly markerTimes: Map<number, number>;
}

class Restore {
  readonly #tools: Tools;
  readonly #plan: RestorePlan;
  readonly #destinations: readonly Destination[];
  readonly #ends = new Map<string, number>();
  /** These logs are closed together so that they share fsyncs. */
  readonly #open: Log[] = [];
  readonly #appends: Promise<void>[] = [];
  readonly #shared: Shared;

  constructor(tools: Tools, plan: RestorePlan, destinations: readonly Destination[], shared: Shared) {
    this.#tools = tools;
    this.#plan = plan;
    this.#destinations = destinations;
    this.#shared = shared;
  }

  async run(): Promise<void> {
    const { keepsMetadata, logs, manifest } = this.#plan;
    // Internal topics come last, because their repairs need the end offsets of the other logs.
    const rank = ({ topic }: PlannedLog) => Number(isInternalTopic(topic));
    try {
      for (const log of logs.toSorted((one, other) => rank(one) - rank(other))) {
        await this.#restoreLog(log);
        if (this.#open.length === SHARED_SYNC_MIN) await this.#closeLogs();
      }
      if (!keepsMetadata) await this.#writeMetadata();
      else if (manifest.clusterId !== ENSEMBLE_ID) await this.#copyRaftLog(0, manifest.metadata);
      if (manifest.znodes !== undefined) await this.#restoreZnodes(manifest.znodes);
      for (const [at, destination] of this.#destinations.entries()) {
        const { files } = manifest.directories[at]!;
        const kept = files.filter(({ name }) => keepsMetadata || name === BOOTSTRAP_FILE);
        await this.#writeFiles(destination, destination.dir, kept);
        destination.writeCheckpoints();
      }
      const [{ dir, disk }] = this.#destinations;
      // Retention continues from the restore point, and not from today.
      const time = { believedMs: Math.min(this.#plan.timeMs, manifest.timeMs), gapMs: 0, untilMs: 0 };
      disk.replaceFile(`${dir}/${CLOCK_NOTE_FILE}`, formatClockNote(time));
      if (hasTieredTopics(this.#plan)) await writeOwnerFile(disk, dir, RESTORED_OWNER);
      await this.#closeLogs();
    } finally {
      for (const log of this.#open) log.discard();
    }
  }

  async #closeLogs(): Promise<void> {
    const closing = this.#open.splice(0).map((log) => log.close());
    await Promise.allSettled(closing);
    await Promise.all([...closing, ...this.#appends.splice(0)]);
  }

  async #restoreLog(planned: PlannedLog): Promise<void> {
    const { cleanedOffset, partition, topic } = planned;
    const destination = this.#destinations[planned.directory] ?? this.#destinations[0]!;
    const { log, written } = await this.#writeLog(destination, planned);
    this.#ends.set(nameOf(planned), written.endOffset);
    if (this.#plan.transactions !== null) await this.#repair(log, planned, written);
    destination.ends.set(topic, partition, log.logEndOffset);
    if (log.logStartOffset > 0) destination.starts.set(topic, partition, log.logStartOffset);
    const [first] = log.sealedSegments;
    if (first !== undefined && planned.remote === undefined) destination.fronts.set(topic, partition, first.baseOffset);
    // The entry makes offset gaps legal. It marks the whole log dirty, as it may have been copied mid-compaction.
    if (cleanedOffset !== null) destination.cleaned.set(topic, partition, log.logStartOffset);
  }

  /** Writes and opens the log. Recovery validates every batch on disk and rebuilds indexes, epochs and producers. */
  async #writeLog({ dir: root, disk, environment }: Destination, planned: PlannedLog) {
    const dir = `${root}/${nameOf(planned)}`;
    const topicId = planned.topicId!;
    const written: Written = { endOffset: 0, markerTimes: new Map() };
    disk.makeDirectory(dir);
    await writeFile(disk, `${dir}/${PARTITION_METADATA_FILE}`, [formatPartitionMetadata({ topicId })]);
    const bounds = boundsOfChunks(planned);
    for (const segment of planned.segments.filter(({ baseOffset }) => baseOffset <= planned.endOffset)) {
      const path = segmentPath(dir, segment.baseOffset as Offset, LOG_SUFFIX);
      await writeFile(disk, path, this.#piecesOf(segment, bounds, planned.endOffset, written));
      disk.setModifiedMs(path, segment.modifiedMs); // retention uses the mtime if records have no timestamp
    }
    const { remote, skipped } = planned;
    // The offsets after the restore point are assigned again.
    if (skipped !== undefined && skipped.to <= planned.endOffset) {
      await writeFile(disk, `${dir}/${SKIPPED_NOTE_FILE}`, [formatSkippedNote(skipped)]);
    }
    const givenUp = planned.givenUp?.filter(({ from }) => from < planned.endOffset) ?? [];
    if (givenUp.length > 0) await writeFile(disk, `${dir}/${SALVAGE_NOTE_FILE}`, [formatSalvageNote(givenUp)]);
    if (remote?.producers != null) {
      const path = segmentPath(dir, remote.localStartOffset as Offset, SNAPSHOT_SUFFIX);
      await writeFile(disk, path, [Buffer.from(remote.producers, "base64")]);
    }
    const log = Log.open({
      environment,
      dir,
      topicId,
      topic: planned.topic,
      partition: planned.partition,
      policy: policyOfTopic(planned.topic),
      config: { ...LOG_CONFIG_DEFAULTS, remoteStorageEnable: remote !== undefined },
      runEnd: "unknown",
      recoveryPoint: 0 as Offset,
      logStartOffset: Math.min(remote?.logStartOffset ?? planned.startOffset, written.endOffset) as Offset,
      wasCompacted: planned.cleanedOffset !== null,
    });
    this.#open.push(log);
    if (log.logEndOffset === written.endOffset) return { log, written };
    throw new DataDirectoryError("DAMAGED", `${dir} ends at ${log.logEndOffset}, not ${written.endOffset}`);
  }

  async *#piecesOf(
    segment: SavedSegment,
    bounds: ReadonlyMap<string, OffsetBounds>,
    endOffset: number,
    written: Written,
  ): AsyncGenerator<Uint8Array> {
    written.endOffset = segment.baseOffset;
    let index = 0;
    for await (const bytes of this.#tools.repository.readEach(segment.chunks)) {
      requireRisingOffsets(bytes, bounds.get(segment.chunks[index++]!.hash)!);
      for (const batch of batchesOfChunk(bytes)) {
        if (batch.endOffset > endOffset) {
          const rest = truncateBatch(this.#tools, batch, endOffset);
          if (rest.length > 0) written.endOffset = endOffset;
          yield* [bytes.subarray(0, batch.start), rest];
          return;
        }
        written.endOffset = batch.endOffset;
        if (batch.kind === "marker") written.markerTimes.set(batch.producerId, batch.timeMs);
      }
      yield bytes;
      this.#shared.onWritten(bytes.length);
    }
  }

  /** Ends every open transaction, and rewinds coordinator state to match the restored logs. */
  async #repair(log: Log, planned: PlannedLog, { markerTimes }: Written): Promise<void> {
    const tools = this.#tools;
    const plan = this.#plan;
    const epoch = restoredEpoch(plan, log.topicId, log.partition);
    const committing: number[] = [];
    for (const producer of log.producers.activeProducers()) {
      if (producer.currentTxnStartOffset === NO_OFFSET) continue;
      const { producerId } = producer;
      const lastMarkerMs = markerTimes.get(producerId) ?? -1;
      const committed = plan.transactions!.isCommitted(planned, producerId, lastMarkerMs);
      if (committed) committing.push(producerId);
      const coordinatorEpoch = Math.max(producer.coordinatorEpoch, 0);
      const end = { ...producer, coordinatorEpoch, committed, transactionVersion: 0 };
      this.#note(log.appender.appendMarker(end, epoch));
    }
    const ends = this.#shared.ends ?? this.#ends;
    const endOf = (topic: string, partition: number) => ends.get(nameOf({ topic, partition })) ?? 0;
    for (const run of recordRuns(await repairsOf({ tools, plan, endOf }, planned, committing))) {
      const batch = plainBatch(run, tools.clock.wallMs(), tools.crc32c);
      this.#note(log.appender.appendAsLeader([batch], epoch, "coordinator"));
    }
  }

  #note(result: AppendResult): void {
    if (!result.ok) throw new KafkaError(result.errorCode, result.message);
    result.settled.catch(() => {}); // #closeLogs reports the error
    this.#appends.push(result.settled);
  }

  /** The node may have acknowledged more after the backup, so it catches up before it votes. */
  async #copyRaftLog(partition: number, { files, segments }: SavedMetadata): Promise<void> {
    const destination = this.#destinations[0]!;
    const folder = await this.#writeRaftLog(partition, segments);
    await this.#writeFiles(destination, folder, files);
    destination.disk.replaceFile(historyPath(folder), formatHistoryFile(NEW_REPLICA));
    if (partition === 0) new RewoundMark(destination.disk, destination.dir).set();
  }

  /** Restores as a new replica, because the old one may have voted and acknowledged writes after the backup. */
  async #restoreZnodes(saved: SavedZnodes): Promise<void> {
    const { clock, random } = this.#tools;
    const { znodes } = this.#plan;
    const { dir, disk } = this.#destinations[0]!;
    const folder = `${dir}/${ZNODE_LOG_DIRECTORY}`;
    if (znodes === null) await this.#copyRaftLog(ZNODE_PARTITION, saved);
    else {
      disk.makeDirectory(folder);
      writeFreshStart(disk, folder, znodes, clock.wallMs());
    }
    const replica = { directoryId: newDirectoryId(random), treeId: saved.treeId, isFounder: znodes !== null };
    if (saved.treeId !== null) writeReplica(disk, folder, replica);
  }

  /** Writes one snapshot followed by an empty log. The directories get new ids, as their history diverges here. */
  async #writeMetadata(): Promise<void> {
    const { clock, crc32c, random } = this.#tools;
    const nowMs = clock.wallMs();
    const ids = this.#destinations.map(() => newDirectoryId(random));
    const { epoch, offset } = this.#plan.newest.position;
    const endOffset = (offset + 1) as Offset;
    const empty = { baseOffset: endOffset, chunks: [], modifiedMs: nowMs, identity: "", lastBatch: null };
    const folder = await this.#writeRaftLog(0, [empty]);
    this.#destinations[0]!.disk.replaceFile(
      `${folder}/${QUORUM_STATE_FILE}`,
      formatQuorumState({
        leaderId: -1,
        leaderEpoch: epoch,
        votedId: -1,
        votedDirectoryId: ZERO_UUID,
        currentVoters: [this.#plan.manifest.nodeId],
        version: 0,
      }),
    );
    const path = `${folder}/${snapshotFileName({ endOffset, epoch })}`;
    const records = restoredRecords(this.#plan, ids, nowMs);
    const content = { records, controls: [], epoch, lastContainedLogTimestamp: nowMs };
    this.#destinations[0]!.disk.replaceFile(path, encodeSnapshot(content, nowMs, crc32c));
    const { manifest, timeMs } = this.#plan;
    const origin = restoredFromLine({ directoryId: manifest.directories[0]!.id ?? ZERO_UUID, timeMs });
    for (const [at, { dir, disk }] of this.#destinations.entries()) {
      const meta = formatMetaProperties({ ...manifest, directoryId: ids[at]! }, nowMs);
      disk.replaceFile(`${dir}/${META_PROPERTIES_FILE}`, Buffer.concat([meta, origin]));
    }
  }

  /** Returns the log's directory. */
  async #writeRaftLog(partition: number, segments: readonly SavedSegment[]): Promise<string> {
    const { log } = await this.#writeLog(this.#destinations[0]!, {
      topic: METADATA_TOPIC_NAME,
      partition,
      topicId: METADATA_TOPIC_ID,
      directory: 0,
      segments,
      startOffset: 0,
      settledOffset: 0,
      cleanedOffset: null,
      endOffset: endOfLog({ segments }),
    });
    return log.dir;
  }

  async #writeFiles({ disk }: Destination, dir: string, files: readonly SavedFile[]): Promise<void> {
    const { repository } = this.#tools;
    for (const file of files) disk.replaceFile(`${dir}/${file.name}`, await repository.read(file));
  }
}
