import { NO_OWNED_TASKS, sameOwnedTasks } from "./tasks.ts";
import type { OwnedTasks } from "./tasks.ts";

/** The state codes stored in records. Any other value comes from a later release. */
export const MemberState = { STABLE: 1, UNREVOKED_TASKS: 2, UNRELEASED_TASKS: 3 } as const;

/** The address where other instances of the application can query a member's state. */
export interface UserEndpoint {
  readonly host: string;
  readonly port: number;
}

/** The contents of a StreamsGroupMemberMetadata record. */
export interface StreamsMemberDescription {
  readonly instanceId: string | null;
  readonly rackId: string | null;
  readonly clientId: string;
  /** Uses Kafka's address format: "/127.0.0.1". */
  readonly clientHost: string;
  readonly rebalanceTimeoutMs: number;
  readonly topologyEpoch: number;
  /** Each thread of a process is a separate member. */
  readonly processId: string;
  readonly userEndpoint: UserEndpoint | null;
  readonly clientTags: ReadonlyMap<string, string>;
}

/**
 * StreamsMember: an immutable value that describes one thread of a Kafka Streams application (KIP-1071).
 *
 *   owned tasks = assigned + revoking
 *
 *   STABLE             it owns its whole target assignment for `epoch`
 *   UNREVOKED_TASKS    it must revoke `revoking` before `epoch` advances
 *   UNRELEASED_TASKS   it is at the target's epoch, and waits for tasks that others still own
 */
export interface StreamsMember extends StreamsMemberDescription {
  readonly memberId: string;
  readonly epoch: number;
  readonly previousEpoch: number;
  readonly state: number;
  readonly assigned: OwnedTasks;
  readonly revoking: OwnedTasks;
}

export function newStreamsMember(memberId: string): StreamsMember {
  return {
    memberId,
    instanceId: null,
    rackId: null,
    clientId: "",
    clientHost: "",
    rebalanceTimeoutMs: -1,
    topologyEpoch: -1,
    processId: "",
    userEndpoint: null,
    clientTags: new Map(),
    epoch: 0,
    previousEpoch: 0,
    state: MemberState.STABLE,
    assigned: NO_OWNED_TASKS,
    revoking: NO_OWNED_TASKS,
  };
}

export function isReconciled(member: StreamsMember, targetEpoch: number): boolean {
  return member.state === MemberState.STABLE && member.epoch === targetEpoch;
}

/** Whether both would be described by the same record. */
export function sameDescription(one: StreamsMemberDescription, other: StreamsMemberDescription): boolean {
  return (
    one.instanceId === other.instanceId &&
    one.clientId === other.clientId &&
    one.clientHost === other.clientHost &&
    one.rebalanceTimeoutMs === other.rebalanceTimeoutMs &&
    sameEndpoint(one.userEndpoint, other.userEndpoint) &&
    samePlacement(one, other)
  );
}

/** Whether both are alike in everything that an assignor may depend on. */
export function samePlacement(one: StreamsMemberDescription, other: StreamsMemberDescription): boolean {
  return (
    one.rackId === other.rackId &&
    one.topologyEpoch === other.topologyEpoch &&
    one.processId === other.processId &&
    sameTexts(one.clientTags, other.clientTags)
  );
}

export function sameEndpoint(one: UserEndpoint | null, other: UserEndpoint | null): boolean {
  return one?.host === other?.host && one?.port === other?.port;
}

/** Whether both have the same epochs, state and tasks. */
export function sameAssignment(one: StreamsMember, other: StreamsMember): boolean {
  return (
    one.epoch === other.epoch &&
    one.previousEpoch === other.previousEpoch &&
    one.state === other.state &&
    sameOwnedTasks(one.assigned, other.assigned) &&
    sameOwnedTasks(one.revoking, other.revoking)
  );
}

export function sameTexts(one: ReadonlyMap<string, string>, other: ReadonlyMap<string, string>): boolean {
  return one.size === other.size && [...one].every(([key, value]) => other.get(key) === value);
}
