import { EMPTY_IMAGE } from "../../cluster/metadata/image.ts";
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import { isRegistryTopic } from "../../cluster/metadata/registry_topic.ts";
import { UsageError } from "../../core/model/errors.ts";
import { REMOTE_METADATA_TOPIC, SCHEMAS_TOPIC, isInternalTopic } from "../../core/model/topic_name.ts";
import type { ZnodeState } from "../../zookeeper/quorum/znode_state.ts";
import { ENSEMBLE_ID } from "../../zookeeper/stored_znodes.ts";
import { endAtBackup, endAtTime } from "./truncation_points.ts";
import type { SettledPoint } from "./truncation_points.ts";
import { newestImage } from "./machine_backup.ts";
import {
  batchChunksOf,
  brokersOf,
  bytesOf,
  endOfLog,
  endOfSegment,
  logStartOf,
  nameOf,
  partitionLogsOf,
} from "./manifest.ts";
import type { Manifest, SavedLog } from "./manifest.ts";
import { batchesOf, isCommit } from "./saved_batches.ts";
import { imageAt, isKnown } from "./saved_metadata.ts";
import { znodesAt } from "./saved_znodes.ts";
import type { Tools } from "./tools.ts";
import { transactionsAt, unsettled } from "./transactions_at.ts";
import type { TransactionsAt } from "./transactions_at.ts";
import type { SavedBatch } from "./saved_batches.ts";

export interface RestorePoint {
  /** Null selects the newest backup, or the first that covers `timeMs`. */
  readonly backup: number | null;
  readonly timeMs: number | null;
  /** What messages call `timeMs`. The default is the command's flag. */
  readonly timeOption?: string;
  /** The first offset to omit, by partition name. */
  readonly offsets: ReadonlyMap<string, number>;
  /** Restores a cluster member as a single node. */
  readonly isStandalone: boolean;
}

export interface PlannedLog extends SavedLog {
  readonly endOffset: number;
}

export interface RestorePlan {
  readonly id: number;
  readonly manifest: Manifest;
  readonly timeMs: number;
  /** The metadata at the restore point. */
  readonly image: MetadataImage;
  /** The metadata at the end of the backup. */
  readonly newest: MetadataImage;
  readonly logs: readonly PlannedLog[];
  /** Null if the node rejoins its cluster, in which case its logs must stay as their leaders wrote them. */
  readonly transactions: TransactionsAt | null;
  /** The metadata log is restored as it was saved. Otherwise it is rewritten for a single node. */
  readonly keepsMetadata: boolean;
  /** The initial znode state. Null if there are no znodes, or if the node rejoins with its own copy. */
  readonly znodes: ZnodeState | null;
  /** User-facing notes on how the result differs from the actual state at the restore point. */
  readonly losses: readonly string[];
}

/** Writes nothing. Throws UsageError if no backup covers the point, and DataDirectoryError for corruption. */
export async function planRestore(tools: Tools, point: RestorePoint): Promise<RestorePlan> {
  const id = point.backup ?? (await chooseBackup(tools, point.timeMs));
  const manifest = await tools.repository.manifest(id);
  const rejoins = rejoinsCluster(manifest, point);
  if (manifest.isMember && !point.isStandalone && (point.timeMs !== null || point.offsets.size > 0)) {
    if (!rejoins) throw new UsageError("a machine's brokers can only go back as one node: add --standalone");
    throw new UsageError("one node of a cluster cannot go back alone: add --standalone");
  }
  requireReach(id, manifest, point);
  const plan =
    manifest.clusterId === ENSEMBLE_ID
      ? planWithoutTopics(id, manifest, point)
      : await planTopics(tools, id, manifest, point);
  if (manifest.znodes === undefined || rejoins) return { ...plan, znodes: null };
  const znodes = await znodesAt(tools, manifest.znodes, point.timeMs ?? Infinity);
  const { timestamp } = znodes.position;
  const later = timestamp > (point.timeMs ?? Infinity) ? [`the znodes are those of ${isoTime(timestamp)}`] : [];
  return { ...plan, znodes, losses: [...plan.losses, ...later] };
}

function rejoinsCluster({ isMember, machine }: Manifest, { isStandalone }: RestorePoint): boolean {
  return isMember && !isStandalone && machine?.isWholeCluster !== true;
}

type TopicsPlan = Omit<RestorePlan, "znodes">;

function planWithoutTopics(id: number, manifest: Manifest, point: RestorePoint): TopicsPlan {
  if (point.offsets.size > 0) throw new UsageError(`--to-offset: backup ${id} has only znodes`);
  const image = EMPTY_IMAGE;
  const timeMs = point.timeMs ?? manifest.timeMs;
  return { id, manifest, timeMs, image, newest: image, logs: [], transactions: null, keepsMetadata: true, losses: [] };
}

