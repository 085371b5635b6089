import { assert } from "../../core/base/assert.ts";
import type { MonotonicMs, Offset } from "../../core/model/offsets.ts";
import { establishedReplicas, majorityOf, quickIsrMin } from "../../core/model/sickness.ts";
import type { ReplicaSet } from "../../core/model/sickness.ts";

const NEVER = -Infinity as MonotonicMs;
const STUCK_REPEATS_MIN = 5;
/** A backlogged follower's lag is tracked with a resolution of replica.lag.time.max.ms / MARKS_MAX. */
const MARKS_MAX = 16;

/** How much a leader wants to commit without a broker. One on probation joins no ISR, and a late one also leaves. */
export const Avoidance = { NONE: 0, PROBATION: 1, LATE: 2 } as const;
export type Avoidance = (typeof Avoidance)[keyof typeof Avoidance];

/** When a broker last stored more of any partition that this node leads. */
export interface Progress {
  advancedMs: MonotonicMs;
}

/** Compares brokers across all partitions that this node leads. */
export interface BrokerWatch {
  progressOf(brokerId: number): Progress;
  avoidanceOf(brokerId: number): Avoidance;
}

const UNWATCHED: BrokerWatch = { progressOf: () => ({ advancedMs: NEVER }), avoidanceOf: () => Avoidance.NONE };

/** A follower's state, derived from its fetches. */
interface Follower {
  readonly progress: Progress;
  /** The fetch offset: one past the follower's last record. */
  offset: Offset;
  logStartOffset: Offset;
  /** -1 if the fetch carried no broker epoch; null before the first fetch. */
  brokerEpoch: number | null;
  /** The latest time such that the follower has every record that the leader had then. */
  caughtUpMs: MonotonicMs;
  /** When a commit last went ahead without it because it was out of service or avoided. */
  passedMs: MonotonicMs;
  lastFetchMs: MonotonicMs;
  /** The leader's log end offset at the follower's last fetch. */
  endAtLastFetch: Offset;
  /** Earlier ends of this log that it has not reached, oldest first. Null: it has no backlog. */
  marks: { readonly offset: Offset; readonly atMs: MonotonicMs }[] | null;
  /** Its last fetch had a higher offset than the one before, and it has not been proposed for removal since. */
  hasAdvanced: boolean;
  /** The number of consecutive fetches that re-requested records available at the previous fetch. */
  repeats: number;
  source: FetchSource | null;
}

/** A partition in a follower's fetch session, whose requests do not name it again while it is idle. */
export interface FetchSource {
  /** The time of the session's last request; -Infinity once the partition has left the session. */
  readonly askedAtMs: MonotonicMs;
}

export interface FollowerFetch {
  readonly brokerId: number;
  readonly brokerEpoch: number;
  readonly offset: Offset;
  readonly logStartOffset: Offset;
  readonly source?: FetchSource;
}

/** The partition as the metadata has it. */
export interface ReplicaState extends ReplicaSet {
  readonly partitionEpoch: number;
  /** See `effectiveMinIsr`. */
  readonly minIsr: number;
}

/** The log's end offsets at `nowMs`. */
export interface LogEnds {
  readonly nowMs: MonotonicMs;
  /** All records below this offset are durable on this replica. */
  readonly durable: Offset;
  readonly written: Offset;
}

export interface LeadershipOptions extends ReplicaState {
  readonly nodeId: number;
  /** Where the log ended when this node began to lead. */
  readonly epochStart: Offset;
  readonly highWatermark: Offset;
  readonly nowMs: MonotonicMs;
  /** replica.lag.time.max.ms */
  readonly lagMsMax: number;
  /** Whether this broker incarnation is live. The controller admits no other to the ISR (KIP-903). */
  readonly isEligible: (brokerId: number, brokerEpoch: number) => boolean;
  /** Absent: only replica.lag.time.max.ms removes a follower. */
  readonly watch?: BrokerWatch | undefined;
}

/** An ISR change to request from the controller. */
export interface ProposedIsr {
  readonly isr: readonly number[];
  readonly partitionEpoch: number;
  /** The broker epoch from the follower's last fetch; -1 if unknown. */
  readonly brokerEpochOf: (brokerId: number) => number;
  readonly removals: readonly Removal[];
}

