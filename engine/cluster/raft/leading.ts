import { assert } from "../../core/base/assert.ts";
import { Lifetime } from "../../io/async/lifetime.ts";
import type { Cancel, Clock } from "../../io/clock.ts";
import type { ControlRecord } from "./log/raft_batch.ts";
import { encodeControlBatch, leaderChange, stampRaftBatch } from "./log/raft_batch.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { NO_OFFSET } from "../../core/model/offsets.ts";
import type { LeaderEpoch, Offset } from "../../core/model/offsets.ts";
import { lastOffsetOf } from "../../core/model/record_batch.ts";
import type { Crc32c } from "../../core/model/records.ts";
import { placeOfFollower } from "./log/log_agreement.ts";
import type { FollowerPlace } from "./log/log_agreement.ts";
import type { ReplicaKey } from "./election/election.ts";
import type { RaftLog } from "./log/raft_log.ts";
import { ReplicaProgress } from "./replica_progress.ts";
import { isVoter, voterControls, withListeners } from "./voters/voter_set.ts";
import type { VoterListener, VoterSet } from "./voters/voter_set.ts";

export interface LeadingOptions {
  readonly clock: Clock;
  readonly crc32c: Crc32c;
  readonly log: RaftLog;
  readonly self: ReplicaKey;
  readonly epoch: LeaderEpoch;
  /** The current voters. A change takes effect when it is appended. */
  readonly voters: () => VoterSet;
  /** Where this node listens now. Empty if that is unknown. */
  readonly listeners: readonly VoterListener[];
  readonly grantingIds: readonly number[];
  /** The leader announces its epoch again to voters that are silent for this long. */
  readonly silenceMs: number;
  readonly announce: (voter: ReplicaKey) => void;
  /** A majority of the voters has fetched. */
  readonly confirmed: () => void;
  /** Called when this node's removal from the voters is committed. */
  readonly excluded: () => void;
  readonly lead: (epoch: LeaderEpoch, write: WriteBatch) => Leader;
}

/** Puts a batch at the end of the log, and returns its last offset. Throws KafkaError only at a `revoked` leader. */
export type WriteBatch = (batch: Uint8Array) => Offset;

/** What the state machine does while this node leads. */
export interface Leader {
  /** Called once all commits of earlier leaders are applied. The state machine may write from then on. */
  begin(): void;
  /** Called when more records may have been applied. */
  committed(): void;
  /** A full disk has refused the batch that ends here, and all later ones. Absent: that ends the voter. */
  revoked?(lastOffset: Offset, error: unknown): void;
  /** May be called without a preceding `begin`. */
  end(): void;
}

export interface FollowerFetch {
  readonly replica: ReplicaKey;
  readonly endOffset: Offset;
  /** The epoch of the replica's last record; 0 if it has none. */
  readonly lastEpoch: LeaderEpoch;
  /** The replica's high watermark. The leader responds at once if its own is higher. */
  readonly highWatermark: number;
  readonly maxBytes: number;
  readonly maxWaitMs: number;
}

export interface FollowerResponse {
  readonly place: FollowerPlace;
  readonly records: Uint8Array;
  readonly highWatermark: Offset;
}

const NO_RECORDS = new Uint8Array(0);
const CHANGE_POLL_MS = 1000;
/** How long a fetch with a `maxWaitMs` of 0 waits for the disk. */
const READ_WAIT_MS = 500;

/**
 * Leading: the leader's state for one quorum epoch.
 *
 *   batch -> written -> others fetch it -> durable on a majority -> committed, applied, acknowledged
 *
 * Invariants:
 *  E1  nothing is committed before a record of this epoch is, the leader change at its start
 *  E2  the leader applies only commits that are also durable locally, because the log below a snapshot is deleted
 *  E3  an operation completes when it is committed, or when this node loses leadership
 *
 * Owner: one RaftVoter, until `end`. Errors: the log reports disk faults.
 */
