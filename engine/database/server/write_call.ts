import { probe } from "../../core/base/probes.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { LOOKUP_WAIT_MS_MAX } from "../../core/wire/api/1004_key_lookup.ts";
import { ANY_OFFSET, NO_OFFSET_EXPECTED, WRITE_ITEMS_MAX } from "../../core/wire/api/1005_database_write.ts";
import type { databaseWriteRequest, databaseWriteResponse } from "../../core/wire/api/1005_database_write.ts";
import type { ValueOf } from "../../core/wire/schema.ts";
import { within } from "../../io/async/wait.ts";
import { positionMetadata, positionOffset } from "../../server/coordinators/group/committed_offset.ts";
import type { AnswerOf, Call } from "../../server/kafka/call.ts";
import { mayNotErase, refusalOfErasures } from "../../server/kafka/erasure_permissions.ts";
import { ADDS_SINCE_VERSION, verifyTransaction } from "../../server/kafka/handlers/produce_verification.ts";
import { READ_GROUP, READ_TOPIC, WRITE_ID, WRITE_TOPIC } from "../../server/security/needs.ts";
import type { VerificationGuard } from "../../storage/segment/verification.ts";
import { ConflictError } from "../conflict_error.ts";
import { searchKeyOf } from "../keys/index_part.ts";
import { compress, needsCompression } from "../writes/batches.ts";
import { EndOffsetCondition, LastOffsetCondition } from "../writes/conditions.ts";
import type { Condition, PartitionCondition } from "../writes/conditions.ts";
import { StoredOffsets } from "../writes/stored_offsets.ts";
import type { PositionSave } from "../writes/write.ts";
import { invalid } from "./queries.ts";
import { SentBatches } from "./sent_batches.ts";
import { refusalOf, requireLed } from "./served_partitions.ts";
import type { ServedPartitions } from "./served_partitions.ts";

type Request = ValueOf<typeof databaseWriteRequest>;
type Response = AnswerOf<typeof databaseWriteResponse>;
type Conflict = Response["conflicts"][number];

/** Below the time for which a client waits for a response. */
const COMMIT_MS_MAX = 5_000;
/** For reading the key index, which for thousands of keys takes longer than a request waits for transactions. */
const INDEX_MS_MAX = 3_000;
/** A message quotes its key, which can be longer than a string of the protocol. */
const MESSAGE_LENGTH_MAX = 1_000;

/** One DatabaseWrite request. As in the Writer, its conditions are verified and its batches appended in one step. */
export class WriteCall {
  readonly #served: ServedPartitions;
  readonly #request: Request;
  readonly #call: Call;
  readonly #parts: SentBatches[] = [];
  readonly #conditions: PartitionCondition[] = [];
  readonly #saves: PositionSave[] = [];
  #guard: VerificationGuard | null = null;
  #mayBeWritten = false;

  constructor(served: ServedPartitions, request: Request, call: Call) {
    this.#served = served;
    this.#request = request;
    this.#call = call;
  }

  async respond(): Promise<Response> {
    try {
      await this.#admit();
      await this.#prepareBatches();
      return await this.#write();
    } catch (error) {
      // A log that is being truncated fails as if its topic had been deleted.
      const isMoved = this.#parts.some(({ target }) => !target.partition.isLed);
      const errorCode = isMoved ? ErrorCode.NOT_LEADER_OR_FOLLOWER : refusalOf(error).errorCode;
      return { ...refusalOf(error), errorCode, mayBeWritten: this.#mayBeWritten, baseOffsets: [], conflicts: [] };
    }
  }

  get #needsJournal(): boolean {
    return this.#saves.length > 0 || this.#parts.reduce((sum, { batches }) => sum + batches.length, 0) > 1;
  }

