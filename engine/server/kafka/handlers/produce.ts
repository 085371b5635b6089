/**
 * Produce (0), versions 3-13, advertised from 0 (see core/wire/apis.ts): appends one batch to each partition.
 *
 * - acks: 0 has no answer, and an error ends the connection, because there is no other way to tell. Its bytes
 *   count until they are settled all the same: who sends faster than the disk writes is read more slowly. 1
 *   is answered when the append may be acknowledged under the topic's flush mode, -1 when all in-sync
 *   replicas have it: the same for a single one. With fewer of them than min.insync.replicas it is
 *   NOT_ENOUGH_REPLICAS. Anything else is INVALID_REQUIRED_ACKS for every partition.
 * - Exactly one batch a partition. No records, or null, is INVALID_RECORD (Kafka never answers the
 *   latter). zstd below version 7 is UNSUPPORTED_COMPRESSION_TYPE.
 * - Partitions succeed or fail each on its own; from version 8 on with a message and the records to
 *   blame. LogAppendTime is told in the answer.
 * - Requests are pipelined: offsets are decided in the order of arrival, before anything is awaited;
 *   answers leave in the same order. A batch that has to be unpacked first (another compression.type)
 *   holds up later ones to its partition, nothing else.
 * - While the node has spare cores, a thread validates all batches of a large request before any is appended.
 * - The first batch of a transaction in a partition is appended only after the coordinator was asked
 *   (KIP-890): from version 12 on it adds the partition to the transaction, before that the producer must
 *   have done so (unless transaction.partition.verification.enable is off). Meanwhile what the
 *   connection produces next waits: order is kept. A transactional batch without a transactional id is
 *   TRANSACTIONAL_ID_AUTHORIZATION_FAILED, one of two producers INVALID_PRODUCER_ID_MAPPING.
 *   See produce_verification.ts for the codes.
 * - A request that names more than PARTITIONS_AT_ONCE appends in turns, so that others are served
 *   meanwhile; what the connection produces next waits then, too.
 * - A request waits for its turn in each data directory whose queue is full. Where that queue has
 *   stalled, its partitions get KAFKA_STORAGE_ERROR. A request that times out there appends nothing.
 * - After a producer's first batch got a retriable error, its later ones are OUT_OF_ORDER_SEQUENCE_NUMBER
 *   until that batch comes again: see first_batches.ts.
 * - A topic that validates schema ids refuses a batch with INVALID_RECORD if one record has no valid id.
 * - An erasure record or an expiry from a user without Delete is TOPIC_AUTHORIZATION_FAILED: see
 *   erasure_permissions.ts.
 * - An append that is not durable within the request's timeout is REQUEST_TIMED_OUT; it may still be.
 */
import { ZERO_UUID } from "../../../core/base/uuid.ts";
import type { Uuid } from "../../../core/base/uuid.ts";
import { Codec } from "../../../core/model/compression.ts";
import { ErrorCode, errorName, isRetriable } from "../../../core/model/error_code.ts";
import { KafkaError, describeError } from "../../../core/model/errors.ts";
import type { MonotonicMs, Offset } from "../../../core/model/offsets.ts";
import {
  BATCH_HEADER_BYTES,
  CODEC_MASK,
  TRANSACTIONAL_BIT,
  attributesOf,
} from "../../../core/model/record_batch.ts";
import { isInternalTopic } from "../../../core/model/topic_name.ts";
import type { NamedPartition } from "../../../cluster/store/lazy_partitions.ts";
import type { Partition } from "../../../storage/partition/partition.ts";
import type { AppendResult } from "../../../storage/log/append_result.ts";
import type { AckWaiter } from "../../../storage/log/write/offset_waiters.ts";
import { produceRequest, produceResponse } from "../../../core/wire/api/00_produce.ts";
import { findApi } from "../../../core/wire/apis.ts";
import { encodeInto } from "../../../core/wire/codec.ts";
import { decodeProduce } from "../../../core/wire/produce_request.ts";
import type {
  PiecedPartition, PiecedProduceRequest, PiecedTopic,
} from "../../../core/wire/produce_request.ts";
import type { Writer } from "../../../core/wire/writer.ts";
import { NO_ANSWER } from "../../net/exchange.ts";
import type { Expiry } from "../../net/exchange.ts";
import { failCall } from "../call.ts";
import type { Permissions } from "../../security/authorizer.ts";
import type { Call, Reply, ServedApi } from "../call.ts";
import { WRITE_ID, WRITE_TOPIC } from "../../security/needs.ts";
import { currentLeaderOf, leadersOf, whyMissing } from "../cluster_view.ts";
import type { NodeAnswer } from "../cluster_view.ts";
import { mayNotErase, refusalOfErasures } from "../erasure_permissions.ts";
import { isFirstBatch, producerOf } from "../first_batches.ts";
import { UNVERIFIED, verifyTransaction } from "./produce_verification.ts";
import type { Verdict, Verdicts } from "./produce_verification.ts";
import type { ProduceQueue } from "../produce_queues.ts";
import { UNPACKED_BATCHES_MAX, blocksForScan, isUnpackableInScan } from "../../../storage/log/scan_blocks.ts";
import { totalBytes } from "../../../storage/segment/pieces.ts";
import { ignore } from "../../../io/async/wait.ts";
import type { ScannedBatches } from "../../../io/batch_scanner.ts";
import { probe } from "../../../core/base/probes.ts";
import { requestTurn } from "../turns.ts";

