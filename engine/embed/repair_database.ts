/** Few runs of a program need this code, so each function loads it. */
import { keepingAlive } from "../io/keep_alive.ts";
import type { DamagedPartition, DatabaseProblem, ProgressOption } from "./database/repair/api.ts";
import type { RecoverOptions, RestoreOptions, RestoredDatabase } from "./database/repair/api.ts";
import type * as Checks from "./database/repair/check_and_recover.ts";
import type * as Restore from "./database/repair/restore.ts";

/** Restores a backup from `folder` into `dir`, which must be new or empty. */
export function restoreDatabase(folder: string, dir: string, options: RestoreOptions = {}): Promise<RestoredDatabase> {
  return keepingAlive((require("./database/repair/restore.ts") as typeof Restore).restoreInto(folder, dir, options));
}

/** Verifies every batch, index and checkpoint. It changes nothing and takes no lock, but blocks the event loop. */
export async function checkDatabase(dir: string, options: ProgressOption = {}): Promise<DatabaseProblem[]> {
  return (require("./database/repair/check_and_recover.ts") as typeof Checks).check(dir, options);
}

/**
 * Replays the journal that a crash has left, and lists the damaged partitions. With `acceptLoss` it salvages them. The
 * database must be closed. It blocks the event loop.
 */
export async function recoverDatabase(dir: string, options: RecoverOptions = {}): Promise<DamagedPartition[]> {
  return (require("./database/repair/check_and_recover.ts") as typeof Checks).recover(dir, options);
}
