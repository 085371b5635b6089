/** What a reader keeps of a remote segment's indexes. Pure. */
import type { Offset } from "../../core/model/offsets.ts";
import type { ByteRange } from "../../io/object_store.ts";
import { scans } from "../../io/scans.ts";
import { parseProducerSnapshot } from "../../storage/producers/producer_snapshot.ts";
import { OFFSET_ENTRY_BYTES, entryOffset, entryPosition } from "../../storage/segment/offset_index.ts";
import { txnIndexInvalidReason } from "../../storage/segment/txn_index.ts";
import { damaged } from "./object_layout.ts";
import type { Indexes, SegmentKeys } from "./object_layout.ts";
import type { RemoteSegment } from "./remote_segment.ts";

/** It starts and ends between batches, so it can be verified by itself. */
export interface ChunkPlace extends ByteRange {
  /** All its offsets lie in [from, upTo). */
  readonly from: Offset;
  readonly upTo: Offset;
  /** No earlier chunk has this offset, or a later one. */
  readonly indexedOffset: Offset;
}

export interface SegmentOutline {
  readonly segment: RemoteSegment;
  readonly keys: SegmentKeys;
  readonly places: Indexes<ByteRange>;
  readonly chunks: readonly ChunkPlace[];
  /** Its transaction index. */
  readonly aborted: Uint8Array;
  /** The first offset of the oldest transaction that is open at its end; Infinity: none is. */
  readonly openSince: number;
}

/** `bytes`: the object with the indexes. Throws KafkaError. */
export function outlineOf(
  { keys, places, segment }: Pick<SegmentOutline, "keys" | "places" | "segment">,
  bytes: Uint8Array,
  chunkBytes: number,
): SegmentOutline {
  const part = ({ length, position }: ByteRange): Uint8Array => {
    if (position + length > bytes.length) throw damaged(keys.indexes);
    return bytes.subarray(position, position + length);
  };
  const aborted = new Uint8Array(part(places.transaction));
  const producers = parseProducerSnapshot(part(places.producerSnapshot), scans().crc32c);
  const chunks = chunksOf(segment, part(places.offset), chunkBytes);
  if (chunks === null || !producers.ok || txnIndexInvalidReason(aborted, segment.baseOffset) !== null) {
    throw damaged(keys.indexes);
  }
  const openSince = producers.value.reduce(
    (least, { currentTxnFirstOffset: first }) => (first < 0 ? least : Math.min(least, first)),
    Infinity,
  );
  return { segment, keys, places, chunks, aborted, openSince };
}

/** Null: the index is damaged. */
function chunksOf(segment: RemoteSegment, index: Uint8Array, chunkBytes: number): ChunkPlace[] | null {
  const { baseOffset, nextOffset, sizeBytes } = segment;
  const chunks: ChunkPlace[] = [];
  let open = { position: 0, from: baseOffset, indexedOffset: baseOffset };
  let [offsetBefore, positionBefore] = [baseOffset - 1, -1];
  for (let entry = 0; (entry + 1) * OFFSET_ENTRY_BYTES <= index.length; entry++) {
    const [offset, position] = [entryOffset(index, entry, baseOffset), entryPosition(index, entry)];
    if (offset <= offsetBefore || offset >= nextOffset) return null;
    if (position <= positionBefore || position >= sizeBytes) return null;
    if (position - open.position >= chunkBytes) {
      chunks.push({ ...open, length: position - open.position, upTo: offset });
      open = { position, from: (offsetBefore + 1) as Offset, indexedOffset: offset };
    }
    [offsetBefore, positionBefore] = [offset, position];
  }
  if (sizeBytes > 0) chunks.push({ ...open, length: sizeBytes - open.position, upTo: nextOffset });
  return chunks;
}
