/** Preserves what a damaged journal still proves, before replay removes it. Errors: DiskFault. */
import { probe } from "../../core/base/probes.ts";
import { METADATA_TOPIC_NAME } from "../../core/model/topic_name.ts";
import type { Disk } from "../../io/disk.ts";
import { writeDamageNote } from "../log/damage_note.ts";
import { JOURNAL_DIRECTORY, KEPT_JOURNAL_PREFIX, parsePartitionDirectory } from "../log/directory_names.ts";
import { JOURNAL_FILES } from "./journal_format.ts";
import type { JournalReader } from "./journal_reader.ts";
import type { LogEnd } from "./receipts.ts";
import { ReplayTarget } from "./replay_target.ts";

/** A lost block without a receipt may have had the last records of any partition that is not `accounted` for. */
export function noteLogEnds(
  disk: Disk,
  dir: string,
  files: readonly JournalReader[],
  replayed: ReadonlyMap<string, number>,
  accounted: ReadonlySet<string>,
): void {
  const ends = new Map(replayed);
  const receipted = new Map<string, LogEnd>();
  for (const { receipts } of files) for (const end of receipts?.ends() ?? []) receipted.set(end.path, end);
  for (const end of receipted.values()) {
    const folder = ReplayTarget.find(disk, dir, end)?.folder;
    if (folder !== undefined) ends.set(folder, Math.max(ends.get(folder) ?? 0, end.endOffset));
  }
  const hasUnknownLoss = files.some(({ unknownLosses }) => unknownLosses > 0);
  if (hasUnknownLoss) probe("journal block is lost without a receipt");
  for (const { isDirectory, name } of disk.listEntries(dir)) {
    const partition = isDirectory ? parsePartitionDirectory(name) : null;
    if (partition?.kind !== "live" || partition.topic === METADATA_TOPIC_NAME) continue;
    const isEndUnknown = hasUnknownLoss && !accounted.has(name);
    if (!isEndUnknown && !ends.has(name)) continue;
    writeDamageNote(disk, `${dir}/${name}`, { durableOffset: ends.get(name) ?? 0, isOrdered: false, isEndUnknown });
  }
}

/** Returns a pattern of the new paths. They are plain files, because Apache Kafka refuses an unknown directory. */
export function keepJournal(disk: Disk, dir: string): string {
  const taken = disk.list(dir).filter((name) => name.startsWith(KEPT_JOURNAL_PREFIX));
  const numbers = taken.map((name) => Number.parseInt(name.slice(KEPT_JOURNAL_PREFIX.length), 10) || 0);
  const prefix = `${dir}/${KEPT_JOURNAL_PREFIX}${Math.max(0, ...numbers) + 1}.`;
  for (const name of JOURNAL_FILES) {
    const path = `${dir}/${JOURNAL_DIRECTORY}/${name}`;
    if (disk.fileSize(path) > 0) disk.rename(path, prefix + name);
  }
  disk.syncDirectory(dir);
  return `${prefix}*`;
}
