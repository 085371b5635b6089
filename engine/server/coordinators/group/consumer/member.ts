import type { MemberProtocol } from "../classic/state.ts";
import { NO_OWNED, sameOwned } from "./partitions.ts";
import type { OwnedPartitions } from "./partitions.ts";

/** In a heartbeat: joins. */
export const JOIN_EPOCH = 0;
/** In a heartbeat: leaves. As the epoch of a member: it is gone, its description follows. */
export const LEAVE_EPOCH = -1;
/** In a heartbeat: a static member leaves for a while. As an epoch: it is away, its place is kept. */
export const STATIC_LEAVE_EPOCH = -2;

/** By the numbers in records. Any other is one that a later release invented. */
export const MemberState = {
  STABLE: 0,
  UNREVOKED_PARTITIONS: 1,
  UNRELEASED_PARTITIONS: 2,
} as const;

/** What a member that came with JoinGroup said of itself; only such members have it. */
export interface ClassicMetadata {
  readonly sessionTimeoutMs: number;
  /** By preference; the first one's metadata is its subscription. */
  readonly protocols: readonly MemberProtocol[];
}

/** What a member is and wants: its ConsumerGroupMemberMetadata record. */
export interface MemberDescription {
  readonly instanceId: string | null;
  readonly rackId: string | null;
  readonly clientId: string;
  /** As Kafka writes addresses: "/127.0.0.1". */
  readonly clientHost: string;
  readonly rebalanceTimeoutMs: number;
  readonly topicNames: ReadonlySet<string>;
  /** "": none. Null, which says the same, is only found in records of other brokers. */
  readonly topicRegex: string | null;
  readonly assignor: string | null;
  readonly classic: ClassicMetadata | null;
}

/**
 * ConsumerMember: one member of a consumer group, as a value that never changes (KIP-848).
 *
 *   what it owns = assigned + revoking
 *
 *   STABLE                 it has all of its target of `epoch`
 *   UNREVOKED_PARTITIONS   `revoking` must be given up first; `epoch` stays until then
 *   UNRELEASED_PARTITIONS  it is at the target's epoch, and waits for partitions that others still own
 *
 * Invariants:
 *  M1  assigned and revoking are apart
 *  M2  revoking is empty in every state but UNREVOKED_PARTITIONS
 *  M3  0 <= previousEpoch <= epoch, but for a member that is away (-2) or half gone (-1)
 *  M4  each assigned partition's epoch is at most `epoch`
 *
 * Owner: a ConsumerGroup. Errors: none.
 */
export interface ConsumerMember extends MemberDescription {
  readonly memberId: string;
  readonly epoch: number;
  readonly previousEpoch: number;
  readonly state: number;
  readonly assigned: OwnedPartitions;
  readonly revoking: OwnedPartitions;
}

export function newMember(memberId: string): ConsumerMember {
  return {
    memberId,
    instanceId: null,
    rackId: null,
    clientId: "",
    clientHost: "",
    rebalanceTimeoutMs: -1,
    topicNames: new Set(),
    topicRegex: "",
    assignor: null,
    classic: null,
    epoch: 0,
    previousEpoch: 0,
    state: MemberState.STABLE,
    assigned: NO_OWNED,
    revoking: NO_OWNED,
  };
}

export function isReconciled(member: ConsumerMember, targetEpoch: number): boolean {
  return member.state === MemberState.STABLE && member.epoch === targetEpoch;
}

/** The member's pattern, or null where it has none. */
export function regexOf(member: ConsumerMember | null): string | null {
  return member === null || member.topicRegex === null || member.topicRegex === "" ? null : member.topicRegex;
}

export function sameNames(one: ReadonlySet<string>, other: ReadonlySet<string>): boolean {
  if (one === other) return true;
  if (one.size !== other.size) return false;
  for (const name of one) if (!other.has(name)) return false;
  return true;
}

/** Whether both would be described by the same record. */
export function sameDescription(one: MemberDescription, other: MemberDescription): boolean {
  return one.instanceId === other.instanceId
    && one.rackId === other.rackId
    && one.clientId === other.clientId
    && one.clientHost === other.clientHost
    && one.rebalanceTimeoutMs === other.rebalanceTimeoutMs
    && sameNames(one.topicNames, other.topicNames)
    && one.topicRegex === other.topicRegex
    && one.assignor === other.assignor
    && sameClassic(one.classic, other.classic);
}

/** Whether both have the same epochs, state and partitions. */
export function sameAssignment(one: ConsumerMember, other: ConsumerMember): boolean {
  return one.epoch === other.epoch
    && one.previousEpoch === other.previousEpoch
    && one.state === other.state
    && sameOwned(one.assigned, other.assigned)
    && sameOwned(one.revoking, other.revoking);
}

function sameClassic(one: ClassicMetadata | null, other: ClassicMetadata | null): boolean {
  if (one === null || other === null) return one === other;
  return one.sessionTimeoutMs === other.sessionTimeoutMs
    && one.protocols.length === other.protocols.length
    && one.protocols.every(({ name, metadata }, index) => {
      const counterpart = other.protocols[index]!;
      return name === counterpart.name && Buffer.compare(metadata, counterpart.metadata) === 0;
    });
}
