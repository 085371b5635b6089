import { encodeFrames } from "../../cluster/raft/log/raft_batch.ts";
import type { WriteBatch } from "../../cluster/raft/leading.ts";
import type { Cancel, Clock } from "../../io/clock.ts";
import type { Logger } from "../../io/logger.ts";
import { scans } from "../../io/scans.ts";
import { hasExpired } from "../tree/znode.ts";
import { encodeEntry } from "./entries.ts";
import type { ZnodeState } from "./znode_state.ts";

export interface LeaderTimes {
  /** How often servers report their active sessions, and the leader looks for expired ones. */
  readonly sweepMs: number;
  /** znode.container.checkIntervalMs */
  readonly reapMs: number;
}

export interface ZnodeLeaderOptions extends LeaderTimes {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly state: ZnodeState;
  readonly write: WriteBatch;
  /** How long a previous leader may keep serving clients during a network partition. */
  readonly handOverMs: number;
}

const BATCH_BYTES = 512 * 1024;
const REAPS_A_ROUND_MAX = 10_000;
/** A longer delay of a sweep means that this process was paused, and reports may still be unread. */
const LATE_MS = 200;

/** Runs of entries that each fit a batch. */
export function* inBatches(entries: readonly Uint8Array[]): Generator<Uint8Array[]> {
  for (let from = 0, to = 0; from < entries.length; from = to) {
    for (let bytes = 0; to < entries.length && bytes < BATCH_BYTES; to++) bytes += entries[to]!.length;
    yield entries.slice(from, to);
  }
}

/**
 * Orders entries, one batch per tick, and alone expires sessions and znodes. It does not validate requests, so it keeps
 * no uncommitted tree.
 *
 * Invariant: a session expires only after its client has stopped trusting it. A client trusts it for two thirds of the
 * timeout after a response, and a server responds for one third after its last report.
 */
export class ZnodeLeader {
  readonly #options: ZnodeLeaderOptions;
  #entries: Uint8Array[] = [];
  /** The last activity of each session. `atMs` is Infinity once its expiry has been proposed. */
  #lastActivity = new Map<number, { atMs: number; readonly attachment: number }>();
  /** Keyed by server id. */
  readonly #reportedAtMs = new Map<number, number>();
  #begunAtMs = 0;
  #sweptAtMs = 0;
  #timers: Cancel[] = [];
  #isOver = false;

  constructor(options: ZnodeLeaderOptions) {
    this.#options = options;
  }

  begin(): void {
    const { clock, reapMs, sweepMs } = this.#options;
    this.#begunAtMs = clock.monotonicMs();
    this.#timers = [clock.every(sweepMs, () => this.#sweep()), clock.every(reapMs, () => this.#reap())];
  }

  end(): void {
    this.#isOver = true;
    for (const cancel of this.#timers) cancel();
  }

  append(entry: Uint8Array): void {
    if (this.#entries.push(entry) === 1) this.#options.clock.atEndOfTick(() => this.#write());
  }

  report(server: number, sessions: Iterable<number>): void {
    const nowMs = this.#options.clock.monotonicMs();
    this.#reportedAtMs.set(server, nowMs);
    for (const id of sessions) {
      const activity = this.#lastActivity.get(id);
      if (activity !== undefined) activity.atMs = Math.max(activity.atMs, nowMs);
    }
  }

  #write(): void {
    const { clock, write } = this.#options;
    const entries = this.#entries;
    this.#entries = [];
    if (this.#isOver) return;
    for (const run of inBatches(entries)) write(encodeFrames(run, clock.wallMs(), scans().crc32c));
  }

  #sweep(): void {
    const { clock, logger, state, sweepMs } = this.#options;
    const nowMs = clock.monotonicMs();
    const lateMs = nowMs - this.#sweptAtMs - sweepMs;
    this.#sweptAtMs = nowMs;
    const before = this.#lastActivity;
    this.#lastActivity = new Map();
    for (const { attachment, id, timeoutMs } of state.sessions.values()) {
      const known = before.get(id);
      const activity = known?.attachment === attachment ? known : { atMs: nowMs, attachment };
      this.#lastActivity.set(id, activity);
      if (lateMs > LATE_MS && activity.atMs < nowMs) activity.atMs = Math.min(nowMs, activity.atMs + lateMs);
      if (nowMs - activity.atMs <= timeoutMs || this.#mayBeServed(activity.atMs, timeoutMs, nowMs)) continue;
      activity.atMs = Infinity;
      logger.info("a session has expired", { session: `0x${id.toString(16)}`, timeoutMs });
      this.append(encodeEntry({ kind: "expire", session: id }));
    }
  }

  /** Whether a server that has stopped reporting, or the previous leader, may still keep the client's trust. */
  #mayBeServed(activeAtMs: number, timeoutMs: number, nowMs: number): boolean {
    if (nowMs - this.#begunAtMs <= this.#options.handOverMs + timeoutMs) return true;
    return this.#reportedAtMs
      .values()
      .some((atMs) => atMs - activeAtMs <= (timeoutMs * 2) / 3 && nowMs - atMs <= timeoutMs);
  }

  #reap(): void {
    const { clock, state } = this.#options;
    const due = state.tree.expiring.values().filter((node) => hasExpired(node, clock.wallMs()));
    for (const { path } of due.take(REAPS_A_ROUND_MAX)) this.append(encodeEntry({ kind: "reap", path }));
  }
}
