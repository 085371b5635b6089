/** Reads the segments of a Raft log before recovery does, to tell damage from a torn write. */
import { readUint32 } from "../../core/base/int64.ts";
import {
  ATTRIBUTES_AT,
  BATCH_HEADER_BYTES,
  CRC_AT,
  MAGIC_AT,
  MAGIC_V2,
  baseOffsetOf,
  batchBytesOf,
  lastOffsetOf,
  producerIdOf,
} from "../../core/model/record_batch.ts";
import type { Disk } from "../../io/disk.ts";
import { scans } from "../../io/scans.ts";
import { parseSegmentFileName } from "../../storage/segment/segment_names.ts";
import { listLogFiles } from "./find_snapshot.ts";
import { flawOfBatch } from "./raft_batch.ts";

/** The first place where a log does not continue with the next valid batch. */
export interface LogBreak {
  readonly segment: string;
  readonly position: number;
  readonly reason: string;
  /** The end of the last valid batch after the break; 0 if there is none. */
  readonly laterOffset: number;
  readonly isBitFlip: boolean;
}

export interface ScannedLog {
  /** The end of the valid batches before the break. */
  readonly endOffset: number;
  /** Null: only preallocated zeros follow them. */
  readonly broken: LogBreak | null;
}

export interface DurabilityEvidence {
  readonly committedOffset: number;
  readonly snapshotOffset: number;
  readonly cleanStop: boolean;
}

/** The reflected polynomial of CRC-32C. */
const CASTAGNOLI = 0x82f63b78;

/** Changes nothing. `visit` gets each valid batch before the break. */
export function scanSegments(
  disk: Disk,
  folder: string,
  visit: (bytes: Uint8Array, at: number) => void = () => {},
): ScannedLog {
  const { crc32c } = scans();
  const segments = listLogFiles(disk, folder).logs;
  const read = (name: string): Uint8Array => disk.readAll(`${folder}/${name}`) ?? new Uint8Array(0);
  let endOffset: number = parseSegmentFileName(segments[0] ?? "")?.baseOffset ?? 0;
  for (const [index, segment] of segments.entries()) {
    const bytes = read(segment);
    for (let at = 0; at < bytes.length; at += batchBytesOf(bytes, at)) {
      const flaw = flawOfBatch(bytes, at, bytes.length, crc32c);
      if (flaw === null && baseOffsetOf(bytes, at) === endOffset) {
        visit(bytes, at);
        endOffset = lastOffsetOf(bytes, at) + 1;
        continue;
      }
      const rest = bytes.subarray(at);
      if (isZeros(rest)) break;
      const laterEnds = segments.slice(index + 1).map((name) => lastValidEnd(read(name)));
      const laterOffset = Math.max(lastValidEnd(rest), ...laterEnds);
      const reason = flaw ?? `offset ${baseOffsetOf(bytes, at)} where ${endOffset} was expected`;
      const broken = { segment, position: at, reason, laterOffset, isBitFlip: hasOneFlippedBit(rest) };
      return { endOffset, broken };
    }
  }
  return { endOffset, broken: null };
}

/**
 * Says which durable records the log has lost, or returns null. A power cut can leave valid batches after a
 * torn one, so those alone prove nothing. It does not tear what was fsynced, and it flips no single bit.
 */
export function lossIn({ broken, endOffset }: ScannedLog, evidence: DurabilityEvidence): string | null {
  const { cleanStop, committedOffset, snapshotOffset } = evidence;
  const isDamage = broken !== null && (cleanStop || broken.isBitFlip || endOffset < committedOffset);
  const durableOffset = Math.max(committedOffset, isDamage ? broken.laterOffset : 0);
  if (durableOffset <= Math.max(endOffset, snapshotOffset)) return null;
  const lost = `offsets ${Math.max(endOffset, snapshotOffset)} to ${durableOffset - 1}`;
  if (broken === null) return `the committed ${lost} are missing`;
  return `${broken.segment} is damaged at byte ${broken.position} (${broken.reason}), which affects ${lost}`;
}

function isZeros(bytes: Uint8Array): boolean {
  return (bytes[0] ?? 0) === 0 && Buffer.compare(bytes.subarray(1), bytes.subarray(0, -1)) === 0;
}

/** Searches by the magic byte, because the length of a damaged batch cannot be trusted. */
export function* validBatchesIn(bytes: Uint8Array): Generator<Uint8Array> {
  const { crc32c } = scans();
  for (let from = 0; ;) {
    const at = bytes.indexOf(MAGIC_V2, from + MAGIC_AT) - MAGIC_AT;
    if (at < 0 || at + BATCH_HEADER_BYTES > bytes.length) return;
    // Raft's batches have no producer. That rules out most candidates before their CRC is computed.
    const isValid = producerIdOf(bytes, at) === -1 && flawOfBatch(bytes, at, bytes.length, crc32c) === null;
    from = at + (isValid ? batchBytesOf(bytes, at) : 1);
    if (isValid) yield bytes.subarray(at, from);
  }
}

function lastValidEnd(bytes: Uint8Array): number {
  let endOffset = 0;
  for (const batch of validBatchesIn(bytes)) endOffset = lastOffsetOf(batch, 0) + 1;
  return endOffset;
}

/** A CRC is linear: a flipped bit changes it by a value that depends only on the distance from the end. */
function hasOneFlippedBit(batch: Uint8Array): boolean {
  const size = batch.length < BATCH_HEADER_BYTES ? 0 : batchBytesOf(batch, 0);
  if (size < BATCH_HEADER_BYTES || size > batch.length) return false;
  const difference = scans().crc32c(batch, ATTRIBUTES_AT, size) ^ readUint32(batch, CRC_AT);
  // The first 32 values stand for the bits of the stored CRC itself.
  for (let bit = 0, change = 1 << 31; bit < (size - CRC_AT) * 8; bit++) {
    if (change === difference) return true;
    change = (change >>> 1) ^ (change & 1 ? CASTAGNOLI : 0);
  }
  return false;
}
