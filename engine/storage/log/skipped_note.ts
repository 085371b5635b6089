/**
 * The file `millrace.skipped` in a partition's directory. It names the last deleted offsets if they had only
 * transaction markers and aborted records, which proves that a position among them has missed nothing. Apache Kafka
 * ignores it.
 */
import type { Disk, DiskLookup } from "../../io/disk.ts";

export const SKIPPED_NOTE_FILE = "millrace.skipped";

/** A committed read finds no record from `from` up to `to`, which is excluded. */
export interface SkippedRange {
  readonly from: number;
  readonly to: number;
}

const LINE = /^from=(\d{1,15}) to=(\d{1,15})\n$/;

/** Null if the file is missing or unreadable. Throws DiskFault. */
export function readSkippedNote(disk: DiskLookup, dir: string): SkippedRange | null {
  return parseSkippedNote(disk.readAll(`${dir}/${SKIPPED_NOTE_FILE}`));
}

export function parseSkippedNote(bytes: Uint8Array | null): SkippedRange | null {
  const found = LINE.exec(Buffer.from(bytes ?? []).toString());
  return found && { from: Number(found[1]), to: Number(found[2]) };
}

/** Reads a whole file off the event loop. Null if it is missing. Rejects with DiskFault. */
export async function readNoteFile(disk: Disk, path: string): Promise<Uint8Array | null> {
  const facts = await disk.statSoon(path);
  if (facts === null || facts.sizeBytes === 0) return null;
  const file = disk.file(path);
  let copy: Uint8Array | null = null;
  await file.readLater(0, facts.sizeBytes, (bytes) => (copy = new Uint8Array(bytes))).finally(() => file.close());
  return copy;
}

export function formatSkippedNote({ from, to }: SkippedRange): Uint8Array {
  return Buffer.from(`from=${from} to=${to}\n`);
}
