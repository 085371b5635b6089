import { DiskFault } from "../../core/model/errors.ts";
import { METADATA_TOPIC_NAME } from "../../core/model/topic_name.ts";
import type { Disk } from "../../io/disk.ts";
import { StoredVerdicts } from "../../storage/directory/stored_verdicts.ts";
import { journalDamage } from "../../storage/journal/stored_journal.ts";
import { JOURNAL_DIRECTORY, parsePartitionDirectory } from "../../storage/log/directory_names.ts";
import type { Problem } from "./check_report.ts";

/** What a start would find damaged: the journal, and each partition. */
export function checkVerdicts(
  disk: Disk,
  dir: string,
  mayBeCompacted: (topic: string) => boolean,
  nodeDirs: readonly string[] = [dir],
): Problem[] {
  const verdicts = new StoredVerdicts(disk, dir);
  const damageIn = (name: string): string | null => {
    if (name === JOURNAL_DIRECTORY) return journalDamage(disk, dir, nodeDirs);
    const { kind, partition = 0, topic = "" } = parsePartitionDirectory(name) ?? {};
    if (kind !== "live" || topic === METADATA_TOPIC_NAME) return null;
    return verdicts.damageOf(topic, partition, "power cut", mayBeCompacted(topic))?.onNode(nodeDirs).message ?? null;
  };
  return disk.list(dir).flatMap((name): Problem[] => {
    const path = `${dir}/${name}`;
    try {
      const message = disk.isDirectory(path) ? damageIn(name) : null;
      return message === null ? [] : [{ severity: "error", path, message }];
    } catch (error) {
      if (!(error instanceof DiskFault)) throw error;
      return [{ severity: "error", path, message: `cannot be read: ${error.systemCode}` }];
    }
  });
}
