import { decide } from "../../core/base/decision_table.ts";
import type { Row } from "../../core/base/decision_table.ts";
import type { Uuid } from "../../core/base/uuid.ts";
import type { ImpairedReplica } from "../../core/model/impairment.ts";
import type { MonotonicMs, Offset } from "../../core/model/offsets.ts";
import type { LogReport } from "../../core/model/log_report.ts";

export interface Heartbeat {
  readonly brokerId: number;
  readonly brokerEpoch: number;
  readonly metadataOffset: Offset;
  readonly wantsFence: boolean;
  readonly wantsShutdown: boolean;
  /** Log directories that have failed. Absent: none. */
  readonly failedDirectories?: readonly Uuid[];
  /** Those that are to get no new partitions (KIP-1066). Absent, null: it does not say. */
  readonly cordonedDirectories?: readonly Uuid[] | null;
  /** Absent: none. */
  readonly impairedReplicas?: readonly ImpairedReplica[];
  /** Absent, null: this broker never sends any. */
  readonly leaderlessLogs?: readonly LogReport[] | null;
}

/** What a heartbeat brings about. */
export type HeartbeatStep =
  | "stay" // as it is
  | "fence"
  | "unfence"
  | "begin shutdown" // leaders move, then ask again
  | "go" // nothing depends on it any more

interface HeartbeatFacts extends Readonly<Record<string, boolean>> {
  readonly isFenced: boolean;
  readonly isLeaving: boolean;
  readonly wantsFence: boolean;
  readonly wantsShutdown: boolean;
  /** It has replayed its own registration: its picture of the cluster is of this life. */
  readonly isCaughtUp: boolean;
  readonly isLeading: boolean;
  /** All others know that it is leaving: none of them sends clients there. */
  readonly isKnownToLeave: boolean;
}

const SERVING = { isFenced: false, isLeaving: false };
const LEAVING = { isFenced: false, isLeaving: true };

export const HEARTBEAT_TABLE: readonly Row<HeartbeatStep, HeartbeatFacts>[] = [
  { name: "go", when: { isFenced: true, wantsShutdown: true } },
  { name: "stay", when: { isFenced: true, wantsShutdown: false, wantsFence: true } },
  { name: "stay", when: { isFenced: true, wantsShutdown: false, wantsFence: false, isCaughtUp: false } },
  { name: "unfence", when: { isFenced: true, wantsShutdown: false, wantsFence: false, isCaughtUp: true } },
  { name: "stay", when: { ...SERVING, wantsFence: false, wantsShutdown: false } },
  { name: "fence", when: { ...SERVING, wantsFence: true, wantsShutdown: false } },
  { name: "go", when: { ...SERVING, wantsFence: true, wantsShutdown: true } },
  { name: "begin shutdown", when: { ...SERVING, wantsFence: false, wantsShutdown: true, isLeading: true } },
  { name: "go", when: { ...SERVING, wantsFence: false, wantsShutdown: true, isLeading: false } },
  { name: "begin shutdown", when: { ...LEAVING, isLeading: true } },
  { name: "stay", when: { ...LEAVING, isLeading: false, isKnownToLeave: false } },
  { name: "go", when: { ...LEAVING, isLeading: false, isKnownToLeave: true } },
];

interface Session {
  /** Of the incarnation that lives; -1: none was heard of. */
  epoch: number;
  isFenced: boolean;
  heardMs: MonotonicMs;
  metadataOffset: Offset;
  /** The offset from which on the others know that it leaves; null: it does not. */
  leavesAt: Offset | null;
}

/** What the metadata says of the broker when its heartbeat comes. */
export interface HeartbeatContext {
  readonly nowMs: MonotonicMs;
  readonly registeredAt: Offset;
  readonly isLeading: boolean;
  /** Where the next record goes. */
  readonly nextOffset: Offset;
}

/**
 * BrokerSessions: who is alive, as the active controller knows it: in its memory alone, so that a new
 * controller gives everybody a fresh session.
 *
 * Owner: one controller, while it is active. Concurrency: none. Errors: none; who is not registered has no
 * session.
 */
export class BrokerSessions {
  readonly #timeoutMs: number;
  readonly #sessions = new Map<number, Session>();

  constructor(timeoutMs: number) {
    this.#timeoutMs = timeoutMs;
  }

