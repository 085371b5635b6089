import { assert } from "../../../core/base/assert.ts";
import { decide } from "../../../core/base/decision_table.ts";
import type { Row } from "../../../core/base/decision_table.ts";
import { ZERO_UUID } from "../../../core/base/uuid.ts";
import type { Uuid } from "../../../core/base/uuid.ts";

/** One data directory of one node: a node whose disk was replaced is another replica. */
export interface ReplicaKey {
  readonly id: number;
  /** ZERO_UUID if voters are identified by node id only. */
  readonly directoryId: Uuid;
}

/** A voter's persistent state. It is durable before any peer learns of it. */
export interface Ballot {
  readonly epoch: number;
  /** The leader of this epoch, or NOBODY if unknown. */
  readonly leaderId: number;
  /** The candidate that this node voted for in this epoch. */
  readonly voted: ReplicaKey | null;
}

/**
 * A node's role in the quorum (KIP-595, KIP-996).
 *
 *   unattached, follower -- silence --> prospective -- most would vote --> candidate -- most do --> leader
 *        ^        ^-------- most would not ---'   ^-------- too few do -------'                       |
 *        '---- a new epoch ---- resigned <---------------- no majority fetches, or it stops ----------'
 */
export type Role = "unattached" | "prospective" | "candidate" | "follower" | "leader" | "resigned";

export interface Election extends Ballot {
  readonly role: Role;
  /** The voters that have responded to a prospective or candidate, including itself. */
  readonly granting: readonly number[];
  readonly refusing: readonly number[];
  /** Whether this follower has reached its leader. If so, it rejects pre-votes. */
  readonly isServed: boolean;
}

/** The local replica and the current voters. */
export interface Electorate {
  readonly self: ReplicaKey;
  readonly voters: readonly ReplicaKey[];
  /**
   * Whether this node may be a candidate. A removed voter may while its removal is possibly uncommitted: its log can be
   * the only one with that record, and then no other node could win.
   */
  readonly mayStand: boolean;
}

export interface VoteRequest {
  readonly candidate: ReplicaKey;
  /** A pre-vote is not binding. */
  readonly isPreVote: boolean;
  /** Whether the candidate's log is at least as up to date as the local one: by epoch, then by offset. */
  readonly isUpToDate: boolean;
}

export type ElectionEvent =
  /** Every message carries its sender's epoch and the leader of that epoch. */
  | { readonly kind: "heard"; readonly epoch: number; readonly leaderId: number }
  /** A response to this node's vote request in this epoch. */
  | { readonly kind: "vote"; readonly from: number; readonly isGranted: boolean; readonly isPreVote: boolean }
  /** The leader has responded to a fetch. */
  | { readonly kind: "served" }
  /** The follower's leader is dead for certain. */
  | { readonly kind: "deserted" }
  /** The role timed out waiting for a leader, for votes or, as the leader, for fetches from a majority. */
  | { readonly kind: "timeout" }
  /** The leader must step down. */
  | { readonly kind: "resign" };

export const NOBODY = -1;

const NO_VOTES = { granting: [], refusing: [], isServed: false } as const;

/** The initial state of a node with this stored ballot. */
export function restored(ballot: Ballot, { self }: Electorate): Election {
  // The node may have replicated records that its disk lost, so it must not write again in that epoch.
  if (ballot.leaderId === self.id) return { ...ballot, ...NO_VOTES, role: "resigned" };
  return { ...ballot, ...NO_VOTES, role: ballot.leaderId === NOBODY ? "unattached" : "follower" };
}

/** The next state; the same object when nothing changes. */
export function step(before: Election, event: ElectionEvent, electorate: Electorate): Election {
  switch (event.kind) {
    case "heard":
      return heard(before, event.epoch, event.leaderId, electorate);
    case "vote":
      return counted(before, event, electorate);
    case "served":
      return withServed(before, true);
    case "deserted":
      return withServed(before, false);
    case "timeout":
      return moved(before, AFTER_TIMEOUT[before.role][electorate.mayStand ? 0 : 1], electorate);
    case "resign":
      return before.role === "leader" ? { ...before, ...NO_VOTES, role: "resigned" } : before;
  }
}

function withServed(before: Election, isServed: boolean): Election {
  return before.role === "follower" && before.isServed !== isServed ? { ...before, isServed } : before;
}

