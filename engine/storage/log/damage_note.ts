/**
 * The file `millrace.damage` in a partition's directory. It preserves evidence that a restart would lose, such as a
 * replayed journal or a clean shutdown marker, until the log is whole again. Apache Kafka ignores it.
 */
import type { Disk } from "../../io/disk.ts";
import type { Evidence } from "./verdict.ts";

export const DAMAGE_NOTE_FILE = "millrace.damage";

export interface DamageNote extends Omit<Evidence, "startOffset"> {
  /** The log was salvaged, and has no records at this offset where another replica may have some. */
  readonly salvagedFrom?: number | undefined;
  /** A single node found the damage after a clean shutdown, so the log had no records beyond `durableOffset`. */
  readonly isEndExact?: boolean;
}

const LINE = /^durable=(\d+) ordered=(true|false) endUnknown=(true|false)(?: salvagedFrom=(\d+))?( endExact)?\n$/;

/** Returns `evidence` itself if the directory has no note. Throws DiskFault. */
export function withDamageNote<Known extends DamageNote>(disk: Disk, dir: string, evidence: Known): Known & DamageNote {
  const path = `${dir}/${DAMAGE_NOTE_FILE}`;
  const bytes = disk.exists(path) ? disk.readAll(path) : null;
  if (bytes === null) return evidence;
  // An unreadable note still proves that something was wrong.
  const [, durable = "0", ordered, endUnknown = "true", salvagedFrom, endExact] =
    LINE.exec(Buffer.from(bytes).toString()) ?? [];
  return {
    ...evidence,
    durableOffset: Math.max(evidence.durableOffset, Number(durable)),
    isOrdered: evidence.isOrdered || ordered === "true",
    isEndUnknown: evidence.isEndUnknown === true || endUnknown === "true",
    ...(endExact !== undefined && { isEndExact: true }),
    ...(salvagedFrom !== undefined && {
      salvagedFrom: Math.min(Number(salvagedFrom), evidence.salvagedFrom ?? Infinity),
    }),
  };
}

/** Adds to an existing note. Durable on return. Throws DiskFault. */
export function writeDamageNote(disk: Disk, dir: string, note: DamageNote): void {
  replaceDamageNote(disk, dir, withDamageNote(disk, dir, note));
}

/** Durable on return. Throws DiskFault. */
export function replaceDamageNote(disk: Disk, dir: string, note: DamageNote): void {
  const { durableOffset, isEndUnknown = false, isOrdered, salvagedFrom } = note;
  const salvaged = salvagedFrom === undefined ? "" : ` salvagedFrom=${salvagedFrom}`;
  const exact = note.isEndExact === true ? " endExact" : "";
  const line = `durable=${durableOffset} ordered=${isOrdered} endUnknown=${isEndUnknown}${salvaged}${exact}\n`;
  disk.replaceFile(`${dir}/${DAMAGE_NOTE_FILE}`, Buffer.from(line));
}

/** Durable on return. Throws DiskFault. */
export function removeDamageNote(disk: Disk, dir: string): void {
  if (disk.remove(`${dir}/${DAMAGE_NOTE_FILE}`)) disk.syncDirectory(dir);
}
