import type { StateRecord } from "../../runtime/state_machine.ts";
import { ErrorCode } from "../../../../core/model/error_code.ts";
import { JOIN_EPOCH, LEAVE_EPOCH } from "../consumer/member.ts";
import { hashNumber, metadataHash } from "../consumer/metadata_hash.ts";
import type { Plan, TimerChange } from "../consumer/plan.ts";
import { refuse } from "../consumer/plan.ts";
import type { Topics } from "../consumer/topics.ts";
import type { CreateTopics } from "./internal_topics.ts";
import { Status, configuredTopology } from "./configure.ts";
import type { ConfiguredTopology, HeartbeatStatus } from "./configure.ts";
import type { StreamsGroup } from "./streams_group.ts";
import {
  MemberState,
  isReconciled,
  newStreamsMember,
  sameAssignment,
  sameDescription,
  sameTexts,
} from "./streams_member.ts";
import type { StreamsMember, UserEndpoint } from "./streams_member.ts";
import { reconcileTasks } from "./streams_reconcile.ts";
import { currentRecord, groupEpochRecord, memberRecord, memberTombstones, topologyRecord } from "./streams_records.ts";
import { assignmentConfigsOf } from "./streams_rules.ts";
import type { StreamsRules } from "./streams_rules.ts";
import type { MemberTarget } from "./streams_target.ts";
import { planStreamsTarget } from "./streams_target.ts";
import { NO_TASKS, TASK_KINDS, isReported, ownsAll, sameOwnedTasks } from "./tasks.ts";
import type { OwnedTasks, ReportedTasks } from "./tasks.ts";
import { checkTopology, sameTopology, topicsOf } from "./topology.ts";
import type { Topology } from "./topology.ts";

/** Null means unchanged. */
export interface StreamsHeartbeatRequest {
  readonly groupId: string;
  readonly memberId: string;
  /** 0 joins, -1 leaves. */
  readonly memberEpoch: number;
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
  /** Whether the client has permission to create an internal topic. If absent, creation is always allowed. */
  readonly mayCreate?: (topic: string) => boolean;
  /** Creates internal topics on behalf of the member's client. If absent, this node creates them as itself. */
  readonly createTopics?: CreateTopics;
}

export interface StreamsPlanContext {
  /** Wall clock. */
  readonly nowMs: number;
  readonly topics: Topics;
  readonly rules: StreamsRules;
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
}

/** Rejects requests that are invalid regardless of group state. */
export function checkStreamsHeartbeat(request: StreamsHeartbeatRequest): void {
  const { groupId, memberEpoch, memberId, rackId, rebalanceTimeoutMs, reported, topology } = request;
  const invalid = (message: string): never => refuse(ErrorCode.INVALID_REQUEST, message);
  if (memberId.trim() === "") invalid("MemberId can't be empty.");
  if (groupId.trim() === "") invalid("GroupId can't be empty.");
  if (rackId?.trim() === "") invalid("RackId can't be empty.");
  if (memberEpoch < LEAVE_EPOCH) invalid(`MemberEpoch ${memberEpoch} is invalid.`);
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
 *   4. The group epoch increases if any of these or the assignment configs changed.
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
  const member = findSender(group, request, context.rules.membersMax);
  const updated = described(member, request);
  const isChanged = group.member(member.memberId) === null || !sameDescription(member, updated);
  if (isChanged) records.push(memberRecord(groupId, updated)); // 1
  const topology = planTopology(group, request.topology, records); // 2
  if (updated.topologyEpoch < topology.epoch) statuses.push(staleTopology(updated, topology));
  const configured = context.configured ?? configuredTopology(topology, context.topics); // 3
  if (configured.problem === null) checkReported(configured, request.reported);
  const epoch = planEpoch(group, isChanged, topology, configured, context, records); // 4
  const target = planTarget(group, updated, epoch, configured, context, records, statuses); // 5
  const { settled, timers } = planStep(group, updated, target, request.reported, records); // 6
  if (configured.problem !== null) statuses.push(configured.problem);
  // A member whose reported tasks differ from its assignment missed the last response. Kafka does not resend them.
  const isBehind = request.reported !== null && !isReported(settled.assigned, request.reported);
  const sendsTasks =
    request.memberEpoch === JOIN_EPOCH || isBehind || !sameOwnedTasks(member.assigned, settled.assigned);
  const response = { member: settled, tasks: sendsTasks ? settled.assigned : null, statuses, configured };
  return { records, timers, answer: response };
}

