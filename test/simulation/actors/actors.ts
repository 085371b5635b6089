/** Simulated clients behave like real ones: they retry, find the new leader and follow the producer protocol. */
import { AbortedProducers } from "../../../engine/core/model/aborted_producers.ts";
import { batchesIn } from "../../../engine/core/model/batch_run.ts";
import type { BatchSpan } from "../../../engine/core/model/batch_run.ts";
import { ErrorCode, errorName } from "../../../engine/core/model/error_code.ts";
import * as batch from "../../../engine/core/model/record_batch.ts";
import { readRecords } from "../../../engine/core/model/records.ts";
import type { RecordInput } from "../../../engine/core/model/records.ts";
import { produceRequest, produceResponse } from "../../../engine/core/wire/api/00_produce.ts";
import { fetchRequest, fetchResponse } from "../../../engine/core/wire/api/01_fetch.ts";
import { offsetCommitRequest, offsetCommitResponse } from "../../../engine/core/wire/api/08_offset_commit.ts";
import { offsetFetchRequest, offsetFetchResponse } from "../../../engine/core/wire/api/09_offset_fetch.ts";
import { initProducerIdRequest, initProducerIdResponse } from "../../../engine/core/wire/api/22_init_producer_id.ts";
import {
  addOffsetsToTxnRequest,
  addOffsetsToTxnResponse,
} from "../../../engine/core/wire/api/25_add_offsets_to_txn.ts";
import { crc32c, makeBatch } from "../../support/log_harness.ts";
import { NoResponse } from "./caller.ts";
import type { Caller } from "./caller.ts";
import { Violation } from "../history.ts";
import type { History, Seen } from "../history.ts";
import { ADD_PARTITIONS, END_TXN, OLD_VERSIONS } from "../transaction_steps.ts";

const PRODUCE = { request: produceRequest, response: produceResponse } as const;
const FETCH = { request: fetchRequest, response: fetchResponse } as const;
const INIT = { request: initProducerIdRequest, response: initProducerIdResponse } as const;
const ADD_OFFSETS = { request: addOffsetsToTxnRequest, response: addOffsetsToTxnResponse } as const;
const COMMIT_OFFSETS = { request: offsetCommitRequest, response: offsetCommitResponse } as const;
const FETCH_OFFSETS = { request: offsetFetchRequest, response: offsetFetchResponse } as const;
/** These are the last API versions that identify topics by name. */
const PRODUCE_BY_NAME = 12;
const FETCH_BY_NAME = 12;
export const OFFSETS_BY_NAME = 9;
export const TOPIC = "t";

export const COME_AGAIN: ReadonlySet<number> = new Set([
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.LEADER_NOT_AVAILABLE,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.REQUEST_TIMED_OUT,
  ErrorCode.NOT_ENOUGH_REPLICAS,
  ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
  ErrorCode.NOT_COORDINATOR,
  ErrorCode.KAFKA_STORAGE_ERROR,
  ErrorCode.CONCURRENT_TRANSACTIONS,
  ErrorCode.FENCED_LEADER_EPOCH,
  ErrorCode.UNKNOWN_LEADER_EPOCH,
  ErrorCode.OFFSET_NOT_AVAILABLE,
]);

export interface Identity {
  producerId: number;
  producerEpoch: number;
}

/** The transaction cannot continue. It is aborted, either now or later by its coordinator. */
class MustBegin extends Error {}

abstract class Sender {
  topic = TOPIC;
  /** Pads the next records, so that batches differ in size and cross sector boundaries. */
  keyBytes = 0;
  protected readonly caller: Caller;
  protected readonly history: History;
  protected identity: Identity | null = null;
  readonly #sequences = new Map<number, number>();

  constructor(caller: Caller, history: History) {
    this.caller = caller;
    this.history = history;
  }

  protected become(identity: Identity): void {
    const isSame =
      identity.producerId === this.identity?.producerId && identity.producerEpoch === this.identity.producerEpoch;
    this.identity = { producerId: identity.producerId, producerEpoch: identity.producerEpoch };
    if (!isSame) this.#sequences.clear();
  }

