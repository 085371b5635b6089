import { crc32c } from "../../../../native/crc32c.ts";
import type { Cluster, TopicPlace } from "../../../cluster/client/cluster.ts";
import { FetchLoop } from "../../client/fetch_loop.ts";
import type { FetchedRecords, WaitForBroker } from "../../client/fetch_loop.ts";
import { GroupMember } from "../../client/group_member.ts";
import { EARLIEST, LATEST, listOffset } from "../../client/offsets.ts";
import { RecentErasures } from "../../../database/erasure/recent_erasures.ts";
import { within } from "../../../io/async/wait.ts";
import type { Clock } from "../../../io/clock.ts";
import { SystemClock } from "../../../io/clock.ts";
import { NativeCodecs } from "../../../io/codecs/compression.ts";
import { SystemRandom } from "../../../io/random.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import type { MonotonicMs, Offset } from "../../../core/model/offsets.ts";

export interface GroupReadOptions {
  readonly groupId: string;
  readonly fromBeginning: boolean;
  readonly exitAtEnd: boolean;
  readonly idleMs: number;
  readonly committedOnly: boolean;
  /** See FetchLoop. */
  readonly onLost?: WaitForBroker;
  /** The group took the member for dead; it joins again. */
  readonly onExpelled: (error: KafkaError) => void;
}

/** The group has no such member any more, or not with this epoch. */
const EXPELLED: ReadonlySet<ErrorCode> = new Set([
  ErrorCode.UNKNOWN_MEMBER_ID,
  ErrorCode.FENCED_MEMBER_EPOCH,
  ErrorCode.STALE_MEMBER_EPOCH,
]);

/** As Kafka's consumers do by default. */
const COMMIT_EVERY_MS = 5_000;

/**
 * Reads a topic as one consumer of a group: from the committed offsets on, the partitions that the broker
 * assigns. What was handed out is committed after the reader came back for more (at least once).
 */
export class GroupReading {
  readonly #cluster: Cluster;
  readonly #topic: TopicPlace;
  readonly #options: GroupReadOptions;
  readonly #clock: Clock = new SystemClock();
  /** The position of each partition for which the group has not committed it yet. */
  readonly #uncommitted = new Map<number, Offset>();
  #committedAt: MonotonicMs;
  #isStopped = false;

  constructor(cluster: Cluster, topic: TopicPlace, options: GroupReadOptions) {
    this.#cluster = cluster;
    this.#topic = topic;
    this.#options = options;
    this.#committedAt = this.#clock.monotonicMs();
  }

  /** Ends `records` after the batch at hand: what was read is committed, the group is left. */
  stop(): void {
    this.#isStopped = true;
  }

  /** The reader has dealt with everything of `partition` below `next`. */
  done(partition: number, next: Offset): void {
    this.#uncommitted.set(partition, next);
  }

  async *records(): AsyncGenerator<FetchedRecords, void, undefined> {
    while (!this.#isStopped) {
      try {
        yield* this.#recordsOfOneMember();
        return;
      } catch (error) {
        if (!(error instanceof KafkaError) || !EXPELLED.has(error.errorCode)) throw error;
        // The partitions are others' now, and so is what we read of them since the last commit.
        this.#uncommitted.clear();
        this.#options.onExpelled(error);
      }
    }
  }

  async *#recordsOfOneMember(): AsyncGenerator<FetchedRecords, void, undefined> {
    const member = await GroupMember.join({
      cluster: this.#cluster,
      clock: this.#clock,
      groupId: this.#options.groupId,
      memberId: new SystemRandom().uuid(),
      topic: this.#topic,
      ...this.#patience(),
    });
    try {
      while (!this.#isStopped) {
        if (!(await this.#hasAssignment(member))) break;
        yield* this.#recordsOf(member);
        await this.#commit(member);
        if (!member.isReassigned) break; // stopped, idle or at the end
      }
    } finally {
      try {
        await this.#commit(member);
      } finally {
        await member.leave();
      }
    }
  }

  /** Waits for partitions, so that there is something to read. False: stop without. */
  async #hasAssignment(member: GroupMember): Promise<boolean> {
    const waitMs = Math.min(this.#options.idleMs, ASSIGNMENT_LOOK_MS);
    for (let waitedMs = 0; !this.#isStopped; waitedMs += waitMs) {
      if (member.isReassigned) await member.adopt();
      if (member.partitions.length > 0) return true;
      if (waitedMs >= this.#options.idleMs) return false;
      await within(this.#clock, waitMs, member.reassigned());
    }
    return false;
  }

  async *#recordsOf(member: GroupMember): AsyncGenerator<FetchedRecords, void, undefined> {
    const starts = await member.committed();
    const ends = new Map<number, Offset>();
    for (const partition of member.partitions) {
      const at = (when: number): Promise<Offset> =>
        listOffset(this.#cluster, this.#topic, partition, when, this.#options.committedOnly);
      const end = await at(LATEST);
      ends.set(partition, end);
      const first = await at(EARLIEST);
      const committed = starts.get(partition);
      if (committed !== undefined && committed >= first) continue;
      const fresh = this.#options.fromBeginning ? first : end;
      starts.set(partition, fresh);
      // Without a commit, the group's next reader would skip what is produced before it starts.
      this.#uncommitted.set(partition, fresh);
    }
    const loop = new FetchLoop(this.#cluster, this.#topic, starts, {
      codecs: new NativeCodecs(),
      crc32c,
      committedOnly: this.#options.committedOnly,
      idleMs: this.#options.idleMs,
      ends: this.#options.exitAtEnd ? ends : null,
      filters: new RecentErasures(this.#clock).filters,
      isOver: () => member.isReassigned || this.#isStopped,
      ...this.#patience(),
    });
    for await (const fetched of orPause(loop.records(), COMMIT_LOOK_MS, this.#clock)) {
      if (fetched !== null) yield fetched;
      if (this.#clock.monotonicMs() - this.#committedAt >= COMMIT_EVERY_MS) await this.#commit(member);
      if (this.#isStopped) return;
    }
  }

  /** Until `stop`. */
  #patience(): { onLost?: WaitForBroker } {
    const { onLost } = this.#options;
    if (onLost === undefined) return {};
    return {
      onLost: async (error) => {
        if (!this.#isStopped) await onLost(error);
        if (this.#isStopped) throw error;
      },
    };
  }

  async #commit(member: GroupMember): Promise<void> {
    this.#committedAt = this.#clock.monotonicMs();
    const offsets = new Map(this.#uncommitted);
    this.#uncommitted.clear();
    await member.commit(offsets);
  }
}

/** How often a reader without partitions looks whether it should stop. */
const ASSIGNMENT_LOOK_MS = 500;

/** How often a reader to whom nothing comes looks whether it is time to commit. */
const COMMIT_LOOK_MS = 1_000;

/** What `source` yields, and null each time that nothing came for `pauseMs`. */
async function* orPause<Item>(
  source: AsyncGenerator<Item, void, undefined>,
  pauseMs: number,
  clock: Clock,
): AsyncGenerator<Item | null, void, undefined> {
  let next = source.next();
  try {
    for (;;) {
      const result = await within(clock, pauseMs, next, () => null);
      if (result?.done === true) return;
      yield result === null ? null : result.value;
      if (result !== null) next = source.next();
    }
  } finally {
    next.catch(() => {}); // of no interest to a reader that left
    await source.return();
  }
}
