import type { Client } from "../../cluster/client/client.ts";
import type { Cluster, TopicPlace } from "../../cluster/client/cluster.ts";
import { ConnectionLost } from "../../cluster/client/connection_lost.ts";
import { damaged, fetchPartitions } from "./fetch_partitions.ts";
import type { FetchedRun } from "./fetch_partitions.ts";
import { TopicLeaders, saysLeaderMoves } from "./topic_leaders.ts";
import { recordsOfBatch } from "../../core/model/batch_run.ts";
import * as batch from "../../core/model/record_batch.ts";
import { CompressionError } from "../../core/model/compression.ts";
import type { Codecs } from "../../core/model/compression.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { Offset } from "../../core/model/offsets.ts";
import { RecordsError } from "../../core/model/records.ts";
import type { Crc32c, StoredRecord } from "../../core/model/records.ts";

/** Records of one partition, in order. To be iterated once; unpacked as they are. */
export interface FetchedRecords {
  readonly partition: number;
  readonly records: Iterable<StoredRecord>;
}

export interface FetchLoopOptions {
  readonly codecs: Codecs;
  readonly crc32c: Crc32c;
  /** Leave out what aborted transactions wrote, and what open ones may still abort. */
  readonly committedOnly: boolean;
  /** Ends when no record came for so long. */
  readonly idleMs: number;
  /** Where to end, by partition; null: never. */
  readonly ends: ReadonlyMap<number, Offset> | null;
  /** Asked before each fetch: ends when it says so. */
  readonly isOver?: () => boolean;
  /** Called when a broker went away; resolves when it is to be asked again. Without: that is the end. */
  readonly onLost?: WaitForBroker;
  /** Asked before each fetch, for each of its partitions. */
  readonly filters?: (leader: Client, wishes: readonly Wish[]) => Promise<RecordFilter[]>;
}

type Wish = { readonly topic: TopicPlace; readonly partition: number; readonly from: Offset };
/** False: the record is left out. */
type RecordFilter = (record: StoredRecord) => boolean;

interface Run extends FetchedRun {
  readonly isShown: RecordFilter | undefined;
}

/** Resolves after a while. Rejects, with the error that it was given, to give up. */
export type WaitForBroker = (error: ConnectionLost) => Promise<void>;

/** How long the broker may hold an empty answer back. */
const WAIT_MS = 500;
const PARTITION_BYTES_MAX = 4 * 1024 * 1024;

/**
 * Reads partitions of one topic from given offsets on, without a fetch session: the next fetch is under
 * way while the records of the last one are used, so that two answers at most are in memory.
 *
 * Errors: KafkaError (CORRUPT_MESSAGE for a batch that arrived damaged), ConnectionLost.
 */
export class FetchLoop {
  readonly #cluster: Cluster;
  readonly #topic: TopicPlace;
  readonly #leaders: TopicLeaders;
  readonly #options: FetchLoopOptions;
  readonly #next: Map<number, Offset>;
  /** Nobody reads on: the fetch that is still under way may fail unheard. */
  #isLeft = false;

  constructor(
    cluster: Cluster,
    topic: TopicPlace,
    starts: ReadonlyMap<number, Offset>,
    options: FetchLoopOptions,
  ) {
    this.#cluster = cluster;
    this.#topic = topic;
    this.#leaders = new TopicLeaders(cluster, topic);
    this.#next = new Map(starts);
    this.#options = options;
  }

  async *#fetches(): AsyncGenerator<FetchedRecords, void, undefined> {
    let idleMs = 0;
    let fetching = this.#fetchAll(idleMs);
    while (fetching !== null) {
      const fetched = await fetching;
      idleMs = fetched.length > 0 ? 0 : idleMs + WAIT_MS;
      fetching = idleMs >= this.#options.idleMs ? null : this.#fetchAll(idleMs);
      fetching?.catch(() => {}); // for the next round, unless nobody wants one
      for (const one of fetched) yield { partition: one.partition, records: this.#recordsOf(one) };
    }
  }

  async *records(): AsyncGenerator<FetchedRecords, void, undefined> {
    try {
      yield* this.#fetches();
    } finally {
      this.#isLeft = true;
    }
  }

  /** One fetch at each leader; null when every partition has been read to its end. */
  #fetchAll(idleMs: number): Promise<Run[]> | null {
    if (this.#options.isOver?.() === true) return null;
    const waitMs = Math.min(WAIT_MS, this.#options.idleMs - idleMs);
    const byLeader = new Map<number, number[]>();
    for (const [partition, offset] of this.#next) {
      const end = this.#options.ends?.get(partition) ?? Number.POSITIVE_INFINITY;
      if (offset >= end) continue;
      const leader = this.#leaders.of(partition);
      const group = byLeader.get(leader);
      if (group === undefined) byLeader.set(leader, [partition]);
      else group.push(partition);
    }
    if (byLeader.size === 0) return null;
    const all = [...byLeader].map(([leader, partitions]) => this.#fetchFrom(leader, partitions, waitMs));
    return Promise.all(all).then((fetched) => fetched.flat());
  }

  /** Nothing while a leader is missing: the next round asks whoever leads then. */
  async #fetchFrom(leader: number, partitions: readonly number[], waitMs: number): Promise<Run[]> {
    try {
      return await this.#fetch(leader, partitions, waitMs);
    } catch (error) {
      const { onLost } = this.#options;
      if (this.#isLeft) throw error;
      if (error instanceof ConnectionLost && onLost !== undefined) {
        await onLost(error);
        await this.#leaders.renew();
      } else {
        await this.#leaders.afterLoss(error);
      }
      return [];
    }
  }

  async #fetch(leader: number, partitions: readonly number[], waitMs: number): Promise<Run[]> {
    const client = await this.#cluster.broker(leader);
    const wishes = partitions.map((partition) => ({ topic: this.#topic, partition, from: this.#next.get(partition)! }));
    const options = { ...this.#options, waitMs, partitionBytes: PARTITION_BYTES_MAX };
    const filters = await this.#options.filters?.(client, wishes);
    const filterOf = new Map(filters?.map((filter, at) => [partitions[at]!, filter]));
    const fetched: Run[] = [];
    let moved: KafkaError | null = null;
    for (const run of await fetchPartitions(client, wishes, options)) {
      if (run instanceof KafkaError) {
        if (!saysLeaderMoves(run.errorCode)) throw run;
        moved ??= run;
      } else if (run.next > run.from) {
        this.#next.set(run.partition, run.next as Offset);
        fetched.push({ ...run, isShown: filterOf.get(run.partition) });
      }
    }
    if (moved === null) this.#leaders.found();
    else if (fetched.length === 0) throw moved;
    else await this.#leaders.renew();
    return fetched;
  }

  *#recordsOf(run: Run): Generator<StoredRecord, void, undefined> {
    const { partition, bytes, spans, from } = run;
    const end = this.#options.ends?.get(partition) ?? Number.POSITIVE_INFINITY;
    for (const span of spans) {
      try {
        for (const record of recordsOfBatch(bytes, span, from as Offset, this.#options.codecs)) {
          if (record.offset >= end) return;
          if (run.isShown?.(record) !== false) yield record;
        }
      } catch (error) {
        if (!(error instanceof RecordsError || error instanceof CompressionError)) throw error;
        throw damaged(run, batch.baseOffsetOf(bytes, span.start), error);
      }
    }
  }
}
