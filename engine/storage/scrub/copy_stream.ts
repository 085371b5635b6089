import { assert } from "../../core/base/assert.ts";
import type { Offset } from "../../core/model/offsets.ts";
import type { Scans } from "../../io/scans.ts";
import type { Log } from "../log/log.ts";
import { agreesWithEpochs, headerAt } from "../log/batch_header.ts";
import { hasValidChecksum } from "../segment/batch_checksum.ts";
import type { BatchHeader } from "../log/batch_header.ts";

/** Committed batches from the one that holds an offset on. "damaged": that replica knows its copy is bad. */
export type Copy = Uint8Array | "damaged" | "unavailable";

/** One replica of a log. Never rejects. */
export type CopySource = (offset: Offset, maxBytes: number) => Promise<Copy>;

/** The other replicas of a log that are available now, the most up to date first. */
export type ReplicaCopies = (log: Log) => readonly CopySource[];

export interface CopiedBatch {
  readonly header: BatchHeader;
  readonly bytes: Uint8Array;
}

export interface CopyRequest {
  readonly native: Scans;
  readonly log: Log;
  readonly from: Offset;
  readonly to: Offset;
  /** Compaction may have gone over this replica or another, so gaps between offsets are to be expected. */
  readonly isCompacted: boolean;
  /** The caller knows the expected byte count, so it detects missing batches itself. */
  readonly knowsLength: boolean;
  readonly primary: CopySource;
  /** Used only for offsets at which the primary is damaged too. */
  readonly fallbacks: readonly CopySource[];
}

/** No replica has a valid copy of some offset at the moment. */
export class NoGoodCopy extends Error {
  override readonly name = "NoGoodCopy";
}

const PRIMARY_BYTES = 1024 * 1024;
/** Kept small: replicas of a compacted topic differ, so as much as possible should come from one of them. */
const FALLBACK_BYTES = 16 * 1024;

/**
 * The batches with the offsets [from, to), a response at a time. Each has a valid checksum, is in order, and
 * has the leader epoch that this log has at its offset, so it is of the same history. Throws NoGoodCopy.
 */
export async function* copyBatches(request: CopyRequest): AsyncGenerator<readonly CopiedBatch[]> {
  for (let next = request.from; next < request.to;) {
    const run = await nextRun(request, next);
    assert(run.at(-1)!.header.lastOffset >= next, "a verified run does not advance the copy", next);
    yield run.filter(({ header }) => header.baseOffset < request.to);
    next = (run.at(-1)!.header.lastOffset + 1) as Offset;
  }
}

async function nextRun(request: CopyRequest, offset: Offset): Promise<readonly CopiedBatch[]> {
  for (const source of [request.primary, ...request.fallbacks]) {
    const isPrimary = source === request.primary;
    const copy = await source(offset, isPrimary ? PRIMARY_BYTES : FALLBACK_BYTES);
    if (copy === "unavailable" && isPrimary) break;
    const run = typeof copy === "string" ? [] : verifiedRun(request, offset, copy);
    if (run.length > 0) return run;
  }
  throw new NoGoodCopy(`no other replica has a valid copy of offset ${offset} at the moment`);
}

/** The leading batches of a response that can be trusted. */
function verifiedRun(request: CopyRequest, offset: Offset, bytes: Uint8Array): CopiedBatch[] {
  const { log, native, to } = request;
  const run: CopiedBatch[] = [];
  for (let at = 0, next = offset; next < to;) {
    const header = headerAt(bytes, at);
    if (header === null || at + header.sizeBytes > bytes.length) break;
    const end = at + header.sizeBytes;
    const isTrusted =
      hasTrueOffset(request, header, next, at === 0, headerAt(bytes, end)) &&
      agreesWithEpochs(log.epochs.entries, header) &&
      hasValidChecksum(native, bytes, at, header);
    if (!isTrusted) break;
    run.push({ header, bytes: bytes.subarray(at, end) });
    at = end;
    next = (header.lastOffset + 1) as Offset;
  }
  return run;
}

/**
 * No checksum covers the offset, and the other replica may have damage that it has not found yet. A batch
 * that continues the one before it is correctly placed. One after a gap, or the first of a response, which may
 * have been picked because of a wrong offset, must also fit the batch that follows.
 */
function hasTrueOffset(
  { isCompacted, knowsLength, log, to }: CopyRequest,
  { baseOffset, isLegacy, lastOffset }: BatchHeader,
  expected: Offset,
  isFirst: boolean,
  following: BatchHeader | null,
): boolean {
  // DeleteRecords can put the log start inside a batch.
  const mayStartEarlier = isFirst && expected === log.logStartOffset;
  if (lastOffset < expected || (baseOffset < expected && !mayStartEarlier)) return false;
  if (baseOffset < to && lastOffset >= to) return false;
  const followsGap = baseOffset > expected && !isLegacy;
  if (followsGap && !isCompacted && !knowsLength) return false;
  if (!followsGap && !isFirst) return true;
  if (following === null) return isFirst; // otherwise the next response starts with it
  if (following.baseOffset <= lastOffset) return false;
  return isCompacted || following.isLegacy || [lastOffset + 1, to].includes(following.baseOffset);
}
