import { partitionPoint } from "../../core/base/partition_point.ts";
import type { Offset } from "../../core/model/offsets.ts";
import { CONTROL_BIT, TRANSACTIONAL_BIT } from "../../core/model/record_batch.ts";
import type { HeaderScanner } from "../segment/header_scanner.ts";
import type { ReadableSegment } from "../segment/segment.ts";
import { positionOf } from "../segment/segment_lookup.ts";
import type { AbortedTransaction } from "../segment/txn_index.ts";

export interface SearchedLog {
  readonly readableSegments: readonly ReadableSegment[];
  abortedTransactions(from: Offset, upTo: Offset): readonly AbortedTransaction[];
}

/** The search reads on the event loop. */
const BATCHES_MAX = 10_000;

/** Steps over the transaction markers and aborted batches that directly follow `from`. Throws KafkaError. */
export function skipToRecord(log: SearchedLog, scanner: HeaderScanner, from: Offset, stableOffset: Offset): Offset {
  const segments = log.readableSegments;
  let offset = from;
  let left = BATCHES_MAX;
  for (let at = partitionPoint(segments.length, (each) => segments[each]!.readableEnd <= from); ; at++) {
    const segment = segments[at];
    if (segment === undefined || offset >= stableOffset || offset < segment.baseOffset) return offset;
    const position = positionOf(segment, offset, scanner);
    if (position < 0) return offset;
    // The scanner now stands on the batch that it has found.
    do {
      if (scanner.baseOffset > offset || offset >= stableOffset || left-- === 0) return offset;
      if ((scanner.attributes & CONTROL_BIT) === 0 && !isAborted(log, scanner)) return offset;
      offset = (scanner.lastOffset + 1) as Offset;
    } while (scanner.next());
  }
}

export function isAborted(
  log: SearchedLog,
  { attributes, baseOffset, producerId }: Pick<HeaderScanner, "attributes" | "baseOffset" | "producerId">,
): boolean {
  if ((attributes & TRANSACTIONAL_BIT) === 0) return false;
  return log.abortedTransactions(baseOffset, (baseOffset + 1) as Offset).some((each) => each.producerId === producerId);
}
