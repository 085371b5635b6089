import { SharedMap } from "../../../../cluster/metadata/shared_map.ts";
import type { GroupRecordValue } from "../group_records.ts";

/** The five states of a classic group, by the names that clients are told. */
export type Phase = "Empty" | "PreparingRebalance" | "CompletingRebalance" | "Stable" | "Dead";

/** An assignor by name, and what the member wants it to know; consumers put their subscription there. */
export interface MemberProtocol {
  readonly name: string;
  readonly metadata: Uint8Array;
}

/** A request that waits for its answer. Given out by the shell, never used twice. */
export type Ticket = number;

export interface ClassicMember {
  readonly memberId: string;
  /** Not null: a static member, which keeps its place while it is away (KIP-345). */
  readonly groupInstanceId: string | null;
  readonly clientId: string;
  readonly clientHost: string;
  readonly rebalanceTimeoutMs: number;
  readonly sessionTimeoutMs: number;
  /** By preference, no name twice. */
  readonly protocols: readonly MemberProtocol[];
  readonly assignment: Uint8Array;
  /** Its JoinGroup or SyncGroup that waits. */
  readonly joinTicket: Ticket | null;
  readonly syncTicket: Ticket | null;
  /** It has not been told its id yet, so it cannot send heartbeats. */
  readonly isNew: boolean;
}

/** The first rebalance of an empty group waits for more members, and longer while some come. */
export interface InitialDelay {
  readonly delayMs: number;
  readonly remainingMs: number;
  readonly hasNewMember: boolean;
}

/**
 * ClassicState: one group of the classic protocol. Only `step` changes it, and returns the next.
 *
 *                  join              all joined, or time is up          leader's assignment is stored
 *   Empty --------------> Preparing -------------------> Completing -------------------> Stable
 *     ^                   |      ^                           |                             |
 *     +-- nobody is left -+      +------ joins, leaves, changes, silent members -----------+
 *
 *   Dead: unloaded or replaced; reached from everywhere, left never.
 *
 * Invariants:
 *  G1  Empty has no members; every other living phase but PreparingRebalance has at least one
 *  G2  `leaderId` names a member, and is null exactly while there is none
 *  G3  `statics` names exactly the static members, each by its instance id
 *  G4  every member supports `protocolName` in CompletingRebalance and Stable
 *  G5  `generation` never goes back
 *  G6  `pendingJoins` and members are apart; `pendingSyncs` are members
 *  G7  `initialDelay` is set only in PreparingRebalance
 *  G8  Sync tickets exist only in CompletingRebalance
 *  G9  `protocolCounts` says how many members support each protocol
 *
 * Owner: a ClassicGroup. Errors: requests are answered with a code; a broken invariant is an assertion.
 */
export interface ClassicState {
  readonly groupId: string;
  readonly phase: Phase;
  /** Wall clock of the last change of phase; -1 where an old record did not tell. */
  readonly changedAtMs: number;
  readonly generation: number;
  /** Null: a simple group, which only holds offsets. */
  readonly protocolType: string | null;
  readonly protocolName: string | null;
  readonly leaderId: string | null;
  /** By id, in the order of their coming. */
  readonly members: Map<string, ClassicMember>;
  /** How many members have a JoinGroup waiting. */
  readonly joinedCount: number;
  /** Member ids by instance id. */
  readonly statics: Map<string, string>;
  readonly protocolCounts: SharedMap<number>;
  /** Ids given out to members that were asked to join again with them (KIP-394): no limit holds for these. */
  readonly pendingJoins: SharedMap<true>;
  /** Members of this generation that have not asked for their assignment yet. */
  readonly pendingSyncs: Set<string>;
  /** Null where that is not known. */
  readonly subscribedTopics: ReadonlySet<string> | null;
  readonly initialDelay: InitialDelay | null;
}

/** What the operator decides. */
export interface ClassicRules {
  readonly initialDelayMs: number;
  readonly membersMax: number;
}

/** How a group is stored. */
export type ClassicValue = GroupRecordValue<"classicGroup">;

/** The protocol type of consumers, whose metadata can be read here. */
export const CONSUMER_PROTOCOL = "consumer";
export const NO_ASSIGNMENT = new Uint8Array(0);
/** In requests and answers: no member id. */
export const NO_MEMBER_ID = "";
/** In requests and answers: no generation. */
export const NO_GENERATION = -1;

export function emptyState(groupId: string, nowMs: number): ClassicState {
  return {
    groupId,
    phase: "Empty",
    changedAtMs: nowMs,
    generation: 0,
    protocolType: null,
    protocolName: null,
    leaderId: null,
    members: new Map(),
    joinedCount: 0,
    statics: new Map(),
    protocolCounts: SharedMap.empty(),
    pendingJoins: SharedMap.empty(),
    pendingSyncs: new Set(),
    subscribedTopics: null,
    initialDelay: null,
  };
}

/** Nobody may change these. */
const AT_REST = {
  members: new Map<string, ClassicMember>(),
  statics: new Map<string, string>(),
  pendingSyncs: new Set<string>(),
};
const NO_TOPICS: ReadonlySet<string> = new Set();

/** An empty group may stay for a week, so it shares its collections with all others until `awake`. */
export function atRest(state: ClassicState): ClassicState {
  if (state.phase !== "Empty" || state.members === AT_REST.members) return state;
  const subscribedTopics = state.subscribedTopics?.size === 0 ? NO_TOPICS : state.subscribedTopics;
  return { ...state, ...AT_REST, subscribedTopics };
}

/** The same state, with collections that may be changed. */
export function awake(state: ClassicState): ClassicState {
  if (state.members !== AT_REST.members) return state;
  return { ...state, members: new Map(), statics: new Map(), pendingSyncs: new Set() };
}
