import { assert } from "../../core/base/assert.ts";
import { decide } from "../../core/base/decision_table.ts";
import type { Row } from "../../core/base/decision_table.ts";
import { ZERO_UUID } from "../../core/base/uuid.ts";
import type { Uuid } from "../../core/base/uuid.ts";

/** One data directory of one node: a node whose disk was replaced is another replica. */
export interface ReplicaKey {
  readonly id: number;
  /** ZERO_UUID where voters are known by their numbers alone. */
  readonly directoryId: Uuid;
}

/** What a voter must never forget: it is on the device before anybody hears of it. */
export interface Ballot {
  readonly epoch: number;
  /** Who leads in this epoch; NOBODY: it is not known. */
  readonly leaderId: number;
  /** Whom this node gave its vote in this epoch. */
  readonly voted: ReplicaKey | null;
}

/**
 * The part that one node has in the quorum (KIP-595, KIP-996).
 *
 *   unattached, follower -- silence --> prospective -- most would vote --> candidate -- most do --> leader
 *        ^        ^-------- most would not ---'   ^-------- too few do -------'                       |
 *        '---- a new epoch ---- resigned <---------------- no majority fetches, or it stops ----------'
 */
export type Role = "unattached" | "prospective" | "candidate" | "follower" | "leader" | "resigned";

export interface Election extends Ballot {
  readonly role: Role;
  /** A prospective's or candidate's voters that have answered, itself among them. */
  readonly granting: readonly number[];
  readonly refusing: readonly number[];
  /** A follower that has reached its leader keeps faith with it. */
  readonly isServed: boolean;
}

/** Whose decisions these are, and who has a vote. */
export interface Electorate {
  readonly self: ReplicaKey;
  readonly voters: readonly ReplicaKey[];
  /**
   * Also of a node that has lost its vote, as long as that may not be committed: it can be the only one whose
   * log says so, and nobody else could win.
   */
  readonly mayStand: boolean;
}

export interface VoteRequest {
  readonly candidate: ReplicaKey;
  /** Only whether it would get the vote: nothing is promised. */
  readonly isPreVote: boolean;
  /** Its log has all that this one has. */
  readonly isUpToDate: boolean;
}

export type ElectionEvent =
  /** Any message tells the epoch of its sender, and who leads there. */
  | { readonly kind: "heard"; readonly epoch: number; readonly leaderId: number }
  /** An answer to this node's own request, of this epoch. */
  | { readonly kind: "vote"; readonly from: number; readonly isGranted: boolean; readonly isPreVote: boolean }
  /** The leader has answered a fetch. */
  | { readonly kind: "served" }
  /** The follower's leader is dead for certain. */
  | { readonly kind: "deserted" }
  /** What the role waits for did not come: a leader, votes, or as the leader the fetches of a majority. */
  | { readonly kind: "timeout" }
  /** The leader is to stop. */
  | { readonly kind: "resign" };

export const NOBODY = -1;

const NO_VOTES = { granting: [], refusing: [], isServed: false } as const;

/** Where a node begins that knows what it has voted. */
export function restored(ballot: Ballot, { self }: Electorate): Election {
  // It may have told others records that its device has not, and must write no others under the same epoch.
  if (ballot.leaderId === self.id) return { ...ballot, ...NO_VOTES, role: "resigned" };
  return { ...ballot, ...NO_VOTES, role: ballot.leaderId === NOBODY ? "unattached" : "follower" };
}

