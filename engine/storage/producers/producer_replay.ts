import type { Offset } from "../../core/model/offsets.ts";
import { DiskFault, KafkaError } from "../../core/model/errors.ts";
import { CONTROL_BIT } from "../../core/model/record_batch.ts";
import { MARKER_BATCH_BYTES_MAX, endTransactionMarker } from "../segment/control_record.ts";
import type { EndTransactionMarker } from "../segment/control_record.ts";
import type { HeaderScanner } from "../segment/header_scanner.ts";
import type { ProducerState } from "./producer_state.ts";
import type { ReadableSegment } from "../segment/segment.ts";
import { positionOf } from "../segment/segment_lookup.ts";
import type { AbortedTransaction } from "../segment/txn_index.ts";

/**
 * Takes the batches in [producers.endOffset, upTo) into the state, by their headers. False: damage was
 * in the way, and what lies behind it in its segment is missing from the state.
 */
export function replayProducers(
  producers: ProducerState,
  segments: readonly ReadableSegment[],
  scanner: HeaderScanner,
  upTo: Offset,
  onAborted?: (aborted: AbortedTransaction) => void,
): boolean {
  let isWhole = true;
  for (const segment of segments) {
    if (segment.readableEnd <= producers.endOffset) continue;
    if (segment.baseOffset >= upTo) break;
    const position = startIn(segment, producers.endOffset, scanner);
    if (position === null) isWhole = false;
    if (position === null || position < 0) continue;
    scanner.start(segment.file, position, segment.readableBytes);
    while (scanner.next() && scanner.lastOffset < upTo) {
      if (scanner.producerId < 0) continue;
      const marker = (scanner.attributes & CONTROL_BIT) === 0 ? null : readMarker(scanner);
      const aborted = producers.apply(scanner, scanner.baseOffset, scanner.maxTimestamp, marker);
      if (aborted !== null) onAborted?.(aborted);
    }
    if (scanner.ended !== "end") isWhole = false;
  }
  if (producers.endOffset < upTo) producers.advanceTo(upTo);
  return isWhole;
}

function startIn(
  segment: ReadableSegment,
  offset: Offset,
  scanner: HeaderScanner,
): number | null {
  try {
    return positionOf(segment, offset, scanner);
  } catch (error) {
    if (error instanceof KafkaError && !(error instanceof DiskFault)) return null;
    throw error;
  }
}

function readMarker(scanner: HeaderScanner): EndTransactionMarker | null {
  if (scanner.sizeBytes > MARKER_BATCH_BYTES_MAX) return null;
  const bytes = scanner.copyBatch();
  return endTransactionMarker(bytes, 0, bytes.length);
}
