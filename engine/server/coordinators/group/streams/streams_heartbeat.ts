import type { StateRecord } from "../../runtime/state_machine.ts";
import { ErrorCode } from "../../../../core/model/error_code.ts";
import { NEVER_ASSIGNED } from "../interval.ts";
import { JOIN_EPOCH, STATIC_LEAVE_EPOCH } from "../consumer/member.ts";
import { hashNumber, metadataHash } from "../consumer/metadata_hash.ts";
import type { Plan, TimerChange } from "../consumer/plan.ts";
import { refuse } from "../consumer/plan.ts";
import type { Topics } from "../consumer/topics.ts";
import type { CreateTopics } from "./internal_topics.ts";
import { Status, configuredTopology } from "./configure.ts";
import type { ConfiguredTopology, HeartbeatStatus } from "./configure.ts";
import { planReplacement, staticSender } from "./static_members.ts";
import type { StreamsGroup } from "./streams_group.ts";
import {
  MemberState,
  isReconciled,
  newStreamsMember,
  sameAssignment,
  sameDescription,
  sameEndpoint,
  samePlacement,
  sameTexts,
} from "./streams_member.ts";
import type { StreamsMember, UserEndpoint } from "./streams_member.ts";
import { reconcileTasks } from "./streams_reconcile.ts";
import {
  currentRecord,
  groupEpochRecord,
  memberRecord,
  memberTombstones,
  targetEpochRecord,
  topologyRecord,
} from "./streams_records.ts";
import { assignmentConfigsOf } from "./streams_rules.ts";
import type { StreamsRules } from "./streams_rules.ts";
import type { MemberTarget, TargetContext } from "./streams_target.ts";
import { planStreamsTarget } from "./streams_target.ts";
import type { ReportedOffsets } from "./task_offsets.ts";
import { NO_TASKS, TASK_KINDS, byKind, isReported, ownsAll, sameOwnedTasks } from "./tasks.ts";
import type { OwnedTasks, ReportedTasks } from "./tasks.ts";
import { checkTopology, sameTopology, topicsOf } from "./topology.ts";
import type { Topology } from "./topology.ts";

/** Null means unchanged. */
export interface StreamsHeartbeatRequest extends ReportedOffsets {
  readonly groupId: string;
  readonly memberId: string;
  /** 0 joins, -1 leaves, and with -2 a static member leaves temporarily. */
  readonly memberEpoch: number;
  readonly instanceId: string | null;
  readonly rackId: string | null;
  /** -1: unchanged. */
  readonly rebalanceTimeoutMs: number;
  readonly topology: Topology | null;
  readonly reported: ReportedTasks | null;
  readonly processId: string | null;
  readonly userEndpoint: UserEndpoint | null;
  readonly clientTags: ReadonlyMap<string, string> | null;
  /** The member requests shutdown of the whole application. */
  readonly shutsDown: boolean;
  /** The epoch of the endpoint information that the member has. */
  readonly endpointEpoch: number;
  readonly clientId: string;
  /** Uses Kafka's address format: "/127.0.0.1". */
  readonly clientHost: string;
  readonly apiVersion: number;
  /** Whether the client has permission to create an internal topic. If absent, creation is always allowed. */
  readonly mayCreate?: (topic: string) => boolean;
  /** Creates internal topics on behalf of the member's client. If absent, this node creates them as itself. */
  readonly createTopics?: CreateTopics;
}

export interface StreamsPlanContext extends TargetContext {
  readonly topics: Topics;
  /** The cached result, or null if topics may have changed since it was computed. */
  readonly configured: ConfiguredTopology | null;
  /** The group is new, and waits for more members before its first assignment. */
  readonly isDelayed: boolean;
}

/** The content of the response, which is sent once the plan's records are durable. */
export interface PlannedHeartbeat {
  readonly member: StreamsMember;
  /** Null if the assignment is unchanged since the last response. */
  readonly tasks: OwnedTasks | null;
  readonly statuses: readonly HeartbeatStatus[];
  readonly configured: ConfiguredTopology;
  readonly isEndpointChanged: boolean;
}

/** Clients of version 0 fail on a status that they do not know. */
const MISSING_TAGS_SINCE_VERSION = 1;
const NOTHING_REPORTED: ReportedTasks = byKind(() => []);

