/** Chooses how the logs that wait for an fsync get it, from what the volume is seen to do. */
import { budgetOf } from "../../io/volume/estimate.ts";
import type { VolumeEstimate } from "../../io/volume/estimate.ts";
import { transferOf } from "../../io/volume/volume.ts";
import type { SyncRoute } from "../segment/syncer.ts";

export interface CommitRules {
  /** On a near volume, fewer logs fsync their own files faster than through the journal. */
  readonly sharingLogsMin: number;
  /** So many fsyncs must be wanted within a second before the journal is created, which takes a few itself. */
  readonly sharedSyncsMin: number;
  /** For so long after several logs shared an fsync, one alone does too: its own would write all that it journaled. */
  readonly lullMsMax: number;
  /** On a near volume, a log that has appended more gains less from a shared fsync than the copy costs. */
  readonly entryBytesMax: number;
  /** The same on a distant one, where the commit of the file system costs more. */
  readonly distantEntryBytesMax: number;
  /** A round writes a page and a request more for each log, so smaller appends cost less in the journal. */
  readonly roundBytesMin: number;
}

export const COMMIT_RULES: CommitRules = {
  sharingLogsMin: 3,
  sharedSyncsMin: 24,
  lullMsMax: 50,
  entryBytesMax: 128 * 1024,
  distantEntryBytesMax: 1 << 20,
  roundBytesMin: 12 * 1024,
};

export interface CommitFacts {
  readonly nowMs: number;
  readonly volume: VolumeEstimate;
  /** The logs that wait, and what they have appended. */
  readonly logs: number;
  readonly bytes: number;
  /** The logs that fsync their own files now. */
  readonly ownSyncs: number;
  readonly hasJournal: boolean;
  /** What the commits since the last plan cost the volume, with the second write of journaled bytes. */
  readonly spentBytes: number;
}

export interface CommitPlan {
  readonly route: SyncRoute;
  /** A log with more bytes fsyncs its own file, whatever the route. */
  readonly entryBytesMax: number;
  /** The journal blocks that may be in flight. */
  readonly depth: number;
  /** The rest is the planner's memory. */
  readonly plannedMs: number;
  /** What the records have left of the volume's bandwidth. Only that is spent on the journal. */
  readonly spareBytes: number;
  readonly isShort: boolean;
  readonly sharedMs: number;
  readonly sharedSyncs: number;
  readonly countingSinceMs: number;
}

/** As many as a Kafka producer has requests in flight. */
const DEPTH_MAX = 5;
/** The rest of the requests is for the segments. */
const REQUESTS_SHARE = 0.8;
/**
 * Spare bandwidth is saved for this long at most, and the journal begins again with half of that. A producer waits for
 * its oldest request, so the routes must alternate in stretches of several requests for it to gain.
 */
const SPARE_MS_MAX = 50;
/** A near volume is most likely a drive with a cache, which each fsync of a round flushes. */
const FLUSH_MS = 0.3;
/** The transfer of a commit that takes this long dwarfs the latency that the journal would save. */
const BULK_MS = 15;
const COUNTING_MS = 1_000;

export function firstPlan({ entryBytesMax }: CommitRules): CommitPlan {
  return {
    route: "file",
    entryBytesMax,
    depth: 1,
    plannedMs: 0,
    spareBytes: Infinity,
    isShort: false,
    sharedMs: -Infinity,
    sharedSyncs: 0,
    countingSinceMs: 0,
  };
}

export function planCommit(before: CommitPlan, facts: CommitFacts, rules: CommitRules): CommitPlan {
  const { hasJournal, logs, nowMs, volume } = facts;
  const { isDistant } = volume;
  const blocks = REQUESTS_SHARE * budgetOf(volume.requestsLimit, nowMs) * volume.latencyMs;
  const depth = isDistant ? Math.max(1, Math.min(DEPTH_MAX, Math.floor(blocks))) : 1;

  const bytesPerMs = budgetOf(volume.bytesLimit, nowMs);
  const spareBytes = spareAfter(before, facts, bytesPerMs);
  const isShort = before.isShort ? spareBytes < (bytesPerMs * SPARE_MS_MAX) / 2 : spareBytes <= 0;

  const isShared = logs + facts.ownSyncs >= (isDistant ? 1 : rules.sharingLogsMin);
  const isCounting = nowMs - before.countingSinceMs <= COUNTING_MS;
  const sharedSyncs = (isCounting ? before.sharedSyncs : 0) + (isShared ? logs : 0);
  const isLull = nowMs - before.sharedMs < rules.lullMsMax;

  let route: SyncRoute = "file";
  if (isShort && (isShared || isLull) && isRoundCheaper(facts, rules)) route = "round";
  else if (hasJournal ? isShared || isLull : isShared && sharedSyncs >= rules.sharedSyncsMin) route = "journal";
  return {
    route,
    entryBytesMax: isDistant ? rules.distantEntryBytesMax : rules.entryBytesMax,
    depth,
    plannedMs: nowMs,
    spareBytes,
    isShort,
    sharedMs: isShared ? nowMs : before.sharedMs,
    sharedSyncs,
    countingSinceMs: isCounting ? before.countingSinceMs : nowMs,
  };
}

/** Whether a round takes less of the volume's time than writing the same bytes twice, in large requests. */
function isRoundCheaper({ bytes, logs, nowMs, volume }: CommitFacts, rules: CommitRules): boolean {
  const requestMs = 1 / budgetOf(volume.requestsLimit, nowMs);
  const { requests } = transferOf(bytes);
  const journalMs = 2 * Math.max(bytes / budgetOf(volume.bytesLimit, nowMs), requests * requestMs);
  const roundMs = Math.max((logs + requests) * requestMs, volume.isDistant ? 0 : logs * FLUSH_MS);
  return bytes >= logs * rules.roundBytesMin && roundMs < journalMs;
}

function spareAfter({ plannedMs, spareBytes }: CommitPlan, facts: CommitFacts, bytesPerMs: number): number {
  if (bytesPerMs === Infinity) return Infinity;
  const saved = spareBytes + bytesPerMs * (facts.nowMs - plannedMs) - facts.spentBytes;
  const most = bytesPerMs * SPARE_MS_MAX;
  const { bytes, spentBytes, volume } = facts;
  const isQueued = volume.bound === "bytes" && volume.queuedWindows > 0;
  const isBulk = Math.max(bytes, spentBytes / 2) >= bytesPerMs * BULK_MS;
  return Math.max(-most, Math.min(isQueued || isBulk ? 0 : most, saved));
}
