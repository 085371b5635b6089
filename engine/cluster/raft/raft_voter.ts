import { assert } from "../../core/base/assert.ts";
import { isSameData } from "../../core/base/same_data.ts";
import type { Uuid } from "../../core/base/uuid.ts";
import { formatHostAndPort } from "../../core/config/listener.ts";
import type { Client } from "../client/client.ts";
import { within } from "../../io/async/wait.ts";
import type { Cancel, Clock } from "../../io/clock.ts";
import type { Random } from "../../io/random.ts";
import { isRescuedSince, latestVoterIds, spansOf } from "./history/history.ts";
import { HistoryGuard } from "./history/history_guard.ts";
import { HolderCheck } from "./history/holder_check.ts";
import { LeaderlessWatch } from "./election/leaderless_watch.ts";
import type { ControlRecord } from "./log/raft_batch.ts";
import type { LeaderEpoch, MonotonicMs } from "../../core/model/offsets.ts";
import type { Crc32c } from "../../core/model/records.ts";
import { scans } from "../../io/scans.ts";
import { BallotBox } from "./election/ballot_box.ts";
import { Campaign } from "./election/campaign.ts";
import type { CampaignOptions } from "./election/campaign.ts";
import { Challenger } from "./election/challenger.ts";
import type { Suspicions } from "./election/challenger.ts";
import { isUpToDate } from "./log/log_agreement.ts";
import { NOBODY, decideVote, assertLegalStep, hasVote, restored, step } from "./election/election.ts";
import type { Ballot, Election, ElectionEvent, Electorate, ReplicaKey, VoteRequest } from "./election/election.ts";
import { Following } from "./following.ts";
import { Introducing } from "./introducing.ts";
import { Leading } from "./leading.ts";
import type { Leader, WriteBatch } from "./leading.ts";
import { Peers } from "./peers.ts";
import type { ServerAddress } from "./peers.ts";
import { ProgressWatch } from "./progress_watch.ts";
import type { QuorumRequests } from "./quorum_requests.ts";
import type { RaftLog, RaftLogOptions } from "./log/raft_log.ts";
import { Searching } from "./election/searching.ts";
import { mayStand } from "./voters/voter_status.ts";
import { announceEpoch, endEpoch } from "./election/announce_epoch.ts";
import type { LedEpoch } from "./election/announce_epoch.ts";
import { VoterChanges } from "./voters/voter_changes.ts";
import { VoterRequests } from "./voters/voter_requests.ts";
import type { LocalVoter } from "./voters/voter_requests.ts";
import { fixedVoters, isVoter, possibleVoters, voterOf, votersOf } from "./voters/voter_set.ts";
import type { VoterListener, VoterSet } from "./voters/voter_set.ts";

export interface QuorumSettings {
  /** controller.quorum.election.timeout.ms and .election.backoff.max.ms */
  readonly electionMs: number;
  readonly backoffMsMax: number;
  /** controller.quorum.fetch.timeout.ms */
  readonly fetchMs: number;
  /** controller.quorum.retry.backoff.ms */
  readonly retryMs: number;
  /** controller.quorum.fetch.max.bytes and controller.quorum.fetch.snapshot.max.bytes */
  readonly fetchBytesMax: number;
  readonly snapshotBytesMax: number;
}

export interface VoterOptions extends Omit<RaftLogOptions, "onFault" | "replica"> {
  readonly clock: Clock;
  readonly random: Random;
  readonly clusterId: string;
  readonly nodeId: number;
  readonly directoryId: Uuid;
  /** The address of each voter, including this one; empty if the log defines them (kraft.version 1). */
  readonly voters: ReadonlyMap<number, ServerAddress>;
  /** Controllers, in addition to the voters, that a non-voter may query for the leader. */
  readonly servers?: readonly ServerAddress[];
  /** Like `servers`, for those discovered later. */
  readonly moreServers?: () => readonly ServerAddress[];
  /** Where this node listens, for a quorum whose voters can change. */
  readonly address?: ServerAddress;
  /** controller.quorum.auto.join.enable */
  readonly joinsAlone?: boolean;
  /** See HistoryGuard. */
  readonly forked?: () => void;
  /** False: the quorum is known to exist, so an empty log waits for its leader. */
  readonly mayFound?: boolean;
  /** A leader whose port refuses connections is not taken for dead. */
  readonly waitsForSilence?: boolean;
  /** The name of the controller listener. */
  readonly listenerName: string;
  readonly quorum: QuorumSettings;
  /** Rejects with ConnectionLost. */
  readonly connect: (address: ServerAddress) => Promise<Client>;
}

