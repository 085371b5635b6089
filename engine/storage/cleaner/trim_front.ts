/** Frees the part of a segment that lies below the log start offset. Retention can only delete whole segments. */
import { NO_TIMESTAMP } from "../../core/model/offsets.ts";
import type { Offset } from "../../core/model/offsets.ts";
import { BATCH_HEADER_BYTES, leaderEpochOf, maxTimestampOf, stampBatch } from "../../core/model/record_batch.ts";
import { runSoon } from "../../io/file_steps.ts";
import { scans } from "../../io/scans.ts";
import type { Log } from "../log/log.ts";
import { DeletedKeys } from "../log/deleted_keys.ts";
import { noteSkippedFront } from "../log/skipped_front.ts";
import { emptyBatch } from "../segment/empty_batch.ts";
import type { HeaderScanner } from "../segment/header_scanner.ts";
import type { LogEnvironment } from "../segment/log_environment.ts";
import { whenLoaded } from "../segment/pending_read.ts";
import type { SealedSegment } from "../segment/sealed_segment.ts";
import { positionOf } from "../segment/segment_lookup.ts";
import type { CleanedOutput } from "./clean_output.ts";
import { CleaningAborted } from "./clean_pace.ts";
import type { CleaningPace } from "./clean_pace.ts";
import { CleanReader } from "./clean_reader.ts";
import { REWRITE_BUFFER_BYTES, copyAborted, rewriteSegments } from "./rewrite_segment.ts";

/** What the first segment would lose. Throws KafkaError. */
export function deletedBytesOf({ logStartOffset, readableSegments: [first] }: Log, scanner: HeaderScanner): number {
  if (first === undefined || first.baseOffset >= logStartOffset) return 0;
  const position = logStartOffset < first.readableEnd ? positionOf(first, logStartOffset, scanner) : -1;
  return position < 0 ? first.readableBytes : position - BATCH_HEADER_BYTES;
}

/** One empty batch replaces those below `offset`, so that recovery finds no gap. `offset` must be durable. */
export async function trimFront(
  log: Log,
  offset: Offset,
  environment: LogEnvironment,
  pace: CleaningPace,
): Promise<void> {
  const guard = (segment: SealedSegment): void => {
    if (!log.isOpen || log.sealedSegments[0] !== segment) throw new CleaningAborted("the log has changed");
  };
  await log.compaction.resumeSwap();
  const [old] = log.sealedSegments;
  if (!log.isOpen || old === undefined || offset <= old.baseOffset || offset >= old.nextOffset) return;
  const { scanner } = environment;
  const { baseOffset, position } = await whenLoaded(old.file.path, () => {
    guard(old);
    // No walk over the headers gets past a damaged one.
    const intact = log.damage.intactFrom(offset)[0]!;
    const found = scanner.run(false, () => positionOf(intact, offset, scanner));
    return { position: found, baseOffset: scanner.baseOffset };
  });
  if (position <= 0) return;
  await runSoon(noteSkippedFront(log, scanner, baseOffset));
  await DeletedKeys.of(log, environment).beforeDeletion(baseOffset);
  guard(old);
  const { codecs, unpackedBytesMax } = environment;
  const reader = new CleanReader({
    native: scans(),
    codecs,
    pace,
    unpackedBytesMax,
    chunkBytes: REWRITE_BUFFER_BYTES,
    guard,
  });
  reader.begin(old, position);
  // The swap forgets the old files, so the fsync of their roll must have ended.
  const task = { log, environment, pace, beforeSwap: () => log.flush() };
  await rewriteSegments(task, [old], old.readableBytes - position, async (output) => {
    while (await reader.fill()) {
      guard(old);
      while (reader.next()) {
        if (output.sizeBytes === 0) begin(output, old, reader);
        const { bytes, lastOffset, sizeBytes, start } = reader;
        output.add(bytes, start, sizeBytes, lastOffset, maxTimestampOf(bytes, start));
      }
      await output.flushAt(pace);
    }
  });
}

function begin(output: CleanedOutput, old: SealedSegment, { baseOffset, bytes, start }: CleanReader): void {
  const filler = emptyBatch(baseOffset - old.baseOffset, NO_TIMESTAMP);
  stampBatch(filler, 0, old.baseOffset, leaderEpochOf(bytes, start));
  output.add(filler, 0, filler.length, (baseOffset - 1) as Offset, NO_TIMESTAMP);
  copyAborted(old, output, baseOffset);
}
