import { decide } from "../../core/base/decision_table.ts";
import type { Row } from "../../core/base/decision_table.ts";
import type { Uuid } from "../../core/base/uuid.ts";
import type { ImpairedReplica } from "../../core/model/impairment.ts";
import type { MonotonicMs, Offset } from "../../core/model/offsets.ts";
import type { LogReport } from "../../core/model/log_report.ts";
import type { SickBroker } from "../../core/model/sickness.ts";
import type { VolumeReport } from "../../core/model/volume_report.ts";
import type { LeaseRequest } from "../metadata/ack_leases.ts";

export interface Heartbeat {
  readonly brokerId: number;
  readonly brokerEpoch: number;
  readonly metadataOffset: Offset;
  readonly wantsFence: boolean;
  readonly wantsShutdown: boolean;
  /** Log directories that have failed. Absent: none. */
  readonly failedDirectories?: readonly Uuid[];
  /** Directories that must get no new partitions (KIP-1066). Absent or null: not reported. */
  readonly cordonedDirectories?: readonly Uuid[] | null;
  /** Absent: none. */
  readonly impairedReplicas?: readonly ImpairedReplica[];
  /** Absent, null: this broker never sends any. */
  readonly leaderlessLogs?: readonly LogReport[] | null;
  /** How many pages those two lists have: see report_pages.ts. Absent: 1. */
  readonly impairedPages?: number;
  readonly leaderlessPages?: number;
  /** The brokers that it finds sick, perhaps itself. Absent: none. */
  readonly suspects?: readonly SickBroker[];
  /** See OwnDelay. Null or absent: the broker does not tell. */
  readonly ownDelayMs?: number | null;
  /** Absent, null: the broker does not tell. */
  readonly volume?: VolumeReport | null;
  /** The broker's wall clock. Absent, null: this broker never reports it. */
  readonly wallMs?: number | null;
  /** Absent, null: its ack leases stay as they are. */
  readonly leases?: LeaseRequest | null;
}

/** The state transition that a heartbeat causes. */
export type HeartbeatStep =
  | "stay" // no change
  | "fence"
  | "unfence"
  | "begin shutdown" // leaderships move, and a later heartbeat checks again
  | "go"; // the broker may shut down

interface HeartbeatFacts extends Readonly<Record<string, boolean>> {
  readonly isFenced: boolean;
  readonly isLeaving: boolean;
  readonly wantsFence: boolean;
  readonly wantsShutdown: boolean;
  /** The broker has replayed its own registration, so its metadata is no older than this incarnation. */
  readonly isCaughtUp: boolean;
  readonly isLeading: boolean;
  /** All other serving brokers have seen the shutdown, so none directs clients to this broker. */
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
  /** The epoch of the live incarnation, or -1 if none is known. */
  epoch: number;
  isFenced: boolean;
  heardMs: MonotonicMs;
  /** The latest heartbeat, while its response waits for a change. */
  held: Heartbeat | null;
  metadataOffset: Offset;
  /** The metadata offset at which other brokers learn of the shutdown; null unless the broker is shutting down. */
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
 * BrokerSessions: the active controller's view of broker liveness. It is kept only in memory, so a new controller gives
 * every broker a fresh session.
 *
 * Owner: one controller, while it is active. Concurrency: none. Errors: none; an unregistered broker has no session.
 */
export class BrokerSessions {
  readonly #timeoutMs: number;
  readonly #sessions = new Map<number, Session>();

  constructor(timeoutMs: number) {
    this.#timeoutMs = timeoutMs;
  }

