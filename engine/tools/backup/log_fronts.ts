/**
 * A restore omits the commits after the backup time, so it must also omit the deletions after it: a program may have
 * deleted records because such a commit had their results.
 */
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import type { LiveNode } from "./live_node.ts";
import { endOfSegment, logStartOf, nameOf } from "./manifest.ts";
import type { SavedLog } from "./manifest.ts";
import { listSegments } from "./segment_copier.ts";
import { retryUntilConsistent } from "./unsteady.ts";
import { NO_TIMESTAMP } from "../../core/model/offsets.ts";
import { recordsCountOf } from "../../core/model/record_batch.ts";
import { readSkippedNote } from "../../storage/log/skipped_note.ts";
import { batchesOf } from "./saved_batches.ts";
import type { Tools } from "./tools.ts";

export interface LogFront {
  readonly topicId: SavedLog["topicId"];
  readonly startOffset: number;
  /** Below `startOffset` if the log has a remote part. */
  readonly checkpointedStart: number;
  readonly skipped: SavedLog["skipped"];
}

/** Where each log starts, by partition name. The caller reads these just before the backup time. */
export async function readFronts(node: LiveNode): Promise<ReadonlyMap<string, LogFront>> {
  const fronts = new Map<string, LogFront>();
  const checkpoints = node.checkpoints();
  for (const place of node.places()) {
    await retryUntilConsistent(() => {
      const found = node.find(place);
      if (found === null) return;
      const checkpointed = checkpoints[found.directory]!.starts.get(place.topic, place.partition) ?? 0;
      const startOffset = Math.max(checkpointed, listSegments(node.disk, found.path)[0]?.baseOffset ?? 0);
      const skipped = readSkippedNote(node.disk, found.path) ?? undefined;
      fronts.set(nameOf(place), {
        topicId: node.topicIdIn(found.path),
        startOffset,
        checkpointedStart: checkpointed,
        skipped,
      });
    });
  }
  return fronts;
}

/** Moves the log's start back to `front`. Deleted segments come from the `earlier` pass, or else `lostFrom` is set. */
export async function withFront(tools: Tools, log: SavedLog, front?: LogFront, earlier?: SavedLog): Promise<SavedLog> {
  if (front?.topicId !== log.topicId) return log;
  return { ...(await withLocalStart(tools, log, front.startOffset, earlier)), skipped: skippedAt(front, log) };
}

/** Segments below the start may be removed after the backup time, and then only the later note has their evidence. */
function skippedAt({ skipped, startOffset }: LogFront, { skipped: later }: SavedLog): SavedLog["skipped"] {
  if (later === undefined || later.from >= startOffset) return skipped;
  return { from: later.from, to: Math.min(later.to, startOffset) };
}

/** As `withFront`. The owner deletes remote segments itself, so a start that has moved past those is a loss. */
export async function withTieredFront(
  tools: Tools,
  log: SavedLog,
  front?: LogFront,
  earlier?: SavedLog,
): Promise<SavedLog> {
  if (front?.topicId !== log.topicId) return log;
  const kept = log.remote === undefined ? await withFront(tools, log, front, earlier) : log;
  return logStartOf(kept) > front.checkpointedStart ? { ...kept, lostFrom: front.checkpointedStart } : kept;
}

/** The topics that had records at the backup time, and that the `newest` metadata no longer has. */
export async function deletedSince(
  fronts: ReadonlyMap<string, LogFront>,
  newest: MetadataImage,
  imagesBefore: () => Promise<readonly MetadataImage[]>,
): Promise<string[]> {
  const ids = new Set(Array.from(fronts.values(), ({ topicId }) => topicId));
  const unknown = [...ids].filter((id) => id !== null).filter((id) => newest.topicById(id) === undefined);
  // A directory can outlive its topic, so the metadata decides.
  const images = unknown.length === 0 ? [] : await imagesBefore();
  return [...new Set(unknown.flatMap((id) => images.flatMap((image) => image.topicById(id)?.name ?? [])))];
}

async function withLocalStart(tools: Tools, log: SavedLog, startOffset: number, earlier?: SavedLog): Promise<SavedLog> {
  const { baseOffset, identity } = log.segments[0]!;
  const old = earlier?.topicId === log.topicId ? earlier.segments : [];
  const trimmedTo = old.some((segment) => segment.identity === identity) ? 0 : await endOfFiller(tools, log);
  if (trimmedTo > startOffset) return { ...log, startOffset: trimmedTo, lostFrom: startOffset };
  if (log.startOffset <= startOffset) return log;
  if (baseOffset <= startOffset) return { ...log, startOffset };
  const first = old.findLastIndex((segment) => segment.baseOffset <= startOffset);
  const last = old.findIndex((segment, at) => (old[at + 1]?.baseOffset ?? endOfSegment(segment)) === baseOffset);
  if (first < 0 || last < first) return { ...log, startOffset: baseOffset, lostFrom: startOffset };
  return { ...log, startOffset, segments: [...old.slice(first, last + 1), ...log.segments] };
}

/** A trimmed segment keeps its name, and begins with one empty batch (trim_front.ts). 0 if there is none. */
async function endOfFiller(tools: Tools, log: SavedLog): Promise<number> {
  for await (const { bytes, endOffset, kind, start, timeMs } of batchesOf(tools, log)) {
    return kind === "plain" && timeMs === NO_TIMESTAMP && recordsCountOf(bytes, start) === 0 ? endOffset : 0;
  }
  return 0;
}
