import type { Uuid } from "../base/uuid.ts";

/** Why a replica should not lead. A higher number is worse. The numbers travel in broker heartbeats. */
export const Impairment = { NONE: 0, DAMAGED: 1, DISK_FULL: 2, DISK_STALLED: 3 } as const;
export type Impairment = (typeof Impairment)[keyof typeof Impairment];

/** What a broker reports to the controller about one of its replicas. */
export interface ImpairedReplica {
  readonly topicId: Uuid;
  readonly partitionIndex: number;
  /** An `Impairment`, perhaps one that only a later release knows. */
  readonly impairment: number;
  /** The replica cannot store records that it received, which holds back the high watermark. */
  readonly isBlocked: boolean;
}

/** How many replicas of one broker have one impairment. */
export interface ImpairedBroker {
  readonly brokerId: number;
  readonly impairment: number;
  readonly replicas: number;
}

/** For log lines and risks. */
export function impairmentText(impairment: number): string {
  switch (impairment) {
    case Impairment.DAMAGED:
      return "its log is damaged";
    case Impairment.DISK_FULL:
      return "its disk is nearly full";
    case Impairment.DISK_STALLED:
      return "its fsyncs hang";
    default:
      return `impairment ${impairment}`;
  }
}
