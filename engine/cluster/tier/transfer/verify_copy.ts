/** Whether a remote segment can stand for local records. Promises reject with KafkaError. */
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
import { LogCursor } from "../../../storage/read/log_cursor.ts";
import { localSource } from "../../../storage/read/log_source.ts";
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
  const header = await headerAt(log, (segment.nextOffset - 1) as Offset);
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
async function headerAt(log: LogView, offset: Offset): Promise<Uint8Array | null> {
  const cursor = new LogCursor(localSource(log), offset, "written", "replica");
  const stored = await cursor.copy({ maxBytes: 1, onOutOfRange: "end" });
  if (stored === null || stored.bytes.length < BATCH_HEADER_BYTES) return null;
  const header = stored.bytes.subarray(0, BATCH_HEADER_BYTES);
  return magicOf(header, 0) === MAGIC_V2 && baseOffsetOf(header, 0) <= offset ? header : null;
}
