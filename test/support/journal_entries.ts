import type { Disk } from "../../engine/io/disk.ts";
import { readJournal } from "../../engine/storage/journal/stored_journal.ts";
import { DATA } from "./directory_harness.ts";

/** Whether a start would replay anything. */
export function hasJournalEntries(disk: Disk): boolean {
  return readJournal(disk, DATA, (files) => files.some((file) => file.entries().next().done !== true));
}
