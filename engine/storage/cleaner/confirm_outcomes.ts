import type { Offset } from "../../core/model/offsets.ts";
import { CONTROL_BIT } from "../../core/model/record_batch.ts";
import type { Log } from "../log/log.ts";
import { HeaderScanner } from "../segment/header_scanner.ts";
import { whenLoaded } from "../segment/pending_read.ts";
import { positionOf } from "../segment/segment_lookup.ts";
import type { CleaningPace } from "./clean_pace.ts";
import { wrongIndex } from "./clean_transactions.ts";
import type { CleanedTransactions } from "./clean_transactions.ts";

/**
 * A compaction has read up to `from`, and has taken the outcome of the transactions that are unfinished there from the
 * index. This compares them with their markers, before any record is removed. Rejects with KafkaError.
 */
export async function confirmOutcomes(
  log: Log,
  transactions: CleanedTransactions,
  from: Offset,
  pace: CleaningPace,
): Promise<void> {
  const unfinished = transactions.unfinished();
  if (unfinished.size === 0) return;
  const scanner = new HeaderScanner();
  const cached = <Result>(look: () => Result): Result | Promise<Result> => {
    const found = whenLoaded(log.dir, () => scanner.run(false, look));
    return found instanceof Promise ? pace.during(found) : found;
  };
  for (const segment of log.readableSegments.filter(({ readableEnd }) => readableEnd > from)) {
    const position = await cached(() => positionOf(segment, Math.max(from, segment.baseOffset) as Offset, scanner));
    if (position < 0) continue;
    scanner.start(segment.file, position, segment.readableBytes);
    while (await cached(() => scanner.next())) {
      const { attributes, lastOffset, producerId } = scanner;
      const expected = (attributes & CONTROL_BIT) === 0 ? undefined : unfinished.get(producerId);
      if (expected !== undefined) {
        const isRight = expected === null ? !isAbortAt(log, lastOffset) : expected === lastOffset;
        if (!isRight) throw wrongIndex(lastOffset);
        unfinished.delete(producerId);
        if (unfinished.size === 0) return;
      }
      if (pace.isOver) await pace.rest();
    }
  }
}

/** A wrong first offset may lie anywhere, so this asks for the entries up to the end of the log. */
function isAbortAt(log: Log, offset: Offset): boolean {
  return log.abortedTransactions(offset, log.logEndOffset).some(({ lastOffset }) => lastOffset === offset);
}
