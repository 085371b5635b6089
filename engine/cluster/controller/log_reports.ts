import type { Uuid } from "../../core/base/uuid.ts";
import { NO_LOGS, UNKNOWN_END } from "../../core/model/log_report.ts";
import type { LogReport, LogsOf } from "../../core/model/log_report.ts";
import type { MonotonicMs } from "../../core/model/offsets.ts";
import { ReportPages } from "../../core/model/report_pages.ts";
import type { MetadataImage } from "../metadata/image.ts";
import { parseLastKnown } from "../metadata/last_known.ts";
import type { BrokerSessions } from "./broker_sessions.ts";
import { isDamaged } from "./damaged_leader.ts";
import { NO_LEADER } from "./election.ts";

interface Received {
  readonly report: LogReport;
  /** When the broker first reported for this leader epoch. */
  readonly sinceMs: MonotonicMs;
}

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

  /** `waitMs`: how long a report counts as due, and after how much silence a broker counts as stopped. */
  constructor(sessions: BrokerSessions, waitMs: number) {
    this.#sessions = sessions;
    this.#waitMs = waitMs;
  }

  take(brokerId: number, reports: readonly LogReport[] | null, nowMs: MonotonicMs, pageCount = 1): void {
    if (reports === null) return void this.#brokers.set(brokerId, null);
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
  registered(brokerId: number): void {
    this.#brokers.delete(brokerId);
  }

  /** `registering`: a broker whose registration is being planned, and that has no session yet. */
  at(image: MetadataImage, nowMs: MonotonicMs, registering = -1): LogsOf {
    return (topicId, index, isFenced) => {
      const partition = image.topicById(topicId)?.partitions[index];
      if (partition?.leader !== NO_LEADER || partition.replicas.length === 1) return NO_LOGS;
      const { restarted, witnesses } = parseLastKnown(partition.lastKnownElr);
      const reports = new Map<number, LogReport>();
      let isMissing = partition.replicas.includes(registering);
      let isComing = isMissing;
      let isPageDue = false;
      let latestMs = -Infinity;
      for (const id of partition.replicas) {
        const known = this.#brokers.get(id);
        const broker = image.brokers.get(id);
        if (known === null || broker === undefined) continue;
        const isAlive = this.#sessions.isAlive(id, broker.epoch, nowMs);
        const last = isAlive ? known?.get(keyOf(topicId, index)) : undefined;
        // The leader epoch of a leaderless partition can skip ahead, and the broker then reports again.
        const report = last?.report.leaderEpoch === partition.leaderEpoch ? last.report : undefined;
        if (report !== undefined) reports.set(id, report);
        // Silence is no evidence about a replica that had every committed record, and neither is an unknown end.
        const hadAll = restarted.includes(id) || witnesses.includes(id);
        isMissing ||=
          report === undefined
            ? hadAll || this.#sessions.wasHeardSince(id, (nowMs - this.#waitMs) as MonotonicMs)
            : hadAll && report.endOffset === UNKNOWN_END && !isDamaged(report);
        if (!isAlive) continue;
        isPageDue ||= report === undefined && known?.isPartial === true;
        isComing ||= report === undefined || this.#sessions.isFenced(id) || isFenced?.(id) === true;
        latestMs = Math.max(latestMs, last?.sinceMs ?? -Infinity);
      }
      if (isPageDue || (isComing && nowMs - latestMs < this.#waitMs)) return { reports, wait: "due" };
      return { reports, wait: isMissing ? "overdue" : "over" };
    };
  }
}

function keyOf(topicId: Uuid, index: number): string {
  return `${topicId} ${index}`;
}