/** acks=all: every replica that is in sync has to have it. */
const ALL = -1;
const TOPIC_IDS_SINCE = 13;
const ZSTD_SINCE = 7;
const LEADER_HINT_SINCE = 10;
/** Time is looked at in steps of this order: a shorter timeout would be a coin toss. */
const TIMEOUT_MS_MIN = 1000;
const NOWHERE_ELSE: readonly NodeAnswer[] = [];
const NO_RECORDS: readonly Uint8Array[] = [];
const NO_QUEUES: readonly ProduceQueue[] = [];
/**
 * The first append to a partition makes its directory and takes 0.2 ms; 5,000 of them in one request kept
 * everybody else waiting for a second.
 */
const PARTITIONS_AT_ONCE = 32;
const PARTITIONS_PER_CLOCK_CHECK = 8;
/** Only Kafka's own tools may write to internal topics, under this client id. */
const ADMIN_CLIENT_ID = "__admin_client";
const NO_REGISTRY = {
  errorCode: ErrorCode.INVALID_RECORD,
  message: "the topic validates schema ids, but the cluster has no schema registry: start it with --registry-port",
};

export const produce: ServedApi = {
  api: findApi(produceRequest.apiKey)!,
  isPipelined: true,
  serve(call, frame, bodyAt) {
    const request = decodeProduce(call.version, frame, bodyAt);
    new ProduceCall(call, request).start(request);
  },
};

/** One partition's part of the answer, in the terms of the declaration. */
class PartitionAnswer implements AckWaiter {
  readonly index: number;
  errorCode: ErrorCode = ErrorCode.NONE;
  baseOffset = -1;
  logAppendTimeMs = -1;
  logStartOffset = -1;
  declare recordErrors?: readonly { batchIndex: number; batchIndexErrorMessage: string }[];
  declare errorMessage?: string;
  declare isUnwritten?: boolean;
  declare currentLeader?: { leaderId: number; leaderEpoch: number };
  /** Not for the wire: the offset that it waits for, and whether it still does. */
  endOffset = 0 as Offset;
  isPending = false;
  readonly #call: ProduceCall;

  constructor(call: ProduceCall, index: number) {
    this.#call = call;
    this.index = index;
  }

  onAck(error: Error | null): void {
    this.#call.acked(this, error);
  }
}

interface TopicAnswer {
  readonly name: string;
  readonly topicId: Uuid;
  readonly partitionResponses: PartitionAnswer[];
}

class ProduceCall implements Reply, Expiry {
  readonly #call: Call;
  readonly #acks: number;
  readonly #deadline: number;
  readonly #responses: TopicAnswer[] = [];
  /** Appends of batches that are unpacked first. */
  #prepared: Promise<void>[] | null = null;
  /** Appends that are not durable or not committed yet, plus one until all of them are counted. */
  #pending = 1;
  /** The leader's own writes. Null: memory is not short, or the response does not wait for followers. */
  readonly #writes: Promise<void>[] | null;
  #earlyVerdicts: Promise<Verdicts> | null = null;
  /** Of the request's batches in their order, and how many of those were appended or refused. */
  #scanned: ScannedBatches = null;
  #batchesTaken = 0;
  #isDone = false;

