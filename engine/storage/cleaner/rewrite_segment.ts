import { DiskFault } from "../../core/model/errors.ts";
import type { Offset } from "../../core/model/offsets.ts";
import type { Log } from "../log/log.ts";
import type { LogEnvironment } from "../segment/log_environment.ts";
import type { SealedSegment } from "../segment/sealed_segment.ts";
import { TXN_ENTRY_BYTES, decodeTxnEntry } from "../segment/txn_index.ts";
import { CleanedOutput } from "./clean_output.ts";
import { CleaningAborted } from "./clean_pace.ts";
import type { CleaningPace } from "./clean_pace.ts";

export const REWRITE_BUFFER_BYTES = 512 << 10;

interface RewriteTask {
  readonly log: Log;
  readonly environment: LogEnvironment;
  readonly pace: CleaningPace;
  /** See LogCompaction.swap. */
  readonly purgedBelow?: Offset;
  beforeSwap(): Promise<unknown>;
}

/**
 * Replaces adjacent sealed segments with the batches that `fill` adds, unless that resolves to false. Rejects with
 * CleaningAborted or KafkaError.
 */
export async function rewriteSegments(
  task: RewriteTask,
  group: readonly SealedSegment[],
  neededBytes: number,
  fill: (output: CleanedOutput) => Promise<boolean | void>,
): Promise<void> {
  const { environment, log, pace } = task;
  const old = group.at(-1)!;
  if ((await environment.disk.freeBytesSoon(log.dir)) < neededBytes)
    throw new DiskFault("rewrite", old.file.path, "ENOSPC");
  const output = new CleanedOutput({
    environment,
    dir: log.dir,
    baseOffset: group[0]!.baseOffset,
    config: log.config,
    bufferBytes: REWRITE_BUFFER_BYTES,
  });
  let sealed: SealedSegment | null = null;
  try {
    await output.begin();
    if ((await fill(output)) === false) return;
    sealed = await output.seal(old.nextOffset, old.file);
    for (const file of output.writtenFiles) await pace.during(file.sync());
    await pace.during(task.beforeSwap());
    const isSwapped = await log.compaction.swap(group, sealed, output.endOffset, task.purgedBelow);
    if (!isSwapped) throw new CleaningAborted("the log changed while its segment was rewritten");
  } finally {
    if (sealed === null || !log.sealedSegments.includes(sealed)) await output.discard();
  }
}

/** Copies the transaction index entries of the abort markers from `offset` on. */
export function copyAborted(old: SealedSegment, output: CleanedOutput, offset = 0): void {
  const index = old.abortedTransactions();
  for (let at = 0; at + TXN_ENTRY_BYTES <= index.length; at += TXN_ENTRY_BYTES) {
    const aborted = decodeTxnEntry(index, at);
    if (aborted.lastOffset >= offset) output.addAborted(aborted);
  }
}