/** Rejects requests that are invalid regardless of group state. */
export function checkStreamsHeartbeat(request: StreamsHeartbeatRequest): void {
  const { groupId, instanceId, memberEpoch, memberId, rackId, rebalanceTimeoutMs, reported, topology } = request;
  const invalid = (message: string): never => refuse(ErrorCode.INVALID_REQUEST, message);
  if (memberId.trim() === "") invalid("MemberId can't be empty.");
  if (groupId.trim() === "") invalid("GroupId can't be empty.");
  if (instanceId?.trim() === "") invalid("InstanceId can't be empty.");
  if (rackId?.trim() === "") invalid("RackId can't be empty.");
  if (memberEpoch === STATIC_LEAVE_EPOCH && instanceId === null) invalid("InstanceId can't be null.");
  if (memberEpoch < STATIC_LEAVE_EPOCH) invalid(`MemberEpoch ${memberEpoch} is invalid.`);
  if (memberEpoch !== JOIN_EPOCH) {
    if (topology !== null) invalid("Topology can only be provided when (re-)joining.");
    return;
  }
  if (rebalanceTimeoutMs === -1) invalid("RebalanceTimeoutMs must be provided in first request.");
  if (reported !== null && TASK_KINDS.some((kind) => reported[kind].length > 0)) {
    invalid("Tasks must be empty when (re-)joining.");
  }
  if (topology === null) return invalid("Topology must be non-null when (re-)joining.");
  checkTopology(topology);
}

/**
 * Plans a join or a regular heartbeat.
 *
 *   1. The member's metadata is rewritten if it changed.
 *   2. The first member supplies the topology; all others must run the same one.
 *   3. The topology is validated against the existing topics.
 *   4. The group epoch increases if any of these or the assignment configs changed. Of a static member, only
 *      what an assignor may depend on counts, so that its restart moves no tasks.
 *   5. A target assignment is computed if the epoch is ahead of it, unless assignment is delayed.
 *   6. The member takes a step towards its target.
 */
export function planStreamsHeartbeat(
  group: StreamsGroup,
  request: StreamsHeartbeatRequest,
  context: StreamsPlanContext,
): Plan<PlannedHeartbeat> {
  const { groupId } = group;
  const records: StateRecord[] = [];
  const statuses: HeartbeatStatus[] = [];
  const replaced = request.memberEpoch === JOIN_EPOCH ? group.staticMember(request.instanceId) : null;
  const member =
    replaced === null
      ? findSender(group, request, context.rules.membersMax)
      : planReplacement(group, replaced, request, records);
  const updated = described(member, request);
  const isNew = replaced === null && group.member(member.memberId) === null;
  if (isNew || !sameDescription(member, updated)) records.push(memberRecord(groupId, updated)); // 1
  const isAlike = updated.instanceId === null ? sameDescription(member, updated) : samePlacement(member, updated);
  // A member that joins with another one's instance id gives up its own target.
  const isMerged = replaced !== null && (group.member(member.memberId) ?? replaced) !== replaced;
  const isChanged = isNew || isMerged || !isAlike;
  const topology = planTopology(group, request.topology, records); // 2
  if (updated.topologyEpoch < topology.epoch) statuses.push(staleTopology(updated, topology));
  const configured = context.configured ?? configuredTopology(topology, context.topics); // 3
  if (configured.problem === null) checkReported(configured, request.reported);
  const epoch = planEpoch(group, isChanged, topology, configured, context, records); // 4
  const target = planTarget(group, updated, epoch, configured, context, records, statuses); // 5
  const reported = replaced === null ? request.reported : NOTHING_REPORTED;
  const { reconciled, timers } = planStep(group, updated, target, reported, records); // 6
  if (configured.problem !== null) statuses.push(configured.problem);
  if (request.apiVersion >= MISSING_TAGS_SINCE_VERSION) statuses.push(...missingTags(updated, context.rules));
  // A member whose reported tasks differ from its assignment missed the last response. Kafka does not resend them.
  const isBehind = request.reported !== null && !isReported(reconciled.assigned, request.reported);
  const sendsTasks =
    request.memberEpoch === JOIN_EPOCH || isBehind || !sameOwnedTasks(member.assigned, reconciled.assigned);
  const tasks = sendsTasks ? reconciled.assigned : null;
  const isEndpointChanged = !sameEndpoint(member.userEndpoint, updated.userEndpoint);
  return { records, timers, answer: { member: reconciled, tasks, statuses, configured, isEndpointChanged } };
}

