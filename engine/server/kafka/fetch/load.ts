import { DiskFault } from "../../../core/model/errors.ts";
import type { Partition } from "../../../storage/partition/partition.ts";
import type { PendingRead } from "../../../storage/segment/pending_read.ts";
import type { Call } from "../call.ts";

/** Disk reads that one Fetch or ShareFetch has in flight. */
export const LOADS_AT_ONCE = 4;

/** Reads what the plan of a partition lacks. False: the disk has failed, which the client must be told. */
export async function loadFor(call: Call, { index, topic }: Partition, pending: PendingRead): Promise<boolean> {
  try {
    await pending.loadOrFail();
    return true;
  } catch (error) {
    if (!(error instanceof DiskFault)) throw error;
    call.services.logger.error("a fetch cannot read a partition", { topic, partition: index, reason: error.message });
    return false;
  }
}
