import type { Client } from "../../../cluster/client/client.ts";
import { TRANSACTION_KEY, refuseError } from "../../../cluster/client/coordinators.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import { UnknownOutcomeError } from "../../../core/model/unknown_outcome.ts";
import {
  addPartitionsToTxnRequest,
  addPartitionsToTxnResponse,
} from "../../../core/wire/api/24_add_partitions_to_txn.ts";
import { addOffsetsToTxnRequest, addOffsetsToTxnResponse } from "../../../core/wire/api/25_add_offsets_to_txn.ts";
import { endTxnRequest, endTxnResponse } from "../../../core/wire/api/26_end_txn.ts";
import { txnOffsetCommitRequest, txnOffsetCommitResponse } from "../../../core/wire/api/28_txn_offset_commit.ts";
import { ignore } from "../../../io/async/wait.ts";
import { FinalError } from "../../../tools/client/operations.ts";
import type { Operation } from "../../../tools/client/operations.ts";
import { INIT_PRODUCER_ID, OUT_OF_SEQUENCE, produceBatch, stampAll } from "../../../tools/client/producer.ts";
import { CoordinatorRoute } from "../../../tools/client/routes.ts";
import type { PartitionRoute } from "../../../tools/client/routes.ts";
import type { Link } from "./link.ts";
import { requireCommitted, topicsOf } from "./positions.ts";
import type { Move } from "./positions.ts";

/** A producer that dies in a transaction holds readers back for this long. */
const TIMEOUT_MS = 5_000;
const TIMEOUT_MS_PER_BYTE = 1 / 1_000;
/** Kafka's default for transaction.max.timeout.ms. */
const TIMEOUT_MS_MAX = 900_000;
/** After a transaction has timed out, as under a quota. */
const TIMEOUT_GROWTH = 4;
const CHANNEL = "transactions";

/** With KIP-890 each transaction has its own epoch, and a batch adds its partition. */
const VERSIONS = { bumping: { produce: Infinity, offsets: 5, end: 5 }, classic: { produce: 11, offsets: 3, end: 3 } };

/** The transaction is over, and a new one may succeed. */
const ABORTED: readonly number[] = [
  ...OUT_OF_SEQUENCE,
  ErrorCode.PRODUCER_FENCED,
  ErrorCode.INVALID_TXN_STATE,
  ErrorCode.INVALID_PRODUCER_ID_MAPPING,
  ErrorCode.TRANSACTION_ABORTABLE,
  ErrorCode.UNSTABLE_OFFSET_COMMIT,
];

/** The coordinator has not looked at the request. */
const NOT_TAKEN: readonly number[] = [ErrorCode.CONCURRENT_TRANSACTIONS, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS];

const TOO_SLOW = "the write takes longer than a transaction may: split it, or raise the producer's quota";
/** For the next attempt of an operation, whichever producer makes it. */
const LONGER_TIMEOUTS = new WeakMap<Operation, number>();

interface Identity {
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly bumpsEpoch: boolean;
  readonly timeoutMs: number;
  readonly sequences: WeakMap<PartitionRoute, number>;
}

/** What a transaction writes to. */
export interface Scope {
  readonly routes: readonly PartitionRoute[];
  readonly groups: readonly string[];
  readonly byteCount: number;
}

export function isAborted(error: unknown): error is KafkaError {
  return error instanceof KafkaError && ABORTED.includes(error.errorCode);
}

export function isFenced(error: unknown): boolean {
  return error instanceof KafkaError && error.errorCode === ErrorCode.PRODUCER_FENCED;
}

/** One transactional id, with one transaction at a time. */
export class TransactionalProducer {
  readonly transactionalId: string;
  readonly #link: Link;
  readonly #route: CoordinatorRoute;
  #identity: Identity | null = null;

  constructor(link: Link, transactionalId: string) {
    this.transactionalId = transactionalId;
    this.#link = link;
    this.#route = new CoordinatorRoute(link.cluster, TRANSACTION_KEY, transactionalId);
  }