/** Removes the members, which releases their tasks, and bumps the group epoch once. */
export function planStreamsRemoval(
  group: StreamsGroup,
  members: readonly StreamsMember[],
  topics: Topics,
): StateRecord[] {
  const { assignmentConfigs, descriptionEpochs, epoch, groupId, topology, validatedTopologyEpoch } = group;
  return [
    ...members.flatMap(({ memberId }) => memberTombstones({ groupId, memberId })),
    groupEpochRecord(groupId, {
      epoch: epoch + 1,
      metadataHash: metadataHash(topology === null ? [] : topicsOf(topology), topics),
      validatedTopologyEpoch,
      assignmentConfigs,
      descriptionEpochs,
    }),
    ...(members.length === group.memberCount ? [targetEpochRecord(groupId, epoch + 1, NEVER_ASSIGNED)] : []),
  ];
}

/**
 *   a  a new member, and the group is full        GROUP_MAX_SIZE_REACHED
 *   b  epoch 0                                    joins or rejoins
 *   c  an unknown member with a later epoch       UNKNOWN_MEMBER_ID, or FENCED_INSTANCE_ID
 *   d  the current epoch                          accepted
 *   e  the previous epoch, only assigned tasks    accepted: the member missed the last response
 *   f  any other epoch                            FENCED_MEMBER_EPOCH
 */
function findSender(
  group: StreamsGroup,
  { instanceId, memberEpoch, memberId, reported }: StreamsHeartbeatRequest,
  membersMax: number,
): StreamsMember {
  if (memberEpoch === JOIN_EPOCH) {
    const known = group.member(memberId);
    if (known === null && group.members.size >= membersMax) {
      // a
      const message = `The streams group has reached its maximum capacity of ${membersMax} members.`;
      refuse(ErrorCode.GROUP_MAX_SIZE_REACHED, message);
    }
    return known ?? newStreamsMember(memberId); // b
  }
  const member = knownSender(group, instanceId, memberId); // c
  if (memberEpoch === member.epoch) return member; // d
  const isOneBehind = memberEpoch < member.epoch && memberEpoch === member.previousEpoch;
  if (isOneBehind && reported !== null && ownsAll(member.assigned, reported)) return member; // e
  const relation = memberEpoch > member.epoch ? "greater" : "smaller";
  return refuse(
    // f
    ErrorCode.FENCED_MEMBER_EPOCH,
    `The streams group member has a ${relation} member epoch (${memberEpoch}) than the one known by the ` +
      `group coordinator (${member.epoch}). The member must abandon all its tasks and rejoin.`,
  );
}

/** Throws UNKNOWN_MEMBER_ID or FENCED_INSTANCE_ID. */
export function knownSender(group: StreamsGroup, instanceId: string | null, memberId: string): StreamsMember {
  if (instanceId !== null) return staticSender(group, instanceId, memberId);
  const member = group.member(memberId);
  return member ?? refuse(ErrorCode.UNKNOWN_MEMBER_ID, `Member ${memberId} is not a member of group ${group.groupId}.`);
}

function described(member: StreamsMember, request: StreamsHeartbeatRequest): StreamsMember {
  const { clientHost, clientId, rebalanceTimeoutMs } = request;
  return {
    ...member,
    instanceId: request.instanceId ?? member.instanceId,
    rackId: request.rackId ?? member.rackId,
    clientId,
    clientHost,
    rebalanceTimeoutMs: rebalanceTimeoutMs === -1 ? member.rebalanceTimeoutMs : rebalanceTimeoutMs,
    topologyEpoch: request.topology?.epoch ?? member.topologyEpoch,
    processId: request.processId ?? member.processId,
    userEndpoint: request.userEndpoint ?? (request.memberEpoch === JOIN_EPOCH ? null : member.userEndpoint),
    clientTags: request.clientTags ?? member.clientTags,
  };
}

/** Returns the group's topology from now on. A member with an older one is accepted and gets STALE_TOPOLOGY. */
function planTopology(group: StreamsGroup, requested: Topology | null, records: StateRecord[]): Topology {
  const { groupId, topology } = group;
  if (topology === null) {
    if (requested === null) {
      const message = "The group has no topology any more: the member must join again.";
      return refuse(ErrorCode.FENCED_MEMBER_EPOCH, message);
    }
    records.push(topologyRecord(groupId, requested));
    return requested;
  }
  if (requested !== null && requested.epoch >= topology.epoch && !sameTopology(requested, topology)) {
    refuse(
      ErrorCode.INVALID_REQUEST,
      "Topology updates are not supported yet: delete the group, or give the application another id.",
    );
  }
  return topology;
}

function staleTopology({ topologyEpoch }: StreamsMember, { epoch }: Topology): HeartbeatStatus {
  const statusDetail = `The member's topology has epoch ${topologyEpoch}, that of the group ${epoch}.`;
  return { statusCode: Status.STALE_TOPOLOGY, statusDetail };
}