function requireReach(id: number, manifest: Manifest, { timeMs, timeOption = "--to-time" }: RestorePoint): void {
  if ((timeMs ?? 0) <= manifest.timeMs) return;
  throw new UsageError(`${timeOption}: backup ${id} ends at ${isoTime(manifest.timeMs)}: give an earlier time`);
}

async function planTopics(tools: Tools, id: number, manifest: Manifest, point: RestorePoint): Promise<TopicsPlan> {
  const images = await Array.fromAsync(brokersOf(manifest), async ({ metadata }) => ({
    image: await imageAt(tools, metadata, Infinity),
  }));
  const newest = newestImage(images);
  const keepsMetadata = manifest.isMember && !point.isStandalone;
  if (rejoinsCluster(manifest, point)) {
    const logs = partitionLogsOf(manifest).map((log) => ({ ...log, endOffset: endOfLog(log) }));
    const { timeMs } = manifest;
    return { id, manifest, timeMs, image: newest, newest, logs, transactions: null, keepsMetadata, losses: [] };
  }
  const earlier = point.timeMs === null ? null : await backupBefore(tools, id, manifest);
  const {
    image,
    logs: saved,
    losses,
  } = point.timeMs === null
    ? { image: newest, logs: partitionLogsOf(manifest), losses: deletedTopicsOf(manifest).map(deletedText) }
    : await pastOf(tools, { id, manifest, newest, earlier }, point.timeMs, point.timeOption);
  const settledOf = settledPointsOf(earlier === null ? [manifest] : [earlier, manifest]);
  const transactions = await transactionsAt(tools, saved, point.timeMs ?? manifest.timeMs);
  const { isCommitted, timeMs } = transactions;
  const unknown = [...point.offsets.keys()].find((name) => !saved.some((log) => nameOf(log) === name));
  if (unknown !== undefined) throw new UsageError(`--to-offset: backup ${id} has no records of ${unknown}`);
  const total = bytesOf(saved.flatMap(batchChunksOf));
  let done = 0;
  const logs = await Array.fromAsync(saved, async (log) => {
    // Keep this log whole: its later records describe remote segments that are not in the backup.
    if (log.topic === REMOTE_METADATA_TOPIC) return { ...log, endOffset: endOfLog(log) };
    const { doubts, endOffset: atTime } =
      point.timeMs === null || isInternalTopic(log.topic)
        ? { doubts: [], endOffset: await endAtBackup(tools, timeMs < manifest.timeMs ? unsettled(log) : log, timeMs) }
        : await endAtTime(tools, log, timeMs, { isCommitted, settled: settledOf(log) });
    if (!point.offsets.has(nameOf(log))) losses.push(...doubts);
    if (point.timeMs !== null && log.remote !== undefined && atTime <= log.startOffset) {
      losses.push(`${nameOf(log)} keeps all below offset ${atTime}, which is in remote storage`);
    }
    const endOffset = point.offsets.get(nameOf(log)) ?? atTime;
    if (endOffset !== atTime) losses.push(...(await lossesOfTruncation(tools, log, endOffset, atTime)));
    if ((log.lostFrom ?? Infinity) < logStartOf(log)) {
      losses.push(`${nameOf(log)}: offsets ${log.lostFrom} to ${logStartOf(log) - 1} were deleted during the backup`);
    }
    const goesBack = point.timeMs !== null || endOffset !== atTime;
    if (goesBack && endOffset < Math.min(log.cleanedOffset ?? 0, endOfLog(log))) {
      losses.push(`${nameOf(log)} was compacted later: keys that were written again may be missing`);
    }
    tools.onProgress("searching", (done += bytesOf(batchChunksOf(log))), total);
    return { ...log, endOffset, startOffset: Math.min(log.startOffset, endOffset) };
  });
  const ofCluster =
    manifest.isMember && manifest.machine?.isWholeCluster !== true ? lossesOfMember(newest, manifest) : [];
  return { id, manifest, timeMs, image, newest, logs, transactions, keepsMetadata, losses: [...losses, ...ofCluster] };
}

function settledPointsOf(manifests: readonly Manifest[]): (log: SavedLog) => SettledPoint[] {
  const keyOf = ({ partition, topicId }: SavedLog): string => `${topicId} ${partition}`;
  const backups = manifests.map((manifest) => ({
    timeMs: manifest.timeMs,
    offsets: new Map(partitionLogsOf(manifest).map((log) => [keyOf(log), log.settledOffset])),
  }));
  return (log) => backups.map(({ offsets, timeMs }) => ({ timeMs, offset: offsets.get(keyOf(log)) ?? 0 }));
}

function deletedTopicsOf(manifest: Manifest): string[] {
  return [...new Set(brokersOf(manifest).flatMap(({ deletedTopics = [] }) => deletedTopics))];
}

function deletedText(topic: string): string {
  return `topic ${topic} was deleted during the backup, and is left out`;
}