/** Raft's safety rules, which hold for every change of a node's state. */
export function assertLegalStep(before: Election, next: Election, { self, voters }: Electorate): void {
  assert(next.epoch >= before.epoch, "the quorum epoch goes back", before.epoch, next.epoch);
  if (next.epoch === before.epoch) {
    const leaders = [before.leaderId, next.leaderId];
    assert(leaders[0] === leaders[1] || leaders.includes(NOBODY), "two leaders in one epoch", next.epoch);
    // A node that learns that it led this epoch before it lost its disk must have voted for itself.
    const keepsVote = before.voted === null || next.voted === before.voted || next.role === "resigned";
    assert(keepsVote, "two votes in one epoch", next.epoch);
  }
  if (next.role === "follower") {
    assert(next.leaderId !== NOBODY && next.leaderId !== self.id, "a follower without a leader", next.epoch);
  }
  if (next.role === "leader" && before.role !== "leader") {
    assert(before.role !== "resigned", "a resigned leader leads again", next.epoch);
    assert(next.leaderId === self.id && next.voted?.id === self.id, "a leader without its own vote");
    assert(isMajority(next.granting.length, voters), "a leader without a majority", next.granting);
  }
}

export function hasVote({ self, voters }: Electorate): boolean {
  return voters.some((voter) => isSameReplica(voter, self));
}

export function isMajority(count: number, voters: readonly ReplicaKey[]): boolean {
  return 2 * count > voters.length;
}

type Hearing = "ignore" | "follow" | "unknown leader" | "forgotten lead" | "stay";

interface HearingFacts extends Readonly<Record<string, boolean>> {
  readonly isOlder: boolean;
  readonly isNewer: boolean;
  readonly namesLeader: boolean;
  readonly namesSelf: boolean;
  readonly knowsLeader: boolean;
}

/** An epoch never goes back, and has one leader at most. */
export const HEARINGS: readonly Row<Hearing, HearingFacts>[] = [
  { name: "ignore", when: { isOlder: true } },
  { name: "unknown leader", when: { isOlder: false, isNewer: true, namesLeader: false } },
  { name: "follow", when: { isOlder: false, isNewer: true, namesLeader: true, namesSelf: false } },
  { name: "forgotten lead", when: { isOlder: false, isNewer: true, namesLeader: true, namesSelf: true } },
  { name: "stay", when: { isOlder: false, isNewer: false, knowsLeader: true } },
  { name: "stay", when: { isOlder: false, isNewer: false, knowsLeader: false, namesLeader: false } },
  { name: "follow", when: { isOlder: false, isNewer: false, knowsLeader: false, namesLeader: true, namesSelf: false } },
  {
    name: "forgotten lead",
    when: { isOlder: false, isNewer: false, knowsLeader: false, namesLeader: true, namesSelf: true },
  },
];

function heard(before: Election, epoch: number, leaderId: number, { self }: Electorate): Election {
  const hearing = decide(HEARINGS, {
    isOlder: epoch < before.epoch,
    isNewer: epoch > before.epoch,
    namesLeader: leaderId !== NOBODY,
    namesSelf: leaderId === self.id,
    knowsLeader: before.leaderId !== NOBODY,
  });
  const voted = epoch === before.epoch ? before.voted : null;
  switch (hearing) {
    case "ignore":
    case "stay":
      return before;
    case "unknown leader":
      return { ...NO_VOTES, role: "unattached", epoch, leaderId: NOBODY, voted };
    case "follow":
      return { ...NO_VOTES, role: "follower", epoch, leaderId, voted };
    // The node lost its disk, and with it the vote for itself.
    case "forgotten lead":
      return { ...NO_VOTES, role: "resigned", epoch, leaderId, voted: self };
  }
}

type Verdict = "vote" | "repeat" | "would" | "refuse";

interface VoteFacts extends Readonly<Record<string, boolean>> {
  readonly isPreVote: boolean;
  readonly isUpToDate: boolean;
  readonly hasVoted: boolean;
  readonly hasVotedForIt: boolean;
  readonly knowsLeader: boolean;
  /** This node is the leader or has reached it. */
  readonly isContent: boolean;
}

/** A node votes once per epoch, and only for a log that has every possibly committed record. */
export const VERDICTS: readonly Row<Verdict, VoteFacts>[] = [
  { name: "would", when: { isPreVote: true, isUpToDate: true, isContent: false } },
  { name: "refuse", when: { isPreVote: true, isUpToDate: true, isContent: true } },
  { name: "refuse", when: { isPreVote: true, isUpToDate: false } },
  { name: "repeat", when: { isPreVote: false, hasVoted: true, hasVotedForIt: true } },
  { name: "refuse", when: { isPreVote: false, hasVoted: true, hasVotedForIt: false } },
  { name: "refuse", when: { isPreVote: false, hasVoted: false, knowsLeader: true } },
  { name: "refuse", when: { isPreVote: false, hasVoted: false, knowsLeader: false, isUpToDate: false } },
  { name: "vote", when: { isPreVote: false, hasVoted: false, knowsLeader: false, isUpToDate: true } },
];

