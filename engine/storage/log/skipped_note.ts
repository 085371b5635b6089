/**
 * The file `millrace.skipped` in a partition's directory. It names the last deleted offsets if they had only
 * transaction markers and aborted records, which proves that a position among them has missed nothing. Apache Kafka
 * ignores it.
 */
import type { DiskLookup } from "../../io/disk.ts";

export const SKIPPED_NOTE_FILE = "millrace.skipped";

/** A committed read finds no record from `from` up to `to`, which is excluded. */
export interface SkippedRange {
  readonly from: number;
  readonly to: number;
}

const LINE = /^from=(\d{1,15}) to=(\d{1,15})\n$/;

/** Null if the file is missing or unreadable. Throws DiskFault. */
export function readSkippedNote(disk: DiskLookup, dir: string): SkippedRange | null {
  const found = LINE.exec(Buffer.from(disk.readAll(`${dir}/${SKIPPED_NOTE_FILE}`) ?? []).toString());
  return found && { from: Number(found[1]), to: Number(found[2]) };
}

export function formatSkippedNote({ from, to }: SkippedRange): Uint8Array {
  return Buffer.from(`from=${from} to=${to}\n`);
}
