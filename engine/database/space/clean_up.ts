import type { Store } from "../../cluster/store/store.ts";
import { isCompacted } from "../../core/config/log_config.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { AwakeTime } from "../../io/async/awake_time.ts";
import { sleep } from "../../io/async/wait.ts";
import type { OwnedPartition } from "../owned_partition.ts";
import { DELETE_DELAY_MS } from "./reclaimer.ts";
import type { Reclaimer } from "./reclaimer.ts";

const RETRY_MS = 20;
const BUSY_MS_MAX = 3_600_000;

/** Applies a partition's cleanup policy now, to the records that were appended last too, and frees their space. */
export async function cleanUp(store: Store, reclaimer: Reclaimer, target: OwnedPartition): Promise<void> {
  const { partition } = target;
  const { log } = partition;
  await target.lastWrite;
  await log.settled();
  // An index that compaction overtakes cannot serve lookups while it is rebuilt.
  await target.indexInUse?.follow();
  target.requireServed();
  if (isCompacted(log.config)) await compact(store, target);
  // Its files still have the keys that compaction has removed, and nothing would rebuild them.
  if (target.indexInUse === null && log.compaction.swapCount > 0) await target.dropIndex();
  await reclaimer.reclaimNow(partition);
  target.requireServed();
  if (log.config.fileDeleteDelayMs <= DELETE_DELAY_MS) await log.retention.removeDeletedFiles();
  await store.checkSpace();
  await target.indexInUse?.followCompaction();
}

async function compact(store: Store, { name, partition: { log } }: OwnedPartition): Promise<void> {
  await log.roll();
  for (const waited = new AwakeTime(store.clock); !(await store.compact(log)); await sleep(store.clock, RETRY_MS)) {
    if (!waited.hasPassed(BUSY_MS_MAX)) continue;
    throw new KafkaError(ErrorCode.REQUEST_TIMED_OUT, `${name} is still being compacted or repaired`);
  }
}
