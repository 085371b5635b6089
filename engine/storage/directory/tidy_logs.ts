import type { Soon } from "../../io/disk.ts";
import { andThen } from "../../io/file_steps.ts";
import type { Log } from "../log/log.ts";
import type { Lifetime } from "../../io/async/lifetime.ts";

/** Logs that share two syncs of the file system. */
const LOGS_AT_ONCE = 1024;

/**
 * Leaves the files of logs that are quiet as a clean stop would: then that has nothing to do for them, and
 * ten thousand logs stop as fast as one. A log that is appended to meanwhile stays as it is, and comes again.
 *
 *   cut what was reserved, write indexes -> sync -> snapshots of producers, which vouch for them -> sync
 *
 * Rejects with the DiskFault of a flush.
 */
export async function tidyLogs(logs: readonly Log[], owner: Lifetime, onTidy: (log: Log) => void): Promise<void> {
  for (let from = 0; from < logs.length; from += LOGS_AT_ONCE) {
    const tidied = new Map<Log, number>();
    await owner.turn().each(logs.slice(from, from + LOGS_AT_ONCE), (log) =>
      whileOpen(log, andThen(log.upkeep.tidyFiles(), (changes) => {
        if (changes !== null) tidied.set(log, changes);
      })));
    await flushAll(tidied.keys());
    await owner.turn().each(tidied, ([log, changes]) => whileOpen(log, log.upkeep.tidyProducers(changes)));
    await flushAll(tidied.keys());
    // Stopped in between, some lack their second half.
    if (owner.isStopped) return;
    await owner.turn().each(tidied, ([log, changes]) => {
      log.upkeep.tidied(changes);
      if (log.isOpen && log.upkeep.isTidy) onTidy(log);
    });
  }
}

async function flushAll(logs: Iterable<Log>): Promise<void> {
  await Promise.all(Array.from(logs, async (log) => whileOpen(log, log.flush())));
}

/** A log that is closed or deleted meanwhile needs none of this. */
function whileOpen(log: Log, work: Soon<void>): Soon<void> {
  if (!(work instanceof Promise)) return;
  return work.catch((error: unknown) => {
    if (log.isOpen) throw error;
  });
}
