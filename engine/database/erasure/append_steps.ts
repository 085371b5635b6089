/** The conditional writes with which a leader expires streams. */
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { plainBatch, sizeOfRecord } from "../../core/model/records.ts";
import type { RecordInput } from "../../core/model/records.ts";
import { scans } from "../../io/scans.ts";
import type { AppendSource } from "../../storage/log/append_result.ts";
import type { AppendGate } from "../../storage/segment/log_environment.ts";
import type { SearchKey } from "../keys/index_part.ts";
import type { KeyIndex } from "../keys/key_index.ts";
import type { OwnedPartition } from "../owned_partition.ts";
import type { PurgeContext } from "./purge.ts";

const COMMIT_MS_MAX = 5_000;
/** For the batch's header, and the deltas that `sizeOfRecord` leaves out. */
const BATCH_SHARE = 0.8;

export type ExpiryContext = Pick<PurgeContext, "lifetime" | "store">;

/** The key's last offset. */
export type Condition = readonly [key: SearchKey, offset: number | undefined];

/** Gives the records to append. It runs without a wait before the append, so that what it has verified still holds. */
export type Step = () => readonly RecordInput[];

/** Null while that is not known. */
export function holds(index: KeyIndex, [key, offset]: Condition): boolean | null {
  const status = index.statusOf(key, true, null);
  return status && status.location?.offset === offset;
}

/** Unlike a client, the node may use the room that is kept on a nearly full disk, as far as followers copy into it. */
function sourceFor({ isExhausted, reason }: AppendGate): AppendSource {
  return reason === null || isExhausted ? "client" : "coordinator";
}

/** Resolves when the records are committed. Rejects with KafkaError. */
export async function appendSteps(
  { lifetime, store }: ExpiryContext,
  { name, partition }: OwnedPartition,
  steps: readonly Step[],
  source: AppendSource = sourceFor(partition.log.retention.gate),
): Promise<void> {
  const { maxMessageBytes, segmentBytes } = partition.log.config;
  for (let next = 0; next < steps.length;) {
    const inputs: RecordInput[] = [];
    for (let freeBytes = Math.min(maxMessageBytes, segmentBytes) * BATCH_SHARE; next < steps.length; next++) {
      const records = steps[next]!();
      for (const record of records) freeBytes -= sizeOfRecord(record, inputs.length);
      if (freeBytes < 0 && inputs.length > 0) break;
      inputs.push(...records);
    }
    if (inputs.length === 0) return;
    if (partition.lacksReplicas) {
      throw new KafkaError(ErrorCode.NOT_ENOUGH_REPLICAS, "fewer replicas are in sync than min.insync.replicas");
    }
    const result = partition.append([plainBatch(inputs, store.clock.wallMs(), scans().crc32c)], source);
    if (!result.ok) throw new KafkaError(result.errorCode, result.message);
    const committed = Promise.resolve(partition.committed(result)).then(() => true);
    if (await lifetime.within(COMMIT_MS_MAX, committed)) continue;
    throw new KafkaError(ErrorCode.REQUEST_TIMED_OUT, `${name} waits for a follower or for its disk`);
  }
}
