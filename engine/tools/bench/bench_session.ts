import type { ClientSecurity } from "../../cluster/client/client_security.ts";
import { Cluster } from "../../cluster/client/cluster.ts";
import { ConnectionLost } from "../../cluster/client/connection_lost.ts";
import { within } from "../../io/async/wait.ts";
import type { Random } from "../../io/random.ts";
import type { Codecs } from "../../core/model/compression.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import type { Crc32c } from "../../core/model/records.ts";
import { produceRequest } from "../../core/wire/api/00_produce.ts";
import { fetchRequest } from "../../core/wire/api/01_fetch.ts";
import { encodeBatch } from "./batch.ts";
import type { EncodedBatch } from "./batch.ts";
import type { BenchTopics } from "./bench_topics.ts";
import { createBenchTopics, deleteBenchTopics, endOffsets } from "./bench_topics.ts";
import type { LoadResult } from "./load_result.ts";
import type { LoadPlan } from "./plan.ts";
import { runLoad } from "./run_load.ts";
import type { LoadWorld } from "./run_load.ts";

export interface SessionOptions extends LoadWorld {
  readonly random: Random;
  readonly codecs: Codecs;
  readonly crc32c: Crc32c;
  /** Leave the topics there. */
  readonly keep: boolean;
  /** Put on every topic that is made. */
  readonly topicConfigs: Readonly<Record<string, string>>;
  /** Absent: in the clear. `connect` keeps to the same. */
  readonly security?: ClientSecurity;
  /** The processes of all nodes, if they are known. */
  readonly nodePids?: readonly number[] | undefined;
}

/** A fill keeps so many batches under way. */
const FILL_IN_FLIGHT = 8;
const TAG_VALUES = 36 ** 6;
/** After a failure nobody waits for a broker that does not answer. */
const CLEANING_MS_MAX = 3_000;
/** Kafka's default for max.message.bytes; a batch of 1 MiB and a few records just fits. */
const USUAL_BATCH_BYTES_MAX = 1_048_588;

/**
 * BenchSession: one broker under one plan: makes the topics, fills them when the plan reads, measures as
 * often as asked, and removes them. A fetch load reads the same topics each time, any other gets new ones.
 *
 * Owner: whoever opened it; `close` it. Errors: UsageError, KafkaError and ConnectionLost.
 */
export class BenchSession {
  readonly #plan: LoadPlan;
  readonly #options: SessionOptions;
  readonly #cluster: Cluster;
  readonly #address: string;
  readonly batch: EncodedBatch;
  /** Kept between measurements: those of a fetch load. */
  #stored: { topics: BenchTopics; batches: number } | null = null;

  private constructor(plan: LoadPlan, options: SessionOptions, cluster: Cluster, address: string) {
    this.#plan = plan;
    this.#options = options;
    this.#cluster = cluster;
    this.#address = address;
    this.batch = encodeBatch(plan, options.codecs, options.crc32c, options.clock.wallMs());
  }

  static async open(plan: LoadPlan, address: string, options: SessionOptions): Promise<BenchSession> {
    const cluster = await Cluster.connect(address, "millrace-bench", options.clock, options.security);
    return new BenchSession(plan, options, cluster, address);
  }

  /** Runs the plan once, in other lengths when asked. */
  async measure(times: Partial<Pick<LoadPlan, "warmupMs" | "durationMs">> = {}): Promise<LoadResult> {
    const plan = { ...this.#plan, ...times };
    if (plan.kind === "fetch") {
      this.#stored ??= await this.#store();
      return this.#run(plan, this.#stored.topics, this.#stored.batches);
    }
    const topics = await this.#createTopics();
    const result = await this.#run(plan, topics, 0).catch((error: unknown) => this.#giveUp(topics, error));
    await this.#remove(topics);
    return result;
  }

  async close(): Promise<void> {
    const stored = this.#stored;
    this.#stored = null;
    try {
      if (stored !== null) await this.#remove(stored.topics);
    } finally {
      this.#cluster.close();
    }
  }

  /** Throws `error`, which says more than a clean-up that fails for the same reason, or waits for ever. */
  async #giveUp(topics: BenchTopics, error: unknown): Promise<never> {
    await within(this.#options.clock, CLEANING_MS_MAX, this.#remove(topics).catch(() => {}));
    throw error;
  }

  #run(plan: LoadPlan, topics: BenchTopics, storedBatches: number): Promise<LoadResult> {
    const { batch } = this;
    const countStored = async (): Promise<number> =>
      (await endOffsets(this.#cluster, topics)).reduce((sum, end) => sum + end, 0);
    const versions = versionsOf(this.#cluster);
    const { nodePids } = this.#options;
    const pid = nodePids?.[0] ?? this.#leaderOf(topics);
    const about = { address: this.#address, pid, nodePids, versions, countStored };
    return runLoad(plan, { ...about, topics, batch, storedBatches }, this.#options);
  }

  /**
   * The process that does the work: who listens at the address that was given may only pass it on. Null where
   * there are several, or none to be seen.
   */
  #leaderOf({ places }: BenchTopics): number | null {
    const addresses = new Map(places.map(({ host, port }) => [`${host}:${port}`, { host, port }]));
    const [first, ...others] = addresses.values();
    return others.length > 0 ? null : this.#options.machine.listenerOf(first!.host, first!.port);
  }

  #createTopics(): Promise<BenchTopics> {
    const { clock, random, topicConfigs: configs } = this.#options;
    const tag = random.below(TAG_VALUES).toString(36).padStart(6, "0");
    const size = this.batch.bytes.length;
    const room = size > USUAL_BATCH_BYTES_MAX ? { "max.message.bytes": String(size) } : {};
    return createBenchTopics(this.#cluster, this.#plan, { tag, clock, configs: { ...room, ...configs } });
  }

  /** What a fetch load reads, the same number of batches in each partition. */
  async #store(): Promise<{ topics: BenchTopics; batches: number }> {
    const topics = await this.#createTopics();
    const { batch } = this;
    const places = topics.places.length;
    const batches = Math.max(1, Math.floor(this.#plan.fillBytes / batch.bytes.length / places));
    const fill: LoadPlan = {
      ...this.#plan,
      kind: "produce",
      // End offsets count only replicated records.
      acks: (this.#plan.replicationFactor ?? 1) > 1 ? -1 : 1,
      connections: 1,
      inFlight: FILL_IN_FLIGHT,
      rate: null,
      recordsMax: batches * batch.records * places,
    };
    try {
      const { check } = await this.#run(fill, topics, 0);
      const { problem } = check;
      if (problem !== null) throw new KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, `filling: ${problem}`);
      const least = Math.min(...(await endOffsets(this.#cluster, topics)));
      return { topics, batches: Math.max(1, Math.floor(least / batch.records)) };
    } catch (error) {
      return this.#giveUp(topics, error);
    }
  }

  async #remove(topics: BenchTopics): Promise<void> {
    if (!this.#options.keep) await deleteBenchTopics(this.#cluster, topics);
  }
}

function versionsOf(cluster: Cluster): { produce: number; fetch: number } {
  const produce = cluster.versionOf(produceRequest);
  const fetch = cluster.versionOf(fetchRequest);
  if (produce < 0 || fetch < 0) throw new ConnectionLost("the broker does not serve Produce and Fetch");
  return { produce, fetch };
}