  /** Starts a session at registration or controller failover. With epoch -1 another process may register at once. */
  begin(brokerId: number, epoch: number, isFenced: boolean, nowMs: MonotonicMs): void {
    const metadataOffset = -1 as Offset;
    this.#sessions.set(brokerId, { epoch, isFenced, heardMs: nowMs, held: null, metadataOffset, leavesAt: null });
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

  /** Every unfenced broker has sent this controller a heartbeat. */
  get haveAllReported(): boolean {
    return this.#sessions.keys().every((id) => this.isFenced(id) || this.hasReported(id));
  }

  /** The controlled shutdown has moved leaderships up to this offset, which the other brokers have to reach. */
  handedOver(brokerId: number, offset: Offset): void {
    const session = this.#sessions.get(brokerId);
    if (session !== undefined && session.leavesAt !== null && session.leavesAt < offset) session.leavesAt = offset;
  }

  /** The broker's process has exited, so a new one need not wait for the session timeout. */
  died(brokerId: number): void {
    this.fenced(brokerId);
    const session = this.#sessions.get(brokerId);
    if (session !== undefined) session.epoch = -1;
  }

  end(brokerId: number): void {
    this.#sessions.delete(brokerId);
  }

  has(brokerId: number): boolean {
    return this.#sessions.has(brokerId);
  }

  isFenced(brokerId: number): boolean {
    return this.#sessions.get(brokerId)?.isFenced !== false;
  }

  isAlive(brokerId: number, epoch: number, nowMs: MonotonicMs): boolean {
    const session = this.#sessions.get(brokerId);
    return session?.epoch === epoch && nowMs - session.heardMs < this.#timeoutMs;
  }

  /** Extends all sessions by the time for which this controller was stalled and could not read heartbeats. */
  excuse(ms: number): void {
    for (const session of this.#sessions.values()) session.heardMs = (session.heardMs + ms) as MonotonicMs;
  }

  /** Kafka's brokers send no heartbeat until the last one has its response, so that wait is no silence of theirs. */
  excuseHeld(nowMs: MonotonicMs): void {
    for (const session of this.#sessions.values()) {
      if (session.held !== null && nowMs - session.heardMs >= this.#timeoutMs / 4) session.heardMs = nowMs;
    }
  }

  responded(heartbeat: Heartbeat): void {
    const session = this.#sessions.get(heartbeat.brokerId);
    if (session?.held === heartbeat) session.held = null;
  }

  /** Returns the unfenced brokers whose sessions have timed out, longest silent first. */
  expired(nowMs: MonotonicMs): number[] {
    return [...this.#sessions]
      .filter(([, { heardMs, isFenced }]) => !isFenced && nowMs - heardMs >= this.#timeoutMs)
      .sort(([, one], [, other]) => one.heardMs - other.heardMs)
      .map(([id]) => id);
  }

  /** Returns null if no broker is unfenced. */
  nextExpiryMs(): MonotonicMs | null {
    let first: MonotonicMs | null = null;
    for (const { heardMs, isFenced } of this.#sessions.values()) {
      const dueMs = (heardMs + this.#timeoutMs) as MonotonicMs;
      if (!isFenced && (first === null || dueMs < first)) first = dueMs;
    }
    return first;
  }

  /** Marks the broker as fenced, after a session timeout or at its own request. */
  fenced(brokerId: number): void {
    const session = this.#sessions.get(brokerId);
    if (session === undefined) return;
    session.isFenced = true;
    session.leavesAt = null;
  }

  /** Records a heartbeat and returns the resulting transition. The caller has validated the broker epoch. */
  hear(heartbeat: Heartbeat, context: HeartbeatContext): HeartbeatStep {
    const { brokerId, metadataOffset, wantsFence, wantsShutdown } = heartbeat;
    const session = this.#sessions.get(brokerId)!;
    session.epoch = heartbeat.brokerEpoch;
    session.heardMs = context.nowMs;
    session.held = heartbeat;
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

  /** The lowest metadata offset among the other serving brokers. */
  #lowestOffset(exceptId: number): number {
    let lowest = Infinity;
    for (const [id, { isFenced, leavesAt, metadataOffset }] of this.#sessions) {
      if (id === exceptId || isFenced || leavesAt !== null) continue;
      lowest = Math.min(lowest, metadataOffset);
    }
    return lowest;
  }
}
