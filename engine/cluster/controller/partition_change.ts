import { assert } from "../../core/base/assert.ts";
import type { Uuid } from "../../core/base/uuid.ts";
import type { PartitionImage } from "../metadata/image.ts";
import { NO_LEADER_CHANGE } from "../metadata/image_delta.ts";
import { partitionVersion } from "../metadata/record_versions.ts";
import type { MetadataRecord } from "../metadata/records.ts";
import { isSameList } from "../metadata/shared_lists.ts";
import type { LeaderEpoch } from "../../core/model/offsets.ts";
import { NO_LEADER, elect } from "./election.ts";
import type { ElectionKind } from "./election.ts";
import { completedReassignment } from "./reassignment.ts";
import { NO_LOGS } from "../../core/model/log_report.ts";
import { isDamaged, standInFor } from "./damaged_leader.ts";
import { NOTHING_KNOWN, countsOn, formatLastKnown, parseLastKnown, withoutReplicas } from "../metadata/last_known.ts";
import type { LastKnown } from "../metadata/last_known.ts";
import { confirmedWitness } from "./witnesses.ts";

/** PartitionImage.leaderRecoveryState */
export const RecoveryState = { RECOVERED: 0, RECOVERING: 1 } as const;

/** A requested partition change. Omitted fields keep their values unless the change affects them. */
export interface PartitionEdit {
  readonly isr?: readonly number[];
  readonly replicas?: readonly number[];
  readonly addingReplicas?: readonly number[];
  readonly removingReplicas?: readonly number[];
  readonly leaderRecoveryState?: number;
  /** Replicas that restarted and may have lost acknowledged records. */
  readonly lostReplicas?: readonly number[];
  /** One of `lostReplicas` that becomes or stays a witness. */
  readonly witness?: number;
  /** See last_known.ts. */
  readonly lastKnownElr?: readonly number[];
  /** The leader epoch rises, even when the leader stays. */
  readonly beginsEpoch?: boolean;
  /** By replica. */
  readonly directories?: ReadonlyMap<number, Uuid>;
}

/** The cluster state and configuration that govern a partition change. */
export interface PartitionRules {
  /** Whether the broker is in service and the replica's directory is online. */
  readonly canLead: (brokerId: number) => boolean;
  /** See `effectiveMinIsr`. */
  readonly minIsr: number;
  /** Whether eligible leaders are remembered (KIP-966). */
  readonly hasElr: boolean;
  readonly election: ElectionKind;
  /** Whether the broker stopped in order with acknowledged records that are uncommitted. Absent: none did. */
  readonly isAwaited?: (brokerId: number) => boolean;
  /** Whether this controller has had a heartbeat from the broker. Absent: from all. */
  readonly hasReported?: (brokerId: number) => boolean;
  /** Equal for brokers that fail together. Absent: none do. */
  readonly machineOf?: (brokerId: number) => number;
  /** Before Kafka 3.6 followers needed a new leader epoch when the in-sync set shrank. */
  readonly epochRisesOnShrink: boolean;
  /** The default directory for a new replica. */
  readonly directoryOf: (brokerId: number) => Uuid;
}

/**
 * Returns the partition after `edit` and its consequences: reassignment completion, leader, ELR and epochs. Returns
 * `before` itself if nothing changes.
 */
