import type { DirectoryFigures } from "../../storage/directory/log_directory.ts";
import { DiskFault } from "../../core/model/errors.ts";
import type { DirectoryPlace } from "../../cluster/store/several_directories.ts";
import { reportOf } from "../../io/volume/report.ts";
import type { Exposition } from "./exposition.ts";

/** Each range is a separate time series. */
const DAMAGED_RANGES_MAX = 100;

export function addDisks(exposition: Exposition, places: readonly DirectoryPlace[], nowMs: number): void {
  const failed = places.filter(({ disk }) => disk.fault !== null).length;
  exposition.gauge("millrace_disk_failed", "1 if a write or fsync has failed").add(Math.min(failed, 1));
  exposition.gauge("kafka_log_logmanager_offlinelogdirectorycount", "Data directories that failed").add(failed);
  const syncs = exposition.family("millrace_sync_seconds", "summary", "Duration of an fsync");
  const free = exposition.gauge("millrace_disk_free_bytes", "Space on the file system of a data directory");
  for (const { dir, disk } of places) {
    if (disk.syncTimes !== undefined) syncs.addSeconds(disk.syncTimes, nowMs, { dir });
    try {
      free.add(disk.freeBytes(dir), { dir });
    } catch (error) {
      if (!(error instanceof DiskFault)) throw error; // the other metrics matter most when a disk fails
    }
  }
  addVolumes(exposition, places, nowMs);
}

function addVolumes(exposition: Exposition, places: readonly DirectoryPlace[], nowMs: number): void {
  const bound = exposition.gauge("millrace_volume_bound", "1 while the volume limits the node by this resource");
  const latency = exposition.gauge("millrace_volume_latency_seconds", "Duration of one small write to the idle volume");
  const bytes = exposition.gauge("millrace_volume_load_bytes_per_second", "Bytes that the node fsyncs");
  const requests = exposition.gauge("millrace_volume_load_requests_per_second", "Estimated requests of those fsyncs");
  const bytesMax = exposition.gauge("millrace_volume_limit_bytes_per_second", "Bandwidth at which writes have queued");
  const requestsMax = exposition.gauge("millrace_volume_limit_requests_per_second", "Rate at which writes have queued");
  for (const { dir, disk } of places) {
    const report = reportOf(disk.volume.estimate, nowMs);
    for (const by of ["bytes", "requests", "latency"]) bound.add(Number(report.bound === by), { dir, by });
    bytes.add(report.bytesPerSecond, { dir });
    requests.add(report.requestsPerSecond, { dir });
    if (report.latencyMs !== null) latency.add(report.latencyMs / 1000, { dir });
    if (report.bytesPerSecondMax !== null) bytesMax.add(report.bytesPerSecondMax, { dir });
    if (report.requestsPerSecondMax !== null) requestsMax.add(report.requestsPerSecondMax, { dir });
  }
}

export function addUpkeep(exposition: Exposition, directories: readonly DirectoryFigures[]): void {
  const blocks = exposition.counter("millrace_journal_syncs_total", "Journal fsyncs");
  const entries = exposition.counter("millrace_journal_entries_total", "Log fsyncs that the journal replaced");
  const bytes = exposition.counter("millrace_journal_written_bytes_total", "Bytes written to the journal");
  const overlapping = exposition.counter(
    "millrace_journal_overlapping_syncs_total",
    "Journal fsyncs that began beside another",
  );
  const rounds = exposition.counter("millrace_commit_rounds_total", "Shared fsyncs that left the journal out");
  const backlog = exposition.gauge("millrace_compaction_backlog_bytes", "Bytes that are due for compaction");
  const cleanings = exposition.counter("millrace_compactions_total", "Completed log compactions");
  for (const { cleaner, dir, journal } of directories) {
    blocks.add(journal?.blocks ?? 0, { dir });
    entries.add(journal?.entries ?? 0, { dir });
    bytes.add(journal?.bytes ?? 0, { dir });
    overlapping.add(journal?.overlapping ?? 0, { dir });
    rounds.add(journal?.rounds ?? 0, { dir });
    backlog.add(cleaner.backlogBytes, { dir });
    cleanings.add(cleaner.cleanings, { dir });
  }
  addDiskHealth(exposition, directories);
}

function addDiskHealth(exposition: Exposition, directories: readonly DirectoryFigures[]): void {
  const stalled = exposition.gauge("millrace_disk_stalled", "1 while an fsync does not return");
  const read = exposition.counter("millrace_scrub_read_bytes_total", "Bytes that the scrub has verified");
  const completed = exposition.gauge("millrace_scrub_completed_timestamp_seconds", "When the last pass ended");
  const repairs = exposition.counter("millrace_repairs_total", "Repairs of damage from other replicas");
  const ranges = exposition.gauge("millrace_damaged_ranges", "Damaged ranges that are not repaired");
  const bytes = exposition.gauge("millrace_damaged_range_bytes", "Size of a damaged range, by its offsets");
  for (const { dir, isStalled, scrub } of directories) {
    stalled.add(Number(isStalled), { dir });
    read.add(scrub.readBytes, { dir });
    completed.add(Math.floor(scrub.completedMs / 1000), { dir });
    repairs.add(scrub.repairs, { dir });
    ranges.add(scrub.damage.length, { dir });
    if (!exposition.withNames) continue;
    for (const { partition, range, topic } of scrub.damage.slice(0, DAMAGED_RANGES_MAX)) {
      const labels = { topic, partition, first_offset: range.from, last_offset: range.to - 1 };
      bytes.add(range.endPosition - range.position, labels);
    }
  }
}
