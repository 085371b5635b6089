/**
 * The file `millrace.salvaged` in a partition's directory. It lists the offsets whose loss was accepted, so that a
 * backup does not take their empty batches for the records. Apache Kafka ignores it.
 */
import type { Disk, DiskLookup } from "../../io/disk.ts";

export const SALVAGE_NOTE_FILE = "millrace.salvaged";

/** `to` is excluded. */
export interface GivenUp {
  readonly from: number;
  readonly to: number;
}

const LINE = /^from=(\d+) to=(\d+)$/gm;

/** Throws DiskFault. */
export function readSalvageNote(disk: DiskLookup, dir: string): GivenUp[] {
  const text = Buffer.from(disk.readAll(`${dir}/${SALVAGE_NOTE_FILE}`) ?? []).toString();
  return Array.from(text.matchAll(LINE), ([, from, to]) => ({ from: Number(from), to: Number(to) }));
}

export function formatSalvageNote(ranges: readonly GivenUp[]): Uint8Array {
  return Buffer.from([...new Set(ranges.map(({ from, to }) => `from=${from} to=${to}\n`))].join(""));
}

/** Durable on return. Throws DiskFault. */
export function addToSalvageNote(disk: Disk, dir: string, ranges: readonly GivenUp[]): void {
  if (ranges.length === 0) return;
  disk.replaceFile(`${dir}/${SALVAGE_NOTE_FILE}`, formatSalvageNote([...readSalvageNote(disk, dir), ...ranges]));
}
