import { extendsLog, isSameLog } from "../../core/model/log_report.ts";
import type { ReplicaLogs } from "../../core/model/log_report.ts";
import { isDamaged } from "./damaged_leader.ts";

/**
 * The witness (last_known.ts) whose log has all that the others have, if they are on two machines or more. At least one
 * of them then has every committed record, unless both were restored. Null also if the logs have diverged, because
 * neither the longer nor the newer one need be right.
 */
export function confirmedWitness(
  witnesses: readonly number[],
  { reports, wait }: ReplicaLogs,
  machineOf: (brokerId: number) => number,
): number | null {
  const present = witnesses.flatMap((id) => {
    const log = reports.get(id);
    return log === undefined || log.endOffset < 0 || log.isLost || isDamaged(log) ? [] : [{ id, log }];
  });
  if (wait === "due" || new Set(present.map(({ id }) => machineOf(id))).size < 2) return null;
  const best = present.find((one) => present.every(({ log }) => isSameLog(one.log, log) || extendsLog(one.log, log)));
  return best?.id ?? null;
}
