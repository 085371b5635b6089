import type { StateRecord } from "../../runtime/state_machine.ts";
import { hasIntervalPassed } from "../interval.ts";
import type { ConsumerGroup } from "./consumer_group.ts";
import { MemberState, isReconciled, regexOf, sameAssignment, sameDescription, sameNames } from "./member.ts";
import type { ConsumerMember } from "./member.ts";
import { hashNumber, metadataHash } from "./metadata_hash.ts";
import { Outlook } from "./outlook.ts";
import type { TopicPartitions } from "./partitions.ts";
import type { ConsumerRules, PlanContext, TimerChange } from "./plan.ts";
import { reconcile } from "./reconcile.ts";
import type { MemberTarget } from "./target.ts";
import { planTarget } from "./target.ts";
import {
  currentRecord,
  groupEpochRecord,
  memberRecord,
  partitionMetadataTombstone,
  regexRecord,
  regexTombstone,
} from "./records.ts";
import { checkRegex, sameTopics } from "./regex.ts";
import type { ResolvedRegex } from "./records.ts";
import { existingIds } from "./topics.ts";

export interface Progress {
  /** As it is afterwards. */
  readonly member: ConsumerMember;
  readonly timers: readonly TimerChange[];
}

/** Patterns are not matched more often than this only because topics appeared. */
const REFRESH_PAUSE_MS = 1000;
const NONE_FRESH: ReadonlyMap<string, ResolvedRegex> = new Map();

/**
 * What a heartbeat or a JoinGroup of a member brings about: `member` is to become `updated`.
 *
 *   1. The member is described anew, if it changed.
 *   2. Patterns that are new or out of date are matched.
 *   3. The group's epoch goes up if the subscription changed, or what it depends on (metadata_hash.ts), or the
 *      assignor that most members ask for.
 *   4. A target assignment is made if the epoch is ahead of it.
 *   5. The member takes a step towards its target.
 */
export function planProgress(
  group: ConsumerGroup,
  member: ConsumerMember,
  updated: ConsumerMember,
  reported: readonly TopicPartitions[] | null,
  context: PlanContext,
  records: StateRecord[],
): Progress {
  const { groupId } = group;
  if (!sameDescription(member, updated)) records.push(memberRecord(groupId, updated)); // 1
  const namesChanged = !sameNames(member.topicNames, updated.topicNames);
  const regexChanged = member.topicRegex !== updated.topicRegex;
  const fresh = planRegexes(group, member, updated, context, records); // 2
  const outlook = outlookOf(group, updated, fresh);
  const isRegexKnown = regexOf(updated) === null || outlook.resolved.has(regexOf(updated)!);
  const bumps = namesChanged
    || (member.assignor !== updated.assignor && changesAssignor(outlook, context.rules))
    || mergesMembers(outlook)
    || (regexChanged && isRegexKnown && (regexOf(updated) !== null || regexOf(member) !== null))
    || [...fresh].some(([regex, resolved]) => !sameTopics(group.resolved.get(regex), resolved));
  const epoch = planEpoch(outlook, bumps, context, records); // 3
  const target = planTarget(outlook, epoch, context, records); // 4
  return planStep(outlook, target, namesChanged || regexChanged, reported, context, records); // 5
}

function changesAssignor(outlook: Outlook, { assignors }: ConsumerRules): boolean {
  const [fallback] = assignors.keys();
  const before = new Outlook(outlook.group, new Set(), null);
  return before.preferredAssignor(fallback!) !== outlook.preferredAssignor(fallback!);
}

/** A member that joins again with another one's instance id gives up its own target, which needs a new owner. */
function mergesMembers({ group, memberCount }: Outlook): boolean {
  return memberCount < group.memberCount;
}

/** A static member that takes another's place stands for it everywhere. */
function outlookOf(
  group: ConsumerGroup,
  updated: ConsumerMember,
  fresh: ReadonlyMap<string, ResolvedRegex>,
): Outlook {
  const holder = group.staticMember(updated.instanceId);
  const isReplaced = holder !== null && holder.memberId !== updated.memberId;
  return new Outlook(group, new Set(isReplaced ? [holder.memberId] : []), updated, fresh);
}

/**
 * Records of patterns that go or were matched. What was matched is empty while there is nothing to match, or
 * it takes longer: then it comes as a plan of its own.
 */