export function nextPartition(
  before: PartitionImage,
  edit: PartitionEdit,
  rules: PartitionRules,
  logs = NO_LOGS,
): PartitionImage {
  const moved = completedReassignment({ ...before, ...edit }, rules.canLead);
  const lost = edit.lostReplicas ?? [];
  // A removed replica deletes its log, so it is empty if it is added again.
  const stays = (id: number) => before.replicas.includes(id) && moved.replicas.includes(id);
  const lastKnownElr = withoutReplicas(moved.lastKnownElr, (id) => logs.reports.get(id)?.isLost === true);
  const known = parseLastKnown(lastKnownElr);
  const witnesses = rules.hasElr ? witnessesAfter(before, known, edit).filter(stays) : [];
  // With witnesses there is no leader, so nothing is committed without a replica that leaves the ISR.
  const minIsr = witnesses.length > 0 ? Infinity : rules.minIsr;
  const eligible = rules.hasElr ? eligibleAfter(before, moved.isr, lost, minIsr).filter(stays) : [];
  // Like an eligible replica, a witness may have records that the last leader has lost.
  const isMissing = (id: number): boolean => id !== known.leader && !(logs.reports.has(id) && rules.canLead(id));
  const lastLeader = rules.hasElr && stays(known.leader) && !witnesses.some(isMissing) ? known.leader : null;
  const standIn = lastLeader === null ? null : standInFor(lastLeader, moved.replicas, rules.minIsr, logs);
  const awaited = eligible.filter((id) => rules.isAwaited?.(id) === true && [before.leader, known.leader].includes(id));
  const electable = awaited.length > 0 ? awaited : eligible;
  const incumbent = witnesses.length > 0 && before.leader === NO_LEADER ? known.leader : before.leader;
  const canLead = witnesses.length > 0 ? canLeadAfterOutage(moved.isr, incumbent, rules) : rules.canLead;
  const isFinal = awaited.length === 0 && !moved.isr.some(rules.canLead);
  const witness = isFinal ? confirmedWitness(witnesses, logs, rules.machineOf ?? Number) : null;
  const { isByWitnesses, leader, losesRecords } = elect(
    { replicas: moved.replicas, isr: moved.isr, eligible: electable, lastLeader: standIn, leader: incumbent, witness },
    rules.election,
    (id) => canLead(id) && !isDamaged(logs.reports.get(id)),
    logs,
  );
  const isNew = leader !== before.leader;
  const hasLost = isNew && losesRecords;
  const startsAlone = hasLost || isByWitnesses === true || eligible.includes(leader);
  const isr = startsAlone ? [leader] : isrAfter(before, moved.isr, rules.hasElr);
  // After a lowered min.insync.replicas an elected replica may commit at once, and the others fall behind.
  const staysEligible = !hasLost && (leader === NO_LEADER || isr.length < rules.minIsr);
  const recovery = edit.leaderRecoveryState ?? before.leaderRecoveryState;
  const epochRises =
    isNew ||
    edit.beginsEpoch === true ||
    !containsAll(moved.replicas, before.replicas) ||
    (rules.epochRisesOnShrink && !containsAll(isr, before.isr));
  const isAbsent = (id: number): boolean => !witnesses.includes(id) || !logs.reports.has(id);
  const absent = isByWitnesses ? moved.replicas.filter(isAbsent) : known.absent;
  // After an outage a dead leader keeps its place for a session, and commits nothing without the replicas that return.
  const mayCommit = leader !== NO_LEADER && isr.length >= rules.minIsr && rules.hasReported?.(leader) !== false;
  const restarted = hasLost || mayCommit ? [] : restartedAfter(before, known, lost).filter(stays);
  const after: PartitionImage = {
    replicas: moved.replicas,
    directories: directoriesAfter(before, moved.replicas, edit.directories, rules),
    isr,
    removingReplicas: moved.removingReplicas,
    addingReplicas: moved.addingReplicas,
    leader,
    leaderRecoveryState: hasLost ? RecoveryState.RECOVERING : recovery,
    leaderEpoch: (before.leaderEpoch + (epochRises ? 1 : 0)) as LeaderEpoch,
    partitionEpoch: before.partitionEpoch + 1,
    eligibleLeaderReplicas: staysEligible ? eligible.filter((id) => id !== leader) : [],
    lastKnownElr: rules.hasElr
      ? lastKnownAfter(before.leader, { ...known, witnesses, absent, restarted }, { ...moved, isr, leader }, epochRises)
      : lastKnownElr,
  };
  assertSafeChange(before, after, rules);
  return isSameState(before, after) ? before : after;
}

/** Only what this controller decides is checked: `before` may come from another controller's log. */
function assertSafeChange(before: PartitionImage, after: PartitionImage, rules: PartitionRules): void {
  const { eligibleLeaderReplicas: elr, isr, leader, replicas } = after;
  assert(
    elr.every((id) => replicas.includes(id) && !isr.includes(id)),
    "an invalid ELR",
    elr,
    isr,
  );
  assert(isr.length > 0 || rules.hasElr || before.isr.length === 0, "the last ISR member is forgotten");
  if (leader === before.leader) return;
  assert(after.leaderEpoch > before.leaderEpoch, "a new leader in an old epoch", after.leaderEpoch);
  if (leader === NO_LEADER) return;
  assert(replicas.includes(leader) && isr.includes(leader), "a leader outside the ISR", leader, isr);
  assert(rules.canLead(leader), "a leader that is out of service", leader);
  const hadEverything = before.isr.includes(leader) || before.eligibleLeaderReplicas.includes(leader);
  const isUnclean = after.leaderRecoveryState === RecoveryState.RECOVERING;
  assert(!isUnclean || hadEverything || isr.length === 1, "an unclean leader shares its ISR", leader, isr);
}

