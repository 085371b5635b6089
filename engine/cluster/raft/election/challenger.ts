import { probe } from "../../../core/base/probes.ts";
import { Lifetime } from "../../../io/async/lifetime.ts";
import type { Cancel, Clock } from "../../../io/clock.ts";
import { isMajority } from "./election.ts";
import type { ElectionEvent, ReplicaKey } from "./election.ts";

/** What the broker in a voter's process thinks of other nodes. */
export interface Suspicions {
  /** It has itself seen the node lag or fall silent. */
  isSuspect(nodeId: number): boolean;
  /** The active controller has found the node sick. */
  isSick(nodeId: number): boolean;
  /** The node's broker is fenced, or was until a few seconds ago. */
  isAway(nodeId: number): boolean;
}

export interface ChallengerOptions {
  readonly clock: Clock;
  readonly nodeId: number;
  readonly voters: () => readonly ReplicaKey[];
  /** The leader that this node follows and may replace; null if there is none. */
  readonly leaderId: () => number | null;
  /** Requests pre-votes without leaving the follower's role. The result ends that. */
  readonly poll: (take: (event: ElectionEvent) => void) => Cancel;
  /** A majority would vote for this node. */
  readonly stand: () => void;
}

/** Another voter's run of pre-vote requests. */
interface Complaint {
  readonly voterId: number;
  readonly firstMs: number;
  readonly lastMs: number;
}

const POLL_MS = 100;
const POLL_MS_MAX = 1_000;
/** Voters start to poll in order of node ID, to avoid a split vote. */
const TURN_MS = 150;
/** A voter whose pre-vote request is this recent may be standing, and still be storing its ballot. */
const CLASH_MS = 30;
/** The pre-votes of an ordinary timeout are further apart than this, and those of a poll are not. */
const COMPLAINT_GAP_MS = 300;
const COMPLAINT_MS = 250;
/** A voter that was cut off from everybody may reach this node some seconds before it reaches the leader. */
const COMPLAINT_MS_AWAY = 10_000;
/** A voter that complains of every leader must not keep the leadership moving. */
const MEDIATION_PAUSE_MS_FIRST = 60_000;
const MEDIATION_PAUSE_MS_MAX = 3_600_000;

/**
 * Challenger: replaces a quorum leader that is sick but not dead, or that has just fallen silent.
 *
 * A follower whose broker suspects the leader polls the other voters, which agree only if theirs do too. It keeps
 * fetching meanwhile, so a lone false suspicion costs the quorum nothing. If a voter keeps polling and this node sees
 * no fault in it, only the link between those two is broken, and this node mediates by leading.
 *
 * Owner: one RaftVoter, until `stop`. Errors: none.
 */
export class Challenger {
  readonly #options: ChallengerOptions;
  #suspicions: Suspicions | null = null;
  #complaint: Complaint | null = null;
  #preVoteHeardMs = -Infinity;
  #mediatesFromMs = -Infinity;
  #mediationPauseMs = MEDIATION_PAUSE_MS_FIRST;
  /** Owns the polls. Null: this node is content. */
  #challenge: Lifetime | null = null;

  constructor(options: ChallengerOptions) {
    this.#options = options;
  }

  /** Called whenever the suspicions may have changed. */
  consider(suspicions: Suspicions): void {
    this.#suspicions = suspicions;
    this.#begin();
  }

  /** Called for each pre-vote request. True: a responsive leader is no reason to refuse it. */
  hearPreVote(voterId: number): boolean {
    const nowMs = this.#options.clock.monotonicMs();
    this.#preVoteHeardMs = nowMs;
    const known = this.#currentComplaint();
    if (known === null || known.voterId === voterId) {
      this.#complaint = { voterId, firstMs: known?.firstMs ?? nowMs, lastMs: nowMs };
    }
    this.#begin();
    return this.#distrustsLeader() || (this.#mediates() && this.#complaint!.voterId !== voterId);
  }

  /** Called for each new role or epoch. */
  restart(): void {
    this.stop();
    this.#complaint = null;
    this.#begin();
  }

  stop(): void {
    this.#challenge?.stop();
    this.#challenge = null;
  }

  #begin(): void {
    if (this.#challenge !== null || !this.#wantsToLead()) return;
    const challenge = (this.#challenge = new Lifetime(this.#options.clock));
    challenge.after(this.#votersAhead() * TURN_MS, () => this.#poll(challenge));
  }

  #votersAhead(): number {
    const { leaderId, nodeId, voters } = this.#options;
    const goesBefore = ({ id }: ReplicaKey): boolean =>
      id < nodeId && id !== leaderId() && (this.#distrustsLeader() || id !== this.#complaint!.voterId);
    return voters().filter(goesBefore).length;
  }

  /** Polls overlap, because a distant voter responds after the next one has begun. */
  #poll(challenge: Lifetime): void {
    const { nodeId, poll, voters } = this.#options;
    if (!this.#wantsToLead()) return this.stop();
    const granting = new Set([nodeId]);
    const end = poll((event) => {
      const isGranted = event.kind === "vote" && event.isGranted;
      if (isGranted && isMajority(granting.add(event.from).size, voters())) this.#won();
    });
    const forget = challenge.onStop(end);
    challenge.after(POLL_MS_MAX, () => {
      forget();
      end();
    });
    challenge.after(POLL_MS, () => this.#poll(challenge));
  }

  /** Voters that began to poll at different times can win together. Each that notices waits for its turn again. */
  #won(): void {
    const { clock } = this.#options;
    const isClash = this.#distrustsLeader() && clock.monotonicMs() - this.#preVoteHeardMs < CLASH_MS;
    if (!isClash) return this.#stand();
    this.stop();
    this.#challenge = new Lifetime(clock);
    const waitMs = (1 + this.#votersAhead()) * CLASH_MS;
    this.#challenge.after(waitMs, () => (this.#distrustsLeader() ? this.#stand() : this.stop()));
  }

  #stand(): void {
    const { clock, stand } = this.#options;
    probe("a sick quorum leader is challenged");
    if (!this.#distrustsLeader()) {
      this.#mediatesFromMs = clock.monotonicMs() + this.#mediationPauseMs;
      this.#mediationPauseMs = Math.min(2 * this.#mediationPauseMs, MEDIATION_PAUSE_MS_MAX);
    }
    this.stop();
    stand();
  }

  #wantsToLead(): boolean {
    return this.#distrustsLeader() || this.#mediates();
  }

  #distrustsLeader(): boolean {
    const leaderId = this.#options.leaderId();
    if (leaderId === null || this.#suspicions === null) return false;
    return this.#suspicions.isSuspect(leaderId) || this.#suspicions.isSick(leaderId);
  }

  #mediates(): boolean {
    const { clock, leaderId, nodeId } = this.#options;
    const complaint = this.#currentComplaint();
    const suspicions = this.#suspicions;
    if (complaint === null || suspicions === null || leaderId() === null) return false;
    const dueMs = suspicions.isAway(complaint.voterId) ? COMPLAINT_MS_AWAY : COMPLAINT_MS;
    const isDue = complaint.lastMs - complaint.firstMs >= dueMs;
    const isRested = clock.monotonicMs() >= this.#mediatesFromMs;
    return isDue && isRested && !suspicions.isSuspect(complaint.voterId) && !suspicions.isSick(nodeId);
  }

  #currentComplaint(): Complaint | null {
    const complaint = this.#complaint;
    return complaint !== null && this.#options.clock.monotonicMs() - complaint.lastMs <= COMPLAINT_GAP_MS
      ? complaint
      : null;
  }
}