async function chooseBackup({ repository }: Tools, timeMs: number | null): Promise<number> {
  const ids = await repository.ids();
  if (timeMs === null) return ids.at(-1)!;
  for (const id of ids) if (((await repository.soundManifest(id))?.timeMs ?? -1) >= timeMs) return id;
  return ids.at(-1)!;
}

type Chosen = Pick<RestorePlan, "id" | "manifest" | "newest"> & { readonly earlier: Manifest | null };

/** Reconstructs the topics at an earlier time. Data deleted since then comes from the previous backup. */
async function pastOf(tools: Tools, chosen: Chosen, timeMs: number, timeOption = "--to-time") {
  const { earlier, id, manifest, newest } = chosen;
  const image = await imageAt(tools, manifest.metadata, timeMs);
  if (!image.brokers.has(manifest.nodeId)) {
    throw new UsageError(`${timeOption}: the broker did not exist at ${isoTime(timeMs)}: give a later time`);
  }
  const losses: string[] = [];
  const { timestamp } = image.position;
  if (timestamp > timeMs) losses.push(`topics, configs and ACLs are those of ${isoTime(timestamp)}`);
  if (isRegistryTopic(newest, SCHEMAS_TOPIC) && image.topic(SCHEMAS_TOPIC) === undefined) {
    losses.push(`${SCHEMAS_TOPIC} did not exist yet, so a new schema registry would assign the same ids again`);
  }
  const ofImage = (all: readonly SavedLog[]) => all.filter((log) => isKnown(image, log)).map(unsettled);
  const logs = new Map(ofImage(partitionLogsOf(manifest)).map((log) => [nameOf(log), log]));
  for (const old of ofImage(earlier === null ? [] : partitionLogsOf(earlier))) {
    const log = logs.get(nameOf(old));
    const whole = log === undefined ? old : joined(old, log);
    if (whole !== null) {
      logs.set(nameOf(old), whole);
      continue;
    }
    const first = (await batchesOf(tools, log!).next()).value as SavedBatch | undefined;
    if (first === undefined || first.timeMs > timeMs) logs.set(nameOf(old), old);
    losses.push(`${nameOf(old)}: offsets ${endOfLog(old)} to ${log!.startOffset - 1} are in no backup`);
  }
  for (const topic of image.topics()) {
    if (newest.topicById(topic.id) !== undefined) continue;
    const left = earlier === null ? "is empty" : `has only what it had at ${isoTime(earlier.timeMs)}`;
    losses.push(`topic ${topic.name} was deleted before backup ${id}, and ${left}`);
  }
  return { image, logs: [...logs.values()], losses };
}

/** Also returns null if a restore happened between the two backups, since equal offsets may hold other records. */
async function backupBefore({ repository }: Tools, id: number, manifest: Manifest): Promise<Manifest | null> {
  const before = (await repository.ids()).findLast((other) => other < id);
  const earlier = before === undefined ? null : await repository.soundManifest(before);
  return earlier?.directories[0]!.id === manifest.directories[0]!.id ? earlier : null;
}

/** Prepends the segments that `log` has lost since `old`. Returns null if that would leave a gap. */
function joined(old: SavedLog, log: SavedLog): SavedLog | null {
  const { baseOffset } = log.segments[0]!;
  if (endOfLog(old) < baseOffset) return null;
  const front = old.segments.filter((one) => one.chunks.length > 0 && endOfSegment(one) <= baseOffset);
  const segments = [...front, ...log.segments];
  const startOffset = Math.max(old.startOffset, segments[0]!.baseOffset);
  return { ...log, segments, startOffset, remote: front.length > 0 ? old.remote : log.remote };
}

async function lossesOfTruncation(tools: Tools, log: SavedLog, offset: number, endOffset: number): Promise<string[]> {
  if (offset < log.startOffset || offset > endOffset) {
    throw new UsageError(`--to-offset: for ${nameOf(log)} give one from ${log.startOffset} to ${endOffset}`);
  }
  for await (const batch of batchesOf(tools, log, offset)) {
    if (isCommit(batch)) return [`${nameOf(log)} loses committed transactions that other partitions keep`];
  }
  return [];
}

function lossesOfMember(image: MetadataImage, manifest: Manifest): string[] {
  const { nodeId } = manifest;
  const nodeIds = brokersOf(manifest).map((broker) => broker.nodeId);
  if (!image.brokers.has(nodeId)) throw new UsageError(`--standalone: node ${nodeId} is not a broker`);
  return [...image.topics()].flatMap(({ name, partitions }) => {
    const count = partitions.filter(({ isr }) => !isr.some((id) => nodeIds.includes(id))).length;
    return count === 0 ? [] : `topic ${name}: ${count} of its partitions had no replica in sync on this node`;
  });
}

export function isoTime(ms: number): string {
  return new Date(ms).toISOString();
}
