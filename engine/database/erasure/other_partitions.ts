/** Asks the leaders of a topic's other partitions about streams, on this node or on others. */
import type { TopicImage } from "../../cluster/metadata/image.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import {
  LOOKUP_WAIT_MS_MAX,
  NO_RECORD,
  QueryKind,
  Role,
  keyLookupRequest,
  keyLookupResponse,
} from "../../core/wire/api/1004_key_lookup.ts";
import type { PartitionFindings } from "../../core/wire/api/1004_key_lookup.ts";
import type { SearchKey } from "../keys/index_part.ts";
import type { OwnedPartition } from "../owned_partition.ts";
import { appendSteps } from "./append_steps.ts";
import type { ExpiryContext } from "./append_steps.ts";
import { partOf, planErasure } from "./stream_parts.ts";
import type { StreamPart } from "./stream_parts.ts";

const KEY_LOOKUP = { request: keyLookupRequest, response: keyLookupResponse };
const RESPONSE_MS_MAX = 10_000;

export interface TopicContext extends ExpiryContext {
  /** Null if this node has none that it can open. */
  replicaOf(topic: TopicImage, index: number): Promise<OwnedPartition | null>;
}

interface StreamQuery {
  readonly kind: number;
  readonly key: Uint8Array;
  readonly from?: number;
}

/** One partition. Every method rejects with KafkaError if its leader gives no certain answer. */
export class OtherPartition {
  readonly #context: TopicContext;
  readonly #topic: TopicImage;
  readonly #index: number;

  constructor(context: TopicContext, topic: TopicImage, index: number) {
    this.#context = context;
    this.#topic = topic;
    this.#index = index;
  }

  partsOf(keys: readonly SearchKey[]): Promise<StreamPart[]> {
    return this.#inTime(async (local) => {
      if (local !== null) {
        const index = await local.whenIndex();
        const { electableReplicas, leaderEpoch } = local.partition;
        const parts = await Array.fromAsync(keys, (key) => partOf(local, index, key));
        if (await this.#isConfirmed(electableReplicas, leaderEpoch)) return parts;
      }
      const queries = keys.map(({ bytes }) => ({ kind: QueryKind.STREAM_PART, key: bytes }));
      let findings = await this.#ask(this.#leader, Role.LEADER, queries);
      if (!(await this.#isConfirmed(findings.witnesses, findings.leaderEpoch))) {
        findings = await this.#ask(this.#leader, Role.COMMITTING_LEADER, queries);
      }
      return findings.results.map(({ records }) => {
        const [last = null, renewal = null, expiry = null, state = null] = records.map(({ offset, timestamp, value }) =>
          offset === NO_RECORD ? null : { offset, timestamp, isTombstone: value === null },
        );
        return [last, renewal, expiry, state];
      });
    });
  }

  /** See `planErasure`. */
  erase(streams: readonly (readonly [key: SearchKey, end: number])[]): Promise<void> {
    return this.#inTime(async (local) => {
      if (local === null) {
        const queries = streams.map(([key, from]) => ({ kind: QueryKind.EXPIRE_PART, key: key.bytes, from }));
        return void (await this.#ask(this.#leader, Role.LEADER, queries));
      }
      const index = await local.whenIndex();
      const steps = await Array.fromAsync(streams, ([key, end]) => planErasure(local, index, key, end));
      await appendSteps(this.#context, local, steps);
    });
  }

  get #leader(): number {
    return this.#topic.partitions[this.#index]?.leader ?? -1;
  }

  /** `work` gets the replica if this node leads it. */
  async #inTime<Result>(work: (local: OwnedPartition | null) => Promise<Result>): Promise<Result> {
    const replica = await this.#context.replicaOf(this.#topic, this.#index);
    const isLed = replica?.partition.isLed === true && replica.partition.leadership?.hasReachedEpoch !== false;
    return this.#context.lifetime.within(RESPONSE_MS_MAX, work(isLed ? replica : null), () => {
      throw this.#silence(ErrorCode.REQUEST_TIMED_OUT, "its leader is slow");
    });
  }

  /** A leader that has been replaced without knowing it lacks the latest writes. */
  async #isConfirmed(witnesses: readonly number[], leaderEpoch: number): Promise<boolean> {
    const responses = await Promise.allSettled(witnesses.map((id) => this.#ask(id, Role.WITNESS, [])));
    return responses.every((response) => response.status === "fulfilled" && response.value.leaderEpoch <= leaderEpoch);
  }

  async #ask(nodeId: number, role: number, queries: StreamQuery[]): Promise<PartitionFindings> {
    const { peers } = this.#context.store;
    if (peers === null || nodeId < 0) throw this.#silence(ErrorCode.LEADER_NOT_AVAILABLE, "it is offline");
    const partitions = [{ topicId: this.#topic.id, partition: this.#index, role, keys: [], queries }];
    // A broker does not advertise this API, so the version has to be named.
    const response = await peers.call(nodeId, KEY_LOOKUP, { maxWaitMs: LOOKUP_WAIT_MS_MAX, partitions }, "expiry", 0);
    const findings = response.partitions[0]!;
    const failed = [findings, ...findings.results].find(({ errorCode }) => errorCode !== ErrorCode.NONE);
    if (failed === undefined) return findings;
    throw this.#silence(failed.errorCode as ErrorCode, failed.errorMessage || "its key index is behind");
  }

  #silence(errorCode: ErrorCode, reason: string): KafkaError {
    return new KafkaError(errorCode, `${this.#topic.name}-${this.#index} cannot respond: ${reason}`);
  }
}
