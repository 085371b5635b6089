import type { Uuid } from "../core/base/uuid.ts";
import type { Log } from "../storage/log/log.ts";
import type { Partition } from "../storage/partition/partition.ts";
import type { ReadableLog } from "./reader/readable_log.ts";

/** What the reads and the key index of a database need of a partition, whichever process owns it. */
export interface SourcePartition extends ReadableLog {
  readonly topicId: Uuid;
  readonly log: Pick<
    Log,
    "dir" | "disk" | "logStartOffset" | "logEndOffset" | "readableSegments" | "isCompactedBeyond"
  > & { readonly compaction: Pick<Log["compaction"], "recopyCount" | "finishedSwapCount"> };
  /** Only in the owner. */
  readonly onAppend?: Partition["onAppend"];
  /** Only in another process: takes in what the owner has changed. */
  refresh?(): void;
}
