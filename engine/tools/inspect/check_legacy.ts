import { BatchScan } from "../../../native/scan.ts";
import { CompressionError, codecName } from "../../core/model/compression.ts";
import type { Codecs } from "../../core/model/compression.ts";
import {
  LEGACY_BYTES_MIN,
  isLegacyMessage,
  legacyAttributesOf,
  legacyBytesOf,
  legacyTimestampOf,
  looksLegacy,
  packedLegacyOf,
  readLegacy,
  readWrapped,
} from "../../io/codecs/legacy_message.ts";
import type { LegacyRecord } from "../../io/codecs/legacy_message.ts";
import { BATCH_HEADER_BYTES, CODEC_MASK, baseOffsetOf } from "../../core/model/record_batch.ts";
import { RecordsError } from "../../core/model/records.ts";
import type { FileWindow } from "./check_window.ts";
import { BECAME_SHORTER } from "./check_report.ts";

/** Exceeds any realistic message size. Used only to filter candidates when scanning past corruption. */
const MESSAGE_BYTES_MAX = 64 * 1024 * 1024;

/** Returns why no format 0 or 1 message starts at `position`. On null, the window holds the whole message. */
export function legacyFrameReason(window: FileWindow, position: number, to: number): string | null {
  const left = to - position;
  const size = legacyBytesOf(window.bytes, window.at, window.at + Math.min(left, LEGACY_BYTES_MIN));
  if (size === 0) return "no batch, and no message of an earlier format";
  if (size > left) return `a message of ${size} bytes does not fit into the ${left} that are left`;
  if (!window.load(position, size)) return BECAME_SHORTER;
  const isWhole = isLegacyMessage(window.bytes, window.at, window.at + size);
  return isWhole ? null : "CRC-32 of the message does not match";
}

/** Whether the header at `at` could start a legacy message. BATCH_HEADER_BYTES must be available there. */
export function mayBeLegacy(bytes: Uint8Array, at: number): boolean {
  const end = at + BATCH_HEADER_BYTES;
  const size = legacyBytesOf(bytes, at, end);
  if (size === 0 || size > MESSAGE_BYTES_MAX) return false;
  const offset = baseOffsetOf(bytes, at);
  return offset >= 0 && offset <= Number.MAX_SAFE_INTEGER && looksLegacy(bytes, at, size, end);
}

const NO_PRODUCER = { leaderEpoch: -1, producerId: -1, producerEpoch: -1, baseSequence: -1 };

/** Validates the message that spans `bytes` and fills `scan` as for a batch. Returns the problem, or null. */
export function legacyContentReason(
  bytes: Uint8Array,
  codecs: Codecs,
  unpackedBytesMax: number,
  scan: BatchScan,
): string | null {
  Object.assign(scan, new BatchScan(), NO_PRODUCER);
  scan.sizeBytes = bytes.length;
  scan.attributes = legacyAttributesOf(bytes, 0);
  scan.codec = scan.attributes & CODEC_MASK;
  scan.baseOffset = baseOffsetOf(bytes, 0);
  scan.baseTimestamp = legacyTimestampOf(bytes, 0);
  scan.maxTimestamp = scan.baseTimestamp;
  scan.recordsCount = 1;
  let records: readonly LegacyRecord[];
  try {
    const compressed = packedLegacyOf(bytes, 0, bytes.length);
    if (compressed === null) {
      readLegacy(bytes, 0, bytes.length);
      return null;
    }
    records = readWrapped(bytes, 0, codecs.decompressNow(compressed.codec, compressed.bytes, unpackedBytesMax));
  } catch (error) {
    if (error instanceof RecordsError) return error.message;
    if (!(error instanceof CompressionError)) throw error;
    return `messages do not decompress (${codecName(scan.codec)}): ${error.message}`;
  }
  scan.lastOffsetDelta = scan.baseOffset - records[0]!.offset;
  scan.baseOffset = records[0]!.offset;
  scan.recordsCount = records.length;
  const damaged = records.find(({ stored }) => !isLegacyMessage(stored, 0, stored.length));
  if (damaged === undefined) return null;
  return `CRC-32 of the compressed message at offset ${damaged.offset} does not match`;
}
