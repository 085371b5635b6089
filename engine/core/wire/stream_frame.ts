/**
 * The frames of a replication stream, decoded by hand so that their batches stay in the pieces in which they arrived.
 * api/1002_replica_stream.ts declares them, and a test holds both decoders to the same results.
 */
import type { Offset } from "../model/offsets.ts";
import { BATCH_HEADER_BYTES, BATCH_LENGTH_AT, LOG_OVERHEAD_BYTES } from "../model/record_batch.ts";
import type { Frame } from "./frame_splitter.ts";
import { PieceReader } from "./piece_reader.ts";

export interface StreamFrame {
  readonly wantsReceipt: boolean;
  readonly entries: readonly StreamEntry[];
  /** Of all entries, in order. A batch's first piece holds its whole header, unless the batch is damaged. */
  readonly batches: readonly (readonly Uint8Array[])[];
  readonly detached: readonly number[];
}

export interface StreamEntry {
  readonly handle: number;
  readonly highWatermark: Offset;
  readonly logStartOffset: Offset;
  /** Its records are the frame's batches [firstBatch, endBatch). */
  readonly firstBatch: number;
  readonly endBatch: number;
  readonly recordBytes: number;
}

const FIELD = "ReplicaStreamResponse";
const CORRELATION_ID_BYTES = 4;
const ENTRY_BYTES_MIN = 22;
const HANDLE_BYTES = 4;

/** `frame` begins with its response header. Throws WireError. */
export function decodeStreamFrame(frame: Frame): StreamFrame {
  // The objects of an entry or a batch are about as large as their bytes, so the frame's size bounds the heap.
  const reader = new PieceReader(frame, frame.start + CORRELATION_ID_BYTES, Infinity);
  reader.skipTags(FIELD);
  reader.int16(FIELD); // a pushed frame has no error
  const wantsReceipt = reader.uvarint(FIELD) !== 0;
  const entries: StreamEntry[] = [];
  const batches: Uint8Array[][] = [];
  for (let left = readCount(reader, ENTRY_BYTES_MIN); left > 0; left--) entries.push(readEntry(reader, batches));
  const detached: number[] = [];
  for (let left = readCount(reader, HANDLE_BYTES); left > 0; left--) detached.push(reader.int32(FIELD));
  reader.skipTags(FIELD);
  return { wantsReceipt, entries, batches, detached };
}

function readCount(reader: PieceReader, elementBytesMin: number): number {
  const count = reader.uvarint(FIELD) - 1;
  if (count < 0) reader.unexpectedNull(FIELD);
  reader.admitArray(count, elementBytesMin, 0, FIELD);
  return count;
}

function readEntry(reader: PieceReader, batches: Uint8Array[][]): StreamEntry {
  const handle = reader.int32(FIELD);
  const highWatermark = reader.int64(FIELD) as Offset;
  const logStartOffset = reader.int64(FIELD) as Offset;
  const recordBytes = Math.max(0, reader.uvarint(FIELD) - 1);
  const firstBatch = batches.length;
  for (let left = recordBytes; left > 0;) {
    const bytes = nextBatchBytes(reader, left);
    batches.push(reader.take(bytes, BATCH_HEADER_BYTES, FIELD));
    left -= bytes;
  }
  reader.skipTags(FIELD);
  return { handle, highWatermark, logStartOffset, firstBatch, endBatch: batches.length, recordBytes };
}

/** After a damaged length the rest counts as one batch, which the follower rejects for that partition alone. */
function nextBatchBytes(reader: PieceReader, left: number): number {
  if (left < BATCH_HEADER_BYTES) return left;
  const bytes = LOG_OVERHEAD_BYTES + reader.peekInt32(BATCH_LENGTH_AT, BATCH_HEADER_BYTES, FIELD);
  return bytes >= BATCH_HEADER_BYTES && bytes <= left ? bytes : left;
}
