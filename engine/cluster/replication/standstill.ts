/** Explains why followed replicas do not advance although their leader responds. See also fetch_outage.ts. */
import type { Offset } from "../../core/model/offsets.ts";
import type { Problem } from "../../core/model/problem.ts";
import { PROBLEM_AFTER_MS } from "./fetch_outage.ts";
import type { FollowedPartition } from "./followed_partition.ts";

export type Cause = "refused" | "failed" | "withheld" | "throttled" | "waiting";

const CAUSE_TEXTS: Readonly<Record<Cause, string>> = {
  refused: "the leader refuses its fetches with",
  failed: "its records cannot be appended:",
  withheld: "the leader has more records but sends none, as when it throttles replication",
  throttled: "it waits for follower.replication.throttled.rate, or for room on its volume",
  waiting: "it waits for a write, an fsync or a truncation",
};

/** A replica has tried in vain to get past `offset`. The record is void once its log ends elsewhere. */
export interface Standstill {
  readonly offset: Offset;
  readonly sinceMs: number;
  readonly cause: Cause;
  readonly detail: string;
}

/** What a fetcher knows about one of its partitions. */
export interface WatchedReplica {
  readonly partition: FollowedPartition;
  readonly standstill: Standstill | null;
  /** When the write, fsync, truncation or throttle delay began that is in progress; null if there is none. */
  readonly busySinceMs: number | null;
}

interface Group {
  readonly partition: FollowedPartition;
  readonly text: string;
  count: number;
}

/** The cause may change, but the time counts from the first attempt at this offset. */
export function standstillOf(replica: WatchedReplica, cause: Cause, detail: string, nowMs: number): Standstill {
  const { partition, standstill } = replica;
  const offset = partition.logEndOffset;
  return { offset, sinceMs: standstill?.offset === offset ? standstill.sinceMs : nowMs, cause, detail };
}

/** Counts one leader's stuck replicas by cause. It allocates nothing for the others. */
export class StandstillReport {
  readonly #leaderId: number;
  readonly #nowMs: number;
  readonly #groups = new Map<string, Group>();

  constructor(leaderId: number, nowMs: number) {
    this.#leaderId = leaderId;
    this.#nowMs = nowMs;
  }

  add({ busySinceMs, partition, standstill }: WatchedReplica): void {
    const beforeMs = this.#nowMs - PROBLEM_AFTER_MS;
    if (busySinceMs !== null && busySinceMs <= beforeMs) {
      this.#count(partition, partition.isThrottled ? "throttled" : "waiting", "");
    } else if (standstill !== null && standstill.sinceMs <= beforeMs && standstill.offset === partition.logEndOffset) {
      this.#count(partition, standstill.cause, standstill.detail);
    }
  }

  /** By a key that stays the same while the cause does. Each problem names one replica as an example. */
  problems(): Map<string, Problem> {
    const problems = new Map<string, Problem>();
    for (const [key, { count, partition, text }] of this.#groups) {
      const { index, topic } = partition;
      const others = count === 1 ? "" : ` (and ${count - 1} more)`;
      const reason = `replica ${topic}-${index}${others} does not advance from broker ${this.#leaderId}: ${text}`;
      problems.set(key, { kind: "replica_not_advancing", reason, topic, partition: index });
    }
    return problems;
  }

  #count(partition: FollowedPartition, cause: Cause, detail: string): void {
    // The message of a failure names an offset or a file, so it differs for each partition.
    const key = cause === "refused" ? detail : cause;
    const group = this.#groups.get(key);
    if (group !== undefined) group.count++;
    else this.#groups.set(key, { partition, text: `${CAUSE_TEXTS[cause]} ${detail}`.trimEnd(), count: 1 });
  }
}
