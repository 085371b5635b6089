import type { Offset } from "../../engine/core/model/offsets.ts";
import type { Log } from "../../engine/storage/log/log.ts";
import { planRead } from "../../engine/storage/log/read_planner.ts";
import { HeaderScanner } from "../../engine/storage/segment/header_scanner.ts";
import { PendingRead } from "../../engine/storage/segment/pending_read.ts";

/** `Log.planRead` for a test that cannot await: it waits for the disk where that would be a PendingRead. */
export function planNow(log: Log, from: Offset, upTo: Offset, maxBytes: number, minOneBatch: boolean) {
  const plan = log.planRead(from, upTo, maxBytes, minOneBatch);
  if (!(plan instanceof PendingRead)) return plan;
  const request = { from, maxBytes, minOneBatch, known: log.progress.committedPosition, mayWait: true };
  const bound = Math.min(upTo, log.readableSegments.at(-1)!.readableEnd) as Offset;
  return planRead(log.damage.intactFrom(from), new HeaderScanner(), { ...request, upTo: bound });
}
