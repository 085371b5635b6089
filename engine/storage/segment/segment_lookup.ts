import { KafkaError } from "../../core/model/errors.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { NO_EPOCH } from "../../core/model/offsets.ts";
import type { Offset } from "../../core/model/offsets.ts";
import { MAGIC_V2 } from "../../core/model/record_batch.ts";
import { scans } from "../../io/scans.ts";
import { hasValidChecksum } from "./batch_checksum.ts";
import type { HeaderScanner } from "./header_scanner.ts";
import type { ReadableSegment } from "./segment.ts";

/** A reader has met a bad batch in this segment. */
export class DamagedSegment extends KafkaError {
  readonly baseOffset: Offset;

  constructor({ baseOffset, file }: ReadableSegment, where: string) {
    super(ErrorCode.CORRUPT_MESSAGE, `${file.path} is damaged ${where}`);
    this.baseOffset = baseOffset;
  }
}

/**
 * Where the first batch whose last offset is at least `offset` starts; -1 when the segment has none.
 * Leaves `scanner` on that batch; `recordsBytes` as in HeaderScanner.start. The index only says where to
 * begin: an entry that does not lead to a batch at or below the offset is not believed, and the walk starts
 * at the front. Throws KafkaError CORRUPT_MESSAGE for damage in the way.
 */
export function positionOf(
  segment: ReadableSegment,
  offset: Offset,
  scanner: HeaderScanner,
  recordsBytes = 0,
): number {
  const end = segment.readableBytes;
  const marked = scanner.bookmarks.positionOf(segment, offset);
  const likely = marked >= 0 && marked < end ? marked : segment.likelyPosition(offset);
  if (likely >= 0) {
    scanner.startAt(segment.file, likely, end, recordsBytes);
    const isThere = scanner.next() && isAtOrBelow(segment, offset, scanner);
    if (isThere && scanner.lastOffset >= offset) return likely;
  }
  const from = segment.positionBefore(offset);
  scanner.start(segment.file, from, end, recordsBytes);
  if (from > 0) {
    const believed = scanner.next() && isAtOrBelow(segment, offset, scanner);
    if (!believed) scanner.start(segment.file, 0, end);
    else if (scanner.lastOffset >= offset) return scanner.position;
  }
  while (scanner.next()) {
    if (scanner.lastOffset < offset) continue;
    const { baseOffset, position } = scanner;
    if (baseOffset <= offset) return position;
    requireTrueGap(segment, offset, position, scanner);
    scanner.startAt(segment.file, position, end, recordsBytes);
    scanner.next();
    return position;
  }
  if (scanner.ended !== "end") throw damaged(segment, scanner);
  requireTrueGap(segment, offset, end, scanner);
  return -1;
}

/** `scanner.next`, but damage is an error instead of the segment's end. */
export function nextInOrder(segment: ReadableSegment, scanner: HeaderScanner): boolean {
  const least = scanner.lastOffset + 1;
  const isThere = scanner.next();
  if (!isThere && scanner.ended !== "end") throw damaged(segment, scanner);
  if (isThere && scanner.baseOffset < least) throw outOfOrder(segment, scanner);
  return isThere;
}

/** For the batch that `positionOf` has found. No checksum covers its offset and epoch, so its neighbours have to. */
export function confirmOffset(segment: ReadableSegment, scanner: HeaderScanner): void {
  const { file, readableBytes, readableEnd } = segment;
  const { baseOffset, lastOffset, nextPosition, position } = scanner;
  if (file.verified.endFrom(position) !== null) return;
  if (nextPosition < readableBytes ? scanner.isContinued() : lastOffset + 1 === readableEnd) return;
  requireInOrder(segment, baseOffset, position, scanner);
  scanner.start(file, position, readableBytes);
  scanner.next();
}

/**
 * No batch has `offset`, and the next is at `position`. Compaction leaves that; but so does a damaged offset,
 * which no checksum covers, and a reader would skip records. Then the batches around are out of order, or the
 * one before has a wrong checksum.
 */
function requireTrueGap(segment: ReadableSegment, offset: Offset, position: number, scanner: HeaderScanner) {
  const before = requireInOrder(segment, offset, position, scanner);
  if (before < 0 || segment.file.verified.covers(before, position)) return;
  scanner.start(segment.file, before, position);
  if (scanner.next()) intactBatch(segment, scanner);
}

/** The whole batch that `scanner` is on. */
export function intactBatch(segment: ReadableSegment, scanner: HeaderScanner): Uint8Array {
  const bytes = copyIfIntact(scanner);
  if (bytes === null) throw new DamagedSegment(segment, `at byte ${scanner.position}: the CRC does not match`);
  return bytes;
}

/** Like `intactBatch`, but null for a damaged one. */
export function copyIfIntact(scanner: HeaderScanner): Uint8Array | null {
  const bytes = scanner.copyBatch();
  const header = { isLegacy: scanner.magic < MAGIC_V2, sizeBytes: scanner.sizeBytes };
  return bytes.length === header.sizeBytes && hasValidChecksum(scans(), bytes, 0, header) ? bytes : null;
}

/** Walks from the batch before `offset` past the one at `position`. Returns where its predecessor starts, or -1. */
function requireInOrder(segment: ReadableSegment, offset: Offset, position: number, scanner: HeaderScanner): number {
  const { baseOffset, file, readableBytes, readableEnd } = segment;
  const from = offset > baseOffset ? segment.positionBefore((offset - 1) as Offset) : 0;
  scanner.start(file, from, readableBytes);
  let before = -1;
  let epochBefore: number = NO_EPOCH;
  let epoch: number = NO_EPOCH;
  for (let least: number = baseOffset; scanner.next(); least = scanner.lastOffset + 1) {
    const { baseOffset: first, lastOffset: last, leaderEpoch } = scanner;
    if (first < least || last < first || last >= readableEnd) throw outOfOrder(segment, scanner);
    if (scanner.position > position) {
      if (!isStrayEpoch(epochBefore, epoch, leaderEpoch)) break;
      throw new DamagedSegment(segment, `at byte ${position}: its leader epoch is out of order`);
    }
    if (scanner.position < position) before = scanner.position;
    else if (first === least && leaderEpoch === epoch) break;
    epochBefore = epoch;
    epoch = leaderEpoch;
  }
  return before;
}

/** Epochs only rise, so one batch cannot have another than both its neighbours. Old formats have none. */
export function isStrayEpoch(before: number, epoch: number, after: number): boolean {
  return before === after && epoch !== before && before !== NO_EPOCH && epoch !== NO_EPOCH;
}

function isAtOrBelow(segment: ReadableSegment, offset: Offset, { baseOffset }: HeaderScanner): boolean {
  return baseOffset >= segment.baseOffset && baseOffset <= offset;
}

export function outOfOrder(segment: ReadableSegment, scanner: HeaderScanner): KafkaError {
  return new DamagedSegment(segment, `near byte ${scanner.position}: offsets are out of order`);
}

function damaged(segment: ReadableSegment, scanner: HeaderScanner): KafkaError {
  return new DamagedSegment(segment, `at byte ${scanner.nextPosition}: no batch header`);
}
