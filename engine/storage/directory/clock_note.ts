/** The file `millrace.clock`: the time by which a node last expired data. Apache Kafka ignores it. */
import type { Disk } from "../../io/disk.ts";
import type { HoldState } from "../../io/retention_hold.ts";
import { withChecksum } from "../log/checkpoint_checksums.ts";
import { RECOVERY_POINT_FILE } from "../log/checkpoint_file.ts";

export const CLOCK_NOTE_FILE = "millrace.clock";

const LINE = /^believed=(\d+) gap=(\d+) until=(\d+)\n/;

export function formatClockNote({ believedMs, gapMs, untilMs }: HoldState): Uint8Array {
  return withChecksum(`believed=${Math.floor(believedMs)} gap=${gapMs} until=${Math.floor(untilMs)}\n`);
}

/** Null if the file is missing or damaged. Throws DiskFault. */
export function readClockNote(disk: Disk, dir: string): HoldState | null {
  const bytes = Buffer.from(disk.readAll(`${dir}/${CLOCK_NOTE_FILE}`) ?? []);
  const found = LINE.exec(bytes.toString());
  if (found === null || !bytes.equals(withChecksum(found[0]))) return null;
  return { believedMs: Number(found[1]), gapMs: Number(found[2]), untilMs: Number(found[3]) };
}

/** Without a note: every release and Kafka rewrite this checkpoint while they take records. Throws DiskFault. */
export function guessLastRun(disk: Disk, dir: string): HoldState | null {
  const path = `${dir}/${RECOVERY_POINT_FILE}`;
  const believedMs = disk.exists(path) ? disk.modifiedMs(path) : 0;
  return believedMs > 0 ? { believedMs, gapMs: 0, untilMs: 0 } : null;
}
