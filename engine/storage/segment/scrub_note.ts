import type { Disk } from "../../io/disk.ts";
import * as step from "../../io/file_steps.ts";
import type { Steps } from "../../io/file_steps.ts";
import type { Offset } from "../../core/model/offsets.ts";

/** Lets a restart resume the scrub. Kafka ignores a file of this name. */
export const SCRUB_NOTE_FILE = "millrace.scrub";

/** The segment of a partition that holds an offset. */
export interface LogPlace {
  readonly topic: string;
  readonly partition: number;
  readonly offset: Offset;
}

export interface ScrubNote {
  /** By the wall clock, when the latest pass began and when the last complete one ended; 0: never. */
  readonly startedMs: number;
  readonly completedMs: number;
  /** Where the latest pass resumes. Null: it is complete. */
  readonly next: LogPlace | null;
  /** Verified first after a start. */
  readonly damaged: readonly LogPlace[];
}

export const NO_SCRUB_NOTE: ScrubNote = { startedMs: 0, completedMs: 0, next: null, damaged: [] };

/** A note that is missing or torn costs only a pass from the beginning. Throws DiskFault. */
export function readScrubNote(disk: Disk, dir: string): ScrubNote {
  const bytes = disk.readAll(`${dir}/${SCRUB_NOTE_FILE}`);
  if (bytes === null) return NO_SCRUB_NOTE;
  try {
    const text = new TextDecoder().decode(bytes);
    const { completedMs, damaged, next, startedMs } = JSON.parse(text) as ScrubNote;
    const isWhole =
      Number.isFinite(startedMs) &&
      Number.isFinite(completedMs) &&
      (next === null || isPlace(next)) &&
      damaged.every(isPlace);
    return isWhole ? { startedMs, completedMs, next, damaged } : NO_SCRUB_NOTE;
  } catch {
    return NO_SCRUB_NOTE;
  }
}

/** Not synced. Throws DiskFault. */
export function* writeScrubNote(disk: Disk, dir: string, note: ScrubNote): Steps {
  const bytes = new TextEncoder().encode(`${JSON.stringify(note)}\n`);
  const file = disk.file(`${dir}/${SCRUB_NOTE_FILE}`);
  try {
    yield* step.create(file, "keep");
    yield* step.write(file, [bytes], 0);
    yield* step.truncate(file, bytes.length);
  } finally {
    file.close();
  }
}

function isPlace({ offset, partition, topic }: LogPlace): boolean {
  return typeof topic === "string" && Number.isInteger(partition) && Number.isInteger(offset);
}
