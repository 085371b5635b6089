/** Whether a remote segment can stand for local records. Promises reject with KafkaError. */
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import type { Offset } from "../../../core/model/offsets.ts";
import {
  BATCH_HEADER_BYTES,
  MAGIC_V2,
  baseOffsetOf,
  batchBytesOf,
  magicOf,
  nextOffsetOf,
} from "../../../core/model/record_batch.ts";
import type { LogView } from "../../../storage/log/log_view.ts";
import { PendingRead } from "../../../storage/segment/pending_read.ts";
import { isOutOfRange } from "../../../storage/segment/read_plan.ts";
import { fileSource } from "./file_source.ts";
import { keysOf } from "../objects/object_layout.ts";
import type { PartitionId, RemoteSegment } from "../catalog/remote_segment.ts";
import { nullIfMissing } from "../ownership/store_notes.ts";
import type { TierContext } from "../tier_context.ts";
import { parseJsonObject } from "../../../core/base/json_object.ts";

/** The store has the segment's manifest, and its last byte. */
export function isStored(context: TierContext, id: PartitionId, segment: RemoteSegment): Promise<boolean> {
  return endsWith(context, id, segment, null);
}

/**
 * Also compares the header of the last batch, which has its CRC. Leader epochs are not enough: a node that
 * continues from an old copy of its disk uses epochs and offsets a second time.
 */
export async function isCopyOf(
  context: TierContext,
  id: PartitionId,
  segment: RemoteSegment,
  log: LogView,
): Promise<boolean> {
  const header = await headerAt(context, log, (segment.nextOffset - 1) as Offset);
  if (header !== null && nextOffsetOf(header, 0) !== segment.nextOffset) return false;
  return endsWith(context, id, segment, header);
}

async function endsWith(
  { settings, transfers }: TierContext,
  id: PartitionId,
  segment: RemoteSegment,
  header: Uint8Array | null,
): Promise<boolean> {
  const keys = keysOf(settings.keyPrefix, id, segment);
  const bytes = await transfers.get(keys.manifest).catch(nullIfMissing);
  if (bytes === null) return false;
  const manifest = parseJsonObject(bytes);
  if (manifest === null || manifest["encryption"] != null) return false;
  // The plugin's compression changes every position.
  if (manifest["compression"] === true) return true;
  const position = segment.sizeBytes - (header === null ? 1 : batchBytesOf(header, 0));
  if (position < 0) return header === null;
  const found = await transfers.get(keys.log, { position, length: header?.length ?? 1 }).catch(nullIfMissing);
  return found !== null && (header === null || Buffer.compare(found, header) === 0);
}

/** Null: compaction has removed the batch with that offset, or it has an old message format. */
async function headerAt({ clock }: TierContext, log: LogView, offset: Offset): Promise<Uint8Array | null> {
  for (let mayWait = false; ; mayWait = true) {
    if (!log.isOpen) throw new KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER, "the log was closed");
    try {
      const plan = log.planRead(offset, log.logEndOffset, 1, true, mayWait);
      const range = isOutOfRange(plan) ? undefined : plan.ranges[0];
      if (range === undefined || range.length < BATCH_HEADER_BYTES) return null;
      const header = await fileSource(range.file, 0, clock).read({ ...range, length: BATCH_HEADER_BYTES });
      return magicOf(header, 0) === MAGIC_V2 && baseOffsetOf(header, 0) <= offset ? header : null;
    } catch (error) {
      if (!(error instanceof PendingRead)) throw error;
      await error.load();
    }
  }
}
