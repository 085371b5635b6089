/** What `millrace recover` and `recoverDatabase` do to one data directory. */
import { JOURNAL_DIRECTORY } from "../../storage/log/directory_names.ts";
import { recoverDirectory, surveyDirectory } from "./recover_directory.ts";
import type { DirectoryRecovery } from "./recover_directory.ts";
import { removedPartitions } from "./removed_partitions.ts";

/** Changes nothing unless there is a journal or `maySalvage` is set. Throws DataDirectoryError, DiskFault. */
export function recoverOrSurvey(
  recovery: Omit<DirectoryRecovery, "removed">,
  maySalvage: boolean,
): { readonly hadJournal: boolean } {
  const { dir, environment, nodeDirs } = recovery;
  const hadJournal = environment.disk.isDirectory(`${dir}/${JOURNAL_DIRECTORY}`);
  const run = hadJournal || maySalvage ? recoverDirectory : surveyDirectory;
  run({ ...recovery, removed: removedPartitions(environment.disk, dir, nodeDirs) });
  return { hadJournal };
}
