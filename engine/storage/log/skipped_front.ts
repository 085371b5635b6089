/** Tells whether a reader below the log start has missed a record, from the segments or else from skipped_note.ts. */
import { partitionPoint } from "../../core/base/partition_point.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { Offset } from "../../core/model/offsets.ts";
import { CONTROL_BIT, TRANSACTIONAL_BIT } from "../../core/model/record_batch.ts";
import type { Disk } from "../../io/disk.ts";
import { waitFor } from "../../io/file_steps.ts";
import type { Steps } from "../../io/file_steps.ts";
import type { HeaderScanner } from "../segment/header_scanner.ts";
import { PagesEvicted, whenLoaded } from "../segment/pending_read.ts";
import { positionOf } from "../segment/segment_lookup.ts";
import { skipToRecord } from "./next_record.ts";
import type { SearchedLog } from "./next_record.ts";
import {
  SKIPPED_NOTE_FILE,
  formatSkippedNote,
  parseSkippedNote,
  readNoteFile,
  readSkippedNote,
} from "./skipped_note.ts";
import type { SkippedRange } from "./skipped_note.ts";

export interface FrontedLog extends SearchedLog {
  readonly dir: string;
  readonly disk: Disk;
  readonly isOpen: boolean;
  readonly logStartOffset: Offset;
  readonly logEndOffset: Offset;
  flush(): Promise<void>;
}

/** The binary search works on 32 bits. */
const OFFSETS_MAX = 2 ** 30;

/** Whether only markers and aborted records lay between `offset` and the log start. Rejects with KafkaError. */
export async function hasMissedNothing(log: FrontedLog, scanner: HeaderScanner, offset: number): Promise<boolean> {
  const note = parseSkippedNote(await readNoteFile(log.disk, `${log.dir}/${SKIPPED_NOTE_FILE}`));
  const from = note !== null && offset >= note.from ? Math.max(offset, note.to) : offset;
  const look = (): boolean => skipToRecord(log, scanner, from as Offset, log.logStartOffset) >= log.logStartOffset;
  return whenLoaded(log.dir, () => scanner.run(false, look));
}

/**
 * Called before the batches below `end` leave the disk. Neither damage nor a full disk may hold up a deletion, so those
 * only cost the note. PagesEvicted postpones the deletion instead.
 */
export function* noteSkippedFront(log: FrontedLog, scanner: HeaderScanner, end: Offset): Steps {
  // A broker's retention comes here too, and must not make the event loop wait for the disk.
  const look = () => (log.isOpen ? scanner.run(false, () => skippedRangeBefore(log, scanner, end)) : null);
  try {
    const found = yield* waitFor(whenLoaded(log.dir, look));
    if (found !== null && log.isOpen) yield* waitFor(writeNote(log, found));
  } catch (error) {
    if (error instanceof PagesEvicted || !(error instanceof KafkaError)) throw error;
  }
}

function skippedRangeBefore(log: FrontedLog, scanner: HeaderScanner, end: Offset): SkippedRange | null {
  const first = log.readableSegments[0]!.baseOffset;
  const reachesEnd = (offset: number): boolean => skipToRecord(log, scanner, offset as Offset, end) >= end;
  if (end <= first || !reachesEnd(end - 1)) return null;
  // A position is saved after the marker of its last record, so the commonest case needs no file.
  if (end - 2 >= first && isTransactionalData(log, scanner, end - 2) && !reachesEnd(end - 2)) return null;
  const count = Math.min(end - first, OFFSETS_MAX);
  const from = end - count + partitionPoint(count, (at) => !reachesEnd(end - count + at));
  const old = readSkippedNote(log.disk, log.dir);
  return { from: old !== null && old.from < from && old.to >= from ? old.from : from, to: end };
}

function isTransactionalData(log: FrontedLog, scanner: HeaderScanner, offset: number): boolean {
  const segment = log.readableSegments.findLast(({ baseOffset }) => baseOffset <= offset)!;
  if (positionOf(segment, offset as Offset, scanner) < 0) return false;
  return (scanner.attributes & (CONTROL_BIT | TRANSACTIONAL_BIT)) === TRANSACTIONAL_BIT;
}

async function writeNote(log: FrontedLog, range: SkippedRange): Promise<void> {
  // Otherwise a power loss could give these offsets to other records.
  await log.flush();
  if (log.isOpen) await log.disk.replaceFileLater(`${log.dir}/${SKIPPED_NOTE_FILE}`, formatSkippedNote(range));
}
