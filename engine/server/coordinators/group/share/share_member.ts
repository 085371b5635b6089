import { sameNames } from "../consumer/member.ts";
import { NO_PARTITIONS, samePartitions } from "../consumer/partitions.ts";
import type { Partitions } from "../consumer/partitions.ts";

/** One member of a share group, as a value that never changes. What it is assigned is its own at once. */
export interface ShareMember {
  readonly memberId: string;
  readonly rackId: string | null;
  readonly clientId: string;
  /** As Kafka writes addresses: "/127.0.0.1". */
  readonly clientHost: string;
  readonly topicNames: ReadonlySet<string>;
  readonly epoch: number;
  readonly previousEpoch: number;
  /** By the numbers in records; only one is ever written. */
  readonly state: number;
  readonly assigned: Partitions;
}

const STABLE = 0;

export function newShareMember(memberId: string): ShareMember {
  return {
    memberId,
    rackId: null,
    clientId: "",
    clientHost: "",
    topicNames: new Set(),
    epoch: 0,
    previousEpoch: 0,
    state: STABLE,
    assigned: NO_PARTITIONS,
  };
}

/** Whether both would be described by the same record. */
export function sameDescription(one: ShareMember, other: ShareMember): boolean {
  return one.rackId === other.rackId
    && one.clientId === other.clientId
    && one.clientHost === other.clientHost
    && sameNames(one.topicNames, other.topicNames);
}

/** Whether both have the same epochs, state and partitions. */
export function sameAssignment(one: ShareMember, other: ShareMember): boolean {
  return one.epoch === other.epoch
    && one.previousEpoch === other.previousEpoch
    && one.state === other.state
    && samePartitions(one.assigned, other.assigned);
}