/** Returns the record that turns `before` into `after`, or null if they are the same object. */
export function partitionChange(
  topicId: Uuid,
  partitionId: number,
  before: PartitionImage,
  after: PartitionImage,
  metadataVersion: number,
): MetadataRecord | null {
  if (before === after) return null;
  assert(after.partitionEpoch > before.partitionEpoch, "a change in the same partition epoch", partitionId);
  const version = partitionVersion(metadataVersion);
  const changed = <Item>(from: readonly Item[], to: readonly Item[], since = 0): Item[] | null =>
    version < since || isSameList(from, to) ? null : [...to];
  return {
    kind: "partitionChange",
    version,
    value: {
      partitionId,
      topicId,
      isr: changed(before.isr, after.isr),
      // Setting the leader field bumps the epoch, even if the leader is unchanged.
      leader: after.leaderEpoch === before.leaderEpoch ? NO_LEADER_CHANGE : after.leader,
      replicas: changed(before.replicas, after.replicas),
      removingReplicas: changed(before.removingReplicas, after.removingReplicas),
      addingReplicas: changed(before.addingReplicas, after.addingReplicas),
      leaderRecoveryState: after.leaderRecoveryState === before.leaderRecoveryState ? -1 : after.leaderRecoveryState,
      directories: changed(before.directories, after.directories, 1),
      eligibleLeaderReplicas: changed(before.eligibleLeaderReplicas, after.eligibleLeaderReplicas, 2),
      lastKnownElr: changed(before.lastKnownElr, after.lastKnownElr, 2),
    },
  };
}

/** An ISR below its minimum commits nothing, so replicas that leave it have all committed records. */
function eligibleAfter(
  before: PartitionImage,
  isr: readonly number[],
  lost: readonly number[],
  minIsr: number,
): number[] {
  if (isr.length >= minIsr) return [];
  return [...new Set([...before.eligibleLeaderReplicas, ...before.isr])].filter(
    (id) => !isr.includes(id) && !lost.includes(id),
  );
}

/** Without ELR, the last members stay in the ISR even when they are offline. */
function isrAfter(before: PartitionImage, isr: readonly number[], hasElr: boolean): readonly number[] {
  return isr.length === 0 && !hasElr ? before.isr : isr;
}

function witnessesAfter(before: PartitionImage, known: LastKnown, edit: PartitionEdit): readonly number[] {
  const { lostReplicas = [], witness } = edit;
  const kept = before.leader === NO_LEADER ? known.witnesses.filter((id) => !lostReplicas.includes(id)) : [];
  return witness === undefined ? kept : [...kept, witness];
}

function restartedAfter(before: PartitionImage, known: LastKnown, lost: readonly number[]): number[] {
  return [...new Set([...known.restarted, ...lost.filter((id) => countsOn(before, id))])];
}

/**
 * After an outage, brokers that are dead count as in service until their sessions expire. As a leader, one of them
 * could for all we know commit without the witnesses. The last leader is waited for, as it may have `acks=1` records.
 */
function canLeadAfterOutage(
  isr: readonly number[],
  lastLeader: number,
  rules: PartitionRules,
): (id: number) => boolean {
  const { canLead, hasReported = () => true } = rules;
  const isLeaderAwaited = isr.includes(lastLeader) && canLead(lastLeader) && !hasReported(lastLeader);
  const isIsrAwaited = isr.some(canLead);
  return (id) => !isLeaderAwaited && canLead(id) && hasReported(id) && (isr.includes(id) || !isIsrAwaited);
}

/** The last leader is recorded only while the partition is leaderless. */
function lastKnownAfter(
  leaderBefore: number,
  known: LastKnown,
  after: Pick<PartitionImage, "isr" | "leader" | "replicas">,
  epochRises: boolean,
): readonly number[] {
  const isOutside = (id: number): boolean => after.replicas.includes(id) && !after.isr.includes(id);
  if (after.leader === NO_LEADER) {
    const leader = leaderBefore === NO_LEADER ? known.leader : leaderBefore;
    const restarted = known.restarted.filter((id) => leader >= 0 && id !== leader && !known.witnesses.includes(id));
    return formatLastKnown({ ...known, leader, absent: [], restarted });
  }
  const absent = known.absent.filter(isOutside);
  const restarted = known.restarted.filter(isOutside);
  return formatLastKnown({ ...(epochRises ? NOTHING_KNOWN : known), absent, restarted });
}

function directoriesAfter(
  before: PartitionImage,
  replicas: readonly number[],
  chosen: ReadonlyMap<number, Uuid> | undefined,
  rules: PartitionRules,
): readonly Uuid[] {
  if (replicas === before.replicas && chosen === undefined) return before.directories;
  return replicas.map((id) => {
    const known = before.replicas.indexOf(id);
    return chosen?.get(id) ?? (known >= 0 ? before.directories[known]! : rules.directoryOf(id));
  });
}

function containsAll(all: readonly number[], some: readonly number[]): boolean {
  return all === some || some.every((id) => all.includes(id));
}

/** Whatever the partition epoch is. */
function isSameState(one: PartitionImage, other: PartitionImage): boolean {
  return (
    one.leader === other.leader &&
    one.leaderEpoch === other.leaderEpoch &&
    one.leaderRecoveryState === other.leaderRecoveryState &&
    LISTS.every((name) => isSameList(one[name], other[name]))
  );
}

const LISTS = [
  "isr",
  "replicas",
  "directories",
  "removingReplicas",
  "addingReplicas",
  "eligibleLeaderReplicas",
  "lastKnownElr",
] as const;