/** A member that a proposal leaves out. */
export interface Removal {
  readonly brokerId: number;
  /** "lag": it is further behind than the allowed lag. "delay": it is avoided. */
  readonly cause: "lag" | "delay";
}

/**
 * A partition leader's view of its replicas, in one leader epoch.
 *
 *   this node    |======================|===|      durable, written
 *   follower 2   |==================|              in sync
 *   follower 3   |=========|                       catching up
 *     high watermark ^ the minimum over the ISR, proposed members, and followers about to join
 *
 * Invariants:
 *  E1  the high watermark never decreases, and does not advance while fewer than `minIsr` are in sync (KIP-966)
 *  E2  a replica proposed to join or leave the ISR counts as a member until the
 *      controller refuses or the metadata has the change
 *  E3  a follower joins only after reaching the high watermark, the start of this epoch and `requireOfIsr`
 *  E4  a follower that has stopped fetching, or makes no progress, does not join
 *  E5  avoiding a broker never leaves fewer than a majority of the replicas, or than `minIsr`, in the ISR
 *  E6  once commits have gone ahead without a follower, they wait for it again only after it has caught up
 *  E7  a reassignment ends even if its targets are avoided: they may join once it waits for nothing else
 *
 * Owner: one Partition while it leads. Concurrency: none; callers pass the time. Errors: none.
 */
export class Leadership {
  readonly #options: LeadershipOptions;
  readonly #watch: BrokerWatch;
  readonly #ownProgress: Progress;
  readonly #followers = new Map<number, Follower>();
  #state: ReplicaState;
  #proposed: readonly number[] | null = null;
  #highWatermark: Offset;
  /** The last observed log end offset. */
  #written: Offset;
  #durable: Offset;
  /** E3 */
  #joinOffset: Offset;

  constructor(options: LeadershipOptions) {
    assert(options.highWatermark <= options.epochStart, "a high watermark beyond the log", options.nodeId);
    this.#options = options;
    this.#state = options;
    this.#highWatermark = options.highWatermark;
    this.#written = this.#durable = this.#joinOffset = options.epochStart;
    this.#watch = options.watch ?? UNWATCHED;
    this.#ownProgress = this.#watch.progressOf(options.nodeId);
    this.#followReplicas(options.nowMs);
  }

  get highWatermark(): Offset {
    return this.#highWatermark;
  }

  get isr(): readonly number[] {
    return this.#state.isr;
  }

  get replicas(): readonly number[] {
    return this.#state.replicas;
  }