export class Leading {
  readonly progress: ReplicaProgress;
  readonly #options: LeadingOptions;
  readonly #leader: Leader;
  readonly #epochStart: Offset;
  readonly #cancelAnnouncing: Cancel;
  #highWatermark: Offset = NO_OFFSET;
  #isFlushDue = false;
  #isApplyDue = false;
  #hasBegun = false;
  /** The offset of the latest voter change. */
  #votersOffset: Offset = NO_OFFSET;
  readonly #lifetime: Lifetime;

  constructor(options: LeadingOptions) {
    this.#lifetime = new Lifetime(options.clock);
    const { clock, epoch, log, self, silenceMs, voters } = options;
    this.#options = options;
    this.#epochStart = log.endOffset;
    const keysOf = ({ voters: all }: VoterSet) => all.map(({ key }) => key);
    this.progress = new ReplicaProgress(clock, self, () => keysOf(voters()), this.#epochStart);
    this.#leader = options.lead(epoch, (batch) => this.#write(batch, this.#isIrreplaceable));
    const voterIds = keysOf(voters()).map(({ id }) => id);
    // The log does not have the voters yet after formatting, or if the node has run alone so far.
    const isFirst = (log.endOffset === 0 || voterIds.length === 1) && voters().version === 1;
    const change = leaderChange(self.id, voterIds, options.grantingIds);
    // A follower reports a new address to its leader. A sole voter is never a follower.
    const updated = voterIds.length === 1 ? withListeners(voters(), options.listeners) : voters();
    this.#writeControls(isFirst ? [change, ...voterControls(updated)] : [change]);
    this.#cancelAnnouncing = clock.every(silenceMs, () => this.#announce());
    this.#announce();
  }

  /** -1: not known yet. */
  get highWatermark(): Offset {
    return this.#highWatermark;
  }

  /** Parks the fetch for up to `maxWaitMs`. Returns null if this node loses leadership. */
  async fetch(fetch: FollowerFetch): Promise<FollowerResponse | null> {
    const { clock, log } = this.#options;
    const untilMs = clock.monotonicMs() + fetch.maxWaitMs;
    this.#heard(fetch);
    const knownWatermark = Math.min(fetch.highWatermark, this.#highWatermark);
    for (;;) {
      if (this.#lifetime.isStopped) return null;
      const place = this.#placeOf(fetch);
      const isThere = place.kind === "same" && fetch.endOffset < log.endOffset;
      let records = isThere ? log.read(fetch.endOffset, fetch.maxBytes) : NO_RECORDS;
      if (records instanceof Promise) {
        // A read that times out goes on, so that the next fetch finds the records in the page cache.
        records = await this.#lifetime.within(fetch.maxWaitMs || READ_WAIT_MS, records, () => NO_RECORDS);
        if (this.#lifetime.isStopped) return null;
      }
      const leftMs = untilMs - clock.monotonicMs();
      const hasNews = place.kind !== "same" || records.length > 0 || this.#highWatermark > knownWatermark;
      if (hasNews || leftMs <= 0) return { place, records, highWatermark: this.#highWatermark };
      await this.#lifetime.sleep(leftMs);
    }
  }

  /** Counts a replica as alive while it downloads a snapshot and cannot fetch. */
  heardOf(replica: ReplicaKey): void {
    this.progress.heard(replica);
    if (this.progress.hasQuorum()) this.#options.confirmed();
  }

  /** Voters change one at a time, and only after all changes of earlier leaders are known to be committed. */
  get mayChangeVoters(): boolean {
    return this.#hasBegun && this.#votersOffset < this.#highWatermark;
  }

  /** Resolves when the change is committed. Rejects with KafkaError when this node loses leadership. */
  async changeVoters(next: VoterSet): Promise<void> {
    assert(this.mayChangeVoters, "two voter changes overlap", this.#votersOffset, this.#highWatermark);
    const offset = (this.#votersOffset = this.#writeControls(voterControls(next)));
    while (this.#highWatermark <= offset && !this.#lifetime.isStopped) await this.#lifetime.sleep(CHANGE_POLL_MS);
    if (this.#highWatermark > offset) return;
    throw new KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER, "another node leads the quorum now");
  }

  /** E3 */
  end(): void {
    this.#lifetime.stop();
    this.#cancelAnnouncing();
    this.#leader.end();
  }

  #placeOf({ endOffset, lastEpoch }: FollowerFetch): FollowerPlace {
    const { log } = this.#options;
    const snapshots = log.snapshots.filter((each) => each.endOffset > 0);
    const { endOffset: ownEnd, epochs, lastEpoch: ownEpoch, startOffset } = log;
    const view = { epochs, snapshots, startOffset, endOffset: ownEnd, lastEpoch: ownEpoch };
    return placeOfFollower(view, endOffset, lastEpoch);
  }

  #heard(fetch: FollowerFetch): void {
    const { endOffset, replica } = fetch;
    if (replica.id < 0 || this.#placeOf(fetch).kind !== "same") return;
    this.progress.fetched(replica, endOffset, this.#options.log.endOffset);
    if (this.progress.hasQuorum()) this.#options.confirmed();
    this.#advance();
  }

  #announce(): void {
    const { announce, silenceMs } = this.#options;
    for (const voter of this.progress.silentFor(silenceMs)) announce(voter);
  }

  #writeControls(controls: readonly ControlRecord[]): Offset {
    const { clock, crc32c } = this.#options;
    return this.#write(encodeControlBatch(controls, clock.wallMs(), crc32c), false);
  }

  /** Where other voters could take over, a leader with a full disk makes way for them. */
  get #isIrreplaceable(): boolean {
    return this.#leader.revoked !== undefined && this.mayChangeVoters && this.#options.voters().voters.length === 1;
  }

  #write(batch: Uint8Array, isRevocable: boolean): Offset {
    const { clock, epoch, log } = this.#options;
    assert(!this.#lifetime.isStopped, "a deposed leader appends", epoch);
    const stamped = stampRaftBatch(batch, log.endOffset, epoch);
    const lastOffset = lastOffsetOf(stamped, 0);
    if (isRevocable) log.appendRevocably(stamped, (error) => this.#leader.revoked!(lastOffset, error));
    else log.append(stamped);
    if (!this.#isFlushDue) clock.atEndOfTick(() => this.#flush());
    this.#isFlushDue = true;
    return lastOffset;
  }

  /** Fsyncs all batches of one tick. Followers may fetch them before that completes. */
  #flush(): void {
    this.#isFlushDue = false;
    const { log } = this.#options;
    const flushed = log.flush();
    this.#lifetime.wake();
    flushed.then(
      () => {
        if (this.#lifetime.isStopped) return;
        this.progress.stored(log.syncedOffset);
        this.#advance();
      },
      () => {},
    ); // the log has reported the fault
  }

  #advance(): void {
    const { log } = this.#options;
    const point = this.progress.commitPoint();
    if (point === null) return;
    assert(point > this.#epochStart, "a commit before the first record of the epoch", point); // E1
    assert(point <= log.endOffset, "a commit beyond the end of the metadata log", point, log.endOffset);
    const isMore = point > this.#highWatermark;
    if (isMore) this.#highWatermark = point;
    if (!this.#isApplyDue) this.#apply();
    if (isMore) this.#lifetime.wake();
    const { excluded, self, voters } = this.#options;
    if (isMore && this.mayChangeVoters && !isVoter(voters(), self)) excluded();
  }

  #apply(): void {
    const { clock, log } = this.#options;
    this.#isApplyDue = log.commitTo(Math.min(this.#highWatermark, log.syncedOffset) as Offset); // E2
    if (this.#isApplyDue) clock.atEndOfTick(() => this.#lifetime.isStopped || this.#apply());
    if (!this.#hasBegun && log.appliedOffset > this.#epochStart) {
      this.#hasBegun = true;
      this.#leader.begin();
    }
    this.#leader.committed();
  }
}
