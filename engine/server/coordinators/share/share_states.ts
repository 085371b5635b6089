import { Lifetime } from "../../../io/async/lifetime.ts";
import { nextBackoffMs } from "../../../io/async/wait.ts";
import type { Clock } from "../../../io/clock.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import type { Offset } from "../../../core/model/offsets.ts";
import type { Store } from "../../../cluster/store/store.ts";
import {
  initializeShareGroupStateRequest,
  initializeShareGroupStateResponse,
} from "../../../core/wire/api/83_initialize_share_group_state.ts";
import {
  readShareGroupStateRequest,
  readShareGroupStateResponse,
} from "../../../core/wire/api/84_read_share_group_state.ts";
import {
  writeShareGroupStateRequest,
  writeShareGroupStateResponse,
} from "../../../core/wire/api/85_write_share_group_state.ts";
import {
  deleteShareGroupStateRequest,
  deleteShareGroupStateResponse,
} from "../../../core/wire/api/86_delete_share_group_state.ts";
import {
  readShareGroupStateSummaryRequest,
  readShareGroupStateSummaryResponse,
} from "../../../core/wire/api/87_read_share_group_state_summary.ts";
import type { Fields, InputOfFields, Message, ValueOfFields } from "../../../core/wire/schema.ts";
import { isRefusal } from "./share_coordinator.ts";
import type { ShareCoordinator } from "./share_coordinator.ts";
import type { Persister, ReadState } from "./share_partition.ts";
import { batchOf, spansOf } from "./share_records.ts";
import { shareKeyText } from "./share_state.ts";
import type { ShareKey, ShareState } from "./share_state.ts";
import type { Refusal, ShareWrite } from "./share_state_shard.ts";

const INITIALIZE = { request: initializeShareGroupStateRequest, response: initializeShareGroupStateResponse };
const READ = { request: readShareGroupStateRequest, response: readShareGroupStateResponse };
const WRITE = { request: writeShareGroupStateRequest, response: writeShareGroupStateResponse };
const DELETE = { request: deleteShareGroupStateRequest, response: deleteShareGroupStateResponse };
const SUMMARY = { request: readShareGroupStateSummaryRequest, response: readShareGroupStateSummaryResponse };

/** Retriable errors that occur while a coordinator moves to another broker and loads. */
const RETRIABLE_ERRORS: ReadonlySet<ErrorCode> = new Set([
  ErrorCode.NOT_COORDINATOR,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
]);
/** The retry timeout matches that of Kafka's brokers. A single node does not retry. */
const RETRY_TIMEOUT_MS = 15_000;
const PAUSE_MS_MIN = 50;
const PAUSE_MS_MAX = 1_000;

const GIVEN_UP: Refusal = {
  errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER,
  message: "this broker no longer serves the share partition",
};

type Summary = Pick<ShareState, "deliveryCompleteCount" | "leaderEpoch" | "startOffset">;

/**
 * ShareStates accesses persisted share partition state through the local coordinator, or through the broker that leads
 * the `__share_group_state` partition. It retries while the coordinator moves. Like the coordinator, it returns
 * operational errors instead of rejecting.
 *
 * Owner: Shares.
 */
export class ShareStates implements Persister {
  readonly #store: Store;
  readonly #coordinator: ShareCoordinator;
  readonly #clock: Clock;
  readonly #lifetime: Lifetime;

  constructor(store: Store, coordinator: ShareCoordinator, clock: Clock) {
    this.#lifetime = new Lifetime(clock);
    this.#store = store;
    this.#coordinator = coordinator;
    this.#clock = clock;
  }

  stop(): void {
    this.#lifetime.stop();
  }

  ensureTopic(): Promise<void> {
    return this.#coordinator.ensureTopic();
  }

