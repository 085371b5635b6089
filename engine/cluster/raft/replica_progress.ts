import { ZERO_UUID } from "../../core/base/uuid.ts";
import type { Uuid } from "../../core/base/uuid.ts";
import type { Clock } from "../../io/clock.ts";
import { NO_OFFSET, NO_TIMESTAMP } from "../../core/model/offsets.ts";
import type { Offset, TimestampMs } from "../../core/model/offsets.ts";
import { commitPoint } from "./log/log_agreement.ts";
import { isMajority, isSameReplica } from "./election/election.ts";
import type { ReplicaKey } from "./election/election.ts";

/** The leader's view of one replica's progress. */
export interface Progress {
  readonly key: ReplicaKey;
  /** On a voter, everything below this offset is durable. */
  readonly endOffset: Offset;
  readonly lastFetchMs: TimestampMs;
  readonly lastCaughtUpMs: TimestampMs;
}

interface Entry extends Progress {
  readonly fetchedAtMs: number;
  /** The leader's end offset at the last fetch. A replica that reaches it was caught up at that time. */
  readonly leaderEndOffset: Offset;
}

/** An observer that has not fetched for this long is forgotten. */
const OBSERVER_MS_MAX = 300_000;
/** The fetches of a healthy observer are at most 500 ms apart. */
const FETCH_OVERDUE_MS = 750;

/**
 * ReplicaProgress: the leader's view of the voters and observers.
 *
 * Owner: the leader, for its epoch. Errors: none.
 */
export class ReplicaProgress {
  readonly #clock: Clock;
  readonly #self: ReplicaKey;
  readonly #epochStart: Offset;
  readonly #votersNow: () => readonly ReplicaKey[];
  /** Ordered by last fetch, oldest first. */
  #entries: Entry[] = [];
  /** Voters that have fetched since `hasQuorum` was last true. */
  #recent = new Set<number>();
  #ownEnd: Offset = NO_OFFSET;

  /** `voters` returns the current voters. */
  constructor(clock: Clock, self: ReplicaKey, voters: () => readonly ReplicaKey[], epochStart: Offset) {
    this.#clock = clock;
    this.#self = self;
    this.#votersNow = voters;
    this.#epochStart = epochStart;
  }

  get voters(): readonly Progress[] {
    return this.#voters.map((key) => this.#progressOf(key));
  }

  get observers(): readonly Progress[] {
    const nowMs = this.#clock.monotonicMs();
    this.#entries = this.#entries.filter(({ fetchedAtMs }) => nowMs - fetchedAtMs <= OBSERVER_MS_MAX);
    const isVoter = ({ key }: Progress) => this.#voters.some((voter) => isSameReplica(voter, key));
    return this.#entries.filter((entry) => !isVoter(entry));
  }

  /** The other voters that have not fetched for this long. */
  silentFor(ms: number): readonly ReplicaKey[] {
    const sinceMs = this.#clock.monotonicMs() - ms;
    return this.#others().filter((key) => (this.#find(key)?.fetchedAtMs ?? -Infinity) <= sinceMs);
  }

  /** Whether an observer's fetch is overdue, and most replicas have fetched since, so that the fault is not here. */
  missesObserver(id: number): boolean {
    const last = this.#find({ id, directoryId: ZERO_UUID });
    if (last === undefined || this.#voters.some((voter) => voter.id === id)) return false;
    const heard = this.#entries.filter(({ fetchedAtMs }) => fetchedAtMs > last.fetchedAtMs + FETCH_OVERDUE_MS);
    return 2 * (heard.length + 1) > this.#entries.length + 1;
  }

  /** The other voters, by descending end offset. */
  successors(): readonly ReplicaKey[] {
    const ends = this.#others().map((key) => this.#progressOf(key));
    return ends.toSorted((one, other) => other.endOffset - one.endOffset).map(({ key }) => key);
  }

  /** Records the leader's own durable offset. */
  stored(endOffset: Offset): void {
    this.#ownEnd = endOffset;
  }

  /** Records a replica's fetch at `endOffset`. */
  fetched(key: ReplicaKey, endOffset: Offset, leaderEndOffset: Offset): void {
    const nowMs = this.#clock.monotonicMs();
    const wallMs = this.#clock.wallMs();
    const before = this.#find(key);
    let lastCaughtUpMs = before?.lastCaughtUpMs ?? NO_TIMESTAMP;
    if (endOffset >= leaderEndOffset) lastCaughtUpMs = wallMs;
    else if (before !== undefined && endOffset >= before.leaderEndOffset) lastCaughtUpMs = before.lastFetchMs;
    const times = { fetchedAtMs: nowMs, lastFetchMs: wallMs, lastCaughtUpMs };
    const others = this.#entries.filter((each) => each !== before);
    this.#entries = [...others, { key, endOffset, leaderEndOffset, ...times }];
    this.heard(key);
  }

  /** Counts a replica as alive while it downloads a snapshot and cannot fetch. */
  heard(key: ReplicaKey): void {
    if (this.#others().some((one) => isSameReplica(one, key))) this.#recent.add(key.id);
  }

  /** Whether a majority has contacted the leader since this was last true. */
  hasQuorum(): boolean {
    const own = this.#voters.some((key) => key.id === this.#self.id) ? 1 : 0;
    if (!isMajority(this.#recent.size + own, this.#voters)) return false;
    this.#recent = new Set();
    return true;
  }

  /** Null: nothing of this epoch is committed yet. */
  commitPoint(): Offset | null {
    return commitPoint(
      this.voters.map(({ endOffset }) => endOffset),
      this.#epochStart,
    );
  }

  /** Returns null if the replica has never fetched. */
  observer(key: ReplicaKey): Progress | null {
    return this.#find(key) ?? null;
  }

  /** The directory id in the node's latest fetch; null if it has never fetched. */
  directoryOf(id: number): Uuid | null {
    return this.#find({ id, directoryId: ZERO_UUID })?.key.directoryId ?? null;
  }

  get #voters(): readonly ReplicaKey[] {
    return this.#votersNow();
  }

  #others(): readonly ReplicaKey[] {
    return this.#voters.filter(({ id }) => id !== this.#self.id);
  }

  /** For a voter without a directory id, the latest fetch from any directory counts. */
  #find(key: ReplicaKey): Entry | undefined {
    return this.#entries.findLast((entry) => isSameReplica(entry.key, key));
  }

  #progressOf(key: ReplicaKey): Progress {
    if (key.id === this.#self.id) {
      const nowMs = this.#clock.wallMs();
      return { key, endOffset: this.#ownEnd, lastFetchMs: nowMs, lastCaughtUpMs: nowMs };
    }
    const entry = this.#find(key);
    if (entry !== undefined) return { ...entry, key };
    return { key, endOffset: NO_OFFSET, lastFetchMs: NO_TIMESTAMP, lastCaughtUpMs: NO_TIMESTAMP };
  }
}
