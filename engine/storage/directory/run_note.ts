import type { Disk, DiskLock } from "../../io/disk.ts";

/**
 * Says that the logs of a data directory lack nothing that the page cache of this machine would not have: no
 * start of the machine lies between them and whoever wrote them, however often that one was killed. Kafka
 * passes over a file of such a name.
 *
 * One line: the page cache as the lock names it, and the epoch that the run gave to the metadata. A later run
 * has a higher one, be it Kafka's, and may have left the logs in another state.
 */
export const RUN_NOTE_FILE = "millrace.run";

/** Whether the run of this epoch was the last, and wrote what this machine still remembers. */
export function isRemembered(disk: Disk, dir: string, lock: DiskLock, epoch: number): boolean {
  const { pageCache } = lock;
  const stored = pageCache === null ? null : disk.readAll(`${dir}/${RUN_NOTE_FILE}`);
  return stored !== null && new TextDecoder().decode(stored) === formatRunNote(pageCache!, epoch);
}

/** Not synced: after a start of the machine it means nothing. Throws DiskFault. */
export function writeRunNote(disk: Disk, dir: string, lock: DiskLock, epoch: number): void {
  const { pageCache } = lock;
  if (pageCache === null) return;
  const file = disk.file(`${dir}/${RUN_NOTE_FILE}`);
  file.create("keep");
  file.truncate(0);
  file.write([new TextEncoder().encode(formatRunNote(pageCache, epoch))], 0);
  file.close();
}

export function removeRunNote(disk: Disk, dir: string): void {
  disk.remove(`${dir}/${RUN_NOTE_FILE}`);
}

function formatRunNote(pageCache: string, epoch: number): string {
  return `${pageCache} ${epoch}\n`;
}
