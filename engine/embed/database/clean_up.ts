import { isCompacted } from "../../core/config/log_config.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { sleep } from "../../io/async/wait.ts";
import { enforceAndTell } from "../../storage/log/logged_retention.ts";
import type { OpenPartition } from "./open_partition.ts";
import type { SharedEngine } from "./shared_engine.ts";

const RETRY_MS = 20;
const BUSY_MS_MAX = 3_600_000;

/** Applies a partition's cleanup policy now. Compaction includes the records that were appended last. */
export async function cleanUp({ machine, store }: SharedEngine, target: OpenPartition): Promise<void> {
  const { clock, logger } = machine;
  const { partition } = target;
  const { log } = partition;
  if (isCompacted(log.config)) {
    await target.lastWrite;
    await log.settled();
    target.requireServed();
    await log.roll();
    for (const endMs = clock.monotonicMs() + BUSY_MS_MAX; !(await store.compact(log)); await sleep(clock, RETRY_MS)) {
      if (clock.monotonicMs() < endMs) continue;
      throw new KafkaError(ErrorCode.REQUEST_TIMED_OUT, `${target.name} is still being compacted or repaired`);
    }
  }
  // A pass that is already running may have started before records expired.
  while (log.retention.running !== null) await Promise.allSettled([log.retention.running]);
  target.requireServed();
  await enforceAndTell(log, logger, clock.wallMs(), partition.highWatermark);
  await log.retention.deletionSync;
}