  constructor(call: Call, request: PiecedProduceRequest) {
    this.#call = call;
    this.#acks = request.acks;
    this.#writes = request.acks === ALL && call.services.memory.requestMemory.isPressed ? [] : null;
    this.#deadline = call.services.sweptAt + Math.max(request.timeoutMs, TIMEOUT_MS_MIN);
  }

  start(asked: PiecedProduceRequest): void {
    const { caller, services: { access, store: { partitions } } } = this.#call;
    const request = access === null ? asked : this.#allowedOf(asked, access.permissionsOf(this.#call));
    this.#call.write = "queued";
    const opening = partitions.mayHaveLongLogsToOpen ? partitions.openLongLogs(this.#named(request)) : null;
    const ready = opening === null ? this.#prepare(request) : Promise.all([opening, caller.produceHold]);
    const appended = ready === null
      ? this.#queueAndAppend(request, NO_QUEUES)
      : ready.then(() => this.#queueAndAppend(request, NO_QUEUES));
    if (appended === null) return;
    const hold = appended.catch((error: unknown) => failCall(this.#call, error)).then(() => {
      if (caller.produceHold === hold) caller.produceHold = null;
    });
    caller.produceHold = hold;
  }

  *#named({ topicData }: PiecedProduceRequest): Generator<NamedPartition> {
    const { services: { store }, version } = this.#call;
    for (const { name, partitionData, topicId } of topicData) {
      const topic = version >= TOPIC_IDS_SINCE ? store.image.topicById(topicId) : store.image.topic(name);
      for (const { index } of partitionData) yield [topic, index];
    }
  }

  /** Starts what need not wait for the connection's earlier requests. Resolves when the appends may begin. */
  #prepare(request: PiecedProduceRequest): Promise<void> | null {
    const { produceHold } = this.#call.caller;
    // Only the appends need the connection's order, so the round trips to the coordinator overlap.
    if (produceHold !== null && request.transactionalId !== null) {
      const verdicts = verifyTransaction(this.#call, request, this.#deadline);
      if (verdicts instanceof Promise) (this.#earlyVerdicts = verdicts).catch(ignore);
    }
    return this.#scan(request, produceHold) ?? produceHold;
  }

  /** Resolves after the scan and after `earlier`. Null: the appends scan. */
  #scan({ topicData }: PiecedProduceRequest, earlier: Promise<void> | null): Promise<void> | null {
    const { header, services: { store } } = this.#call;
    const { scanner } = store.directories[0]!.disk;
    if (scanner?.scans(header.frameBytes) !== true) return null;
    const batches: (readonly Uint8Array[])[] = [];
    let unpacked: Map<number, number[]> | undefined;
    let triesLeft = UNPACKED_BATCHES_MAX;
    for (const topic of topicData) {
      for (const { index, records } of topic.partitionData) {
        batches.push(records ?? NO_RECORDS);
        if (records === null || !isUnpackableInScan(records) || triesLeft-- <= 0) continue;
        const isInspected = this.#partitionOf(topic, index)?.log.appender.needsPreparation(records) === true;
        const blocks = isInspected ? blocksForScan(records[0]!) : null;
        if (blocks !== null) (unpacked ??= new Map()).set(batches.length - 1, blocks);
      }
    }
    probe("produce request is verified on a thread");
    return scanner.scan(batches, "produced", unpacked).then((scanned) => {
      this.#scanned = scanned;
      return earlier ?? undefined;
    });
  }

  /** Answers the topics to which the client may not write, before anybody asks whether they exist. */
  #allowedOf(request: PiecedProduceRequest, rights: Permissions): PiecedProduceRequest {
    const { topicData, transactionalId } = request;
    const byId = this.#call.version >= TOPIC_IDS_SINCE;
    // As most are: the next one is told from it by a comparison or two.
    const isPlain = topicData.length === 1 && transactionalId === null && !byId;
    if (isPlain && rights.has(WRITE_TOPIC, topicData[0]!.name)) return request;
    const isOfTransaction = transactionalId !== null && topicData.some(isTransactional);
    if (isOfTransaction && !rights.allow(WRITE_ID, transactionalId)) {
      for (const topic of topicData) this.#refuse(topic, ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED);
      return { ...request, topicData: [] };
    }
    const { image } = this.#call.services.store;
    let denied: Set<PiecedTopic> | null = null;
    for (const topic of topicData) {
      const name = byId ? image.topicById(topic.topicId)?.name : topic.name;
      if (name === undefined || rights.allow(WRITE_TOPIC, name)) continue;
      (denied ??= new Set()).add(topic);
      this.#refuse(topic, ErrorCode.TOPIC_AUTHORIZATION_FAILED);
    }
    return denied === null ? request : { ...request, topicData: without(topicData, denied) };
  }

