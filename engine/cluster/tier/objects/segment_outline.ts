/** What a reader keeps of a remote segment's indexes. Pure. */
import type { ByteRange } from "../../../io/object_store.ts";
import { scans } from "../../../io/scans.ts";
import { parseProducerSnapshot } from "../../../storage/producers/producer_snapshot.ts";
import { txnIndexInvalidReason } from "../../../storage/segment/txn_index.ts";
import type { FrameTable } from "./compressed_layout.ts";
import { damaged } from "./object_layout.ts";
import type { Indexes, SegmentKeys } from "./object_layout.ts";
import type { RemoteSegment } from "../catalog/remote_segment.ts";
import { SegmentSlices } from "../reads/segment_slices.ts";

/** How far a download can shrink when many readers share the cache. */
const SLICES_PER_CHUNK = 8;

export interface SegmentOutline {
  readonly segment: RemoteSegment;
  readonly keys: SegmentKeys;
  readonly places: Indexes<ByteRange>;
  /** Null: it is not compressed. */
  readonly frames: FrameTable | null;
  readonly slices: SegmentSlices;
  /** Its transaction index. */
  readonly aborted: Uint8Array;
  /** The first offset of the oldest transaction that is open at its end; Infinity: none is. */
  readonly openSince: number;
}

/** `bytes`: the object with the indexes. Throws KafkaError. */
export function outlineOf(
  { frames, keys, places, segment }: Pick<SegmentOutline, "frames" | "keys" | "places" | "segment">,
  bytes: Uint8Array,
  chunkBytes: number,
): SegmentOutline {
  const part = ({ length, position }: ByteRange): Uint8Array => {
    if (position + length > bytes.length) throw damaged(keys.indexes);
    return bytes.subarray(position, position + length);
  };
  const aborted = new Uint8Array(part(places.transaction));
  const producers = parseProducerSnapshot(part(places.producerSnapshot), scans().crc32c);
  const slices = SegmentSlices.of(segment, part(places.offset), chunkBytes / SLICES_PER_CHUNK);
  if (slices === null || !producers.ok || txnIndexInvalidReason(aborted, segment.baseOffset) !== null) {
    throw damaged(keys.indexes);
  }
  const openSince = producers.value.reduce(
    (least, { currentTxnFirstOffset: first }) => (first < 0 ? least : Math.min(least, first)),
    Infinity,
  );
  return { segment, keys, places, frames, slices, aborted, openSince };
}
