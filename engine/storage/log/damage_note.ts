/**
 * The file `millrace.damage` in a partition's directory. It preserves evidence that a restart would lose, such as a
 * replayed journal or a clean shutdown marker, until the log is whole again. Apache Kafka ignores it.
 */
import type { Disk } from "../../io/disk.ts";
import type { Evidence } from "./verdict.ts";

export const DAMAGE_NOTE_FILE = "millrace.damage";

export type DamageNote = Omit<Evidence, "startOffset">;

const LINE = /^durable=(\d+) ordered=(true|false) endUnknown=(true|false)\n$/;

/** Returns `evidence` itself if the directory has no note. Throws DiskFault. */
export function withDamageNote<Known extends DamageNote>(disk: Disk, dir: string, evidence: Known): Known {
  const path = `${dir}/${DAMAGE_NOTE_FILE}`;
  const bytes = disk.exists(path) ? disk.readAll(path) : null;
  if (bytes === null) return evidence;
  // An unreadable note still proves that something was wrong.
  const [, durable = "0", ordered, endUnknown = "true"] = LINE.exec(Buffer.from(bytes).toString()) ?? [];
  return {
    ...evidence,
    durableOffset: Math.max(evidence.durableOffset, Number(durable)),
    isOrdered: evidence.isOrdered || ordered === "true",
    isEndUnknown: evidence.isEndUnknown === true || endUnknown === "true",
  };
}

/** Adds to an existing note. Durable on return. Throws DiskFault. */
export function writeDamageNote(disk: Disk, dir: string, note: DamageNote): void {
  const { durableOffset, isEndUnknown = false, isOrdered } = withDamageNote(disk, dir, note);
  const line = `durable=${durableOffset} ordered=${isOrdered} endUnknown=${isEndUnknown}\n`;
  disk.replaceFile(`${dir}/${DAMAGE_NOTE_FILE}`, Buffer.from(line));
}

/** Durable on return. Throws DiskFault. */
export function removeDamageNote(disk: Disk, dir: string): void {
  if (disk.remove(`${dir}/${DAMAGE_NOTE_FILE}`)) disk.syncDirectory(dir);
}
