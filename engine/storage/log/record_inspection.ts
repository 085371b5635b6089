import { freeArray } from "../../../native/builtins.ts";
import { RecordWalk } from "../../../native/record_walk.ts";
import { SCAN_BAD_OFFSET_DELTA, SCAN_OK, scanReasonText } from "../../../native/scan.ts";
import type { BatchScan } from "../../../native/scan.ts";
import { BLOCK_DAMAGED, UNPACKS_TO_MORE } from "../../../native/unpack.ts";
import { writeInt32, writeInt64 } from "../../core/base/int64.ts";
import { blocksOf } from "../../io/codecs/packed_blocks.ts";
import { Codec, CompressionError } from "../../core/model/compression.ts";
import type { Codecs } from "../../core/model/compression.ts";
import { DECOMPRESSED_BYTES_UNLIMITED } from "../../core/config/log_config.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { ATTRIBUTES_AT, BATCH_HEADER_BYTES, CRC_AT, MAX_TIMESTAMP_AT } from "../../core/model/record_batch.ts";
import type { ScannedBatch } from "../../io/batch_scanner.ts";
import type { Scans } from "../../io/scans.ts";
import { refusal, refuseClientRecords } from "./append_plan.ts";
import type { AppendRefusal, AppendRules } from "./append_plan.ts";
import { joined, totalBytes } from "../segment/pieces.ts";
import { RecordHeaderParser, recordTooLarge } from "./record_headers.ts";

/**
 * The input for validating a compressed batch's records during decompression. Validation returns a refusal, or null
 * once the header matches the records. `scan` starts as the header scan, and afterwards holds what a scan of the
 * uncompressed batch would.
 */
export interface Inspection {
  readonly batch: readonly Uint8Array[];
  readonly scan: BatchScan;
  readonly rules: AppendRules;
  readonly native: Scans;
  readonly codecs: Codecs;
}

/** No block of LZ4 or snappy decompresses to more than this many times its size. */
const BLOCK_RATIO_MAX = 255;

/**
 * Validates a batch of any size off the event loop. Each record is limited to `recordBytesMax`, and a compressed one
 * also to max.decompressed.message.bytes.
 */
export async function inspectRecords(inspection: Inspection, recordBytesMax: number): Promise<AppendRefusal | null> {
  const { batch, codecs, native, rules, scan } = inspection;
  const limit = rules.config.maxDecompressedMessageBytes;
  const bodyBytesMax = limit < DECOMPRESSED_BYTES_UNLIMITED && scan.codec !== Codec.none ? limit : Infinity;
  const bytesMax = Math.min(recordBytesMax, bodyBytesMax);
  let walk = startWalk(scan);
  const headers = bytesMax === Infinity ? null : new RecordHeaderParser();
  try {
    const surelyFits = totalBytes(batch) * BLOCK_RATIO_MAX <= bytesMax;
    const reason = surelyFits ? await decompressOnThread(inspection, walk) : UNPACKS_TO_MORE;
    if (reason === BLOCK_DAMAGED) return refuseDamage(DAMAGED_BLOCK);
    if (reason === UNPACKS_TO_MORE) {
      walk = startWalk(scan);
      await codecs.decompressInPieces(scan.codec as Codec, packedRecords(batch), (piece) => {
        headers?.take(piece);
        if (headers !== null && headers.largestBodyBytes > bodyBytesMax) return false;
        return native.walkRecords(walk, piece, 0, piece.length) === SCAN_OK;
      });
    }
  } catch (error) {
    return refuseDamage(error);
  }
  if (headers !== null && headers.largestBodyBytes > bodyBytesMax) {
    const size = `Invalid record size: ${headers.largestBodyBytes}`;
    return refusal(ErrorCode.INVALID_RECORD, `${size} exceeds the configured maximum record size of ${limit}.`);
  }
  const isTooLarge = headers !== null && headers.largestRecordBytes > recordBytesMax;
  return validate(inspection, walk) ?? (isTooLarge ? refuseDamage(recordTooLarge(recordBytesMax)) : null);
}

/** Decompresses in one job on a native thread. Returns UNPACKS_TO_MORE if no such thread supports the codec. */
function decompressOnThread({ batch, native, scan }: Inspection, walk: RecordWalk): Promise<number> {
  const codec = scan.codec as Codec;
  if (!native.capabilities.unpacks || !isOfBlocks(codec)) return Promise.resolve(UNPACKS_TO_MORE);
  return new Promise((resolve, reject) => {
    const packed = packedPieces(batch);
    const job = { packed, walk, findBlocks: blocksOf(codec), done: resolve, failed: reject };
    if (!native.unpackBeside(job)) resolve(UNPACKS_TO_MORE);
  });
}