  get majority(): number {
    return majorityOf(establishedReplicas(this.#state).length);
  }

  get hasEnoughInSync(): boolean {
    return this.#state.isr.length >= this.#state.minIsr;
  }

  /** While false, the end offset for consumers is unknown: the previous leader may have exposed more. */
  get hasReachedEpoch(): boolean {
    return this.#highWatermark >= this.#options.epochStart;
  }

  /** Applies a metadata update, unless its partition epoch is stale. */
  follow(state: ReplicaState, nowMs: MonotonicMs): void {
    if (state.partitionEpoch > this.#state.partitionEpoch) this.#proposed = null;
    if (state.partitionEpoch >= this.#state.partitionEpoch) this.#state = state;
    this.#followReplicas(nowMs);
  }

  hasFollower(brokerId: number): boolean {
    return this.#followers.has(brokerId);
  }

  /** How far a replica, this one included, has stored the log. */
  offsetOf(brokerId: number, { durable }: LogEnds): Offset {
    return this.#followers.get(brokerId)?.offset ?? durable;
  }

  /** Whether the replica has fetched in this epoch, or is this one. */
  hasFetched(brokerId: number): boolean {
    return this.#followers.get(brokerId)?.brokerEpoch !== null;
  }

  /** Whether commits wait for this replica, as a member or as one that is about to join. */
  isAwaited(brokerId: number, ends: LogEnds): boolean {
    if (this.counts(brokerId)) return true;
    const follower = this.#followers.get(brokerId);
    return follower !== undefined && this.#isWelcome(brokerId, follower) && this.#hasCaughtUpAgain(follower, ends);
  }

  /** Whether commits wait for this replica, or would if it were not avoided. One that is being copied may lag. */
  isDueToKeepPace(brokerId: number, ends: LogEnds): boolean {
    const follower = this.#followers.get(brokerId);
    if (follower === undefined) return true;
    if (!this.#options.isEligible(brokerId, follower.brokerEpoch ?? -1)) return false;
    if (this.counts(brokerId) || this.#hasCaughtUpAgain(follower, ends)) return true;
    const isAvoided = this.#watch.avoidanceOf(brokerId) !== Avoidance.NONE;
    return isAvoided && this.#state.addingReplicas?.includes(brokerId) !== true;
  }

  /**
   * A fetch at `offset` acknowledges all records below it. Fetches with a stale broker epoch are ignored. Returns true
   * if the follower's log start advanced, or this fetch overwrote what another session reported.
   */
  fetched(fetch: FollowerFetch, { nowMs, written }: LogEnds): boolean {
    const { brokerEpoch, brokerId, logStartOffset, offset, source = null } = fetch;
    const follower = this.#followers.get(brokerId);
    assert(follower !== undefined, "a fetch from an unknown follower", brokerId);
    const isReplaced = brokerEpoch !== -1 && brokerEpoch < (follower.brokerEpoch ?? -1);
    if (isReplaced) return false;
    if (offset >= written) follower.caughtUpMs = nowMs;
    // A late fetch on an abandoned connection sets the offset back until the live session reports again.
    else if (follower.offset >= written) follower.caughtUpMs = this.#requestedAtMs(follower);
    else if (offset >= follower.endAtLastFetch && follower.lastFetchMs > follower.caughtUpMs) {
      follower.caughtUpMs = follower.lastFetchMs;
    }
    const hasBacklog = offset < Math.min(written, follower.endAtLastFetch);
    if (hasBacklog && this.counts(brokerId)) this.#passMarks(follower, offset, written, nowMs);
    else follower.marks = null;
    // The high watermark must not wait for a restarted, lagging follower because its last process was caught up.
    const isRestarted = follower.brokerEpoch !== null && brokerEpoch > follower.brokerEpoch;
    if (isRestarted && offset < written && !this.counts(brokerId)) follower.caughtUpMs = NEVER;
    const hasDeleted = logStartOffset > follower.logStartOffset;
    const isOtherSource = source !== follower.source && (follower.source?.askedAtMs ?? NEVER) > NEVER;
    follower.hasAdvanced = offset > follower.offset;
    if (follower.hasAdvanced) follower.progress.advancedMs = nowMs;
    const isRepeat = offset === follower.offset && offset < follower.endAtLastFetch;
    follower.repeats = isRepeat ? follower.repeats + 1 : 0;
    follower.source = source;
    follower.offset = offset;
    follower.logStartOffset = logStartOffset;
    follower.brokerEpoch = brokerEpoch;
    follower.lastFetchMs = nowMs;
    follower.endAtLastFetch = written;
    return hasDeleted || isOtherSource;
  }

  /** The follower keeps asking for the same records, as it does when it finds them damaged. */
  isStuck(brokerId: number): boolean {
    return (this.#followers.get(brokerId)?.repeats ?? 0) >= STUCK_REPEATS_MIN;
  }

  /** Whether this source gave the follower's last offset. If not, its session has to report again. */
  isReportedBy(brokerId: number, source: FetchSource): boolean {
    return this.#followers.get(brokerId)?.source === source;
  }

  /** Moves the high watermark as far as it may go. True: it moved. Called after every write. */
  advance(ends: LogEnds): boolean {
    this.#noteWrite(ends);
    if (ends.durable > this.#durable) this.#ownProgress.advancedMs = ends.nowMs;
    this.#durable = ends.durable;
    if (!this.hasEnoughInSync) return false; // E1
    let least = ends.durable;
    for (const [id, follower] of this.#followers) {
      if (follower.offset >= least) continue;
      if (this.isAwaited(id, ends)) least = follower.offset;
      else if (!this.#isWelcome(id, follower)) follower.passedMs = ends.nowMs;
    }
    if (least <= this.#highWatermark) return false;
    this.#highWatermark = least;
    return true;
  }

  /** Returns the desired ISR, or null if no change is needed or a proposal is pending. */
  propose(ends: LogEnds): ProposedIsr | null {
    if (this.#proposed !== null) return null;
    const { isr, partitionEpoch } = this.#state;
    const stay = isr.filter((id) => {
      const follower = this.#followers.get(id);
      return follower === undefined ? id === this.#options.nodeId : this.#isNear(follower, ends);
    });
    const join = [...this.#followers].filter(
      ([id, follower]) => !isr.includes(id) && this.#hasReached(id, follower, ends),
    );
    const wanted = this.#withoutAvoided([...stay, ...join.map(([id]) => id)], ends);
    if (wanted.length === isr.length && wanted.every((id) => isr.includes(id))) return null;
    for (const [id, follower] of this.#followers) {
      if (isr.includes(id) && !wanted.includes(id)) follower.hasAdvanced = false;
    }
    this.#proposed = wanted;
    assert(new Set(this.#proposed).size === this.#proposed.length, "a replica twice in the ISR", isr);
    return {
      isr: wanted,
      partitionEpoch,
      brokerEpochOf: (id) => this.#followers.get(id)?.brokerEpoch ?? -1,
      removals: isr
        .filter((id) => !wanted.includes(id))
        .map((brokerId) => ({ brokerId, cause: stay.includes(brokerId) ? "delay" : "lag" })),
    };
  }

  /** Called when the controller has rejected the proposal. */
  refused(): void {
    this.#proposed = null;
  }

  /** Admits no further follower that lacks records below `offset`, and returns whether every member has them. */
  requireOfIsr(offset: Offset): boolean {
    if (offset > this.#joinOffset) this.#joinOffset = offset;
    return this.#followers.entries().every(([id, follower]) => follower.offset >= offset || !this.counts(id));
  }

  /** Followers that lack records below `offset`, and have not fetched since `sinceMs`, count as lagging. */
  giveUpOn(offset: Offset, sinceMs: number): void {
    for (const follower of this.#followers.values()) {
      if (follower.offset < offset && follower.lastFetchMs < sinceMs) follower.caughtUpMs = NEVER;
    }
  }

  /** The ISR followers whose log covers `from`, most up to date first. */
  followersWith(from: Offset): readonly number[] {
    return [...this.#followers]
      .filter(
        ([id, { brokerEpoch, logStartOffset, offset }]) =>
          this.#state.isr.includes(id) && brokerEpoch !== null && logStartOffset <= from && from <= offset,
      )
      .sort(([, one], [, other]) => other.offset - one.offset || other.caughtUpMs - one.caughtUpMs)
      .map(([id]) => id);
  }

  /** The lowest log start offset among the live replicas. */
  lowWatermark(logStartOffset: Offset): Offset {
    let least = logStartOffset;
    for (const [id, { brokerEpoch, logStartOffset: start }] of this.#followers) {
      if (start < least && this.#options.isEligible(id, brokerEpoch ?? -1)) least = start;
    }
    return least;
  }

  /**
   * Under overload a follower never reaches the end that the log had at its previous fetch. It stays in the
   * ISR for as long as it gets each record within the allowed lag.
   */
  #passMarks(follower: Follower, offset: Offset, written: Offset, nowMs: MonotonicMs): void {
    const marks = (follower.marks ??= []);
    while (marks.length > 0 && marks[0]!.offset <= offset) {
      follower.caughtUpMs = Math.max(follower.caughtUpMs, marks.shift()!.atMs) as MonotonicMs;
    }
    const isDue = nowMs - (marks.at(-1)?.atMs ?? NEVER) >= this.#options.lagMsMax / MARKS_MAX;
    if (isDue && marks.length < MARKS_MAX) marks.push({ offset: written, atMs: nowMs });
  }

  /** A follower that had the whole log counts as caught up until this write, however old its last fetch is. */
  #noteWrite({ nowMs, written }: LogEnds): void {
    if (written === this.#written) return;
    for (const follower of this.#followers.values()) {
      if (follower.offset >= this.#written) follower.caughtUpMs = nowMs;
    }
    this.#written = written;
  }

  /** E2 */
  counts(id: number): boolean {
    return this.#state.isr.includes(id) || this.#proposed?.includes(id) === true;
  }

  #isNear({ caughtUpMs, offset }: Follower, { nowMs, written }: LogEnds): boolean {
    return offset === written || nowMs - caughtUpMs <= this.#options.lagMsMax;
  }

  /** It would join the ISR if it had caught up. */
  #isWelcome(id: number, follower: Follower): boolean {
    const isWanted = this.#avoidanceOf(id) === Avoidance.NONE || this.#state.isr.length < this.#quickIsrMin;
    return isWanted && this.#mayJoin(id, follower);
  }

  /** E7 */
  #avoidanceOf(id: number): Avoidance {
    const avoidance = this.#watch.avoidanceOf(id);
    const { addingReplicas, isr } = this.#state;
    if (avoidance === Avoidance.NONE || addingReplicas?.includes(id) !== true) return avoidance;
    const isCopying = (other: number): boolean =>
      !isr.includes(other) && this.#watch.avoidanceOf(other) === Avoidance.NONE;
    return addingReplicas.some(isCopying) ? avoidance : Avoidance.NONE;
  }

  /** E6 */
  #hasCaughtUpAgain(follower: Follower, ends: LogEnds): boolean {
    return follower.caughtUpMs > follower.passedMs && this.#isNear(follower, ends);
  }

  /** E5. A member leaves only where it delays commits, so an idle partition keeps its ISR. */
  #withoutAvoided(fit: number[], { written }: LogEnds): number[] {
    const isMember = (id: number): boolean => this.#state.isr.includes(id);
    const avoidanceOf = (id: number): Avoidance => {
      const follower = this.#followers.get(id);
      if (follower === undefined) return Avoidance.NONE;
      const avoidance = this.#avoidanceOf(id);
      const isDelaying = avoidance === Avoidance.LATE && follower.offset < written;
      return isMember(id) && !isDelaying ? Avoidance.NONE : avoidance;
    };
    const dropped = fit
      .filter((id) => avoidanceOf(id) !== Avoidance.NONE)
      .sort((one, other) => avoidanceOf(other) - avoidanceOf(one) || Number(isMember(one)) - Number(isMember(other)))
      .slice(0, Math.max(0, fit.length - this.#quickIsrMin));
    return fit.filter((id) => !dropped.includes(id));
  }

  get #quickIsrMin(): number {
    return quickIsrMin(this.#state, this.#state.minIsr);
  }

  /** E3, E4 */
  #hasReached(id: number, follower: Follower, ends: LogEnds): boolean {
    const { lagMsMax } = this.#options;
    const hasReached = follower.offset >= this.#highWatermark && follower.offset >= this.#joinOffset;
    // Below min.insync.replicas the high watermark stands still, so it alone proves nothing.
    const isFetching =
      ends.nowMs - this.#requestedAtMs(follower) <= lagMsMax && (follower.hasAdvanced || this.#isNear(follower, ends));
    return hasReached && isFetching && this.#mayJoin(id, follower);
  }

  #requestedAtMs({ lastFetchMs, source }: Follower): MonotonicMs {
    return Math.max(lastFetchMs, source?.askedAtMs ?? NEVER) as MonotonicMs;
  }

  #mayJoin(id: number, { brokerEpoch }: Follower): boolean {
    return brokerEpoch !== null && this.#options.isEligible(id, brokerEpoch);
  }

  /** A newly tracked ISR member gets the full lag time to catch up, as all members do under a new leader. */
  #followReplicas(nowMs: MonotonicMs): void {
    const { replicas } = this.#state;
    for (const id of this.#followers.keys()) if (!replicas.includes(id)) this.#followers.delete(id);
    for (const id of replicas) {
      if (id === this.#options.nodeId || this.#followers.has(id)) continue;
      const isInSync = this.#state.isr.includes(id);
      this.#followers.set(id, {
        progress: this.#watch.progressOf(id),
        offset: 0 as Offset,
        logStartOffset: 0 as Offset,
        brokerEpoch: null,
        caughtUpMs: isInSync ? nowMs : NEVER,
        passedMs: NEVER,
        lastFetchMs: NEVER,
        endAtLastFetch: Infinity as Offset,
        marks: null,
        hasAdvanced: false,
        repeats: 0,
        source: null,
      });
    }
  }
}
