/**
 * How a node relates to the backups in its target. Cluster and node IDs prove nothing, because images fix them and
 * copies keep them, so this compares the histories of the Raft logs (cluster/raft/history/history.ts). No I/O.
 */
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import { NO_STAMP, endOf, relate, spansOf } from "../../cluster/raft/history/history.ts";
import type { History } from "../../cluster/raft/history/history.ts";
import { endOfLog, nameOf } from "./manifest.ts";
import type { Manifest } from "./manifest.ts";
import type { RestoredFrom } from "./restored_from.ts";

/** Whether the logs were founded separately. A restored log has lost its beginning, and so is nobody's stranger. */
export function areStrangers(one: History, other: History): boolean {
  const [ours, theirs] = [foundingStamp(one), foundingStamp(other)];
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
    reachesAllEnds(later, image, earlier)
  );
}

/** Backups of earlier releases have no history. */
function extendsHistory(later: History | undefined, earlier: History | undefined): boolean {
  if (later === undefined || earlier === undefined) return earlier === undefined;
  const isSame = relate(later, earlier) === "same" && !areStrangers(later, earlier);
  return isSame && endOf(spansOf(later)) >= endOf(earlier.committed);
}

function reachesAllEnds(later: Manifest, image: MetadataImage, earlier: Manifest): boolean {
  const ends = new Map(later.logs.map((log) => [nameOf(log), endOfLog(log)]));
  return earlier.logs.every((log) => {
    const topic = image.topic(log.topic);
    const isAssigned = topic?.id === log.topicId && topic.partitions[log.partition]?.replicas.includes(later.nodeId);
    return isAssigned !== true || (ends.get(nameOf(log)) ?? 0) >= endOfLog(log);
  });
}