function planRegexes(
  group: ConsumerGroup,
  member: ConsumerMember,
  updated: ConsumerMember,
  context: PlanContext,
  records: StateRecord[],
): ReadonlyMap<string, ResolvedRegex> {
  const former = regexOf(member);
  const wanted = regexOf(updated);
  const counts = new Map(group.regexCounts);
  // Who takes another's place has that one's pattern.
  const formerCount = former === null ? 0 : counts.get(former) ?? 0;
  if (former !== wanted) {
    if (former !== null && formerCount <= 1) {
      counts.delete(former);
      if (group.resolved.has(former)) records.push(regexTombstone(group.groupId, former));
    }
    if (wanted !== null) {
      if (!counts.has(wanted)) checkRegex(wanted);
      counts.set(wanted, (counts.get(wanted) ?? 0) + 1);
    }
  }
  if (counts.size === 0) return NONE_FRESH;
  const stale = staleRegexes(group, counts.keys(), context);
  const fresh = stale.length === 0 ? null : context.resolve(stale);
  for (const [regex, resolved] of fresh ?? []) records.push(regexRecord(group.groupId, regex, resolved));
  return fresh ?? NONE_FRESH;
}

/**
 *   a  some were never matched                                  those
 *   b  new topics, and the last match is a moment old           all
 *   c  the last match is older than the refresh interval        all
 */
function staleRegexes(group: ConsumerGroup, regexes: Iterable<string>, context: PlanContext): string[] {
  const all = [...regexes];
  const unknown = all.filter((regex) => !group.resolved.has(regex));
  if (unknown.length > 0) return unknown; // a
  const { newTopicsVersion, nowMs, rules } = context;
  const isOld = all.some((regex) => {
    const { timestampMs, version } = group.resolved.get(regex)!;
    const hasNewTopics = version < newTopicsVersion && nowMs > timestampMs + REFRESH_PAUSE_MS;
    return hasNewTopics || hasIntervalPassed(timestampMs, rules.regexRefreshMs, nowMs);
  });
  return isOld ? all : []; // b, c
}

/** The group's epoch when the plan is carried out. */
export function planEpoch(
  outlook: Outlook,
  mustBump: boolean,
  context: PlanContext,
  records: StateRecord[],
): number {
  const { group } = outlook;
  if (!mustBump && !context.topicsMayHaveChanged) return group.epoch;
  const hash = metadataHash(outlook.topicNames(), context.topics);
  if (group.hasPartitionMetadata) records.push(partitionMetadataTombstone(group.groupId));
  if (!mustBump && hashNumber(hash) === group.metadataHash) return group.epoch;
  records.push(groupEpochRecord(group.groupId, group.epoch + 1, hash));
  return group.epoch + 1;
}

/** Patterns were matched, apart from any request: what nobody subscribes to any more is left out. */
export function planRefresh(
  group: ConsumerGroup,
  resolved: ReadonlyMap<string, ResolvedRegex>,
  context: PlanContext,
): StateRecord[] {
  const fresh = new Map([...resolved].filter(([regex]) => group.regexCounts.has(regex)));
  const records = [...fresh].map(([regex, found]) => regexRecord(group.groupId, regex, found));
  const outlook = new Outlook(group, new Set(), null, fresh);
  const hasChanged = [...fresh].some(([regex, found]) => !sameTopics(group.resolved.get(regex), found));
  planEpoch(outlook, hasChanged, context, records);
  return records;
}

function planStep(
  outlook: Outlook,
  target: MemberTarget,
  subscriptionChanged: boolean,
  reported: readonly TopicPartitions[] | null,
  context: PlanContext,
  records: StateRecord[],
): Progress {
  const { arriving, group } = outlook;
  const updated = arriving!;
  const { memberId } = updated;
  if (!subscriptionChanged && isReconciled(updated, target.epoch)) return { member: updated, timers: [] };
  const member = reconcile(updated, {
    targetEpoch: target.epoch,
    target: target.partitions,
    topics: existingIds(outlook.wantedBy(updated), context.topics),
    subscriptionChanged,
    isOwned: (topicId, partition) => group.isOwned(topicId, partition),
    reported,
  });
  if (sameAssignment(member, updated)) return { member, timers: [] };
  records.push(currentRecord(group.groupId, member));
  // Members that came with JoinGroup have timers for their joins and syncs instead.
  if (member.classic !== null) return { member, timers: [] };
  const timer: TimerChange = member.state === MemberState.UNREVOKED_PARTITIONS
    ? { kind: "start", timer: "rebalance", memberId, delayMs: member.rebalanceTimeoutMs, epoch: member.epoch }
    : { kind: "stop", timer: "rebalance", memberId };
  return { member, timers: [timer] };
}