  initialize(key: ShareKey, stateEpoch: number, startOffset: Offset): Promise<Refusal | null> {
    return this.#withRetries(key, (broker) => {
      if (broker === null) return this.#coordinator.initialize(key, stateEpoch, startOffset);
      return catchRefusal(async () => {
        const request = requestFor(key, { stateEpoch, startOffset });
        checked(await this.#call(broker, key, INITIALIZE, request));
        return null;
      });
    });
  }

  delete(key: ShareKey): Promise<Refusal | null> {
    return this.#withRetries(key, (broker) => {
      if (broker === null) return this.#coordinator.delete(key);
      return catchRefusal(async () => {
        checked(await this.#call(broker, key, DELETE, requestFor(key, {})));
        return null;
      });
    });
  }

  write(key: ShareKey, planned: () => ShareWrite | null): Promise<Refusal | null> {
    return this.#withRetries(key, (broker) => {
      const write = planned();
      if (write === null) return Promise.resolve(GIVEN_UP);
      const { spans, ...rest } = write;
      if (broker === null) return this.#coordinator.write(key, { ...rest, spans });
      return catchRefusal(async () => {
        const request = requestFor(key, { ...rest, stateBatches: spans.map(batchOf) });
        checked(await this.#call(broker, key, WRITE, request));
        return null;
      });
    });
  }

  read(key: ShareKey, leaderEpoch: number): Promise<ReadState | Refusal> {
    return this.#withRetries<ReadState>(key, (broker) => {
      if (broker === null) return this.#coordinator.read(key, leaderEpoch);
      return catchRefusal(async () => {
        const response = await this.#call(broker, key, READ, requestFor(key, { leaderEpoch }));
        const { startOffset, stateBatches, stateEpoch } = checked(response);
        return { startOffset: startOffset as Offset, stateEpoch, spans: spansOf({ stateBatches }) };
      });
    });
  }

  /** Resolves to null if no state is stored. */
  readSummary(key: ShareKey): Promise<Summary | Refusal | null> {
    return this.#withRetries<Summary | null>(key, (broker) => {
      if (broker === null) return this.#coordinator.readSummary(key);
      return catchRefusal(async () => {
        const response = await this.#call(broker, key, SUMMARY, requestFor(key, { leaderEpoch: -1 }));
        const { deliveryCompleteCount, leaderEpoch, startOffset } = checked(response);
        return { deliveryCompleteCount, leaderEpoch, startOffset: startOffset as Offset };
      });
    });
  }

  #call<Q extends Fields, S extends Fields>(
    broker: number,
    key: ShareKey,
    call: { readonly request: Message<Q>; readonly response: Message<S> },
    value: InputOfFields<Q>,
  ): Promise<ValueOfFields<S>> {
    const channel = `shares ${this.#coordinator.partitionOf(shareKeyText(key))}`;
    return this.#store.peers!.call(broker, call, value, channel);
  }

  async #withRetries<Response>(
    key: ShareKey,
    send: (broker: number | null) => Promise<Response | Refusal>,
  ): Promise<Response | Refusal> {
    const endMs = this.#clock.monotonicMs() + (this.#store.peers === null ? 0 : RETRY_TIMEOUT_MS);
    for (let pauseMs = PAUSE_MS_MIN; ; pauseMs = nextBackoffMs(pauseMs, PAUSE_MS_MIN, PAUSE_MS_MAX)) {
      const response = await send(this.#remoteCoordinator(key));
      const isRetriable = isRefusal(response) && RETRIABLE_ERRORS.has(response.errorCode);
      if (!isRetriable || this.#lifetime.isStopped || this.#clock.monotonicMs() + pauseMs > endMs) return response;
      await this.#lifetime.sleep(pauseMs);
    }
  }

  /** Returns the remote coordinator, or null if it is local or there is none. The local one reports the latter. */
  #remoteCoordinator(key: ShareKey): number | null {
    const { nodeId, peers } = this.#store;
    if (peers === null) return null;
    const leader = this.#coordinator.leaderFor(shareKeyText(key));
    return leader < 0 || leader === nodeId ? null : leader;
  }
}

/** Builds a single-partition request in the shape common to all share state APIs. */
function requestFor<Extra extends object>({ groupId, partition, topicId }: ShareKey, extra: Extra) {
  return { groupId, topics: [{ topicId, partitions: [{ partition, ...extra }] }] };
}

interface Result {
  readonly errorCode: number;
  readonly errorMessage: string | null;
}

/** Returns the response's only partition result. Throws KafkaError if it is missing or has an error code. */
function checked<One extends Result>({
  results,
}: {
  readonly results: readonly { readonly partitions: readonly One[] }[];
}): One {
  const one = results[0]?.partitions[0];
  if (one === undefined) throw new KafkaError(ErrorCode.COORDINATOR_NOT_AVAILABLE, "an empty response");
  if (one.errorCode === ErrorCode.NONE) return one;
  throw new KafkaError(one.errorCode as ErrorCode, one.errorMessage ?? "refused");
}

async function catchRefusal<Response>(send: () => Promise<Response>): Promise<Response | Refusal> {
  try {
    return await send();
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error;
    return { errorCode: error.errorCode, message: error.message };
  }
}
