/** A leader compares the catalog with the store, and adds to the catalog what its log needs. */
import type { Uuid } from "../../../core/base/uuid.ts";
import { REMOTE_METADATA_TOPIC } from "../../../core/model/topic_name.ts";
import type { Log } from "../../../storage/log/log.ts";
import type { Catalog } from "../catalog/catalog.ts";
import type { SegmentEvent } from "../catalog/metadata_records.ts";
import { gapsIn } from "../plans.ts";
import type { TieredLog } from "../plans.ts";
import { SegmentState, agreedEnd } from "../catalog/remote_segment.ts";
import type { PartitionId, RemoteSegment } from "../catalog/remote_segment.ts";
import { SegmentList } from "../catalog/segment_list.ts";
import type { PartitionNote } from "../ownership/store_notes.ts";
import { describeCopies, groupsOf, isComplete, listCopies } from "./stored_segments.ts";
import type { StoredCopy } from "./stored_segments.ts";
import type { TierContext } from "../tier_context.ts";
import { isCopyOf } from "../transfer/verify_copy.ts";

export interface Survey {
  /** The catalog that was compared. */
  readonly list: SegmentList;
  readonly note: PartitionNote | null;
  /** Finished by the catalog, but not complete in the store. */
  readonly absent: ReadonlySet<Uuid>;
  /** In the store, but not in the catalog. `segment` is undefined where the manifest is missing. */
  readonly unlisted: Map<Uuid, { readonly copy: StoredCopy; readonly segment: RemoteSegment | undefined }>;
  /** Unlisted segments whose offsets the log has from other segments. */
  readonly replaced: readonly RemoteSegment[];
  /** Unlisted segments with records beyond the log's copies, as after restoring an earlier backup. */
  readonly later: readonly RemoteSegment[];
}

export interface SurveyedReplica {
  readonly id: PartitionId;
  readonly log: Log;
  readonly view: TieredLog;
  recallEpochs(list: SegmentList): void;
}

export const LATER_RECORDS =
  "the store has later records than this log: to keep them, " +
  "use `millrace recover-topics --remote URL` on an empty cluster";

const ADDED_AT_ONCE = 200;

/** Writes only to the catalog, so a read-only node does this too. Rejects with KafkaError. */
export async function surveyPartition(
  context: TierContext,
  catalog: Catalog,
  replica: SurveyedReplica,
): Promise<Survey> {
  const { logger, notes } = context;
  const { id } = replica;
  // A copy may finish, and another may begin, while the store is being listed.
  const finishedBefore = [...(await catalog.refresh(id)).finished];
  const copies = await listCopies(notes, id);
  const note = await notes.partition(id).read();
  const list = await catalog.refresh(id);
  const complete = idsOf(copies.filter(isComplete));
  const absent = idsOf(finishedBefore.filter((segment) => !complete.has(segment.id)));
  const accountedFor = idsOf([...finishedBefore, ...list.finished, ...list.deleting.values()]);
  const others = copies.filter((copy) => !accountedFor.has(copy.id));
  const copying = new Set(list.copying.keys());
  const described = await describeCopies(notes, others);
  const dropped = new Set(note?.dropped);
  const candidates = described.filter((segment) => !dropped.has(segment.id));
  const needed = new Set(gapFillers(replica, list, absent, candidates));
  for (const segment of candidates.filter((each) => !copying.has(each.id))) {
    const { log, view } = replica;
    const isLocal = segment.nextOffset > view.localStartOffset && agreedEnd(segment, view) === segment.nextOffset;
    if (isLocal && (await isCopyOf(context, id, segment, log))) needed.add(segment);
  }
  for (const group of groupsOf([...needed], ADDED_AT_ONCE)) await catalog.publish(id, group.flatMap(finishedEvents));
  if (needed.size > 0) {
    const fields = { topic: id.topic, partition: id.index, segments: needed.size };
    logger.warn(`added segments from the store that ${REMOTE_METADATA_TOPIC} lacked`, fields);
  }
  const segments = new Map(described.map((segment) => [segment.id, segment]));
  const rest = others.filter((copy) => !copying.has(copy.id) && !needed.has(segments.get(copy.id)!));
  const unlisted = new Map(rest.map((copy) => [copy.id, { copy, segment: segments.get(copy.id) }]));
  const { view } = replica;
  const isWhole = gapsIn(list.finished, view, absent).length === 0;
  const { later = [], replaced = [] } = Object.groupBy(
    described.filter((each) => unlisted.has(each.id)),
    (each) => {
      if (dropped.has(each.id)) return "replaced";
      if (each.nextOffset > view.localStartOffset) return "later";
      return isWhole && each.baseOffset >= view.logStartOffset ? "replaced" : "undecided";
    },
  );
  if (later.length > 0 || list.finished.some(({ nextOffset }) => nextOffset > view.logEndOffset)) {
    logger.warn(LATER_RECORDS, { topic: id.topic, partition: id.index, logEndOffset: view.logEndOffset });
  }
  return { list, note, absent, unlisted, replaced, later };
}

/** The candidates with records below the local start that no listed segment has. */
function gapFillers(
  replica: SurveyedReplica,
  list: SegmentList,
  absent: ReadonlySet<Uuid>,
  candidates: readonly RemoteSegment[],
): RemoteSegment[] {
  if (candidates.length === 0) return [];
  replica.recallEpochs(SegmentList.of(replica.id, [...list.finished, ...candidates]));
  const { view } = replica;
  const gaps = gapsIn(list.finished, view, absent);
  return candidates.filter((segment) => {
    const end = agreedEnd(segment, view);
    return gaps.some(({ from, upTo }) => Math.max(from, segment.baseOffset) < Math.min(upTo, end));
  });
}

function idsOf(items: readonly { readonly id: Uuid }[]): Set<Uuid> {
  return new Set(items.map(({ id }) => id));
}

function finishedEvents(segment: RemoteSegment): SegmentEvent[] {
  return [
    { kind: "added", segment },
    { kind: "updated", id: segment.id, state: SegmentState.COPY_FINISHED },
  ];
}
