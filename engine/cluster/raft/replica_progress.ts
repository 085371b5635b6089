import { ZERO_UUID } from "../../core/base/uuid.ts";
import type { Uuid } from "../../core/base/uuid.ts";
import type { Clock } from "../../io/clock.ts";
import { NO_OFFSET, NO_TIMESTAMP } from "../../core/model/offsets.ts";
import type { Offset, TimestampMs } from "../../core/model/offsets.ts";
import { commitPoint } from "./log_agreement.ts";
import { isMajority, isSameReplica } from "./election.ts";
import type { ReplicaKey } from "./election.ts";

/** How far one replica of the metadata log is, as its leader sees it. */
export interface Progress {
  readonly key: ReplicaKey;
  /** Everything below is on its device, if it is a voter. */
  readonly endOffset: Offset;
  readonly lastFetchMs: TimestampMs;
  readonly lastCaughtUpMs: TimestampMs;
}

interface Entry extends Progress {
  readonly fetchedAtMs: number;
  /** Where the leader's log ended at the last fetch: who has reached that was caught up then. */
  readonly leaderEndOffset: Offset;
}

/** An observer that has not fetched for so long is forgotten. */
const OBSERVER_MS_MAX = 300_000;

/**
 * ReplicaProgress: what the leader of an epoch knows of the others, voters and observers.
 *
 * Owner: the leader, for its epoch. Errors: none.
 */
export class ReplicaProgress {
  readonly #clock: Clock;
  readonly #self: ReplicaKey;
  readonly #epochStart: Offset;
  readonly #votersNow: () => readonly ReplicaKey[];
  /** Whoever has fetched last comes last. */
  #entries: Entry[] = [];
  /** Voters that have fetched since `hasQuorum` was last true. */
  #recent = new Set<number>();
  #ownEnd: Offset = NO_OFFSET;

  /** `voters`: those of the moment. */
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

  /** The other voters that have not fetched for so long. */
  silentFor(ms: number): readonly ReplicaKey[] {
    const sinceMs = this.#clock.monotonicMs() - ms;
    return this.#others().filter((key) => (this.#find(key)?.fetchedAtMs ?? -Infinity) <= sinceMs);
  }

  /** The other voters, those that are furthest first. */
  successors(): readonly ReplicaKey[] {
    const ends = this.#others().map((key) => this.#progressOf(key));
    return ends.toSorted((one, other) => other.endOffset - one.endOffset).map(({ key }) => key);
  }

  /** What the leader itself has on its device. */
  stored(endOffset: Offset): void {
    this.#ownEnd = endOffset;
  }

  /** A replica asks for what follows `endOffset`. */
  fetched(key: ReplicaKey, endOffset: Offset, leaderEndOffset: Offset): void {
    const [nowMs, wallMs] = [this.#clock.monotonicMs(), this.#clock.wallMs()];
    const before = this.#find(key);
    let lastCaughtUpMs = before?.lastCaughtUpMs ?? NO_TIMESTAMP;
    if (endOffset >= leaderEndOffset) lastCaughtUpMs = wallMs;
    else if (before !== undefined && endOffset >= before.leaderEndOffset) lastCaughtUpMs = before.lastFetchMs;
    const times = { fetchedAtMs: nowMs, lastFetchMs: wallMs, lastCaughtUpMs };
    const others = this.#entries.filter((each) => each !== before);
    this.#entries = [...others, { key, endOffset, leaderEndOffset, ...times }];
    this.heard(key);
  }

  /** A replica is there, and takes a snapshot. */
  heard(key: ReplicaKey): void {
    if (this.#others().some((one) => isSameReplica(one, key))) this.#recent.add(key.id);
  }

  /** Whether a majority has been heard since this was last true. */
  hasQuorum(): boolean {
    const own = this.#voters.some((key) => key.id === this.#self.id) ? 1 : 0;
    if (!isMajority(this.#recent.size + own, this.#voters)) return false;
    this.#recent = new Set();
    return true;
  }

  /** Null: nothing of this epoch is committed yet. */
  commitPoint(): Offset | null {
    return commitPoint(this.voters.map(({ endOffset }) => endOffset), this.#epochStart);
  }

  /** Of a replica without a vote; null: it has never fetched. */
  observer(key: ReplicaKey): Progress | null {
    return this.#find(key) ?? null;
  }

  /** Where the latest fetch of this node came from; null: it has never fetched. */
  directoryOf(id: number): Uuid | null {
    return this.#find({ id, directoryId: ZERO_UUID })?.key.directoryId ?? null;
  }

  get #voters(): readonly ReplicaKey[] {
    return this.#votersNow();
  }

  #others(): readonly ReplicaKey[] {
    return this.#voters.filter(({ id }) => id !== this.#self.id);
  }

  /** A voter may be known by its number alone: then its latest fetch counts, from whatever directory. */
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
