import type { Uuid } from "../../core/base/uuid.ts";
import { NO_LOGS } from "../../core/model/log_report.ts";
import type { LogReport, LogsOf } from "../../core/model/log_report.ts";
import type { MonotonicMs } from "../../core/model/offsets.ts";
import { ReportPages } from "../../core/model/report_pages.ts";
import type { MetadataImage } from "../metadata/image.ts";
import type { BrokerSessions } from "./broker_sessions.ts";
import { NO_LEADER } from "./election.ts";

interface Received {
  readonly report: LogReport;
  /** When the broker first reported for this leader epoch. */
  readonly sinceMs: MonotonicMs;
}

/** A broker that registers more often in a row, each time within the wait, is in a crash loop. */
const AWAITED_REGISTRATIONS_MAX = 3;
/** A start may outlast several sessions, for example while the broker catches up on metadata. */
const STARTING_WAITS_MAX = 8;

/**
 * LogReports: where the logs of leaderless partitions end, by each broker's last heartbeat. An election that
 * may lose records uses them to choose the most complete replica.
 *
 * Owner: one controller, while it is active. Errors: none.
 */
export class LogReports {
  readonly #sessions: BrokerSessions;
  readonly #waitMs: number;
  /** Null: a broker that sends no reports. */
  readonly #brokers = new Map<number, ReportPages<Received> | null>();
  /** `heardAtMs`: its first heartbeat, which may come before it knows which partitions to report. */
  readonly #registrations = new Map<number, { readonly atMs: number; readonly inRow: number; heardAtMs?: number }>();

  /** An election waits at most `waitMs` after the latest new report, registration or first heartbeat. */
  constructor(sessions: BrokerSessions, waitMs: number) {
    this.#sessions = sessions;
    this.#waitMs = waitMs;
  }

  take(brokerId: number, reports: readonly LogReport[] | null, nowMs: MonotonicMs, pageCount = 1): void {
    if (reports === null) return void this.#brokers.set(brokerId, null);
    const registration = this.#registrations.get(brokerId);
    if (registration !== undefined) registration.heardAtMs ??= nowMs;
    const pages = this.#brokers.get(brokerId) ?? new ReportPages();
    const received = reports.map((report): [string, Received] => {
      const key = keyOf(report.topicId, report.partitionIndex);
      const last = pages.get(key);
      return [key, { report, sinceMs: last?.report.leaderEpoch === report.leaderEpoch ? last.sinceMs : nowMs }];
    });
    pages.take(new Map(received), pageCount);
    this.#brokers.set(brokerId, pages);
  }

  /** Those of the broker's last heartbeat. */
  of(brokerId: number): Iterable<LogReport> {
    return (
      this.#brokers
        .get(brokerId)
        ?.newest()
        .map(({ report }) => report) ?? []
    );
  }

  /** A new process may have another disk. */
  registered(brokerId: number, nowMs: MonotonicMs): void {
    const last = this.#registrations.get(brokerId);
    const inRow = last !== undefined && nowMs - last.atMs < this.#waitMs ? last.inRow + 1 : 1;
    this.#registrations.set(brokerId, { atMs: nowMs, inRow });
    this.#brokers.delete(brokerId);
  }

  /** `registering`: a broker whose registration is being planned, and that has no session yet. */
  at(image: MetadataImage, nowMs: MonotonicMs, registering = -1): LogsOf {
    return (topicId, index, isFenced) => {
      const partition = image.topicById(topicId)?.partitions[index];
      if (partition?.leader !== NO_LEADER) return NO_LOGS;
      const reports = new Map<number, LogReport>();
      let isAnyAwaited = partition.replicas.includes(registering);
      let isPageDue = false;
      let hasReporter = false;
      let latestMs = isAnyAwaited ? nowMs : -Infinity;
      for (const id of partition.replicas) {
        const known = this.#brokers.get(id);
        if (known === null || !this.#sessions.isAlive(id, image.brokers.get(id)?.epoch ?? -1, nowMs)) continue;
        const last = known?.get(keyOf(topicId, index));
        const received = last?.report.leaderEpoch === partition.leaderEpoch ? last : undefined;
        // The leader epoch of a leaderless partition can skip ahead, and the broker then reports again.
        hasReporter ||= last !== undefined;
        if (received !== undefined) reports.set(id, received.report);
        else isPageDue ||= known?.isPartial === true && partition.replicas.length > 1;
        const { atMs = -Infinity, heardAtMs = atMs, inRow = 0 } = this.#registrations.get(id) ?? {};
        if (inRow > AWAITED_REGISTRATIONS_MAX && nowMs - atMs < this.#waitMs) continue;
        isAnyAwaited ||= received === undefined || this.#sessions.isFenced(id) || isFenced?.(id) === true;
        latestMs = Math.max(latestMs, heardAtMs, last?.sinceMs ?? -Infinity);
      }
      // Only a heartbeat with reports repeats the election.
      const isAwaited = hasReporter && isAnyAwaited && nowMs - latestMs < this.#waitMs;
      const hasStarting = hasReporter && partition.replicas.some((id) => this.#isStarting(id, nowMs));
      return { reports, isIncomplete: isAwaited || isPageDue, hasStarting };
    };
  }

  #isStarting(brokerId: number, nowMs: MonotonicMs): boolean {
    const { atMs = -Infinity, inRow = 0 } = this.#registrations.get(brokerId) ?? {};
    const isRecent = nowMs - atMs < STARTING_WAITS_MAX * this.#waitMs;
    return isRecent && inRow <= AWAITED_REGISTRATIONS_MAX && !this.#brokers.has(brokerId);
  }
}

function keyOf(topicId: Uuid, index: number): string {
  return `${topicId} ${index}`;
}