  #refuse(topic: PiecedTopic, errorCode: ErrorCode): void {
    const answers = this.#answersOf(topic);
    for (const { index } of topic.partitionData) {
      const answer = new PartitionAnswer(this, index);
      fail(answer, errorCode, null);
      answers.push(answer);
    }
  }

  /** `passed`: the queues in which it has had its turn. Returns like `#verifyAndAppend`. */
  #queueAndAppend(request: PiecedProduceRequest, passed: readonly ProduceQueue[]): Promise<void> | null {
    const queue = this.#call.services.writes.isAnyFull ? this.#fullQueue(request, passed) : null;
    return queue === null ? this.#verifyAndAppend(request) : this.#appendAfter(queue, request, passed);
  }

  #appendAfter(
    queue: ProduceQueue,
    request: PiecedProduceRequest,
    passed: readonly ProduceQueue[],
  ): Promise<void> {
    const resume = async (hasTurn: boolean): Promise<void> => {
      if (hasTurn) return this.#queueAndAppend(request, [...passed, queue]) ?? undefined;
      for (const topic of request.topicData) this.#refuse(topic, ErrorCode.REQUEST_TIMED_OUT);
      this.#finish();
    };
    const deadline = this.#acks === 0 ? Infinity : this.#deadline;
    if (deadline <= this.#call.services.sweptAt) return resume(false);
    return new Promise((resolve) => queue.wait((hasTurn) => resolve(resume(hasTurn)), deadline));
  }

  #fullQueue({ topicData }: PiecedProduceRequest, passed: readonly ProduceQueue[]): ProduceQueue | null {
    for (const topic of topicData) {
      for (const { index } of topic.partitionData) {
        const partition = this.#partitionOf(topic, index);
        const queue = partition?.isLed === true ? this.#call.services.writes.of(partition.log.backlog) : null;
        if (queue?.mustWait === true && !passed.includes(queue)) return queue;
      }
    }
    return null;
  }

  #partitionOf({ name, topicId }: PiecedTopic, index: number): Partition | undefined {
    const { services: { store: { partitions } }, version } = this.#call;
    return version >= TOPIC_IDS_SINCE ? partitions.findById(topicId, index) : partitions.find(name, index);
  }

  /** Null: everything is appended already. Otherwise it is when the promise resolves. */
  #verifyAndAppend(request: PiecedProduceRequest): Promise<void> | null {
    if (request.transactionalId === null) return this.#appendAll(request, null);
    const verify = (early?: Verdicts): Verdicts | Promise<Verdicts> =>
      verifyTransaction(this.#call, request, this.#deadline, early);
    const verdicts = this.#earlyVerdicts?.then(verify) ?? verify();
    if (!(verdicts instanceof Promise)) return this.#appendAll(request, verdicts);
    return verdicts.then((told) => this.#appendAll(request, told) ?? undefined);
  }

  /** `verdicts`: on transactional batches. Returns like `#verifyAndAppend`. */
  #appendAll(request: PiecedProduceRequest, verdicts: Verdicts | null): Promise<void> | null {
    const { topicData } = request;
    let partitions = 0;
    for (const { partitionData } of topicData) partitions += partitionData.length;
    if (partitions > PARTITIONS_AT_ONCE) return this.#appendInTurns(request, verdicts);
    for (const topic of topicData) {
      const answers = this.#answersOf(topic);
      for (const data of topic.partitionData) answers.push(this.#append(request, topic, data, verdicts));
    }
    this.#waitForPreparation();
    return null;
  }

  async #appendInTurns(request: PiecedProduceRequest, verdicts: Verdicts | null): Promise<void> {
    const turn = requestTurn(this.#call.services.clock);
    for (const topic of request.topicData) {
      const answers = this.#answersOf(topic);
      for (const data of topic.partitionData) {
        answers.push(this.#append(request, topic, data, verdicts));
        if (this.#batchesTaken % PARTITIONS_PER_CLOCK_CHECK === 0 && turn.isOver) await turn.next();
      }
    }
    this.#waitForPreparation();
  }

  #answersOf({ name, topicId }: PiecedTopic): PartitionAnswer[] {
    const partitionResponses: PartitionAnswer[] = [];
    this.#responses.push({ name, topicId, partitionResponses });
    return partitionResponses;
  }

  #append(
    request: PiecedProduceRequest,
    topic: PiecedTopic,
    data: PiecedPartition,
    verdicts: Verdicts | null,
  ): PartitionAnswer {
    const answer = this.#tryAppend(request, topic, data, verdicts);
    if (!isFirstBatch(data)) return answer;
    const { firstBatches, sweptAt } = this.#call.services;
    // A follower refuses a batch that needs preparation only afterwards.
    const isRetried = isRetriable(answer.errorCode) || this.#partitionOf(topic, data.index)?.isLed !== true;
    if (isRetried) firstBatches.expectRetry(topic, data, sweptAt);
    else firstBatches.forget(topic, data);
    return answer;
  }

  #overtakesFirstBatch(partition: Partition, topic: PiecedTopic, data: PiecedPartition): boolean {
    const { firstBatches, sweptAt } = this.#call.services;
    if (!firstBatches.isOvertaking(topic, data, sweptAt) || !partition.isLed) return false;
    if (partition.log.producers.lastOf(producerOf(data)) === undefined) return true;
    firstBatches.forget(topic, data); // another leader has appended it
    return false;
  }

  #tryAppend(
    request: PiecedProduceRequest,
    topic: PiecedTopic,
    data: PiecedPartition,
    verdicts: Verdicts | null,
  ): PartitionAnswer {
    const answer = new PartitionAnswer(this, data.index);
    const scanned = this.#scanned?.[this.#batchesTaken];
    this.#batchesTaken++;
    const partition = this.#check(request, topic, data, answer);
    if (partition === null) return answer;
    const verdict = verdicts === null ? UNVERIFIED : verdicts.of(partition);
    if (verdict.errorCode !== ErrorCode.NONE) {
      fail(answer, verdict.errorCode, verdict.message);
      return answer;
    }
    if (this.#acks === ALL && partition.lacksReplicas) {
      fail(answer, ErrorCode.NOT_ENOUGH_REPLICAS, "fewer replicas are in sync than min.insync.replicas");
      return answer;
    }
    if (this.#call.services.writes.of(partition.log.backlog).isStalled && partition.isLed) {
      fail(answer, ErrorCode.KAFKA_STORAGE_ERROR, "the partition's disk is stalled");
      return answer;
    }
    if (this.#overtakesFirstBatch(partition, topic, data)) {
      fail(answer, ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, "the producer's first batch has to be sent again first");
      return answer;
    }
    const isRestricted = mayNotErase(this.#call, partition);
    const appended = partition.log.config.schemaValidation === null && !isRestricted
      ? partition.appendInOrder(data.records!, verdict.guard, false, scanned)
      : this.#appendValidated(partition, data.records!, verdict, isRestricted);
    if (appended instanceof Promise) {
      (this.#prepared ??= []).push(this.#takeLater(answer, partition, appended, totalBytes(data.records!)));
    } else {
      this.#take(answer, partition, appended);
    }
    return answer;
  }

  #appendValidated(partition: Partition, records: readonly Uint8Array[], { guard }: Verdict, isRestricted: boolean) {
    const { registry } = this.#call.services;
    const check = async () => {
      const refusal = isRestricted ? await refusalOfErasures(this.#call, partition, records) : null;
      if (refusal !== null || partition.log.config.schemaValidation === null) return refusal;
      return registry === null ? NO_REGISTRY : registry.validate(partition, records);
    };
    return partition.appendChecked(records, guard, check);
  }

  writeBody(writer: Writer, call: Call): void {
    const nodeEndpoints = this.#hasErrors() ? this.#leaderHint() : NOWHERE_ELSE;
    const value = { responses: this.#responses, throttleTimeMs: call.throttleMs, nodeEndpoints };
    encodeInto(writer, produceResponse, call.version, value);
  }

  acked(answer: PartitionAnswer, error: Error | null): void {
    if (this.#isDone) return;
    answer.isPending = false;
    if (error !== null) this.#failAppend(answer, error);
    if (--this.#pending === 0) this.#finish();
  }

  onSweep(now: MonotonicMs): void {
    if (now < this.#deadline) return;
    for (const answer of this.#answers()) {
      if (answer.isPending) fail(answer, ErrorCode.REQUEST_TIMED_OUT, "not durable within the request's timeout");
    }
    this.#call.isDoneWithBytes = false; // the log is not
    this.#finish();
  }

  /** Null: `answer` says what is wrong. */
  #check(
    request: PiecedProduceRequest,
    topic: PiecedTopic,
    { index, records }: PiecedPartition,
    answer: PartitionAnswer,
  ): Partition | null {
    const { version, clientId } = this.#call;
    if (this.#acks < -1 || this.#acks > 1) {
      return fail(answer, ErrorCode.INVALID_REQUIRED_ACKS, "acks must be -1, 0 or 1");
    }
    const byId = version >= TOPIC_IDS_SINCE;
    const { name, topicId } = topic;
    const partition = this.#partitionOf(topic, index);
    if (partition === undefined) return fail(answer, this.#whyMissing(byId, name, topicId, index), null);
    if (isInternalTopic(partition.topic) && clientId !== ADMIN_CLIENT_ID) {
      return fail(answer, ErrorCode.INVALID_TOPIC_EXCEPTION, "only the broker writes to this topic");
    }
    const head = records?.[0];
    if (head === undefined || head.length < BATCH_HEADER_BYTES) {
      return fail(answer, ErrorCode.INVALID_RECORD, "exactly one record batch is needed");
    }
    const attributes = attributesOf(head, 0);
    if ((attributes & TRANSACTIONAL_BIT) !== 0 && request.transactionalId === null) {
      return fail(answer, ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED, "no transactional id");
    }
    if ((attributes & CODEC_MASK) === Codec.zstd && version < ZSTD_SINCE) {
      return fail(answer, ErrorCode.UNSUPPORTED_COMPRESSION_TYPE, "zstd needs version 7 or later");
    }
    return partition;
  }

  #whyMissing(byId: boolean, name: string, topicId: Uuid, index: number): ErrorCode {
    const { image } = this.#call.services.store;
    const topic = byId ? image.topicById(topicId) : image.topic(name);
    if (byId && topic === undefined) return ErrorCode.UNKNOWN_TOPIC_ID;
    return whyMissing(this.#call.services, topic, index);
  }

  #take(answer: PartitionAnswer, partition: Partition, appended: AppendResult): void {
    answer.logStartOffset = appended.logStartOffset;
    if (appended.ok) {
      answer.baseOffset = appended.baseOffset;
      answer.logAppendTimeMs = appended.logAppendTimeMs;
      answer.endOffset = appended.endOffset;
      answer.isPending = true;
      this.#pending++;
      if (this.#acks === 0) appended.whenSettled(answer);
      else partition.whenAcked(appended, this.#acks === ALL ? "isr" : "leader", answer);
      this.#writes?.push(appended.settled);
      return;
    }
    fail(answer, appended.errorCode, appended.message);
    if (appended.recordErrors !== undefined) {
      answer.recordErrors = appended.recordErrors.map(({ batchIndex, message }) => ({
        batchIndex,
        batchIndexErrorMessage: message,
      }));
    }
  }

  async #takeLater(
    answer: PartitionAnswer,
    partition: Partition,
    pending: Promise<AppendResult>,
    bytes: number,
  ): Promise<void> {
    const { backlog } = partition.log;
    backlog.clientBytes += bytes; // while it is being checked, too
    try {
      this.#take(answer, partition, await pending);
    } finally {
      backlog.release(bytes);
    }
  }

  #waitForPreparation(): void {
    this.#call.write = "appended";
    this.#call.caller.appended?.(this.#call);
    if (this.#prepared === null) return this.#waitForSettlement();
    Promise.all(this.#prepared).then(
      () => this.#waitForSettlement(),
      (error: unknown) => failCall(this.#call, error),
    );
  }

  #waitForSettlement(): void {
    const { quotas } = this.#call.services;
    // Its next requests are on their way already: they must not pass while this one is written.
    if (this.#acks === 0 && quotas !== null) this.#call.throttle(quotas.charge(this.#call));
    if (--this.#pending === 0) return this.#finish();
    if (this.#acks !== 0) this.#call.expiry = this;
    if (this.#writes !== null) this.#giveBackAfter(this.#writes);
  }

  /** A request that waits only for followers needs no memory. A failed write is reported in the response. */
  #giveBackAfter(writes: readonly Promise<void>[]): void {
    Promise.all(writes).then(() => {
      this.#call.holdsBytes = false;
      this.#call.caller.giveBackBytes?.();
    }, () => {});
  }

  #finish(): void {
    this.#isDone = true;
    if (this.#hasErrors()) this.#noteRefusals();
    if (this.#call.caller.knowsOwnTags === true) {
      for (const answer of this.#answers()) if (answer.endOffset === 0) answer.isUnwritten = true;
    }
    if (this.#acks === 0) this.#endUnanswered();
    this.#call.answer(this.#acks === 0 ? NO_ANSWER : this);
  }

  /** A producer may never look at its answers: the operator is told, too. */
  #noteRefusals(): void {
    const { caller: { remoteAddress: peer }, clientId: client, services: { logger, store } } = this.#call;
    const { image, partitions: { traffic } } = store;
    for (const { name, topicId, partitionResponses } of this.#responses) {
      const topic = topicId === ZERO_UUID ? image.topic(name) : image.topicById(topicId);
      for (const { errorCode, errorMessage: reason, index: partition } of partitionResponses) {
        // Leaders move all the time, and clients follow.
        if (errorCode === ErrorCode.NONE || errorCode === ErrorCode.NOT_LEADER_OR_FOLLOWER) continue;
        (topic === undefined ? traffic.others : traffic.of(topic.id)).failedProduces++;
        const fields = { topic: topic?.name ?? (name || topicId), partition, reason, client, peer };
        logger.info(`records were refused with ${errorName(errorCode)}`, fields);
      }
    }
  }

  #endUnanswered(): void {
    this.#call.services.requestMeter?.responded(this.#call);
    if (!this.#hasErrors()) return;
    for (const answer of this.#answers()) {
      if (answer.errorCode === ErrorCode.NONE) continue;
      this.#call.caller.abort(`a produce request with acks=0 failed with ${answer.errorCode}`);
      return;
    }
  }

  #failAppend(answer: PartitionAnswer, error: Error): void {
    this.#call.isDoneWithBytes = false; // a leader that was replaced may not have written them yet
    if (error instanceof KafkaError) return void fail(answer, error.errorCode, error.message);
    this.#call.services.logger.error(`an append failed: ${describeError(error)}`);
    fail(answer, ErrorCode.UNKNOWN_SERVER_ERROR, null);
  }

  #hasErrors(): boolean {
    for (const { partitionResponses } of this.#responses) {
      for (const { errorCode } of partitionResponses) if (errorCode !== ErrorCode.NONE) return true;
    }
    return false;
  }

  /** KIP-951: who leads instead. */
  #leaderHint(): readonly NodeAnswer[] {
    if (this.#call.version < LEADER_HINT_SINCE) return NOWHERE_ELSE;
    const { image } = this.#call.services.store;
    const leaders = new Set<number>();
    for (const { name, topicId, partitionResponses } of this.#responses) {
      for (const answer of partitionResponses) {
        if (answer.errorCode !== ErrorCode.NOT_LEADER_OR_FOLLOWER) continue;
        const topic = topicId === ZERO_UUID ? image.topic(name) : image.topicById(topicId);
        const leader = currentLeaderOf(this.#call.services, topic, answer.index);
        if (leader === undefined) continue;
        answer.currentLeader = leader;
        leaders.add(leader.leaderId);
      }
    }
    return leadersOf(this.#call, leaders);
  }

  #answers(): PartitionAnswer[] {
    return this.#responses.flatMap(({ partitionResponses }) => partitionResponses);
  }
}

function without(topics: readonly PiecedTopic[], denied: ReadonlySet<PiecedTopic>): PiecedTopic[] {
  return topics.filter((topic) => !denied.has(topic));
}

function isTransactional({ partitionData }: PiecedTopic): boolean {
  return partitionData.some(({ records }) => {
    const head = records?.[0];
    if (head === undefined || head.length < BATCH_HEADER_BYTES) return false;
    return (attributesOf(head, 0) & TRANSACTIONAL_BIT) !== 0;
  });
}

function fail(answer: PartitionAnswer, errorCode: ErrorCode, message: string | null): null {
  answer.errorCode = errorCode;
  answer.baseOffset = -1;
  answer.logAppendTimeMs = -1;
  if (message !== null) answer.errorMessage = message;
  return null;
}
