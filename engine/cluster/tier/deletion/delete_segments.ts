import type { KafkaError } from "../../../core/model/errors.ts";
import type { Catalog } from "../catalog/catalog.ts";
import type { SegmentEvent } from "../catalog/metadata_records.ts";
import { keysOf } from "../objects/object_layout.ts";
import { SegmentState } from "../catalog/remote_segment.ts";
import type { PartitionId, RemoteSegment } from "../catalog/remote_segment.ts";
import { groupsOf, inGroups } from "../objects/stored_segments.ts";
import { onlyKafkaErrors } from "../tier_context.ts";
import type { TierContext } from "../tier_context.ts";

const DELETED_AT_ONCE = 100;

/** DELETE_STARTED -> the objects -> DELETE_FINISHED. Unfinished deletions are retried. Rejects with KafkaError. */
export async function deleteSegments(
  context: TierContext,
  catalog: Catalog,
  partition: PartitionId,
  segments: readonly RemoteSegment[],
): Promise<void> {
  const { settings, transfers } = context;
  const known = catalog.listOf(partition);
  const publish = async (some: readonly RemoteSegment[], state: SegmentState): Promise<void> => {
    const events = some.map(({ id }): SegmentEvent => ({ kind: "updated", id, state }));
    if (events.length > 0) await catalog.publish(partition, events);
  };
  for (const group of groupsOf(segments, DELETED_AT_ONCE)) {
    const unfinished = new Set(group.filter((segment) => !known.isFinished(segment)));
    const fresh = group.filter(({ id }) => !known.deleting.has(id));
    await publish(fresh, SegmentState.DELETE_STARTED);
    const gone: RemoteSegment[] = [];
    const failures: KafkaError[] = [];
    await inGroups(group, async (segment) => {
      const { indexes, log, manifest } = keysOf(settings.keyPrefix, partition, segment);
      // Skip the remaining segments if every request so far has failed.
      if (failures.length > 0 && gone.length === 0) return;
      try {
        for (const key of [manifest, indexes, log]) await transfers.remove(key);
        if (unfinished.has(segment)) for (const key of [manifest, indexes, log]) await transfers.removeUnfinished(key);
        if (known.deleting.has(segment.id)) gone.push(segment);
      } catch (error) {
        failures.push(onlyKafkaErrors(error));
      }
    });
    await publish(gone, SegmentState.DELETE_FINISHED);
    if (failures.length > 0) throw failures[0];
  }
}
