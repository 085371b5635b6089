import { BatchScan } from "../../../native/scan.ts";
import type { Clock } from "../../io/clock.ts";
import type { Disk } from "../../io/disk.ts";
import { ExpiryClock } from "../../io/expiry_clock.ts";
import { Background } from "../../io/volume/background.ts";
import { SILENT_LOGGER } from "../../io/logger.ts";
import { NO_STATE_LIMITS, StateMemory } from "../../io/state_memory.ts";
import type { Random } from "../../io/random.ts";
import type { Codecs } from "../../core/model/compression.ts";
import { PRODUCER_EXPIRATION_MS_DEFAULT } from "../../core/model/limits.ts";
import { Backlog } from "./backlog.ts";
import { HeaderScanner } from "./header_scanner.ts";
import { IndexCache, IndexedScanner } from "./index_cache.ts";
import { LOG_THRESHOLDS } from "./log_thresholds.ts";
import type { LogThresholds } from "./log_thresholds.ts";
import { Suspects } from "./suspects.ts";
import { StallWatch } from "./stall_watch.ts";
import { FileSyncer } from "./syncer.ts";
import type { Syncer } from "./syncer.ts";
import { TailWriter } from "./tail_writer.ts";

/** Closed while the disk is nearly full: clients are refused with the reason, the broker itself is not. */
export interface AppendGate {
  reason: string | null;
  /** So little is left that followers stop copying, too. */
  isExhausted: boolean;
  /** Closed, or likely to close: work that frees space must not wait. */
  isShort: boolean;
  /** With this much free space the gate is open. Caches leave it alone. */
  neededBytes: number;
  /** What logs may still reserve for write-behind, until free space is measured again. */
  reservableBytes: number;
}

/** What all logs of one data directory share. Made once, by whoever opens the directory. */
export interface LogEnvironment {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly expiry: ExpiryClock;
  readonly random: Random;
  /** For lookups by time inside compressed batches. */
  readonly codecs: Codecs;
  readonly syncer: Syncer;
  readonly indexCache: IndexCache;
  readonly tailWriter: TailWriter;
  readonly backlog: Backlog;
  readonly background: Background;
  /** For one walk or scan at a time, never across an await. */
  readonly scanner: HeaderScanner;
  readonly scan: BatchScan;
  readonly gate: AppendGate;
  /** For late_retry.ts: the monotonic time up to which its rate limit is spent, and its one read in flight. */
  readonly retrySearches: { spentUntilMs: number; loading: Promise<void> | null };
  readonly stall: StallWatch;
  readonly stateMemory: StateMemory;
  readonly suspects: Suspects;
  readonly thresholds: LogThresholds;
  /** producer.id.expiration.ms, which may change while running. */
  readonly producerExpirationMs: () => number;
  /** The most that is decompressed into one piece of memory: see MemoryBudget. */
  readonly unpackedBytesMax: number;
  /** What of a log a start after a kill may have to scan. */
  readonly unrememberedBytesMax: number;
  /**
   * Other brokers may answer for what lies here, and give it back: clients send again what a clean stop left
   * without an answer.
   */
  readonly hasPeers: boolean;
}

/** It takes about 15 ms (bench/load, scenario "life"). */
const UNREMEMBERED_BYTES_MAX = 32 << 20;
/** That of the largest default memory budget. */
export const UNPACKED_BYTES_MAX = 128 << 20;

export interface LogEnvironmentOptions {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly random: Random;
  readonly codecs: Codecs;
  /** Shared by a node's directories. Absent: `clock` alone decides. */
  readonly expiry?: ExpiryClock;
  /** Shared by a node's directories. Absent: no limits. */
  readonly stateMemory?: StateMemory;
  /** Absent: one fdatasync per file. */
  readonly syncer?: Syncer;
  readonly thresholds?: Partial<LogThresholds>;
  /** Absent: a day, as in Kafka. */
  readonly producerExpirationMs?: () => number;
  /** Absent: UNREMEMBERED_BYTES_MAX. */
  readonly unrememberedBytesMax?: number;
  /** Absent: UNPACKED_BYTES_MAX. */
  readonly unpackedBytesMax?: number;
  /** Absent: false. */
  readonly hasPeers?: boolean;
}

export function createLogEnvironment(options: LogEnvironmentOptions): LogEnvironment {
  const thresholds: LogThresholds = { ...LOG_THRESHOLDS, ...options.thresholds };
  const backlog = new Backlog();
  const indexCache = new IndexCache(thresholds.indexMapsMax);
  const gate: AppendGate = {
    reason: null,
    isExhausted: false,
    isShort: false,
    neededBytes: 0,
    reservableBytes: Infinity,
  };
  return {
    thresholds,
    disk: options.disk,
    clock: options.clock,
    expiry: options.expiry ?? new ExpiryClock(options.clock),
    random: options.random,
    codecs: options.codecs,
    syncer: options.syncer ?? new FileSyncer(options.disk, options.clock),
    indexCache,
    tailWriter: new TailWriter(options.clock),
    backlog,
    background: new Background({
      volume: options.disk.volume,
      nowMs: () => options.clock.monotonicMs(),
      ackCount: () => backlog.releaseCount,
      isUrgent: () => gate.isShort,
    }),
    scanner: options.disk.knowsPageCache ? new IndexedScanner(indexCache, options.clock) : new HeaderScanner(),
    scan: new BatchScan(),
    gate,
    retrySearches: { spentUntilMs: 0, loading: null },
    suspects: new Suspects(options.clock),
    stall: new StallWatch(options.disk, options.clock),
    stateMemory: options.stateMemory ?? new StateMemory(NO_STATE_LIMITS, options.clock, SILENT_LOGGER),
    producerExpirationMs: options.producerExpirationMs ?? (() => PRODUCER_EXPIRATION_MS_DEFAULT),
    unrememberedBytesMax: options.unrememberedBytesMax ?? UNREMEMBERED_BYTES_MAX,
    unpackedBytesMax: options.unpackedBytesMax ?? UNPACKED_BYTES_MAX,
    hasPeers: options.hasPeers ?? false,
  };
}
