import type { Uuid } from "../../../../core/base/uuid.ts";
import type { Partitions } from "./partitions.ts";

/** A member as an assignor sees it. */
export interface AssignorMember {
  readonly memberId: string;
  /** Not null: a static member. */
  readonly instanceId: string | null;
  /** Topics that exist, and that it is subscribed to. */
  readonly topics: ReadonlySet<Uuid>;
  /** Its part of the target assignment so far. */
  readonly assigned: Partitions;
}

export interface AssignorInput {
  readonly members: ReadonlyMap<string, AssignorMember>;
  /** All members are subscribed to the same topics. */
  readonly isHomogeneous: boolean;
  /** Partitions of a topic that a member is subscribed to. */
  partitionCount(topicId: Uuid): number;
}

/** By member id, for each member of the input. What did not change is the very object that came in. */
export type GroupAssignment = ReadonlyMap<string, Partitions>;

export type Assignor = (input: AssignorInput) => GroupAssignment;