/** The next state; the same object when nothing changes. */
export function step(before: Election, event: ElectionEvent, electorate: Electorate): Election {
  switch (event.kind) {
    case "heard": return heard(before, event.epoch, event.leaderId, electorate);
    case "vote": return counted(before, event, electorate);
    case "served": return withServed(before, true);
    case "deserted": return withServed(before, false);
    case "timeout": return moved(before, AFTER_TIMEOUT[before.role][electorate.mayStand ? 0 : 1], electorate);
    case "resign": return before.role === "leader" ? { ...before, ...NO_VOTES, role: "resigned" } : before;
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
  {
    name: "follow",
    when: { isOlder: false, isNewer: false, knowsLeader: false, namesLeader: true, namesSelf: false },
  },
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
    case "stay": return before;
    case "unknown leader": return { ...NO_VOTES, role: "unattached", epoch, leaderId: NOBODY, voted };
    case "follow": return { ...NO_VOTES, role: "follower", epoch, leaderId, voted };
    // Its disk was lost with the vote for itself.
    case "forgotten lead": return { ...NO_VOTES, role: "resigned", epoch, leaderId, voted: self };
  }
}

type Verdict = "vote" | "repeat" | "would" | "refuse";

interface VoteFacts extends Readonly<Record<string, boolean>> {
  readonly isPreVote: boolean;
  readonly isUpToDate: boolean;
  readonly hasVoted: boolean;
  readonly hasVotedForIt: boolean;
  readonly knowsLeader: boolean;
  /** It leads, or has reached who does. */
  readonly isContent: boolean;
}

/** One vote an epoch, and only for a log that has all that may be committed. */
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

/** For a request of this node's own epoch: a later one was heard before. */
export function answerVote(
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
    isContent: role === "leader" || role === "follower" && before.isServed,
  });
  const next = verdict === "vote" ? { ...before, voted: candidate } : before;
  return { isGranted: verdict !== "refuse", next };
}

/** Files of older formats know the number only. */
export function isSameReplica(one: ReplicaKey, other: ReplicaKey): boolean {
  const isKnown = one.directoryId !== ZERO_UUID && other.directoryId !== ZERO_UUID;
  return one.id === other.id && (!isKnown || one.directoryId === other.directoryId);
}

type Move = "stay" | "look around" | "ask whether" | "give way" | "resign" | "next epoch";

/** By role: of a node that may stand, and of one that may not. */
const AFTER_TIMEOUT: Readonly<Record<Role, readonly [Move, Move]>> = {
  unattached: ["ask whether", "stay"],
  follower: ["ask whether", "look around"],
  prospective: ["give way", "give way"],
  candidate: ["ask whether", "give way"],
  leader: ["resign", "resign"],
  // In its old epoch it could follow nobody but itself.
  resigned: ["next epoch", "next epoch"],
};

function moved(before: Election, move: Move, electorate: Electorate): Election {
  switch (move) {
    case "stay": return before;
    // Nobody tells it of another leader.
    case "look around": return { ...before, ...NO_VOTES, role: "unattached", leaderId: NOBODY };
    case "ask whether":
      return advanced({ ...before, ...ownVote(electorate), role: "prospective" }, electorate);
    case "give way": return withdrawn(before);
    case "resign": return { ...before, ...NO_VOTES, role: "resigned" };
    case "next epoch":
      return { ...NO_VOTES, role: "unattached", epoch: before.epoch + 1, leaderId: NOBODY, voted: null };
  }
}

function ownVote(electorate: Electorate) {
  return { granting: hasVote(electorate) ? [electorate.self.id] : [], refusing: [], isServed: false };
}

/** Back to the leader that it knows, who may be there again. */
function withdrawn(before: Election): Election {
  return { ...before, ...NO_VOTES, role: before.leaderId === NOBODY ? "unattached" : "follower" };
}

function counted(
  before: Election,
  { from, isGranted, isPreVote }: Extract<ElectionEvent, { kind: "vote" }>,
  electorate: Electorate,
): Election {
  const isAsked = before.role === (isPreVote ? "prospective" : "candidate");
  const isKnown = before.granting.includes(from) || before.refusing.includes(from);
  if (!isAsked || isKnown || !electorate.voters.some(({ id }) => id === from)) return before;
  const granting = isGranted ? [...before.granting, from] : before.granting;
  const refusing = isGranted ? before.refusing : [...before.refusing, from];
  return advanced({ ...before, granting, refusing }, electorate);
}

/** Who has a majority goes on. A prospective that cannot have one gives way; a candidate waits its time. */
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