/** The request must be of this node's epoch: the caller has already applied a later one. */
export function decideVote(
  before: Election,
  { candidate, isPreVote, isUpToDate }: VoteRequest,
): { readonly isGranted: boolean; readonly next: Election } {
  const { leaderId, role, voted } = before;
  const verdict = decide(VERDICTS, {
    isPreVote,
    isUpToDate,
    hasVoted: voted !== null,
    hasVotedForIt: voted !== null && isSameReplica(voted, candidate),
    knowsLeader: leaderId !== NOBODY,
    isContent: role === "leader" || (role === "follower" && before.isServed),
  });
  const next = verdict === "vote" ? { ...before, voted: candidate } : before;
  return { isGranted: verdict !== "refuse", next };
}

/** Older file formats have only the node id, so an unknown directory id matches any. */
export function isSameReplica(one: ReplicaKey, other: ReplicaKey): boolean {
  const isKnown = one.directoryId !== ZERO_UUID && other.directoryId !== ZERO_UUID;
  return one.id === other.id && (!isKnown || one.directoryId === other.directoryId);
}

type Move = "stay" | "look around" | "ask whether" | "give way" | "resign" | "next epoch";

/** By role: the transition if the node may be a candidate, and the one if it may not. */
const AFTER_TIMEOUT: Readonly<Record<Role, readonly [Move, Move]>> = {
  unattached: ["ask whether", "stay"],
  follower: ["ask whether", "look around"],
  prospective: ["give way", "give way"],
  candidate: ["ask whether", "give way"],
  leader: ["resign", "resign"],
  // The node led its old epoch, so it cannot follow another node in it.
  resigned: ["next epoch", "next epoch"],
};

function moved(before: Election, move: Move, electorate: Electorate): Election {
  switch (move) {
    case "stay":
      return before;
    // A new leader may not notify this node, so the node has to search.
    case "look around":
      return { ...before, ...NO_VOTES, role: "unattached", leaderId: NOBODY };
    case "ask whether":
      return advanced({ ...before, ...ownVote(electorate), role: "prospective" }, electorate);
    case "give way":
      return withdrawn(before);
    case "resign":
      return { ...before, ...NO_VOTES, role: "resigned" };
    case "next epoch":
      return { ...NO_VOTES, role: "unattached", epoch: before.epoch + 1, leaderId: NOBODY, voted: null };
  }
}

function ownVote(electorate: Electorate) {
  return { granting: hasVote(electorate) ? [electorate.self.id] : [], refusing: [], isServed: false };
}

/** Returns to the known leader, if any, which may be reachable again. */
function withdrawn(before: Election): Election {
  return { ...before, ...NO_VOTES, role: before.leaderId === NOBODY ? "unattached" : "follower" };
}

function counted(
  before: Election,
  { from, isGranted, isPreVote }: Extract<ElectionEvent, { kind: "vote" }>,
  electorate: Electorate,
): Election {
  const isExpected = before.role === (isPreVote ? "prospective" : "candidate");
  const isKnown = before.granting.includes(from) || before.refusing.includes(from);
  if (!isExpected || isKnown || !electorate.voters.some(({ id }) => id === from)) return before;
  const granting = isGranted ? [...before.granting, from] : before.granting;
  const refusing = isGranted ? before.refusing : [...before.refusing, from];
  return advanced({ ...before, granting, refusing }, electorate);
}

/** Advances on a majority. A prospective that cannot get one withdraws; a candidate waits for its timeout. */
function advanced(election: Election, electorate: Electorate): Election {
  const { self, voters } = electorate;
  const isWon = isMajority(election.granting.length, voters);
  if (election.role === "prospective") {
    if (isWon) {
      const ballot = { epoch: election.epoch + 1, leaderId: NOBODY, voted: self };
      return advanced({ ...ballot, ...ownVote(electorate), role: "candidate" }, electorate);
    }
    return 2 * election.refusing.length >= voters.length ? withdrawn(election) : election;
  }
  assert(election.role === "candidate", "votes for nobody", election.role);
  return isWon ? { ...election, leaderId: self.id, role: "leader" } : election;
}
