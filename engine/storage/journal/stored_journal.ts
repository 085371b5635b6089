import { shellWords } from "../../core/base/shell_words.ts";
import { DiskFault } from "../../core/model/errors.ts";
import type { Disk } from "../../io/disk.ts";
import { JOURNAL_DIRECTORY } from "../log/directory_names.ts";
import { JOURNAL_FILES } from "./journal_format.ts";
import { JournalReader } from "./journal_reader.ts";

/** Passes the journal files of a data directory to `read`, the older one first. Throws DiskFault. */
export function readJournal<Result>(disk: Disk, dir: string, read: (files: JournalReader[]) => Result): Result {
  const files: JournalReader[] = [];
  try {
    for (const name of JOURNAL_FILES) files.push(new JournalReader(disk, `${dir}/${JOURNAL_DIRECTORY}/${name}`));
    return read(files.sort((one, other) => one.generation - other.generation));
  } finally {
    for (const file of files) file.close();
  }
}

/** Says where durable blocks are lost, and what to do; or null. Another process may own the directory. */
export function journalDamage(disk: Disk, dir: string, nodeDirs: readonly string[] = [dir]): string | null {
  const look = (): string | null =>
    unlessGone(() =>
      readJournal(disk, dir, (files) => {
        for (const file of files) file.skipEntries();
        return files.find(({ damage }) => damage !== null)?.damage ?? null;
      }),
    );
  // The owner may void a file while it is read.
  const damage = look();
  if (damage === null || damage !== look()) return null;
  return `${damage}: run \`millrace recover ${shellWords(nodeDirs)}\`, which shows whether records are lost`;
}

/** The owner removes a journal once the segments have all of it, and segments when they expire. */
export function unlessGone<Result>(read: () => Result): Result | null {
  try {
    return read();
  } catch (error) {
    if (error instanceof DiskFault && error.systemCode === "ENOENT") return null;
    throw error;
  }
}