  get #hasWitnesses(): boolean {
    return this.#parts.some(({ target }) => target.partition.electableReplicas.length > 0);
  }

  async #admit(): Promise<void> {
    const { partitions, positions, transactionalId } = this.#request;
    const call = this.#call;
    const served = this.#served;
    const count = partitions.reduce((sum, each) => sum + 1 + each.batches.length + each.conditions.length, 0);
    if (count + positions.length > WRITE_ITEMS_MAX) {
      throw transactionalId === null ? needsTransaction() : invalid(`more than ${WRITE_ITEMS_MAX} conditions`);
    }
    const permissions = call.services.access?.permissionsOf(call);
    if (transactionalId !== null && permissions?.allow(WRITE_ID, transactionalId) === false) {
      throw new KafkaError(ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED, `not authorized for ${transactionalId}`);
    }
    if (served.engine.store.peers !== null && (partitions.length !== 1 || positions.length > 0))
      throw needsTransaction();
    for (const asked of partitions) {
      const needs = [
        asked.batches.length > 0 ? WRITE_TOPIC : READ_TOPIC,
        ...asked.conditions.slice(0, 1).map(() => READ_TOPIC),
      ];
      const target = await served.find(call, asked, needs);
      this.#parts.push(new SentBatches(target, asked.batches, this.#parts.length, transactionalId !== null));
      for (const { expected, key } of asked.conditions) {
        const last = expected === NO_OFFSET_EXPECTED ? null : expected;
        this.#conditions.push(
          key === null
            ? new EndOffsetCondition(target, expected)
            : new LastOffsetCondition(target, null, searchKeyOf(key), last, asked.own),
        );
      }
    }
    if (new Set(this.#parts.map(({ target }) => target)).size < partitions.length) throw invalid("a partition twice");
    for (const position of positions) {
      if (permissions?.allow(READ_GROUP, position.name) === false) {
        throw new KafkaError(ErrorCode.GROUP_AUTHORIZATION_FAILED, `not authorized for the group ${position.name}`);
      }
      this.#saves.push(this.#planSave(position));
    }
    if (this.#needsJournal && (served.engine.store.peers !== null || transactionalId !== null))
      throw needsTransaction();
  }

  #planSave({ expected, name, offset, partition, topicId }: Request["positions"][number]): PositionSave {
    const topic = this.#served.topicOf(this.#call, topicId, [READ_TOPIC]);
    if (topic.partitions[partition] === undefined) throw invalid(`${topic.name} has no partition ${partition}`);
    const stored = new StoredOffsets(this.#served.engine, name, topic);
    const metadata = positionMetadata(topicId, topic.partitions[partition].leaderEpoch);
    const verify = (): void => {
      const actual = positionOffset(stored.get(partition), topicId);
      if (expected !== ANY_OFFSET && expected !== (actual ?? NO_OFFSET_EXPECTED)) throw new ConflictError("", actual);
    };
    const guarded = expected === ANY_OFFSET ? [] : [partition];
    return stored.planSave({ offsets: new Map([[partition, offset]]), metadataAt: () => metadata, guarded, verify });
  }

  async #prepareBatches(): Promise<void> {
    const { addsPartition, transactionalId } = this.#request;
    const { services } = this.#call;
    this.#requireLed();
    for (const batch of this.#parts.flatMap(({ batches }) => batches)) {
      const { partition } = batch.target;
      if (mayNotErase(this.#call, partition)) {
        const refusal = await refusalOfErasures(this.#call, partition, [batch.bytes]);
        if (refusal !== null) throw new KafkaError(refusal.errorCode, refusal.message);
      }
      if (partition.log.config.schemaValidation !== null) {
        if (services.registry === null) throw new KafkaError(ErrorCode.INVALID_RECORD, "no schema registry is running");
        const refusal = await services.registry.validate(partition, [batch.bytes]);
        if (refusal !== null) throw new KafkaError(refusal.errorCode, refusal.message);
      }
      if (needsCompression(batch)) await compress(batch);
      if (transactionalId === null) continue;
      const { index, topic: name, topicId } = partition;
      const topicData = [{ name, topicId, partitionData: [{ index, records: [batch.bytes] }] }];
      const asker = { services, version: addsPartition ? ADDS_SINCE_VERSION : ADDS_SINCE_VERSION - 1 };
      const request = { transactionalId, acks: -1, timeoutMs: COMMIT_MS_MAX, topicData };
      const verdict = (await verifyTransaction(asker, request, services.clock.monotonicMs() + COMMIT_MS_MAX)).of(
        partition,
      );
      if (verdict.errorCode !== ErrorCode.NONE) throw new KafkaError(verdict.errorCode, verdict.message ?? "");
      this.#guard = verdict.guard;
    }
  }

  async #write(): Promise<Response> {
    const startMs = this.#call.services.clock.monotonicMs();
    const deadlineMs = startMs + Math.min(this.#request.maxWaitMs, LOOKUP_WAIT_MS_MAX);
    const all: Condition[] = [...this.#conditions, ...this.#saves];
    for (;;) {
      this.#requireLed();
      const written = this.#parts.filter(({ batches }) => batches.length > 0);
      if (written.some((part) => part.isStored())) {
        probe("a conditional write is repeated");
        return this.#done(written.map((part) => part.storedOffset()));
      }
      if (this.#request.isRetry) this.#requireRemembered(written);
      for (const part of written) part.requireAcceptable();
      const undecided = all.filter((condition) => !condition.isDecidable());
      const conflicts =
        undecided.length > 0 ? await this.#decide(undecided, deadlineMs, startMs + INDEX_MS_MAX) : conflictsOf(all);
      if (conflicts.length > 0 && !written.some((part) => part.isStored())) return this.#refuse(conflicts);
      if (undecided.length === 0) return this.#done(this.#append(written));
    }
  }

  #requireRemembered(written: readonly SentBatches[]): void {
    const { clock, config, peers } = this.#served.engine.store;
    const expiredBeforeMs = clock.wallMs() - config.number("producer.id.expiration.ms");
    for (const part of written) part.requireRemembered(expiredBeforeMs, peers !== null);
  }

  #requireLed(): void {
    this.#request.partitions.forEach(({ leaderEpoch, partitionCount, topicId }, at) => {
      requireLed(this.#parts[at]!.target.partition, leaderEpoch);
      const count = this.#served.engine.image.topicById(topicId)?.partitions.length;
      if (partitionCount === -1 || partitionCount === count) return;
      throw new KafkaError(ErrorCode.INVALID_PARTITIONS, `the topic has ${count} partitions, not ${partitionCount}`);
    });
  }

  /** Waits for the appends that the conditions depend on. Resolves to the conflicts that no later append can undo. */
  async #decide(undecided: readonly Condition[], deadlineMs: number, indexDeadlineMs: number): Promise<Conflict[]> {
    const served = this.#served;
    const { clock } = this.#call.services;
    const ends = new Map(this.#parts.map(({ target }) => [target, target.partition.log.logEndOffset]));
    const conflicts: Conflict[] = [];
    let limitMs = Math.max(deadlineMs, indexDeadlineMs);
    for (const condition of undecided) {
      let isReached = true;
      let untilMs = deadlineMs;
      if (condition instanceof LastOffsetCondition) {
        const { key, own, target } = condition;
        const covers = (offset: number): boolean => target.index?.covers(key, offset, own) === true;
        const { lastStableOffset } = target.partition;
        untilMs = Math.max(deadlineMs, indexDeadlineMs);
        isReached =
          (await served.until(target, () => covers(lastStableOffset), untilMs)) &&
          (await served.until(target, () => covers(ends.get(target)!), deadlineMs));
        if (isReached && !covers(Infinity)) {
          // A key that is written all the time is never without an append in flight.
          limitMs = deadlineMs;
          const failure = await condition.verifyCommitted().then(() => null, asConflict);
          if (failure !== null) conflicts.push({ index: this.#conditions.indexOf(condition), ...failure });
          continue;
        }
      } else if (condition instanceof EndOffsetCondition) {
        const { target } = condition;
        const isStable = (): boolean => target.partition.lastStableOffset >= ends.get(target)!;
        isReached = await served.until(target, isStable, deadlineMs, false);
      }
      limitMs = Math.min(limitMs, untilMs);
      const leftMs = Math.max(0, untilMs - clock.monotonicMs());
      if (
        isReached &&
        (await served.lifetime.within(
          leftMs,
          condition.prepare().then(() => true),
        ))
      )
        continue;
      limitMs = -Infinity;
      break;
    }
    if (conflicts.length > 0 || clock.monotonicMs() < limitMs) return conflicts;
    throw new KafkaError(ErrorCode.UNSTABLE_OFFSET_COMMIT, "a condition waits for a transaction or for the key index");
  }

  #refuse(conflicts: Conflict[]): Response {
    this.#requireLed();
    if (this.#request.isRetry) for (const part of this.#parts) part.fence();
    return { errorCode: ErrorCode.NONE, baseOffsets: [], conflicts, hasWitnesses: this.#hasWitnesses };
  }

  /** The results resolve to the base offsets when the write is committed. */
  #append(written: readonly SentBatches[]): Promise<number>[] {
    if (!this.#needsJournal) return written.map((part) => part.appendAlone(this.#guard));
    const batches = written.flatMap((part) => part.batches);
    const committed = this.#served.engine.writer.commitJointly({ batches, conditions: [], saves: this.#saves });
    if (committed === null) throw needsTransaction();
    const firsts = written.map((part) => committed.then((addresses) => addresses[part.firstResult]!.offset));
    return [...firsts, committed.then(() => -1)];
  }

  async #done(committing: readonly Promise<number>[]): Promise<Response> {
    this.#mayBeWritten = true;
    const hasWitnesses = this.#hasWitnesses;
    const offsets = await within(this.#call.services.clock, COMMIT_MS_MAX, Promise.all(committing), () => {
      throw new KafkaError(ErrorCode.REQUEST_TIMED_OUT, "the write is not committed yet");
    });
    const baseOffsets = this.#parts.map(({ batches }) => (batches.length === 0 ? -1 : offsets.shift()!));
    return { errorCode: ErrorCode.NONE, baseOffsets, conflicts: [], hasWitnesses };
  }
}

function conflictsOf(conditions: readonly Condition[]): Conflict[] {
  return conditions.flatMap((condition, index) => {
    try {
      condition.verify();
      return [];
    } catch (error) {
      return { index, ...asConflict(error) };
    }
  });
}

function asConflict(error: unknown): Omit<Conflict, "index"> {
  if (!(error instanceof ConflictError)) throw error;
  return { actual: error.actual ?? NO_OFFSET_EXPECTED, message: error.message.slice(0, MESSAGE_LENGTH_MAX) };
}

function needsTransaction(): KafkaError {
  return new KafkaError(ErrorCode.TRANSACTION_ABORTABLE, "this write needs a transaction");
}