/** `inspectNow` is done with it when it returns, and an ArrayBuffer for each batch is expensive. */
const INLINE_WALK = new RecordWalk();

/** Validates synchronously. Returns "undecided" if the batch decompresses to more than `unpackedBytesMax`. */
export function inspectNow(
  inspection: Inspection,
  unpackedBytesMax: number,
  scanned?: ScannedBatch,
): AppendRefusal | null | "undecided" {
  const { batch, codecs, native, scan } = inspection;
  const walk = startWalk(scan, INLINE_WALK);
  const codec = scan.codec as Codec;
  try {
    if (native.capabilities.unpacks && isOfBlocks(codec)) {
      const reason =
        scanned?.readWalkInto?.(walk) ??
        native.unpackAndWalk(walk, packedRecords(batch), blocksOf(codec), unpackedBytesMax);
      if (reason === BLOCK_DAMAGED) return refuseDamage(DAMAGED_BLOCK);
      if (reason === UNPACKS_TO_MORE) return "undecided";
    } else {
      const plain = codecs.decompressNow(codec, packedRecords(batch), unpackedBytesMax);
      native.walkRecords(walk, plain, 0, plain.length);
      // An uncompressed LZ4 block is a view of the batch itself.
      if (!isOfBlocks(codec)) freeArray(plain);
    }
  } catch (error) {
    if (error instanceof CompressionError && error.code === "TOO_LARGE") return "undecided";
    return refuseDamage(error);
  }
  return validate(inspection, walk);
}

/** Whether the codec's streams consist of framed blocks. */
export function isOfBlocks(codec: Codec): boolean {
  return codec === Codec.snappy || codec === Codec.lz4;
}

const DAMAGED_BLOCK = new CompressionError("CORRUPT", "compressed records are damaged");

function startWalk(scan: BatchScan, walk = new RecordWalk()): RecordWalk {
  walk.start(scan.baseTimestamp, scan.recordsCount);
  return walk;
}

/** Avoids CORRUPT_MESSAGE, because clients would keep retrying with the same bytes. */
export function refuseDamage(error: unknown): AppendRefusal {
  if (error instanceof KafkaError) return refusal(error.errorCode, error.message); // a codec cannot be loaded
  if (!(error instanceof CompressionError)) throw error;
  const errorCode = error.code === "TOO_LARGE" ? ErrorCode.MESSAGE_TOO_LARGE : ErrorCode.INVALID_RECORD;
  return refusal(errorCode, error.message);
}

function validate(inspection: Inspection, walk: RecordWalk): AppendRefusal | null {
  const { rules, scan } = inspection;
  const reason = walk.finish();
  if (reason !== SCAN_OK) return refuseWalk(reason, walk.badRecord);
  if (walk.firstUneven >= 0) return refuseWalk(SCAN_BAD_OFFSET_DELTA, walk.firstUneven);
  scan.walked = true;
  scan.walkedMaxTimestamp = walk.maxTimestamp;
  scan.walkedMinTimestamp = walk.minTimestamp;
  scan.firstNullKey = walk.firstNullKey;
  scan.hasNullKey = walk.firstNullKey >= 0;
  const refused = refuseClientRecords(scan, rules);
  if (refused !== null) return refused;
  correctHeader(inspection, walk.maxTimestamp);
  return null;
}

function refuseWalk(reason: number, batchIndex: number): AppendRefusal {
  const message = scanReasonText(reason);
  const errorMessage = `not valid once decompressed: ${message}`;
  return refusal(ErrorCode.INVALID_RECORD, errorMessage, batchIndex < 0 ? undefined : [{ batchIndex, message }]);
}

/** Older clients omit the max timestamp, without which timestamp lookups and retention would miss the batch. */
function correctHeader({ batch, native, scan }: Inspection, maxTimestamp: number): void {
  if (scan.maxTimestamp === maxTimestamp) return;
  const header = batch[0]!;
  writeInt64(header, MAX_TIMESTAMP_AT, maxTimestamp);
  writeInt32(header, CRC_AT, native.crc32cPieces([header.subarray(ATTRIBUTES_AT), ...batch.slice(1)]));
}

/** The compressed records of a batch, as one array. */
export function packedRecords(batch: readonly Uint8Array[]): Uint8Array {
  const pieces = packedPieces(batch);
  return joined(pieces, totalBytes(pieces));
}

function packedPieces(batch: readonly Uint8Array[]): readonly Uint8Array[] {
  const pieces = [batch[0]!.subarray(BATCH_HEADER_BYTES), ...batch.slice(1)];
  return pieces.filter(({ length }) => length > 0);
}