  protected recordOf(value: string): string | RecordInput {
    return this.keyBytes === 0 ? value : { key: Buffer.alloc(this.keyBytes, "k"), value: Buffer.from(value) };
  }

  /** Retries until the record is acknowledged. Resolves to its offset, or -1 for DUPLICATE_SEQUENCE_NUMBER. */
  protected async send(
    partition: number,
    value: string,
    transactionalId: string | null,
    version = PRODUCE_BY_NAME,
  ): Promise<number> {
    const baseSequence = this.#sequences.get(partition) ?? 0;
    const attributes = transactionalId === null ? 0 : batch.TRANSACTIONAL_BIT;
    const records = [makeBatch([this.recordOf(value)], { ...this.identity!, baseSequence, attributes })];
    const body = {
      transactionalId,
      acks: -1,
      timeoutMs: 1_500,
      topicData: [{ name: this.topic, partitionData: [{ index: partition, records }] }],
    };
    for (;;) {
      const host = await this.caller.leaderOf(this.topic, partition);
      try {
        const response = await this.caller.ask(host, PRODUCE, body, version);
        const { baseOffset, errorCode } = response.responses[0]!.partitionResponses[0]!;
        if (errorCode === ErrorCode.NONE || errorCode === ErrorCode.DUPLICATE_SEQUENCE_NUMBER) {
          this.#sequences.set(partition, baseSequence + 1);
          return errorCode === ErrorCode.NONE ? baseOffset : -1;
        }
        if (!COME_AGAIN.has(errorCode)) throw new MustBegin(`produce: ${errorName(errorCode as ErrorCode)}`);
      } catch (error) {
        if (!(error instanceof NoResponse)) throw error;
      }
      this.caller.forgetLeader(this.topic, partition);
      await this.caller.pause();
    }
  }
}

/** Writes each value exactly once, despite faults. */
export class IdempotentProducer extends Sender {
  async produce(partition: number, value: string): Promise<void> {
    if (this.identity === null) {
      const response = await this.caller.anybody(INIT, { transactionalId: null, transactionTimeoutMs: 0 });
      if (response.errorCode !== ErrorCode.NONE) return this.caller.pause();
      this.become(response);
    }
    try {
      const offset = await this.send(partition, value, null);
      this.history.acknowledged.set(value, { partition, offset });
    } catch (error) {
      if (error instanceof MustBegin) throw new Violation(`an idempotent producer is refused: ${error.message}`);
      throw error;
    }
  }
}

export class TransactionalProducer extends Sender {
  readonly #id: string;
  readonly #keepsEpoch: boolean;

  /** With `keepsEpoch`, the producer adds partitions itself and reuses its epoch, like librdkafka. */
  constructor(caller: Caller, history: History, id: string, keepsEpoch = false) {
    super(caller, history);
    this.#id = id;
    this.#keepsEpoch = keepsEpoch;
  }

