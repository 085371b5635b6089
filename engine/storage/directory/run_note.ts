import type { Disk, DiskLock } from "../../io/disk.ts";

/**
 * Says that the logs of a data directory lack nothing that the page cache of this machine would not have: no
 * start of the machine lies between them and whoever wrote them, however often that one was killed. Kafka
 * passes over a file of such a name.
 *
 * One line: the page cache as the lock names it, and the epoch that the run gave to the metadata. A later run
 * has a higher one, be it Kafka's, and may have left the logs in another state. A second line has the stamp of
 * the lock, which also holds where the page cache has no name.
 */
export const RUN_NOTE_FILE = "millrace.run";

/** What the note proves about the run that wrote it. */
export interface LastRun {
  /** This machine still remembers all that it wrote. */
  readonly isInPageCache: boolean;
  readonly sawNoFault: boolean;
  readonly epoch: number;
}

/** Throws DiskFault. */
export function readRunNote(disk: Disk, dir: string, lock: DiskLock): LastRun {
  const text = Buffer.from(disk.readAll(`${dir}/${RUN_NOTE_FILE}`) ?? []).toString();
  const [, pageCache = "", epoch, stamp = ""] = /^(.*) (-?\d+)\n(?:(.*)\n)?$/.exec(text) ?? [];
  const isInPageCache = pageCache === lock.pageCache;
  return { isInPageCache, sawNoFault: isInPageCache || stamp === lock.stamp, epoch: Number(epoch) };
}

/** Not synced: after a start of the machine it means nothing. Throws DiskFault. */
export function writeRunNote(disk: Disk, dir: string, lock: DiskLock, epoch: number): void {
  const { pageCache, stamp = null } = lock;
  if (pageCache === null && stamp === null) return;
  const file = disk.file(`${dir}/${RUN_NOTE_FILE}`);
  file.create("keep");
  file.truncate(0);
  file.write([new TextEncoder().encode(`${pageCache ?? ""} ${epoch}\n${stamp ?? ""}\n`)], 0);
  file.close();
}

export function removeRunNote(disk: Disk, dir: string): void {
  disk.remove(`${dir}/${RUN_NOTE_FILE}`);
}