/** The last leader that a node followed, and the time of its last response. */
export interface Predecessor {
  readonly id: number;
  readonly heardMs: MonotonicMs;
}

/** The leader id is -1 if no leader is known. */
export type LeaderListener = (leaderId: number, epoch: number) => void;

/** What a node does in one role of one epoch. */
interface Part {
  end(): void;
}

/** A leader resigns when no majority has fetched for this multiple of the fetch timeout. */
export const QUORUM_TIMES = 1.5;

/** Divides the first election timeouts when it is certain that there is no leader. */
const HASTE = 4;

/** A timer that fires later than this has found the process paused. */
const PAUSE_MS = 100;
const PAUSES_EXCUSED_MAX = 4;

/** How long a leader waits at shutdown for the voters to acknowledge its resignation. */
const RESIGNATION_MS_MAX = 1000;

/**
 * RaftVoter: one of the nodes that keep a log together (KRaft: KIP-595, KIP-630, KIP-996).
 *
 *   messages, time -> election.ts: the next state -> fsync of the ballot -> what the role does
 *
 * Invariants:
 *  V1  an epoch and a vote are durable before a peer learns of them, or of anything that depends on them
 *  V2  one role at a time changes the log: a leader begins only after its work as a follower has finished
 *  V3  a node whose disk has failed leaves the quorum; so does one whose disk is full, unless it is the only voter
 *  V4  a node votes and campaigns only as voter_status.ts allows, and accepts no epoch of another history
 *  V5  a process campaigns, acknowledges and changes its voter record only as the holder of its node ID
 *
 * Owner: a controller, from `start` to `close`. Errors: `failed`.
 */
export abstract class RaftVoter<Log extends RaftLog = RaftLog> {
  readonly requests: QuorumRequests;
  protected readonly progress: ProgressWatch;
  readonly #options: VoterOptions;
  readonly #crc32c: Crc32c;
  readonly #log: Log;
  readonly #ballots: BallotBox;
  readonly #peers: Peers;
  readonly #guard: HistoryGuard;
  readonly #holder: HolderCheck;
  readonly #leaderless: LeaderlessWatch;
  readonly #challenger: Challenger;
  readonly #self: ReplicaKey;
  readonly #fixed: VoterSet;
  readonly #changes: VoterChanges;
  #controls: readonly ControlRecord[] | null = null;
  #voterSet: VoterSet;
  readonly #failure = Promise.withResolvers<never>();
  readonly #leaderListeners: LeaderListener[] = [];
  #election: Election;
  #part: Part | null = null;
  #leading: Leading | null = null;
  /** Resolves when the current role has started; never rejects. */
  #begun: Promise<void> = Promise.resolve();
  /** Resolves when the EndQuorumEpoch requests have completed. */
  #resignation: Promise<void> = Promise.resolve();
  #logWork: Promise<void> = Promise.resolve();
  /** Timeouts are shortened for one election only, so that a slow network or disk then gets the full time. */
  #hastyUntilMs = -Infinity;
  #loggedEpoch: number | null = null;
  #predecessor: Predecessor | undefined;
  #hasCaughtUp = false;
  /** The directory is new or restored, or a rescue has taken its vote, and it has not been seen with one since. */
  #lacksOwnVote: boolean;
  /** The last epoch in which this process has seen its own vote. */
  #votedEpoch: number;
  #timer: Cancel = () => {};
  #cancelStallWatch: Cancel = () => {};
  #cancelAsking: Cancel = () => {};
  /** The log names this node as a voter, possibly in an uncommitted record. */
  #isNamed = false;
  #state: "new" | "running" | "stopped" = "new";

