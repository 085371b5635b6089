/**
 * How a node relates to the backups in its target. Cluster and node IDs prove nothing, because images fix them and
 * copies keep them, so this compares the histories of the Raft logs (cluster/raft/history/history.ts).
 */
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import { NO_STAMP, endOf, relate, spansOf } from "../../cluster/raft/history/history.ts";
import type { History } from "../../cluster/raft/history/history.ts";
import { brokersOf, endOfLog, logStartOf, nameOf, partitionLogsOf } from "./manifest.ts";
import type { Manifest, SavedLog } from "./manifest.ts";
import type { RestoredFrom } from "./restored_from.ts";
import { batchesOf } from "./saved_batches.ts";
import type { Tools } from "./tools.ts";
import type { GivenUp } from "../../storage/log/salvage_note.ts";

/** Whether the logs were founded separately. A restored log has lost its beginning, and so counts as related to any. */
export function areUnrelated(one: History, other: History): boolean {
  const ours = foundingStamp(one);
  const theirs = foundingStamp(other);
  return ours !== NO_STAMP && theirs !== NO_STAMP && ours !== theirs;
}

function foundingStamp({ committed }: History): number {
  return committed[0]?.startOffset === 0 ? committed[0].stamp : NO_STAMP;
}

/** A node as its new backup has found it. */
export interface BackedUpNode {
  readonly manifest: Manifest;
  readonly image: MetadataImage;
  readonly restoredFrom: RestoredFrom | null;
}

/**
 * Whether the node once had all that `earlier` has. What it lacks now was then deleted on purpose. That is not so on
 * an old copy, on a disk that was replaced, or after a restore to an earlier point.
 */
export function continues({ image, manifest: later, restoredFrom }: BackedUpNode, earlier: Manifest): boolean {
  const { id: directoryId } = earlier.directories[0]!;
  const isRestored = restoredFrom?.directoryId === directoryId && earlier.timeMs <= restoredFrom.timeMs;
  return (
    later.clusterId === earlier.clusterId &&
    later.nodeId === earlier.nodeId &&
    (directoryId === null || directoryId === later.directories[0]!.id || isRestored) &&
    extendsHistory(later.metadata.history, earlier.metadata.history) &&
    (earlier.znodes === undefined || earlier.znodes.treeId === later.znodes?.treeId) &&
    extendsHistory(later.znodes?.history, earlier.znodes?.history) &&
    reachesAllEnds(later, image, earlier) &&
    !hasAnyOf(earlier, givenUpIn(later))
  );
}

/** Offsets of a partition whose records a backup lacks. `to` is excluded. */
export interface Lack extends GivenUp {
  readonly log: SavedLog;
}

function givenUpIn(manifest: Manifest): Lack[] {
  return partitionLogsOf(manifest).flatMap((log) => (log.givenUp ?? []).map((range) => ({ ...range, log })));
}

/** Whether the backup's own segments have records that another one lacks. */
export function hasAnyOf(manifest: Manifest, lacks: readonly Lack[]): boolean {
  if (lacks.length === 0) return false;
  const logs = new Map(partitionLogsOf(manifest).map((log) => [`${log.topicId} ${log.partition}`, log]));
  return lacks.some(({ from, log: { partition, topicId }, to }) => {
    const log = logs.get(`${topicId} ${partition}`);
    if (log === undefined) return false;
    const first = Math.max(from, log.startOffset);
    const end = Math.min(to, endOfLog(log));
    return first < end && !(log.givenUp ?? []).some((own) => own.from <= first && own.to >= end);
  });
}

/** The offsets for which the backup relies on the tiered store. */
export function remotePartsOf(manifest: Manifest): Lack[] {
  return partitionLogsOf(manifest).flatMap((log) =>
    log.remote === undefined ? [] : { from: log.remote.logStartOffset, to: log.remote.localStartOffset, log },
  );
}

/** One line for each thing that the backup lacks, although the node had it. */
export function omissionsOf(manifest: Manifest): string[] {
  const text = ({ from, log, to }: Lack): string => `offsets ${from} to ${to - 1} of ${nameOf(log)}`;
  const overtaken = partitionLogsOf(manifest).flatMap((log) =>
    log.lostFrom === undefined ? [] : { from: log.lostFrom, to: logStartOf(log), log },
  );
  const givenUp = givenUpIn(manifest).filter(({ log, to }) => to > logStartOf(log));
  return [
    ...givenUp.map((lack) => `${text(lack)}, whose loss was accepted`),
    ...overtaken.map((lack) => `${text(lack)}, which were deleted during the backup`),
    ...(manifest.deletedTopics ?? []).map((topic) => `topic ${topic}, which was deleted during the backup`),
    ...remotePartsOf(manifest).map((lack) => `${text(lack)}, which are only in the tiered store`),
  ];
}

/** Backups of earlier releases have no history. */
function extendsHistory(later: History | undefined, earlier: History | undefined): boolean {
  if (later === undefined || earlier === undefined) return earlier === undefined;
  const isSame = relate(later, earlier) === "same" && !areUnrelated(later, earlier);
  return isSame && endOf(spansOf(later)) >= endOf(earlier.committed);
}

function reachesAllEnds(later: Manifest, image: MetadataImage, earlier: Manifest): boolean {
  const ends = new Map(partitionLogsOf(later).map((log) => [nameOf(log), endOfLog(log)]));
  const nodeIds = brokersOf(later).map(({ nodeId }) => nodeId);
  return partitionLogsOf(earlier).every((log) => {
    const topic = image.topic(log.topic);
    const isAssigned =
      topic?.id === log.topicId && topic.partitions[log.partition]?.replicas.some((id) => nodeIds.includes(id));
    return isAssigned !== true || (ends.get(nameOf(log)) ?? 0) >= endOfLog(log);
  });
}

/**
 * A further broker's directory is gone after the count was lowered, and also after its disk was lost. Only in the first
 * case do the partitions that it held still have their records, so this looks for the last batch of each.
 */
export async function keepsRecords(
  tools: Tools,
  { manifest: later }: BackedUpNode,
  earlier: Manifest,
): Promise<boolean> {
  const directoryIds = brokersOf(later).map(({ directories }) => directories[0]!.id);
  const gone = (earlier.machine?.further ?? []).filter(({ directories }) => !directoryIds.includes(directories[0]!.id));
  const logs = new Map(partitionLogsOf(later).map((log) => [`${log.topicId} ${log.partition}`, log]));
  for (const old of gone.flatMap((broker) => broker.logs).filter(({ isChosen }) => isChosen === true)) {
    const log = logs.get(`${old.topicId} ${old.partition}`);
    const lastOffset = endOfLog(old) - 1;
    const header = old.segments.findLast(({ lastBatch }) => lastBatch !== null)?.lastBatch?.header;
    // Retention and compaction remove batches on purpose.
    if (log === undefined || header === undefined || log.startOffset > lastOffset || log.cleanedOffset !== null)
      continue;
    const wanted = Buffer.from(header, "base64");
    for await (const { bytes, start } of batchesOf(tools, log, lastOffset)) {
      if (!wanted.equals(bytes.subarray(start, start + wanted.length))) return false;
      break;
    }
  }
  return true;
}
