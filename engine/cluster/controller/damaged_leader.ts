import { isNewerLog } from "../../core/model/log_report.ts";
import type { LogReport, ReplicaLogs } from "../../core/model/log_report.ts";

export function isDamaged(report: LogReport | undefined): boolean {
  return report !== undefined && report.damagedEnd >= 0;
}

/**
 * The last leader itself, unless its log is damaged. Then it is the most complete intact replica, provided that this
 * has every committed record. Null leaves the partition offline until more replicas report or an operator decides.
 */
export function standInFor(
  lastLeader: number,
  replicas: readonly number[],
  minIsr: number,
  { reports }: ReplicaLogs,
): number | null {
  const own = reports.get(lastLeader);
  if (!isDamaged(own)) return lastLeader;
  const intact = [...reports].filter(
    ([id, { endOffset, isLost }]) => replicas.includes(id) && endOffset >= 0 && !isLost,
  );
  if (intact.length === 0 || !replicas.every((id) => reports.has(id))) return null;
  const [best, { endOffset }] = intact.reduce((one, other) => (isNewerLog(other[1], one[1]) ? other : one));
  // A committed record is on at least min.insync.replicas replicas. An empty one may have had it on another disk.
  const witnesses = intact.filter(([, report]) => report.endOffset > 0);
  return replicas.length - witnesses.length < minIsr || endOffset >= own!.damagedEnd ? best : null;
}
