import { within } from "../../io/async/wait.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { PartitionImage } from "../metadata/image.ts";
import type { Store } from "./store.ts";
import { listOffsetsRequest, listOffsetsResponse } from "../../core/wire/api/02_list_offsets.ts";

/** This timeout keeps a hung broker from blocking the scrapes and responses of other brokers. */
const RESPONSE_MS_MAX = 2_000;

const LIST_OFFSETS = { request: listOffsetsRequest, response: listOffsetsResponse };
const LATEST = -1;

type Topics = Map<string, Set<number>>;

/**
 * Collects high watermarks for one scrape or response. A coordinator may not host the partitions that its groups read,
 * so it sends one request to each of their leaders.
 */
export class PartitionEnds {
  readonly #store: Store;
  readonly #source: "isr" | "leader";
  readonly #wantedByLeader = new Map<number, Topics>();
  readonly #known = new Map<string, (number | undefined)[]>();

  /** `source`: whose high watermark will do. An in-sync follower's is a moment behind. */
  constructor(store: Store, source: "isr" | "leader" = "isr") {
    this.#store = store;
    this.#source = source;
  }

  /** Returns a mutable cache by partition. A second log lookup would cost more than writing the samples. */
  knownOf(topic: string): (number | undefined)[] {
    let ends = this.#known.get(topic);
    if (ends === undefined) this.#known.set(topic, (ends = []));
    return ends;
  }

  /** Registers partitions to query. Must be called before `ask`. */
  want(topic: string, indexes: Iterable<number>): void {
    const { image, peers } = this.#store;
    if (peers === null) return;
    const partitions = image.topic(topic)?.partitions;
    for (const index of indexes) {
      const state = partitions?.[index];
      if (state === undefined || state.leader < 0 || this.#isSource(state)) continue;
      const topics: Topics = this.#wantedByLeader.get(state.leader) ?? new Map<string, Set<number>>();
      topics.set(topic, (topics.get(topic) ?? new Set<number>()).add(index));
      this.#wantedByLeader.set(state.leader, topics);
    }
  }

  async ask(): Promise<void> {
    const queries = Array.from(this.#wantedByLeader, ([leader, topics]) => this.#queryLeader(leader, topics));
    await within(this.#store.clock, RESPONSE_MS_MAX, Promise.all(queries));
  }

  /** Returns undefined if this broker has no replica that will do. */
  ofReplica(topic: string, index: number): number | undefined {
    const { image, partitions, peers } = this.#store;
    const isSource = peers === null || this.#isSource(image.topic(topic)?.partitions[index]);
    return isSource ? partitions.find(topic, index)?.highWatermark : undefined;
  }

  #isSource(state: PartitionImage | undefined): boolean {
    const { nodeId } = this.#store;
    return this.#source === "leader" ? state?.leader === nodeId : state?.isr.includes(nodeId) === true;
  }

  async #queryLeader(leader: number, wanted: Topics): Promise<void> {
    const topics = Array.from(wanted, ([name, indexes]) => ({
      name,
      partitions: Array.from(indexes, (index) => ({ partitionIndex: index, timestamp: LATEST })),
    }));
    try {
      const request = { replicaId: -1, isolationLevel: 0, topics };
      const response = await this.#store.peers!.call(leader, LIST_OFFSETS, request);
      for (const { name, partitions } of response.topics) {
        const ends = this.knownOf(name);
        for (const { errorCode, offset, partitionIndex } of partitions) {
          if (errorCode === ErrorCode.NONE) ends[partitionIndex] = offset;
        }
      }
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
    }
  }
}
