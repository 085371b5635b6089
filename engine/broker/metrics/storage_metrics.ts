import type { DirectoryFigures } from "../../log/log_directory.ts";
import { DiskFault } from "../../model/errors.ts";
import type { DirectoryPlace } from "../../store/several_directories.ts";
import type { Exposition } from "./exposition.ts";

export function addDisks(page: Exposition, places: readonly DirectoryPlace[], nowMs: number): void {
  const failed = places.filter(({ disk }) => disk.fault !== null).length;
  page.gauge("millrace_disk_failed", "1 if a write or sync has failed").add(Math.min(failed, 1));
  page.gauge("kafka_log_logmanager_offlinelogdirectorycount", "Data directories that failed").add(failed);
  const syncs = page.family("millrace_sync_seconds", "summary", "Time that the sync of a file takes");
  const free = page.gauge("millrace_disk_free_bytes", "Room on the file system of a data directory");
  for (const { dir, disk } of places) {
    if (disk.syncTimes !== undefined) syncs.addSeconds(disk.syncTimes, nowMs, { dir });
    try {
      free.add(disk.freeBytes(dir), { dir });
    } catch (error) {
      if (!(error instanceof DiskFault)) throw error; // the rest of the page matters most just then
    }
  }
}

export function addUpkeep(page: Exposition, directories: readonly DirectoryFigures[]): void {
  const blocks = page.counter("millrace_journal_syncs_total", "Syncs of the journal");
  const entries = page.counter("millrace_journal_entries_total", "Syncs of logs that they stood for");
  const bytes = page.counter("millrace_journal_written_bytes_total", "Bytes written to the journal");
  const backlog = page.gauge("millrace_compaction_backlog_bytes", "Bytes that are due for compaction");
  const cleanings = page.counter("millrace_compactions_total", "Compactions of a log that ended well");
  for (const { cleaner, dir, journal } of directories) {
    blocks.add(journal?.blocks ?? 0, { dir });
    entries.add(journal?.entries ?? 0, { dir });
    bytes.add(journal?.bytes ?? 0, { dir });
    backlog.add(cleaner.backlogBytes, { dir });
    cleanings.add(cleaner.cleanings, { dir });
  }
}
