import type { Store } from "../../engine/cluster/store/store.ts";
import type { Database } from "../../engine/embed/database/api.ts";
import { databaseOn } from "../../engine/embed/database/database.ts";
import { SILENT_LOGGER } from "../../engine/io/logger.ts";
import { NOW, codecs } from "./log_harness.ts";
import type { SimulatedDisk } from "./simulated/disk_simulated.ts";
import { CountingRandom, TickingClock, openStore } from "./store_harness.ts";

const PROPERTIES = {
  "offsets.topic.num.partitions": "1",
  "transaction.state.log.num.partitions": "1",
  "log.segment.delete.delay.ms": "1000",
};
const TICKS_MAX = 5_000;

/** A small index can force a roll within a write, which the journal therefore leaves to the coordinator. */
export const COMMITTERS = { journal: {}, coordinator: { "segment.index.bytes": 4_096 } };

let starts = 0;

/** Opens the database, runs `work` and closes it, while simulated time passes. */
export async function withDatabase<Result>(
  disk: SimulatedDisk,
  work: (db: Database, clock: TickingClock, store: Store) => Promise<Result>,
): Promise<Result> {
  const clock = new TickingClock(NOW);
  const firstId = 1 + 1000 * starts++;
  const machine = { clock, codecs, logger: SILENT_LOGGER, random: new CountingRandom(firstId + 500) };
  const running = (async (): Promise<Result> => {
    const store = await openStore({ disk, clock, firstId, properties: PROPERTIES });
    await using db = await databaseOn(store, machine, {});
    return await work(db, clock, store);
  })();
  const settled = Promise.allSettled([running]).then(() => true);
  const turn = (): Promise<boolean> => new Promise((resolve) => setImmediate(resolve, false));
  for (let ticks = 0; !(await Promise.race([settled, turn()])); ticks++) {
    if (ticks === TICKS_MAX) throw new Error("the database hangs");
    // The steps grow, so that waiting for a coordinator's timeout takes few of them.
    clock.advance(ticks);
  }
  return running;
}
