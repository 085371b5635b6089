import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { Turn } from "../../io/async/turn.ts";
import { ignore, within } from "../../io/async/wait.ts";
import type { Partition } from "../../storage/partition/partition.ts";
import { queueProgress } from "../coordinators/share/queue_progress.ts";
import { RecordTally } from "../coordinators/share/record_tally.ts";
import { Prefix } from "../coordinators/share/stored_job.ts";
import type { Services } from "./call.ts";

/** Waiting jobs are counted in a partition of the jobs topic, and the others in the state topic. */
export type Counted = "waiting" | "delayed" | "dead";

export interface JobCount {
  readonly count: number;
  /** Of the same moment as a count of waiting jobs. */
  readonly runningCount: number;
}

const COUNTERS = new WeakMap<Partition, Partial<Record<Counted, JobCounter>>>();

/** Counts jobs for DescribeQueue and the metrics, in one partition and leader epoch. It runs one count at a time. */
export class JobCounter {
  readonly #partition: Partition;
  readonly #counted: Counted;
  readonly #leaderEpoch: number;
  #tally: RecordTally | null = null;
  /** Counts are numbered from 1. */
  #ticket = 0;
  #latest: Promise<JobCount> | null = null;
  #hasStarted = true;
  #finished = { ticket: 0, endOffset: -1, result: { count: 0, runningCount: 0 } };

  private constructor(partition: Partition, counted: Counted) {
    this.#partition = partition;
    this.#counted = counted;
    this.#leaderEpoch = partition.leaderEpoch;
  }

  static of(partition: Partition, counted: Counted): JobCounter {
    const counters = COUNTERS.getOrInsert(partition, {});
    const known = counters[counted];
    if (known !== undefined && known.#leaderEpoch === partition.leaderEpoch) return known;
    return (counters[counted] = new JobCounter(partition, counted));
  }

  /** A count that starts after this call, and serves all who ask until then. Rejects with KafkaError. */
  count(services: Services): Promise<JobCount> {
    if (!this.#hasStarted) return this.#latest!;
    this.#hasStarted = false;
    const ticket = ++this.#ticket;
    const before = this.#latest?.catch(ignore) ?? Promise.resolve();
    return (this.#latest = before.then(() => this.#run(services, ticket)));
  }

  /** Waits for the count of `ticket` or a later one, or for a new one. After `waitMs` it resolves to its ticket. */
  async poll(services: Services, ticket: number, waitMs: number): Promise<JobCount | { readonly ticket: number }> {
    if (ticket < 1 || ticket > this.#ticket) {
      void this.count(services);
      ticket = this.#ticket;
    }
    if (this.#finished.ticket < ticket) await within(services.clock, waitMs, this.#latest!);
    return this.#finished.ticket < ticket ? { ticket } : this.#finished.result;
  }

  async #run({ clock, codecs, database, shares }: Services, ticket: number): Promise<JobCount> {
    this.#hasStarted = true;
    const partition = this.#partition;
    const endOffset = partition.lastStableOffset;
    let { result } = this.#finished;
    if (this.#counted === "waiting") {
      const { available, runningCount } = await queueProgress(shares, partition);
      this.#tally ??= new RecordTally(partition, codecs);
      result = { count: await this.#tally.count(available, new Turn(clock)), runningCount };
    } else if (endOffset !== this.#finished.endOffset) {
      const prefix = this.#counted === "dead" ? Prefix.DEAD : Prefix.DUE;
      result = { count: await database.countKeys(partition, prefix), runningCount: 0 };
    }
    if (!partition.isLed || partition.leaderEpoch !== this.#leaderEpoch) {
      throw new KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER, "the leader changed during the count");
    }
    this.#finished = { ticket, endOffset, result };
    return result;
  }
}
