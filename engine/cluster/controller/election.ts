import { decide } from "../../core/base/decision_table.ts";
import type { Row } from "../../core/base/decision_table.ts";
import { probe } from "../../core/base/probes.ts";
import { NO_LOGS, UNKNOWN_END, extendsLog, isNewerLog } from "../../core/model/log_report.ts";
import type { LogReport } from "../../core/model/log_report.ts";

export const NO_LEADER = -1;

/**
 * "online" elects a replica with all committed records. "preferred" does the same, but favors the first replica.
 * "unclean" falls back to a replica that may lack records.
 */
export type ElectionKind = "online" | "preferred" | "unclean";

/** A partition as it stands when its leader is chosen. */
export interface Candidates {
  /** In the order of preference. */
  readonly replicas: readonly number[];
  readonly isr: readonly number[];
  /** Replicas that had all committed records when they left the ISR (KIP-966). */
  readonly eligible: readonly number[];
  /** The last leader of a leaderless partition, if known. */
  readonly lastLeader: number | null;
  readonly leader: number;
  /** See `confirmedWitness`. Absent: none. */
  readonly witness?: number | null;
}

export interface Election {
  /** NO_LEADER if no replica qualifies. */
  readonly leader: number;
  /** The leader may lack records that were acknowledged. */
  readonly losesRecords: boolean;
  readonly isByWitnesses?: true;
}

interface ElectionFacts extends Readonly<Record<string, boolean>> {
  /** This is a preferred election, and the first replica can lead and has all committed records. */
  readonly preferredIsWhole: boolean;
  readonly leaderIsWhole: boolean;
  readonly someoneIsWhole: boolean;
  readonly witnessesAgree: boolean;
  /** The ISR and the ELR are empty, and the last leader, which should lack the fewest records, is back. */
  readonly lastLeaderIsBack: boolean;
  readonly someoneMayLose: boolean;
}

type Choice = "preferred" | "stays" | "first whole" | "witness" | "last leader" | "first alive" | "nobody";

const NOBODY_WHOLE = { preferredIsWhole: false, leaderIsWhole: false, someoneIsWhole: false };
const NO_EVIDENCE = { ...NOBODY_WHOLE, witnessesAgree: false };

export const ELECTION_TABLE: readonly Row<Choice, ElectionFacts>[] = [
  { name: "preferred", when: { preferredIsWhole: true } },
  { name: "stays", when: { preferredIsWhole: false, leaderIsWhole: true } },
  { name: "first whole", when: { preferredIsWhole: false, leaderIsWhole: false, someoneIsWhole: true } },
  { name: "witness", when: { ...NOBODY_WHOLE, witnessesAgree: true } },
  { name: "last leader", when: { ...NO_EVIDENCE, lastLeaderIsBack: true } },
  { name: "first alive", when: { ...NO_EVIDENCE, lastLeaderIsBack: false, someoneMayLose: true } },
  { name: "nobody", when: { ...NO_EVIDENCE, lastLeaderIsBack: false, someoneMayLose: false } },
];

/** `canLead`: whether a replica is in service, with the directory that holds it. */
export function elect(
  candidates: Candidates,
  kind: ElectionKind,
  canLead: (brokerId: number) => boolean,
  logs = NO_LOGS,
): Election {
  const { eligible, isr, lastLeader, leader, replicas, witness = null } = candidates;
  // ISR members are at least as current as ELR members, so the ELR counts only when the ISR is empty.
  const haveAll = isr.length > 0 ? isr : eligible;
  const isWhole = (id: number) => haveAll.includes(id) && canLead(id);
  const firstWhole = replicas.find(isWhole);
  const firstAlive = replicas.find(canLead);
  const mostComplete = (first: number, isBetter: typeof extendsLog, among?: readonly number[]): number =>
    (among ?? replicas.filter(canLead)).reduce((best, id) => {
      const log = logs.reports.get(id);
      const other = logs.reports.get(best);
      return log !== undefined && other !== undefined && isBetter(log, other) ? id : best;
    }, first);
  const choice = decide(ELECTION_TABLE, {
    preferredIsWhole: kind === "preferred" && isWhole(replicas[0]!),
    leaderIsWhole: isWhole(leader),
    someoneIsWhole: firstWhole !== undefined,
    witnessesAgree: witness !== null && canLead(witness),
    lastLeaderIsBack: haveAll.length === 0 && lastLeader !== null && canLead(lastLeader),
    someoneMayLose: kind === "unclean" && firstAlive !== undefined,
  });
  switch (choice) {
    case "preferred":
      return { leader: replicas[0]!, losesRecords: false };
    case "stays":
      return { leader, losesRecords: false };
    case "first whole":
      return { leader: firstWhole!, losesRecords: false };
    case "witness":
      probe("witnesses elect a leader");
      return { leader: mostComplete(witness!, extendsLog), losesRecords: false, isByWitnesses: true };
    case "last leader": {
      // A newer epoch is no proof here: the last leader may have committed records of an older one.
      const best = mostComplete(lastLeader!, extendsLog);
      // A replica with more records is waited for, even if it cannot lead yet.
      const isBest = logs.wait === "over" && mostComplete(best, mayExtend, replicas) === best;
      return isBest || kind === "unclean"
        ? { leader: best, losesRecords: true }
        : { leader: NO_LEADER, losesRecords: false };
    }
    case "first alive":
      return { leader: mostComplete(firstAlive!, isNewerLog), losesRecords: true };
    case "nobody":
      return { leader: NO_LEADER, losesRecords: false };
  }
}

function mayExtend(log: LogReport, other: LogReport): boolean {
  return other.endOffset === UNKNOWN_END ? log.endOffset > 0 : extendsLog(log, other);
}