/** Removes the members, which releases their tasks, and bumps the group epoch once. */
export function planStreamsRemoval(
  group: StreamsGroup,
  members: readonly StreamsMember[],
  topics: Topics,
): StateRecord[] {
  const { assignmentConfigs, epoch, groupId, topology, validatedTopologyEpoch } = group;
  return [
    ...members.flatMap(({ memberId }) => memberTombstones({ groupId, memberId })),
    groupEpochRecord(groupId, {
      epoch: epoch + 1,
      metadataHash: metadataHash(topology === null ? [] : topicsOf(topology), topics),
      validatedTopologyEpoch,
      assignmentConfigs,
    }),
  ];
}

/**
 *   a  a new member, and the group is full        GROUP_MAX_SIZE_REACHED
 *   b  epoch 0                                    joins or rejoins
 *   c  an unknown member with a later epoch       UNKNOWN_MEMBER_ID
 *   d  the current epoch                          accepted
 *   e  the previous epoch, only assigned tasks    accepted: the member missed the last response
 *   f  any other epoch                            FENCED_MEMBER_EPOCH
 */
function findSender(
  group: StreamsGroup,
  { memberEpoch, memberId, reported }: StreamsHeartbeatRequest,
  membersMax: number,
): StreamsMember {
  const member = group.member(memberId);
  if (memberEpoch === JOIN_EPOCH) {
    if (member === null && group.members.size >= membersMax) {
      // a
      const message = `The streams group has reached its maximum capacity of ${membersMax} members.`;
      refuse(ErrorCode.GROUP_MAX_SIZE_REACHED, message);
    }
    return member ?? newStreamsMember(memberId); // b
  }
  if (member === null) return unknownStreamsMember(group, memberId); // c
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

export function unknownStreamsMember(group: StreamsGroup, memberId: string): never {
  return refuse(ErrorCode.UNKNOWN_MEMBER_ID, `Member ${memberId} is not a member of group ${group.groupId}.`);
}

function described(member: StreamsMember, request: StreamsHeartbeatRequest): StreamsMember {
  const { clientHost, clientId, rebalanceTimeoutMs } = request;
  return {
    ...member,
    rackId: request.rackId ?? member.rackId,
    clientId,
    clientHost,
    rebalanceTimeoutMs: rebalanceTimeoutMs === -1 ? member.rebalanceTimeoutMs : rebalanceTimeoutMs,
    topologyEpoch: request.topology?.epoch ?? member.topologyEpoch,
    processId: request.processId ?? member.processId,
    userEndpoint: request.userEndpoint ?? member.userEndpoint,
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
  const value = { epoch, metadataHash: hash, validatedTopologyEpoch, assignmentConfigs };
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
  const present: MemberTarget = { epoch: group.targetEpoch, tasks: group.targetOf(updated.memberId) };
  if (present.epoch >= epoch) return present;
  const members = new Map(group.members).set(updated.memberId, updated);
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
): { readonly settled: StreamsMember; readonly timers: readonly TimerChange[] } {
  const { memberId } = updated;
  if (isReconciled(updated, target.epoch)) return { settled: updated, timers: [] };
  const settled = reconcileTasks(updated, {
    targetEpoch: target.epoch,
    target: target.tasks,
    isFree: (kind, subtopologyId, partition) => group.isFree(updated, kind, subtopologyId, partition),
    reported,
  });
  if (sameAssignment(settled, updated)) return { settled, timers: [] };
  records.push(currentRecord(group.groupId, settled));
  const { epoch, rebalanceTimeoutMs: delayMs, state } = settled;
  const timer: TimerChange =
    state === MemberState.UNREVOKED_TASKS
      ? { kind: "start", timer: "rebalance", memberId, delayMs, epoch }
      : { kind: "stop", timer: "rebalance", memberId };
  return { settled, timers: [timer] };
}