  /** Registered, or found registered by a new controller. Epoch -1: another process may take its place. */
  begin(brokerId: number, epoch: number, isFenced: boolean, nowMs: MonotonicMs): void {
    const metadataOffset = -1 as Offset;
    this.#sessions.set(brokerId, { epoch, isFenced, heardMs: nowMs, metadataOffset, leavesAt: null });
  }

  backdate(brokerId: number, heardMs: MonotonicMs): void {
    const session = this.#sessions.get(brokerId);
    if (session !== undefined) session.heardMs = heardMs;
  }

  wasHeardSince(brokerId: number, ms: MonotonicMs): boolean {
    return (this.#sessions.get(brokerId)?.heardMs ?? -Infinity) > ms;
  }

  /** It has sent this controller a heartbeat, and not merely been given a session at an election. */
  hasReported(brokerId: number): boolean {
    return (this.#sessions.get(brokerId)?.metadataOffset ?? -1) >= 0;
  }

  /** Its process has ended: another one need not wait. */
  died(brokerId: number): void {
    this.fenced(brokerId);
    const session = this.#sessions.get(brokerId);
    if (session !== undefined) session.epoch = -1;
  }

  end(brokerId: number): void {
    this.#sessions.delete(brokerId);
  }

  isFenced(brokerId: number): boolean {
    return this.#sessions.get(brokerId)?.isFenced !== false;
  }

  isAlive(brokerId: number, epoch: number, nowMs: MonotonicMs): boolean {
    const session = this.#sessions.get(brokerId);
    return session?.epoch === epoch && nowMs - session.heardMs < this.#timeoutMs;
  }

  /** This controller heard nobody for so long, because it stood still itself. */
  excuse(ms: number): void {
    for (const session of this.#sessions.values()) session.heardMs = (session.heardMs + ms) as MonotonicMs;
  }

  /** Those in service that were silent for too long, the longest first. */
  expired(nowMs: MonotonicMs): number[] {
    return [...this.#sessions]
      .filter(([, { heardMs, isFenced }]) => !isFenced && nowMs - heardMs >= this.#timeoutMs)
      .sort(([, one], [, other]) => one.heardMs - other.heardMs)
      .map(([id]) => id);
  }

  /** Null: nobody expires. */
  nextExpiryMs(): MonotonicMs | null {
    let first: MonotonicMs | null = null;
    for (const { heardMs, isFenced } of this.#sessions.values()) {
      const dueMs = (heardMs + this.#timeoutMs) as MonotonicMs;
      if (!isFenced && (first === null || dueMs < first)) first = dueMs;
    }
    return first;
  }

  /** Its session ended, or it asked for that. */
  fenced(brokerId: number): void {
    const session = this.#sessions.get(brokerId);
    if (session === undefined) return;
    session.isFenced = true;
    session.leavesAt = null;
  }

  /** Takes note of the heartbeat of a broker that is registered with this epoch, and says what is due. */
  hear(heartbeat: Heartbeat, context: HeartbeatContext): HeartbeatStep {
    const { brokerId, metadataOffset, wantsFence, wantsShutdown } = heartbeat;
    const session = this.#sessions.get(brokerId)!;
    session.epoch = heartbeat.brokerEpoch;
    session.heardMs = context.nowMs;
    session.metadataOffset = metadataOffset;
    const step = decide(HEARTBEAT_TABLE, {
      isFenced: session.isFenced,
      isLeaving: session.leavesAt !== null,
      wantsFence,
      wantsShutdown,
      isCaughtUp: metadataOffset >= context.registeredAt,
      isLeading: context.isLeading,
      isKnownToLeave: session.leavesAt !== null && session.leavesAt <= this.#lowestOffset(brokerId),
    });
    if (step === "unfence") session.isFenced = false;
    if (step === "fence" || step === "go") this.fenced(brokerId);
    if (step === "begin shutdown") session.leavesAt ??= context.nextOffset;
    return step;
  }

  /** Of the brokers that serve, this one left out. */
  #lowestOffset(exceptId: number): number {
    let lowest = Infinity;
    for (const [id, { isFenced, leavesAt, metadataOffset }] of this.#sessions) {
      if (id === exceptId || isFenced || leavesAt !== null) continue;
      lowest = Math.min(lowest, metadataOffset);
    }
    return lowest;
  }
}
