import { DataDirectoryError } from "../../core/model/errors.ts";
import type { Disk } from "../../io/disk.ts";
import { JournaledRun } from "../segment/journaled_run.ts";
import type { JournalReader } from "./journal_reader.ts";
import { ReplayTargets } from "./replay_target.ts";
import { journalDamage, readJournal, unlessGone } from "./stored_journal.ts";

/**
 * What the journal has and the segment files lack, by the path of the file. Changes nothing, so another process may own
 * the directory. `prefix` selects paths within it. Throws DataDirectoryError if the journal is damaged.
 */
export function journaledRuns(disk: Disk, dir: string, prefix = ""): Map<string, JournaledRun> {
  const targets = new ReplayTargets(disk, dir);
  const runs = new Map<string, { from: number; to: number; pieces: Uint8Array[] }>();
  const collect = (file: JournalReader): void => {
    for (const entry of file.entries()) {
      const { bytes, path, position } = entry;
      if (!path.startsWith(prefix)) continue;
      if (runs.get(path)?.to !== position) {
        if (unlessGone(() => targets.of(entry, false)?.has(entry)) !== false) continue;
        // What bypassed the journal in between was fsynced, with all before it.
        runs.set(path, { from: position, to: position, pieces: [] });
      }
      runs.get(path)!.pieces.push(bytes.slice());
      runs.get(path)!.to += bytes.length;
    }
    const damage = file.damage === null ? null : journalDamage(disk, dir);
    if (damage !== null) throw new DataDirectoryError("DAMAGED", damage);
  };
  try {
    unlessGone(() => readJournal(disk, dir, (files) => files.forEach(collect)));
  } finally {
    targets.close();
  }
  return new Map(
    [...runs].map(([path, run]) => [`${dir}/${path}`, new JournaledRun(run.from, Buffer.concat(run.pieces))]),
  );
}
