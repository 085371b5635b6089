/** What a fetch can be doing, and the pure decision of what it does next. */

/**
 *   decoding -> planning -> encoding -> responded         any stage -> abandoned
 *                 |   ^
 *                 v   |
 *     opening, loading, downloading, parked
 */
export type FetchStage =
  /** Its request is decoded and applied to its session. Only a large one, or one behind it, stays here for a turn. */
  | "decoding"
  /** It looks up what each partition gives now. Thousands of partitions take several turns. */
  | "planning"
  | WaitStage
  /** It has its last plan. A response for thousands of partitions is encoded in turns. */
  | "encoding"
  /** Its connection has the response. */
  | "responded"
  /** Its connection has closed, or it has failed. It watches nothing, and sends nothing. */
  | "abandoned";

/** Each ends with another plan, at the latest when its timeout has passed. */
export type WaitStage =
  /** It waits for logs to be opened that nobody has used since the start. */
  | "opening"
  /** It waits for the disk: for a batch header, the files of a segment, or records that are being verified. */
  | "loading"
  /** It has nothing to send, and waits for a download from tiered storage or for new records. */
  | "downloading"
  /** It has fewer than `minBytes`, and waits for one of its partitions to move. */
  | "parked";

export const NEXT_STAGES: Readonly<Record<FetchStage, readonly FetchStage[]>> = {
  decoding: ["planning", "abandoned"],
  planning: ["encoding", "parked", "loading", "opening", "downloading", "abandoned"],
  opening: ["planning", "abandoned"],
  loading: ["planning", "abandoned"],
  downloading: ["planning", "abandoned"],
  parked: ["planning", "abandoned"],
  encoding: ["responded", "abandoned"],
  responded: [],
  abandoned: [],
};

/** What a plan has found. */
export interface Findings {
  /** It has `minBytes`, or something that the client must hear at once, or the request asks for nothing. */
  readonly isDue: boolean;
  /** Some partition has records or an error. */
  readonly hasOutcome: boolean;
  readonly hasClosed: boolean;
  readonly hasCold: boolean;
  readonly hasDownload: boolean;
}

export interface Patience {
  readonly maxWaitMs: number;
  /** remote.fetch.max.wait.ms */
  readonly remoteWaitMs: number;
  /** The client has ended its side or sent its next fetch, or the broker stops. */
  readonly isHurried: boolean;
}

/** An empty response would only make the client ask again, so a very short `maxWaitMs` is stretched to this. */
const DISK_WAIT_MS_MIN = 500;
/** A client that waits for no new records takes an empty response for the end of the log. */
const DISK_WAIT_MS_WITHOUT_MAX_WAIT = 10_000;

/** How long a request may wait for the local disk. ShareFetch has the same rule. */
export function diskTimeoutMs(maxWaitMs: number, hasOutcome: boolean): number {
  if (maxWaitMs <= 0) return DISK_WAIT_MS_WITHOUT_MAX_WAIT;
  return hasOutcome ? maxWaitMs : Math.max(maxWaitMs, DISK_WAIT_MS_MIN);
}

/** Counted from the first wait of the fetch, through all its stages. */
export function timeoutMsOf(stage: WaitStage, { hasOutcome }: Findings, patience: Patience): number {
  if (stage === "opening" || stage === "loading") return diskTimeoutMs(patience.maxWaitMs, hasOutcome);
  if (patience.isHurried) return 0;
  return stage === "parked" ? patience.maxWaitMs : Math.max(patience.maxWaitMs, patience.remoteWaitMs);
}

/** `expiredMs`: the longest timeout that has passed. */
export function stageAfterPlan(findings: Findings, patience: Patience, expiredMs: number): WaitStage | "encoding" {
  const wait = waitFor(findings);
  return wait !== null && timeoutMsOf(wait, findings, patience) > expiredMs ? wait : "encoding";
}

function waitFor({ hasClosed, hasCold, hasDownload, hasOutcome, isDue }: Findings): WaitStage | null {
  if (hasClosed) return "opening";
  if (hasCold) return "loading";
  if (hasDownload && !hasOutcome) return "downloading";
  return isDue ? null : "parked";
}
