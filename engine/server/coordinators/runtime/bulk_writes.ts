/** Writes more records than one batch or one turn holds. They are not durable together. */
import type { Shard } from "./shard.ts";
import { recordRuns } from "./state_batch.ts";
import type { StateMachine, StateRecord } from "./state_machine.ts";

/** A walk over a shard's state. Null stands for an entry that needs no record, so that the walk can pause there. */
export type RecordWalk = Iterable<StateRecord | null>;

/** Entries between two looks at the clock. To write a record takes longer than to plan it. */
const PLANNED_PER_LOOK = 64;

/** As few batches as their size allows, all appended and replayed when this returns. Rejects as Shard.write does. */
export async function writeRuns(shard: Shard<StateMachine>, records: readonly StateRecord[]): Promise<void> {
  await Promise.all([...recordRuns(records)].map((run) => shard.write(run)));
}

/** What is planned in a turn is written in that turn. The walk ends early if the shard is unloaded. */
export async function writeInTurns(shard: Shard<StateMachine>, walk: RecordWalk): Promise<void> {
  let run: StateRecord[] = [];
  let looked = 0;
  for (const record of walk) {
    if (record !== null) run.push(record);
    if (++looked % PLANNED_PER_LOOK !== 0 || !shard.turn.isOver) continue;
    const written = writeRuns(shard, run);
    run = [];
    await written;
    await shard.turn.next();
    if (!shard.isLoaded) return;
  }
  await writeRuns(shard, run);
}