function missingTags({ clientTags }: StreamsMember, { rackAwareTags }: StreamsRules): HeartbeatStatus[] {
  const settings = rackAwareTags.filter((tag) => !clientTags.has(tag)).map((tag) => `client.tag.${tag}`);
  if (settings.length === 0) return [];
  const statusDetail = `The group's rack-aware assignment needs these client configs: ${settings.join(", ")}.`;
  return [{ statusCode: Status.MISSING_CLIENT_TAGS, statusDetail }];
}

function checkReported({ subtopologies }: ConfiguredTopology, reported: ReportedTasks | null): void {
  if (reported === null) return;
  for (const { partitions, subtopologyId } of TASK_KINDS.flatMap((kind) => reported[kind])) {
    const count = subtopologies.get(subtopologyId)?.taskCount;
    if (count === undefined) {
      refuse(ErrorCode.INVALID_REQUEST, `Subtopology ${subtopologyId} does not exist in the topology.`);
    }
    const wrong = partitions.find((partition) => partition < 0 || partition >= count);
    if (wrong === undefined) continue;
    refuse(ErrorCode.INVALID_REQUEST, `Subtopology ${subtopologyId} has ${count} tasks, so there is no task ${wrong}.`);
  }
}

function planEpoch(
  group: StreamsGroup,
  isMemberChanged: boolean,
  topology: Topology,
  configured: ConfiguredTopology,
  { configured: known, rules, topics }: StreamsPlanContext,
  records: StateRecord[],
): number {
  const validatedTopologyEpoch = configured.problem === null ? topology.epoch : -1;
  const assignmentConfigs = assignmentConfigsOf(rules);
  const mustBump =
    isMemberChanged ||
    validatedTopologyEpoch !== group.validatedTopologyEpoch ||
    !sameTexts(assignmentConfigs, group.assignmentConfigs);
  if (!mustBump && known !== null) return group.epoch;
  const hash = metadataHash(topicsOf(topology), topics);
  if (!mustBump && hashNumber(hash) === group.metadataHash) return group.epoch;
  const epoch = group.epoch + 1;
  const { descriptionEpochs } = group;
  const value = { epoch, metadataHash: hash, validatedTopologyEpoch, assignmentConfigs, descriptionEpochs };
  records.push(groupEpochRecord(group.groupId, value));
  return epoch;
}

function planTarget(
  group: StreamsGroup,
  updated: StreamsMember,
  epoch: number,
  configured: ConfiguredTopology,
  context: StreamsPlanContext,
  records: StateRecord[],
  statuses: HeartbeatStatus[],
): MemberTarget {
  const delayed = (reason: string): void => {
    const statusDetail = `Assignment delayed due to the configured ${reason}.`;
    statuses.push({ statusCode: Status.ASSIGNMENT_DELAYED, statusDetail });
  };
  if (context.isDelayed) {
    delayed("initial rebalance delay");
    return { epoch: group.targetEpoch, tasks: NO_TASKS };
  }
  // The group does not show yet that a static member has a new id.
  const formerId = group.staticMember(updated.instanceId)?.memberId ?? updated.memberId;
  const present: MemberTarget = { epoch: group.targetEpoch, tasks: group.targetOf(formerId) };
  if (present.epoch >= epoch) return present;
  const members = new Map(group.members);
  members.delete(formerId);
  members.set(updated.memberId, updated);
  const targets = planStreamsTarget(group, members, epoch, configured, context, records);
  if (targets !== null) return { epoch, tasks: targets.get(updated.memberId)! };
  delayed("assignment interval");
  return present;
}

function planStep(
  group: StreamsGroup,
  updated: StreamsMember,
  target: MemberTarget,
  reported: ReportedTasks | null,
  records: StateRecord[],
): { readonly reconciled: StreamsMember; readonly timers: readonly TimerChange[] } {
  const { memberId } = updated;
  if (isReconciled(updated, target.epoch)) return { reconciled: updated, timers: [] };
  const reconciled = reconcileTasks(updated, {
    targetEpoch: target.epoch,
    target: target.tasks,
    isFree: (kind, subtopologyId, partition) => group.isFree(updated, kind, subtopologyId, partition),
    reported,
  });
  if (sameAssignment(reconciled, updated)) return { reconciled, timers: [] };
  records.push(currentRecord(group.groupId, reconciled));
  const { epoch, rebalanceTimeoutMs: delayMs, state } = reconciled;
  const timer: TimerChange =
    state === MemberState.UNREVOKED_TASKS
      ? { kind: "start", timer: "rebalance", memberId, delayMs, epoch }
      : { kind: "stop", timer: "rebalance", memberId };
  return { reconciled, timers: [timer] };
}
