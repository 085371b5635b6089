/** Cleaning one log by hand, as LogCleaner does, and what readers see of it. */
import { cleanLog } from "../../engine/storage/cleaner/clean_log.ts";
import type { CleaningResult, CleaningSettings } from "../../engine/storage/cleaner/clean_log.ts";
import { CleaningBudget, CleaningPace } from "../../engine/storage/cleaner/clean_pace.ts";
import { dirtyRange } from "../../engine/storage/cleaner/clean_selection.ts";
import type { DirtyRange } from "../../engine/storage/cleaner/clean_selection.ts";
import type { Log } from "../../engine/storage/log/log.ts";
import type { LogEnvironment } from "../../engine/storage/segment/log_environment.ts";
import { AbortedProducers } from "../../engine/core/model/aborted_producers.ts";
import { batchesIn, recordsOfBatch } from "../../engine/core/model/batch_run.ts";
import type { Offset } from "../../engine/core/model/offsets.ts";
import { codecs, readBytes } from "./log_harness.ts";

export const SMALL_CLEANING: CleaningSettings = {
  dedupeBufferBytes: 1 << 20,
  loadFactor: 0.9,
  ioBufferBytes: 16 * 1024,
};

export function rangeOf(log: Log, cleanedUpTo: number | null, nowMs: number): DirtyRange {
  const stable = Math.min(log.stableOffset, log.firstUnstableOffset ?? Infinity);
  return dirtyRange({
    config: log.config,
    logStartOffset: log.logStartOffset,
    logEndOffset: log.logEndOffset,
    sealed: log.sealedSegments.map((segment) => ({
      baseOffset: segment.baseOffset,
      sizeBytes: segment.readableBytes,
      newestMs: () => segment.largestTimestamp().timestamp,
      firstMs: () => segment.firstTimestamp(),
    })),
    activeBase: log.activeBaseOffset,
    stableOffset: stable as Offset,
    cleanedUpTo: cleanedUpTo as Offset | null,
  }, nowMs as never);
}

export interface CleanOptions {
  readonly cleanedUpTo?: number | null;
  readonly settings?: Partial<CleaningSettings>;
  readonly pace?: CleaningPace;
  readonly beforeFirstSwap?: () => Promise<void>;
}

export function clean(log: Log, environment: LogEnvironment, options: CleanOptions = {}): Promise<CleaningResult> {
  const { clock } = environment;
  return cleanLog({
    log,
    environment,
    range: rangeOf(log, options.cleanedUpTo ?? null, clock.wallMs()),
    settings: { ...SMALL_CLEANING, ...options.settings },
    pace: options.pace ?? new CleaningPace(clock, new CleaningBudget(clock, Infinity)),
    beforeFirstSwap: options.beforeFirstSwap ?? (async () => {}),
  });
}

export interface SeenRecord {
  readonly offset: number;
  readonly timestamp: number;
  readonly key: string | null;
  readonly value: string | null;
}

const text = new TextDecoder();

/** What a consumer sees, read_committed or not. */
export function readSeen(log: Log, isolation: "committed" | "uncommitted" = "uncommitted"): SeenRecord[] {
  const stable = isolation === "committed" ? log.firstUnstableOffset ?? log.stableOffset : log.stableOffset;
  const upTo = Math.min(stable, log.stableOffset) as Offset;
  const from = log.logStartOffset;
  if (from >= upTo) return [];
  const seen: SeenRecord[] = [];
  const aborted = new AbortedProducers(
    isolation === "committed" ? log.abortedTransactions(from, upTo) : [],
  );
  // In small answers, each from where the last one ended: as a consumer does.
  for (let next: number = from; next < upTo; ) {
    const bytes = readBytes(log, next, upTo, 700);
    let end = next;
    for (const span of batchesIn(bytes, 0, bytes.length)) {
      const isHidden = aborted.covers(bytes, span);
      for (const record of isHidden ? [] : recordsOfBatch(bytes, span, next as Offset, codecs)) {
        seen.push({
          offset: record.offset,
          timestamp: record.timestamp,
          key: record.key === null ? null : text.decode(record.key),
          value: record.value === null ? null : text.decode(record.value),
        });
      }
      const view = new DataView(bytes.buffer, bytes.byteOffset + span.start);
      end = Number(view.getBigInt64(0)) + view.getInt32(23) + 1;
    }
    if (end === next) break;
    next = end;
  }
  return seen;
}
