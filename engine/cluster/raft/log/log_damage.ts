/** Reads the segments of a Raft log before recovery does, to tell damage from a torn write. */
import {
  BATCH_HEADER_BYTES,
  MAGIC_AT,
  MAGIC_V2,
  baseOffsetOf,
  batchBytesOf,
  lastOffsetOf,
  producerIdOf,
} from "../../../core/model/record_batch.ts";
import type { DiskLookup } from "../../../io/disk.ts";
import { scans } from "../../../io/scans.ts";
import { parseSegmentFileName } from "../../../storage/segment/segment_names.ts";
import { listLogFiles } from "../snapshots/find_snapshot.ts";
import { flawOfBatch } from "./raft_batch.ts";
import { hasOneFlippedBit } from "../../../storage/log/batch_search.ts";
import { verdictOn } from "../../../storage/log/verdict.ts";
import type { ScannedLog } from "../../../storage/log/verdict.ts";
import { isZeros } from "../../../core/base/zeros.ts";
import type { RunEnd } from "../../../storage/log/run_end.ts";

export interface DurabilityEvidence {
  readonly committedOffset: number;
  readonly snapshotOffset: number;
  readonly runEnd: RunEnd;
}

/** Changes nothing. `visit` gets each valid batch before the break. */
export function scanSegments(
  disk: DiskLookup,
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

/** Says which durable records the log has lost, or returns null. */
export function lossIn(scanned: ScannedLog, evidence: DurabilityEvidence): string | null {
  const { committedOffset, runEnd, snapshotOffset } = evidence;
  const known = { startOffset: snapshotOffset, durableOffset: committedOffset, isOrdered: runEnd === "clean" };
  const verdict = verdictOn(scanned, known);
  if (verdict.kind !== "damaged") return null;
  const { broken, durableOffset, endOffset } = verdict;
  const lost = `offsets ${Math.max(endOffset, snapshotOffset)} to ${durableOffset - 1}`;
  if (broken === null) return `the committed ${lost} are missing`;
  return `${broken.segment} is damaged at byte ${broken.position} (${broken.reason}), which affects ${lost}`;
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
