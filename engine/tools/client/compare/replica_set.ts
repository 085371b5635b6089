import type { Uuid } from "../../../core/base/uuid.ts";
import { nextBackoffMs, sleep } from "../../../io/async/wait.ts";
import type { Clock } from "../../../io/clock.ts";
import type { DigestClient, Digests } from "./digest_client.ts";

const CATCH_UP_MS_MAX = 10_000;

export interface ReplicatedPartition {
  readonly topic: string;
  readonly topicId: Uuid;
  readonly partition: number;
  readonly replicas: readonly number[];
  readonly isr: readonly number[];
}

export interface NotCompared {
  readonly broker: number;
  readonly reason: string;
}

type ReplicaDigests = Digests & { readonly broker: number };

/** The replicas that hold the requested offset, and the end of the range that all their digests cover. */
export interface Step {
  readonly pages: readonly ReplicaDigests[];
  readonly end: number;
}

/** Reads digests from the replicas of one partition in step, and drops those that fail or lag. */
export class ReplicaSet {
  readonly notCompared: NotCompared[] = [];
  /** The highest that any replica has reported so far. */
  #highWatermark = 0;
  isCompacted = false;
  readonly #partition: ReplicatedPartition;
  readonly #client: DigestClient;
  readonly #clock: Clock;
  readonly #brokers: Set<number>;

  constructor(partition: ReplicatedPartition, client: DigestClient, clock: Clock) {
    this.#partition = partition;
    this.#client = client;
    this.#clock = clock;
    this.#brokers = new Set(partition.replicas.toSorted((one, other) => one - other));
  }

  get brokers(): number[] {
    return [...this.#brokers];
  }

  /** Resolves to the current high watermark, after the in-sync followers have had time to learn it. */
  async committedEnd(): Promise<number> {
    let states = await this.#ask(0, 0, false);
    const end = this.#highWatermark;
    const isAwaited = ({ broker, highWatermark }: ReplicaDigests): boolean =>
      highWatermark < end && this.#partition.isr.includes(broker);
    const deadlineMs = this.#clock.monotonicMs() + CATCH_UP_MS_MAX;
    for (let pauseMs = 0; states.some(isAwaited) && this.#clock.monotonicMs() < deadlineMs;) {
      pauseMs = nextBackoffMs(pauseMs, 5, 200);
      await sleep(this.#clock, pauseMs);
      states = await this.#ask(0, 0, false);
    }
    for (const { broker, highWatermark } of states.some(({ hasErasures }) => hasErasures) ? states : []) {
      if (highWatermark < end)
        this.#drop(broker, "the replica lags, and may lack erasures that the others have purged");
    }
    return end;
  }

  /** The step always ends above `from`. */
  async read(from: number, to: number, perRecord: boolean): Promise<Step> {
    const pages: ReplicaDigests[] = [];
    let end = to;
    for (const page of await this.#ask(from, to, perRecord)) {
      if (page.localStartOffset > from) end = Math.min(end, page.localStartOffset);
      else if (page.nextOffset > from) pages.push(page);
      else this.#drop(page.broker, `the replica lags, and was compared only below offset ${from}`);
    }
    if (pages.length < 2) return { pages: [], end };
    return { pages, end: Math.min(end, ...pages.map(({ nextOffset }) => nextOffset)) };
  }

  async #ask(from: number, to: number, perRecord: boolean): Promise<ReplicaDigests[]> {
    const { partition, topic, topicId } = this.#partition;
    const request = { topic, topicId, partition, from, to, perRecord };
    const responses = await Promise.all(
      this.brokers.map(async (broker) => [broker, await this.#client(broker, request)] as const),
    );
    return responses.flatMap(([broker, response]) => {
      if (typeof response === "string") {
        this.#drop(broker, response);
        return [];
      }
      this.#highWatermark = Math.max(this.#highWatermark, response.highWatermark);
      this.isCompacted ||= response.isCompacted;
      return [{ ...response, broker }];
    });
  }

  #drop(broker: number, reason: string): void {
    this.#brokers.delete(broker);
    this.notCompared.push({ broker, reason });
  }
}