  /** Reads the directory. Throws DataDirectoryError, DiskFault. */
  constructor(options: VoterOptions, openLog: (options: RaftLogOptions) => Log) {
    const {
      connect,
      directoryId,
      environment: { disk },
      nodeId,
      voters,
    } = options;
    this.#options = options;
    this.progress = new ProgressWatch(options);
    this.#crc32c = scans().crc32c;
    this.#failure.promise.catch(() => {}); // the failure is logged even if no caller awaits it
    this.#self = { id: nodeId, directoryId };
    const failed = (error: Error): void => this.#fail(error);
    const replica = { ...this.#self, configuredVoterIds: [...voters.keys()] };
    const log = (this.#log = openLog({ ...options, replica, onFault: failed }));
    this.#ballots = new BallotBox(disk, log.folder);
    const peers = (this.#peers = new Peers(
      connect,
      (id) => this.#addressOf(id),
      (id) => this.#mayHaveMoved(id),
    ));
    const voterCount = (): number => this.#voters.voters.length;
    const guard = (this.#guard = new HistoryGuard({ ...options, log, failed, voterCount }));
    this.#holder = new HolderCheck({
      ...options,
      peers,
      failed,
      folder: log.folder,
      periodMs: options.quorum.fetchMs,
      history: () => log.history.current,
      voters: () => this.#voters,
      addressOf: (id) => this.#addressOf(id),
      servers: () => this.#otherServers,
      hasLeader: () => this.hasLiveLeader,
      heard: (epoch, leaderId) => this.#take({ kind: "heard", epoch, leaderId }),
      confirmed: () => this.#leadIfUnopposed(),
    });
    this.#lacksOwnVote = log.history.voterStatus !== "member" || log.history.lacksVote;
    this.#leaderless = new LeaderlessWatch({
      ...options,
      guard,
      peers,
      rescueCommand: log.rescueCommand,
      voterIds: () => this.voters.map(({ id }) => id),
    });
    this.#challenger = new Challenger({
      ...options,
      voters: () => this.voters,
      leaderId: () => {
        const mayReplace = this.isRunning && this.#election.role === "follower" && this.hasVote;
        return mayReplace && this.#electorate.mayStand ? this.leaderId : null;
      },
      poll: (take) => {
        const campaign = this.#requestVotes({ isPreVote: true, isPoll: true, take });
        return () => campaign.end();
      },
      stand: () => {
        options.logger.warn("the quorum's leader is sick or cut off: this node campaigns", { leaderId: this.leaderId });
        this.#hasten();
        this.#take({ kind: "timeout" });
      },
    });
    this.#fixed = this.#voterSet = fixedVoters(voters, options.listenerName);
    this.#changes = new VoterChanges({
      ...options,
      self: this.#self,
      voters: () => this.#voters,
      leading: () => this.#leading,
    });
    this.#votedEpoch = this.hasVote ? log.lastEpoch : Infinity;
    this.#election = restored(this.#ballots.read(this.#log.lastEpoch), this.#electorate);
    this.requests = new VoterRequests({ ...options, voter: this.#localVoter });
  }

  get leaderId(): number {
    return this.#election.leaderId;
  }

  /** Whether this node leads or has lately heard from the leader. `leaderId` keeps a dead one until the next epoch. */
  get hasLiveLeader(): boolean {
    const { clock, quorum } = this.#options;
    const { leaderId, role } = this.#election;
    if (role === "leader") return true;
    const heard = this.#predecessor;
    return heard?.id === leaderId && clock.monotonicMs() - heard.heardMs <= quorum.fetchMs;
  }

  get epoch(): number {
    return this.#election.epoch;
  }

  get sizeBytes(): number {
    return this.#log.sizeBytes;
  }

  /** Rejects, with the reason, when this node has to leave the quorum. */
  get failed(): Promise<never> {
    return this.#failure.promise;
  }

  get controllers(): ReadonlyMap<number, ServerAddress> {
    return new Map(
      this.#voters.voters.flatMap(({ key: { id } }) => {
        const address = this.#addressOf(id);
        return address === null ? [] : [[id, { host: address.host, port: address.port }]];
      }),
    );
  }

  get voters(): readonly ReplicaKey[] {
    return this.#voters.voters.map(({ key }) => key);
  }

  get hasVote(): boolean {
    return isVoter(this.#voters, this.#self);
  }

  get holder(): Pick<HolderCheck, "isClone" | "isHolder" | "isDecided"> {
    return this.#holder;
  }

  /** Whether this node has caught up with a leader since its start or its last snapshot download. */
  get hasCaughtUp(): boolean {
    return this.#hasCaughtUp;
  }

  get leaderAddress(): ServerAddress | null {
    const { leaderId } = this.#election;
    const [own] = this.#listeners;
    if (leaderId === this.#options.nodeId) return own === undefined ? null : { ...own, nodeId: leaderId };
    return leaderId === NOBODY ? null : this.#peers.addressOf(leaderId);
  }

  /** The level of the feature kraft.version. */
  get kraftVersion(): number {
    return this.#voters.version;
  }

  /** Raises kraft.version to 1, irreversibly, so that requests can change the voters. Rejects with KafkaError. */
  makeVotersChangeable(): Promise<void> {
    return this.#changes.makeChangeable();
  }

  /** What the state machine does in an epoch that this node leads. */
  protected abstract lead(epoch: LeaderEpoch, write: WriteBatch): Leader;

  /** Where the last process of this directory listened, if the state machine records that. */
  protected formerAddress(): ServerAddress | null {
    return null;
  }

  protected get log(): Log {
    return this.#log;
  }

  /** Null unless this node leads. */
  protected get leading(): Leading | null {
    return this.#leading;
  }

  protected get peers(): Peers {
    return this.#peers;
  }

  protected get isRunning(): boolean {
    return this.#state === "running";
  }

  protected get isLeader(): boolean {
    return this.#election.role === "leader";
  }

  /** Returns each predecessor only once. */
  protected takePredecessor(): Predecessor | undefined {
    const predecessor = this.#predecessor;
    this.#predecessor = undefined;
    return predecessor;
  }

  onLeader(listener: LeaderListener): void {
    this.#leaderListeners.push(listener);
  }

  consider(suspicions: Suspicions): void {
    if (this.#options.waitsForSilence !== true) this.#challenger.consider(suspicions);
  }

  start(): void {
    this.#state = "running";
    // A leader with a stalled disk completes no operation (E2), and its followers cannot detect that.
    this.#cancelStallWatch = this.#options.environment.stall.onStall(() => {
      if (this.#election.role === "leader" && !this.#isAlone) this.#take({ kind: "resign" });
    });
    const {
      clock,
      quorum: { fetchMs },
    } = this.#options;
    const { voterStatus } = this.#log.history;
    if (this.#election.epoch === 0) this.#hasten();
    this.#leaderless.lost();
    this.#enter(null);
    if (voterStatus === "member" || this.#otherServers.length === 0) this.#peersAsked();
    else this.#cancelAsking = clock.after(fetchMs, () => this.#peersAsked());
    const former = this.formerAddress();
    const hasMoved = this.#listeners.every(({ host, port }) => host !== former?.host || port !== former.port);
    this.#holder.start(hasMoved ? former : null);
  }

  /** From now on a new replica may help to found the quorum, unless a peer has data. */
  #peersAsked(): void {
    this.#cancelAsking();
    this.#guard.hasAskedPeers = true;
    this.#leadIfUnopposed();
  }

  #leadIfUnopposed(): void {
    const isUnopposed = this.isRunning && this.#isAlone && this.#electorate.mayStand;
    while (isUnopposed && !this.isLeader) this.#take({ kind: "timeout" });
  }

  async close(): Promise<boolean> {
    if (this.#election.role === "leader" && this.#state === "running") {
      this.#take({ kind: "resign" });
      await this.#begun;
      await within(this.#options.clock, RESIGNATION_MS_MAX, this.#resignation);
    }
    this.#stop();
    await this.#logWork;
    return this.#log.close();
  }

  /** The voters in the log, committed or not, or else the static ones. */
  get #voters(): VoterSet {
    const { committedControls, controls } = this.#log;
    if (controls !== this.#controls) {
      this.#controls = controls;
      this.#voterSet = votersOf(controls, this.#fixed);
      const sets = possibleVoters(committedControls, controls, this.#fixed);
      this.#isNamed = sets.some((set) => isVoter(set, this.#self));
    }
    return this.#voterSet;
  }

  get #electorate(): Electorate {
    const { voters } = this;
    const isEligible = this.#holder.isHolder && mayStand(this.#guard.facts); // V4, V5
    return { self: this.#self, voters, mayStand: this.#isNamed && isEligible };
  }

  /** A sole voter has no leader to search for, and its bootstrap servers may have another history. */
  get #awaitsOnlyHolder(): boolean {
    return this.#isAlone && mayStand(this.#guard.facts);
  }

  get #isAlone(): boolean {
    return this.#voters.voters.length === 1 && hasVote(this.#electorate);
  }

  #addressOf(id: number): ServerAddress | null {
    const { listenerName } = this.#options;
    const listeners = voterOf(this.#voters, id)?.listeners ?? [];
    const listener = listeners.find(({ name }) => name === listenerName) ?? listeners[0];
    return listener ?? null;
  }

  /** The log has a leader's current address only from that leader's epoch on. */
  #mayHaveMoved(id: number): boolean {
    return this.#voters.version === 1 && id === this.leaderId && this.#log.lastEpoch < this.epoch;
  }

  get #localVoter(): LocalVoter {
    return {
      isRunning: () => this.#state === "running",
      election: () => this.#election,
      leading: () => this.#leading,
      self: this.#self,
      log: this.#log,
      changes: this.#changes,
      guard: this.#guard,
      holder: this.#holder,
      peers: this.#peers,
      persisted: () => this.#persisted(),
      take: (event) => this.#take(event),
      vote: (candidate, isPreVote, log) => this.#vote({ candidate, isPreVote, isUpToDate: isUpToDate(log, this.#log) }),
      succeed: (successors) => this.#succeed(successors),
    };
  }

  /** V1: the current election state may be sent to peers once this resolves to true. */
  async #persisted(): Promise<boolean> {
    const stored = this.#ballots.persisted().catch((error: Error) => this.#fail(error)); // V3
    if (this.#ballots.isStoring && !(await this.#options.environment.stall.unlessStalled(stored))) return false;
    await stored;
    await this.#begun;
    return true;
  }

  #take(event: ElectionEvent): void {
    if (this.#state !== "running") return;
    const before = this.#election;
    if (event.kind === "timeout") {
      const silent = before.role === "leader" ? "a majority of the voters" : "the leader";
      this.#leaderless.lost(`${silent} has stopped or cannot be reached`);
    }
    this.#become(step(before, event, this.#electorate));
    const goesOn = event.kind === "served" || (event.kind === "timeout" && this.#election === before);
    if (goesOn) this.#waitFor(this.#timeoutMs());
  }

  /** All followers detect a dead leader together, so they campaign in id order to avoid a split vote. */
  #onLeaderDead(): void {
    if (this.#options.waitsForSilence === true) return;
    if (!this.#election.isServed) return; // the leader may not have started yet
    this.#take({ kind: "deserted" });
    this.#hasten();
    const {
      nodeId,
      quorum: { electionMs, retryMs },
    } = this.#options;
    const before = this.#electorate.voters.filter(({ id }) => id < nodeId && id !== this.leaderId).length;
    this.#waitFor(retryMs + (before * electionMs) / HASTE);
  }

  #hasten(): void {
    this.#hastyUntilMs = this.#options.clock.monotonicMs() + this.#options.quorum.electionMs;
  }

  get #isHasty(): boolean {
    return this.#options.clock.monotonicMs() < this.#hastyUntilMs;
  }

  #vote(request: VoteRequest): boolean {
    if (request.isPreVote && this.#challenger.hearPreVote(request.candidate.id)) return request.isUpToDate;
    const { isGranted, next } = decideVote(this.#election, request);
    this.#become(next);
    return isGranted;
  }

  /** The later this node is in `successors`, the longer it waits before it campaigns. */
  #succeed(successors: readonly number[]): void {
    if (this.#election.role !== "follower") return;
    const { backoffMsMax } = this.#options.quorum;
    const place = successors.indexOf(this.#options.nodeId);
    if (place === 0) return this.#take({ kind: "timeout" });
    const firstMs = backoffMsMax / 2 ** Math.max(0, successors.length - 1);
    this.#waitFor(place < 0 ? backoffMsMax : Math.min(backoffMsMax, firstMs * 2 ** (place - 1)));
  }

  #become(next: Election): void {
    const before = this.#election;
    if (next === before) return;
    assertLegalStep(before, next, this.#electorate);
    this.#election = next;
    const isSameEpoch = next.epoch === before.epoch && next.leaderId === before.leaderId;
    if (!isSameEpoch || next.voted !== before.voted) this.#keepBallot(next);
    if (next.isServed || (!isSameEpoch && next.leaderId !== NOBODY)) this.#hastyUntilMs = -Infinity;
    if (!isSameEpoch) this.#notifyLeaderChange(next);
    if (!isSameEpoch || next.role !== before.role) this.#enter(before);
    // Give the candidate that got the vote time to win.
    else if (next.voted !== before.voted) this.#waitFor(this.#electionMs());
  }

  /** A single node's directory can still be opened standalone until a larger quorum has a leader. */
  #keepBallot(ballot: Ballot): void {
    const { current } = this.#log.history;
    const before = latestVoterIds(spansOf(current)) ?? current.voterIds;
    const isStillSingle = ballot.leaderId === NOBODY && isSameData(before, [this.#self.id]);
    const voterIds = isStillSingle ? [this.#self.id] : this.voters.map(({ id }) => id);
    this.#ballots.keep(ballot, { version: this.#voters.version, voterIds });
  }

  #notifyLeaderChange({ epoch, leaderId }: Election): void {
    // Peers keep naming a dead leader until the next election, so a node may learn of the same one many times.
    if (leaderId !== NOBODY && epoch !== this.#loggedEpoch) {
      this.#loggedEpoch = epoch;
      this.#options.logger.info("the quorum has a leader", { leaderId, epoch });
    }
    for (const listener of this.#leaderListeners) listener(leaderId, epoch);
  }

  /** Starts a new role, or the same role in a new epoch. */
  #enter(before: Election | null): void {
    const { epoch, role } = this.#election;
    this.#part?.end();
    this.#part = null;
    const successors = this.#leading?.progress.successors() ?? [];
    this.#endLeading();
    // An unelectable candidate must not keep resetting the timers of electable nodes.
    const goesOn = before?.role === "unattached" || before?.role === "candidate";
    if (role !== "unattached" || !goesOn) this.#waitFor(this.#timeoutMs());
    if (role === "resigned" && successors.length > 0) this.#announceResignation(epoch, successors);
    this.#challenger.restart();
    this.#begun = this.#begin(this.#election).catch((error: Error) => this.#fail(error));
  }

  #endLeading(): void {
    const leading = this.#leading;
    this.#leading = null;
    leading?.end();
    if (leading !== null) this.progress.advanced();
  }

  #timeoutMs(): number {
    const { fetchMs } = this.#options.quorum;
    if (this.#election.role === "follower" && !this.#isHasty) return fetchMs;
    if (this.#election.role !== "leader") return this.#electionMs();
    return this.#isAlone ? Infinity : fetchMs * QUORUM_TIMES;
  }

  /** The timeout is randomized to avoid split votes. */
  #electionMs(): number {
    const {
      quorum: { electionMs },
      random,
    } = this.#options;
    return (electionMs + random.below(Math.max(1, electionMs))) / (this.#isHasty ? HASTE : 1);
  }

  #waitFor(ms: number, excuses = PAUSES_EXCUSED_MAX): void {
    const { clock } = this.#options;
    this.#timer();
    if (ms === Infinity) return;
    const dueMs = clock.monotonicMs() + ms;
    this.#timer = clock.after(ms, () => {
      // A paused follower has not read its leader's response. As a candidate it would learn nothing at all.
      const wasPaused = this.#election.role === "follower" && clock.monotonicMs() - dueMs > PAUSE_MS;
      if (wasPaused && excuses > 0) this.#waitFor(ms, excuses - 1);
      else this.#take({ kind: "timeout" });
    });
  }

  async #begin(election: Election): Promise<void> {
    const epochStored = this.#ballots.persisted(); // V1
    // Until the epoch is durable a follower fetches without its id, so it promises nothing.
    if (election.role === "follower") await this.#options.environment.stall.unlessStalled(epochStored);
    else await epochStored;
    await this.#logWork; // V2
    if (election === this.#election && this.isLeader && this.#log.history.voterStatus !== "member") {
      this.#log.history.setVoterStatus("member");
      await this.#log.history.persisted();
    }
    const { epoch, role } = this.#election;
    const isOver = epoch !== election.epoch || role !== election.role || this.#part !== null;
    if (isOver || this.#leading !== null || this.#state !== "running") return;
    if (role === "follower") this.#follow(election, epochStored);
    else if (role === "leader") this.#lead(election);
    else if (role === "prospective" || role === "candidate") this.#campaign(election);
    else if (role === "unattached" && !this.#electorate.mayStand && !this.#awaitsOnlyHolder) this.#search();
  }

  #campaign({ role }: Election): void {
    this.#waitFor(this.#timeoutMs()); // restart the timeout: the ballot's fsync may have been slow
    const take = (event: ElectionEvent): void => this.#take(event);
    this.#part = this.#requestVotes({ isPreVote: role === "prospective", isPoll: false, take });
  }

  #requestVotes(how: Pick<CampaignOptions, "isPoll" | "isPreVote" | "take">): Campaign {
    const {
      clock,
      clusterId,
      quorum: { retryMs },
    } = this.#options;
    const { endOffset, lastEpoch } = this.#log;
    const campaign = new Campaign({
      ...how,
      clock,
      clusterId,
      epoch: this.epoch,
      endOffset,
      lastEpoch,
      retryMs,
      self: this.#self,
      others: this.#electorate.voters.filter(({ id }) => id !== this.#options.nodeId),
      peers: this.#peers,
      guard: this.#guard,
    });
    campaign.run().catch((error: Error) => this.#fail(error));
    return campaign;
  }

  get #otherServers(): ServerAddress[] {
    const { moreServers, servers = [] } = this.#options;
    const nameOf = ({ host, port }: ServerAddress): string => formatHostAndPort(host, port);
    const all = [...this.controllers.values(), ...servers, ...(moreServers?.() ?? [])];
    const byName = new Map(all.map((address) => [nameOf(address), address]));
    for (const own of this.#listeners) byName.delete(nameOf(own));
    return [...byName.values()];
  }

  #search(): void {
    const servers = this.#otherServers;
    const unasked = new Set(servers);
    const searching = (this.#part = new Searching({
      ...this.#options,
      ...this.#options.quorum,
      servers,
      epoch: () => this.epoch,
      peers: this.#peers,
      guard: this.#guard,
      heard: (epoch, leaderId) => this.#take({ kind: "heard", epoch, leaderId }),
      asked: (server) => unasked.delete(server) && unasked.size === 0 && this.#peersAsked(),
    }));
    searching.run().catch((error: Error) => this.#fail(error));
  }

  #follow({ epoch, leaderId }: Election, epochStored: Promise<void>): void {
    const { clock, clusterId, logger, quorum } = this.#options;
    const following = new Following({
      clock,
      logger,
      clusterId,
      leaderId,
      epochStored,
      ...quorum,
      stall: this.#options.environment.stall,
      progress: this.progress,
      crc32c: this.#crc32c,
      self: this.#self,
      isHolder: () => this.#holder.isHolder, // V5
      epoch: epoch as LeaderEpoch,
      log: this.#log,
      peers: this.#peers,
      guard: this.#guard,
      exclusively: (work) => this.#exclusively(work),
      served: () => {
        this.#predecessor = { id: leaderId, heardMs: clock.monotonicMs() };
        this.#leaderless.found();
        this.#take({ kind: "served" });
      },
      caughtUp: (isCaughtUp) => this.#caughtUp(isCaughtUp),
      interrupted: (_, isDead) => isDead && this.#onLeaderDead(),
      heard: (heardEpoch, id) => this.#take({ kind: "heard", epoch: heardEpoch, leaderId: id }),
      failed: (error) => this.#fail(error),
    });
    const introducing = this.#introduce(epoch, leaderId);
    this.#part = {
      end: () => {
        following.end();
        introducing?.end();
      },
    };
    following.run().catch((error: Error) => this.#fail(error));
  }

  #caughtUp(isCaughtUp: boolean): void {
    this.#hasCaughtUp = isCaughtUp;
    if (!isCaughtUp) return;
    if (this.hasVote) [this.#lacksOwnVote, this.#votedEpoch] = [false, this.epoch];
    else if (voterOf(this.#voters, this.#self.id) !== undefined) this.#lacksOwnVote = true;
    else this.#lacksOwnVote ||= isRescuedSince(this.#log.history.current, this.#votedEpoch);
    this.#log.history.setLacksVote(this.#lacksOwnVote && this.#isListed);
  }

  /** A single node also lists itself, but leaves its vote to the growing cluster. */
  get #isListed(): boolean {
    const { nodeId, voters } = this.#options;
    return voters.size > 1 && voters.has(nodeId);
  }

  /**
   * Static voters vote with any directory, and a rescue or an upgrade of the quorum must not end that. A directory
   * whose vote an operator has removed does not ask for one again.
   */
  #wantsVote(): boolean {
    return this.#options.joinsAlone === true || (this.#isListed && this.#lacksOwnVote && this.#hasCaughtUp);
  }

  /** This node's advertised listeners; empty if none is configured. */
  get #listeners(): readonly VoterListener[] {
    const { listenerName, nodeId, voters } = this.#options;
    const address = this.#options.address ?? voters.get(nodeId);
    return address === undefined ? [] : [{ name: listenerName, host: address.host, port: address.port }];
  }

  #introduce(epoch: number, leaderId: number): Introducing | null {
    const { fetchMs } = this.#options.quorum;
    const [listener] = this.#listeners;
    if (listener === undefined) return null;
    return new Introducing({
      ...this.#options,
      epoch,
      leaderId,
      wantsVote: () => this.#wantsVote(),
      isHolder: () => this.#holder.isDecided, // V5
      listener,
      self: this.#self,
      peers: this.#peers,
      voters: () => this.#voters,
      periodMs: fetchMs,
    });
  }

  #exclusively(work: () => Promise<void>): Promise<void> {
    const done = work();
    this.#logWork = done.catch(() => {}); // the caller handles the error
    return done;
  }

  #lead({ epoch, granting }: Election): void {
    assert(!this.#ballots.isStoring, "a leader begins before its vote is durable", epoch); // V1
    assert(epoch > this.#log.lastEpoch, "a leader reuses an epoch of its log", epoch, this.#log.lastEpoch);
    const {
      clock,
      quorum: { fetchMs },
    } = this.#options;
    const announcement = this.#ledEpoch(epoch);
    this.#leaderless.found();
    [this.#lacksOwnVote, this.#votedEpoch] = [false, epoch];
    this.#leading = new Leading({
      clock,
      crc32c: this.#crc32c,
      log: this.#log,
      self: this.#self,
      epoch: epoch as LeaderEpoch,
      voters: () => this.#voters,
      excluded: () => this.#take({ kind: "resign" }),
      listeners: this.#listeners,
      grantingIds: granting,
      silenceMs: fetchMs / 2,
      announce: (voter) => void announceEpoch(this.#peers, voter, announcement, (event) => this.#take(event)),
      confirmed: () => this.#waitFor(this.#timeoutMs()),
      lead: (own, write) => this.lead(own, write),
    });
  }

  /** Sends EndQuorumEpoch, so that the voters need not wait for a timeout. They already know this epoch. */
  #announceResignation(epoch: number, successors: readonly ReplicaKey[]): void {
    this.#resignation = endEpoch(this.#peers, successors, this.#ledEpoch(epoch));
  }

  #ledEpoch(epoch: number): LedEpoch {
    const { clusterId, nodeId } = this.#options;
    return { clusterId, leaderId: nodeId, epoch, leaderEndpoints: this.#listeners, guard: this.#guard };
  }

  #stop(): void {
    this.#state = "stopped";
    this.#cancelStallWatch();
    this.#cancelAsking();
    this.#leaderless.stop();
    this.#challenger.stop();
    this.#holder.stop();
    this.#timer();
    this.#part?.end();
    this.#part = null;
    this.#endLeading();
    this.#peers.close();
  }

  /** V3 */
  #fail(error: Error): void {
    if (this.#state === "stopped") return;
    this.#options.logger.error("this node has left the quorum", { reason: error.message });
    this.#stop();
    this.#failure.reject(error);
  }
}