  /** If `sendOffsets` resolves to false, the transaction is abandoned. */
  async run(
    sends: readonly { partition: number; value: string }[],
    isCommit: boolean,
    pauseMs: number,
    sendOffsets?: (identity: Identity) => Promise<boolean>,
  ): Promise<void> {
    const values: string[] = [];
    let outcome: "aborted" | "committed" | "unknown" = "aborted";
    try {
      if (this.identity === null) await this.#init();
      for (const { partition, value } of sends) {
        values.push(value);
        if (this.#keepsEpoch) await this.#add(partition);
        await this.send(partition, value, this.#id, this.#keepsEpoch ? OLD_VERSIONS.produce : PRODUCE_BY_NAME);
        await this.caller.pause(pauseMs);
      }
      if ((await sendOffsets?.(this.identity!)) === false) throw new MustBegin("the offsets were refused");
      outcome = "unknown";
      await this.#end(isCommit);
      outcome = isCommit ? "committed" : "aborted";
    } catch (error) {
      if (!(error instanceof MustBegin)) throw error;
      this.identity = null;
    }
    this.history.transactions.push({ values, outcome });
  }

  /** Aborts an abandoned transaction now, so that it holds no offsets pending until its timeout. */
  async recover(): Promise<void> {
    if (this.identity === null) await this.#init();
  }

  /** With KIP-890 the group's coordinator does this itself. */
  async addOffsets(groupId: string): Promise<void> {
    const body = { transactionalId: this.#id, ...this.identity!, groupId };
    if (this.#keepsEpoch) await this.#ask((host) => this.caller.ask(host, ADD_OFFSETS, body));
  }

  async #init(): Promise<void> {
    const body = { transactionalId: this.#id, transactionTimeoutMs: 20_000 };
    this.become(await this.#ask((host) => this.caller.ask(host, INIT, body)));
  }

  async #end(committed: boolean): Promise<void> {
    const body = { transactionalId: this.#id, ...this.identity!, committed };
    if (this.#keepsEpoch) await this.#ask((host) => this.caller.ask(host, END_TXN, body, OLD_VERSIONS.endTxn));
    else this.become(await this.#ask((host) => this.caller.ask(host, END_TXN, body)));
  }

  async #add(partition: number): Promise<void> {
    const { producerEpoch, producerId } = this.identity!;
    const body = {
      v3AndBelowTransactionalId: this.#id,
      v3AndBelowProducerId: producerId,
      v3AndBelowProducerEpoch: producerEpoch,
      v3AndBelowTopics: [{ name: this.topic, partitions: [partition] }],
    };
    await this.#ask(async (host) => {
      const response = await this.caller.ask(host, ADD_PARTITIONS, body, OLD_VERSIONS.addPartitions);
      return { errorCode: response.resultsByTopicV3AndBelow[0]!.resultsByPartition[0]!.partitionErrorCode };
    });
  }

  async #ask<Response extends { errorCode: number }>(ask: (host: string) => Promise<Response>): Promise<Response> {
    for (;;) {
      const host = await this.caller.coordinatorOf("transaction", this.#id);
      try {
        const response = await ask(host);
        if (response.errorCode === ErrorCode.NONE) return response;
        if (!COME_AGAIN.has(response.errorCode)) throw new MustBegin(errorName(response.errorCode as ErrorCode));
      } catch (error) {
        if (!(error instanceof NoResponse)) throw error;
      }
      this.caller.forgetCoordinator("transaction", this.#id);
      await this.caller.pause();
    }
  }
}

/** Reads committed records from the start on, as consumers do. */
export class Reader {
  readonly #caller: Caller;
  readonly #history: History;
  readonly #positions = new Map<number, number>();

  constructor(caller: Caller, history: History) {
    this.#caller = caller;
    this.#history = history;
  }

  async read(partition: number): Promise<void> {
    this.#positions.set(partition, await this.readFrom(partition, this.#positions.get(partition) ?? 0));
  }

  /** Resolves to the next offset to fetch. */
  async readFrom(partition: number, fetchOffset: number): Promise<number> {
    const host = await this.#caller.leaderOf(TOPIC, partition);
    const currentLeaderEpoch = this.#caller.epochOf(TOPIC, partition);
    const partitions = [{ partition, currentLeaderEpoch, fetchOffset, partitionMaxBytes: 4096 }];
    try {
      const body = { maxWaitMs: 100, minBytes: 1, isolationLevel: 1, topics: [{ topic: TOPIC, partitions }] };
      const response = await this.#caller.ask(host, FETCH, body, FETCH_BY_NAME);
      const found = response.responses[0]!.partitions[0]!;
      if (found.errorCode === ErrorCode.NONE) {
        const { next, records } = readCommitted(
          found.records ?? new Uint8Array(),
          found.abortedTransactions ?? [],
          fetchOffset,
        );
        this.#history.sawRecords(partition, records);
        return next;
      }
      if (!COME_AGAIN.has(found.errorCode)) {
        throw new Violation(
          `a consumer at ${partition}:${fetchOffset} is answered ${errorName(found.errorCode as ErrorCode)}`,
        );
      }
    } catch (error) {
      if (!(error instanceof NoResponse)) throw error;
    }
    this.#caller.forgetLeader(TOPIC, partition);
    await this.#caller.pause();
    return fetchOffset;
  }
}

const utf8 = new TextDecoder();

/** Verifies the CRC like real consumers, which fetch a corrupt batch again. */
export function isIntact(bytes: Uint8Array, { end, start }: BatchSpan): boolean {
  return crc32c(bytes, start + batch.ATTRIBUTES_AT, end) >>> 0 === batch.crcOf(bytes, start) >>> 0;
}

export function readCommitted(
  bytes: Uint8Array,
  aborted: readonly { producerId: number; firstOffset: number }[],
  from: number,
): { readonly next: number; readonly records: Seen[] } {
  const producers = new AbortedProducers(aborted as ConstructorParameters<typeof AbortedProducers>[0]);
  const records: Seen[] = [];
  let next = from;
  for (const span of batchesIn(bytes, 0, bytes.length)) {
    if (!isIntact(bytes, span)) break;
    next = batch.nextOffsetOf(bytes, span.start);
    if (producers.covers(bytes, span)) continue;
    for (const { offset, value } of readRecords(
      bytes,
      span.start,
      bytes.subarray(span.start + batch.RECORDS_AT, span.end),
    )) {
      if (offset >= from) records.push({ offset, value: utf8.decode(value!) });
    }
  }
  return { next, records };
}

/** Commits increasing offsets for a group, and checks that OffsetFetch returns the latest. */
export class Committer {
  readonly #caller: Caller;
  readonly #groupId: string;
  #asked = 0;
  #told = 0;
  /** Offsets of abandoned requests, which may still be in flight and arrive after later commits. */
  readonly #givenUp = new Set<number>();

  constructor(caller: Caller, groupId: string) {
    this.#caller = caller;
    this.#groupId = groupId;
  }

  async commit(): Promise<void> {
    const committedOffset = ++this.#asked;
    const topics = [{ name: TOPIC, partitions: [{ partitionIndex: 0, committedOffset, committedMetadata: "" }] }];
    const errorCode = await this.#ask(async (host) => {
      const response = await this.#caller.ask(
        host,
        COMMIT_OFFSETS,
        { groupId: this.#groupId, memberId: "", topics },
        OFFSETS_BY_NAME,
      );
      return response.topics[0]!.partitions[0]!.errorCode;
    });
    if (errorCode === ErrorCode.NONE) this.#told = committedOffset;
  }

  async check(): Promise<void> {
    const groups = [{ groupId: this.#groupId, topics: [{ name: TOPIC, partitionIndexes: [0] }] }];
    let offset = -1;
    const errorCode = await this.#ask(async (host) => {
      const response = await this.#caller.ask(host, FETCH_OFFSETS, { groups }, OFFSETS_BY_NAME);
      const [group] = response.groups;
      offset = group!.topics[0]?.partitions[0]?.committedOffset ?? -1;
      return group!.errorCode;
    });
    const isRight = (offset >= this.#told && offset <= this.#asked) || this.#told === 0 || this.#givenUp.has(offset);
    if (errorCode === ErrorCode.NONE && !isRight) {
      throw new Violation(`group ${this.#groupId} has committed ${this.#told}, and is given ${offset}`);
    }
  }

  async #ask(ask: (host: string) => Promise<number>): Promise<number> {
    for (;;) {
      const host = await this.#caller.coordinatorOf("group", this.#groupId);
      try {
        const errorCode = await ask(host);
        if (!COME_AGAIN.has(errorCode)) return errorCode;
      } catch (error) {
        if (!(error instanceof NoResponse)) throw error;
        this.#givenUp.add(this.#asked);
      }
      this.#caller.forgetCoordinator("group", this.#groupId);
      await this.#caller.pause();
    }
  }
}