  /** The other members are for `work`, which must leave nothing running. */
  async run(operation: Operation, scope: Scope, work: () => Promise<void>): Promise<void> {
    const { clock } = this.#link.machine;
    const steps = 1 + Math.floor((scope.byteCount * TIMEOUT_MS_PER_BYTE) / TIMEOUT_MS);
    const timeoutMs = Math.min(TIMEOUT_MS_MAX, Math.max(steps * TIMEOUT_MS, LONGER_TIMEOUTS.get(operation) ?? 0));
    if (this.#identity?.timeoutMs !== timeoutMs) await this.#initialize(operation, timeoutMs);
    const startMs = clock.monotonicMs();
    try {
      if (!this.bumpsEpoch) await this.#add(operation, scope);
      await work();
      await this.#commit(operation);
    } catch (error) {
      this.#identity = null;
      // A new epoch aborts the transaction, and refuses its requests that are still on their way.
      // Whoever has fenced this producer has done both, and would be fenced in turn.
      const isOver = error instanceof UnknownOutcomeError || isFenced(error);
      const isLate = isAborted(error) && clock.monotonicMs() - startMs >= timeoutMs;
      if (!isOver) await this.#initialize(operation, timeoutMs).catch(ignore);
      if (isLate && timeoutMs === TIMEOUT_MS_MAX) throw new FinalError(ErrorCode.REQUEST_TIMED_OUT, TOO_SLOW, error);
      if (isLate) LONGER_TIMEOUTS.set(operation, TIMEOUT_GROWTH * timeoutMs);
      throw error;
    }
  }

  get bumpsEpoch(): boolean {
    return this.#identity!.bumpsEpoch;
  }

  stamp(route: PartitionRoute, batches: readonly Uint8Array[]): void {
    const { producerEpoch, producerId, sequences } = this.#identity!;
    const first = { producerId, producerEpoch, sequence: sequences.get(route) ?? 0, isTransactional: true };
    sequences.set(route, stampAll(batches, first, this.#link.encoding.crc32c));
  }

  produce(client: Client, route: PartitionRoute, batch: Uint8Array): Promise<number> {
    return produceBatch(client, route, batch, {
      transactionalId: this.transactionalId,
      versionMax: this.#versions.produce,
    });
  }

  /** One request, for moves of one name. */
  async commitMoves(client: Client, moves: readonly Move[]): Promise<void> {
    const { name: groupId } = moves[0]!.position;
    const call = { request: txnOffsetCommitRequest, response: txnOffsetCommitResponse };
    const request = { ...this.#producer, groupId, topics: topicsOf(moves) };
    requireCommitted(groupId, await client.call(call, request, this.#versions.offsets));
  }

  get #versions(): typeof VERSIONS.classic {
    return this.bumpsEpoch ? VERSIONS.bumping : VERSIONS.classic;
  }

  get #producer(): { transactionalId: string; producerId: number; producerEpoch: number } {
    const { producerEpoch, producerId } = this.#identity!;
    return { transactionalId: this.transactionalId, producerId, producerEpoch };
  }

  #ask<Result>(operation: Operation, send: (client: Client) => Promise<Result>): Promise<Result> {
    return operation.retry(() => operation.call(this.#route, CHANNEL, send));
  }

  async #initialize(operation: Operation, timeoutMs: number): Promise<void> {
    const { transactionalId } = this;
    this.#identity = await this.#ask(operation, async (client) => {
      const response = await client.call(INIT_PRODUCER_ID, { transactionalId, transactionTimeoutMs: timeoutMs });
      refuseError(response.errorCode, `transactional id ${transactionalId}`);
      const bumpsEpoch = client.featureLevel("transaction.version") >= 2;
      return { ...response, bumpsEpoch, timeoutMs, sequences: new WeakMap() };
    });
  }

  async #add(operation: Operation, { groups, routes }: Scope): Promise<void> {
    const { producerEpoch, producerId, transactionalId } = this.#producer;
    const byTopic = Map.groupBy(routes, ({ topic }) => topic.place.name);
    const request = {
      v3AndBelowTransactionalId: transactionalId,
      v3AndBelowProducerId: producerId,
      v3AndBelowProducerEpoch: producerEpoch,
      v3AndBelowTopics: Array.from(byTopic, ([name, own]) => ({ name, partitions: own.map(({ index }) => index) })),
    };
    const addPartitions = async (client: Client): Promise<void> => {
      const call = { request: addPartitionsToTxnRequest, response: addPartitionsToTxnResponse };
      for (const { name, resultsByPartition } of (await client.call(call, request, 3)).resultsByTopicV3AndBelow) {
        for (const { partitionErrorCode: code } of resultsByPartition) {
          if (code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) await byTopic.get(name)![0]!.renew();
          if (code !== ErrorCode.OPERATION_NOT_ATTEMPTED) refuseError(code, `topic ${name}`);
        }
      }
    };
    if (routes.length > 0) await this.#ask(operation, addPartitions);
    for (const groupId of groups) {
      await this.#ask(operation, async (client) => {
        const call = { request: addOffsetsToTxnRequest, response: addOffsetsToTxnResponse };
        refuseError((await client.call(call, { ...this.#producer, groupId }, 3)).errorCode, `position ${groupId}`);
      });
    }
  }

  async #commit(operation: Operation): Promise<void> {
    const identity = this.#identity!;
    const request = { ...this.#producer, committed: true };
    let openCopies = 0;
    const send = async (client: Client): Promise<void> => {
      openCopies++;
      const call = { request: endTxnRequest, response: endTxnResponse };
      const { errorCode, producerEpoch, producerId } = await client.call(call, request, version);
      if (ABORTED.includes(errorCode) || NOT_TAKEN.includes(errorCode)) openCopies--;
      refuseError(errorCode, `transactional id ${this.transactionalId}`);
      next = { producerId, producerEpoch };
    };
    const version = this.#versions.end;
    let next: Pick<Identity, "producerId" | "producerEpoch"> = identity;
    await this.#ask(operation, send).catch((error: unknown) => {
      throw openCopies > 0 ? new UnknownOutcomeError(error) : error;
    });
    if (identity.bumpsEpoch) this.#identity = { ...identity, ...next, sequences: new WeakMap() };
  }
}
