/** Makes a range fit for sendfile: in the page cache, and verified since it got there. */
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { ignore } from "../../io/async/wait.ts";
import { READ_LATER_BYTES } from "../../io/disk.ts";
import { BatchVerifier } from "../log/verify_batches.ts";
import type { FileRange } from "../segment/read_plan.ts";
import type { Boundary } from "../segment/verified_bytes.ts";

/** A read goes this far beyond what is wanted, where the last wanted batch most likely ends. */
const SLACK_BYTES = 64 * 1024;
const STEP_BYTES = READ_LATER_BYTES - SLACK_BYTES;
/** The event loop verifies this much of the page cache faster than it could hand it to a thread. */
const INLINE_BYTES_MAX = 64 * 1024;
const INLINE_SLACK_BYTES = 16 * 1024;
/** A reader in order is this many of its ranges ahead, so that the disk works while it does (bench/load, "cold"). */
const AHEAD_RANGES = 4;
const AHEAD_BYTES_MIN = 256 * 1024;
const AHEAD_BYTES_MAX = 4 * 1024 * 1024;

let inlineBuffer: Uint8Array | null = null;

/** The first batch from the start of the range on that is not verified. It may lie far beyond the range. */
export function unverifiedFrom({ baseOffset, file, position }: FileRange): Boundary {
  return file.verified.endFrom(position) ?? { position, nextOffset: baseOffset };
}

/**
 * Verifies the rest of a range on the event loop, if that is cached, and either little or in a file without a watch.
 * Returns the verified end.
 */
export function verifyCached(range: FileRange): number {
  const { file, segment } = range;
  const start = unverifiedFrom(range);
  const goal = range.position + range.length;
  const wanted = goal - start.position;
  if (file.verified.damagedAt === start.position) return start.position;
  const verifier = verifierFrom(range, start);
  if (file.verified.staysUnwatched && file.canVerifyNow(start.position, wanted)) {
    // After a load, `verifyAgain` would do the same work. By then the trust in another file may have lapsed, so a busy
    // broker would load and plan until the fetch times out.
    for (const piece of cachedPieces(range, verifier, goal, segment.readableBytes)) {
      take(range, verifier, piece, piece.length);
    }
  } else if (wanted <= INLINE_BYTES_MAX) {
    const length = Math.min(wanted + INLINE_SLACK_BYTES, segment.readableBytes - start.position);
    const bytes = cachedBytes(range, start.position, length);
    if (bytes !== null) take(range, verifier, bytes, length);
  }
  return unverifiedFrom(range).position;
}

/** Checks the unwatched part of a range once more, on the event loop, and forgets it unless it is cached and intact. */
export function verifyAgain(range: FileRange): void {
  const { baseOffset, file, length, loaded, position } = range;
  const end = unverifiedFrom(range);
  const goal = Math.min(position + length, end.position, file.verified.unwatchedBelow);
  if (file.storedLength(position, goal - position) === 0) return;
  file.verified.noteRecheck();
  const verifier = new BatchVerifier({ position, nextOffset: baseOffset }, end);
  const first = loaded?.take()?.subarray(0, goal - position);
  if (first !== undefined) verifier.take(first, first.length);
  for (const piece of cachedPieces(range, verifier, goal, end.position)) verifier.take(piece, piece.length);
  if (verifier.verified.position < goal) file.verified.forget(verifier.verified.position, goal);
}

/** What `verifier` has to take next, until it is at `goal` or at a bad batch, or a piece is not cached. */
function* cachedPieces(range: FileRange, verifier: BatchVerifier, goal: number, end: number): Generator<Uint8Array> {
  while (verifier.verified.position < goal && !verifier.isDamaged) {
    const wanted = Math.min(Math.max(goal, verifier.openEnd) - verifier.position, INLINE_BYTES_MAX);
    const count = Math.max(wanted + INLINE_SLACK_BYTES, verifier.neededBytes);
    const bytes = cachedBytes(range, verifier.position, Math.min(count, end - verifier.position));
    if (bytes === null) return;
    yield bytes;
  }
}

/** Valid until the next call. */
function cachedBytes({ file }: FileRange, position: number, length: number): Uint8Array | null {
  inlineBuffer ??= new Uint8Array(INLINE_BYTES_MAX + INLINE_SLACK_BYTES);
  const buffer = length > inlineBuffer.length ? new Uint8Array(length) : inlineBuffer.subarray(0, length);
  return length > 0 && file.readCached(buffer, 0, length, position) === length ? buffer : null;
}

/** Verifies up to `end` or the first bad batch, off the loop. Resolves to where it got, or rejects with DiskFault. */
export async function verifyUpTo(range: FileRange, end: number): Promise<number> {
  const { file, segment } = range;
  const goal = Math.min(end, segment.readableBytes);
  let at = unverifiedFrom(range);
  while (at.position < goal && at.position !== file.verified.damagedAt) {
    const start = { position: at.position, nextOffset: at.nextOffset, epoch: at.epoch };
    const reached = await file.once(`verify ${start.position}`, () => verifyStep(range, start, goal));
    if (reached.position === start.position) return start.position;
    at = file.verified.endFrom(reached.position) ?? reached;
  }
  return at.position;
}

/** For a reader that has come to `range` in order. A failure shows when those bytes are asked for. */
export function verifyAhead(range: FileRange, verifiedEnd: number): void {
  const { file, length, position, segment } = range;
  if (verifiedEnd >= segment.readableBytes) return;
  const aheadBytes = Math.min(AHEAD_BYTES_MAX, Math.max(AHEAD_BYTES_MIN, AHEAD_RANGES * length));
  if (verifiedEnd >= position + aheadBytes || !file.verified.covers(position - 1, position)) return;
  file.once("ahead", () => verifyUpTo(range, verifiedEnd + aheadBytes)).catch(ignore);
}

/** For a sender: a range may be evicted while it waits for a slow client. */
export const SENDABLE_RANGES = {
  isReady({ file }: FileRange, position: number, length: number): boolean {
    return file.verified.covers(position, position + length) && file.isResident(position, length);
  },

  async load(range: FileRange, end: number): Promise<void> {
    const reached = await verifyUpTo(range, end);
    if (reached >= end) return;
    throw new KafkaError(ErrorCode.CORRUPT_MESSAGE, `${range.file.path} is damaged at byte ${reached}`);
  },
};

async function verifyStep(range: FileRange, start: Boundary, end: number): Promise<Boundary> {
  const verifier = verifierFrom(range, start);
  const goal = Math.min(end, start.position + STEP_BYTES);
  const sizeBytes = range.segment.readableBytes;
  while (verifier.verified.position < goal && !verifier.isDamaged) {
    const { neededBytes, openEnd, position } = verifier;
    const wanted = Math.min(Math.max(goal, openEnd, position) - position + SLACK_BYTES, READ_LATER_BYTES);
    const length = Math.min(Math.max(wanted, neededBytes), sizeBytes - position);
    await range.file.readLater(position, length, (piece) => take(range, verifier, piece, length));
  }
  return verifier.verified;
}

function verifierFrom({ segment }: FileRange, start: Boundary): BatchVerifier {
  return new BatchVerifier(start, { position: segment.readableBytes, nextOffset: segment.readableEnd });
}

function take({ file }: FileRange, verifier: BatchVerifier, piece: Uint8Array, asked: number): void {
  const from = verifier.verified.position;
  verifier.take(piece, asked);
  const { epoch, nextOffset, position } = verifier.verified;
  if (position > from) file.verified.add(from, position, nextOffset, epoch);
  if (verifier.isDamaged) file.noteDamage(position, verifier.position + piece.length);
}
