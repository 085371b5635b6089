import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import * as batch from "../../core/model/record_batch.ts";
import { incrementSequence } from "../../storage/producers/producer_entry.ts";
import type { ProducerBatch } from "../../storage/producers/producer_state.ts";
import type { VerificationGuard } from "../../storage/segment/verification.ts";
import type { OwnedPartition } from "../owned_partition.ts";
import type { PlannedBatch } from "../writes/write.ts";
import { invalid } from "./queries.ts";

/** A late request arrives within seconds, and few retries end in a conflict. */
const FENCED_PRODUCERS_MAX = 1_000;

/** By partition and producer id: the highest epoch that is refused. */
const FENCED = new WeakMap<OwnedPartition, Map<number, number>>();

/** The batches that an idempotent producer has sent to one partition, in one request. */
export class SentBatches {
  readonly target: OwnedPartition;
  readonly batches: readonly PlannedBatch[];
  /** The place of its first record among the addresses of the write, which has no others. */
  readonly firstResult: number;
  readonly #headers: readonly ProducerBatch[];

  /** Throws KafkaError. */
  constructor(target: OwnedPartition, sent: readonly Uint8Array[], firstResult: number, isTransactional: boolean) {
    this.target = target;
    this.firstResult = firstResult;
    this.#headers = sent.map(headerOf);
    const [first] = this.#headers;
    let sequence = first?.baseSequence ?? 0;
    this.batches = this.#headers.map(({ attributes, baseSequence, lastOffsetDelta, ...producer }, at) => {
      const isOfFirst = producer.producerId === first!.producerId && producer.producerEpoch === first!.producerEpoch;
      if (!isOfFirst || producer.producerId < 0 || baseSequence !== sequence) {
        throw invalid("the batches of a partition need one producer, and consecutive sequence numbers");
      }
      if (((attributes & batch.TRANSACTIONAL_BIT) !== 0) !== isTransactional) {
        throw invalid("a batch is transactional exactly if the request has a transactional id");
      }
      sequence = incrementSequence(baseSequence, lastOffsetDelta + 1);
      // The log keeps the bytes beyond the response if the commit is late.
      const bytes = Buffer.from(sent[at]!);
      return {
        target,
        bytes,
        resultIndexes: at === 0 ? [firstResult] : [],
        sender: { ...producer, sequence: baseSequence },
      };
    });
  }

  /** Whether an earlier copy of the request has appended the batches. */
  isStored(): boolean {
    return this.target.partition.log.producers.checkClient(this.#headers.at(-1)!, null)?.kind === "duplicate";
  }

  /** Resolves to the base offset of the earlier copy, when that is committed. */
  async storedOffset(): Promise<number> {
    if (!this.isStored()) {
      throw new KafkaError(
        ErrorCode.DUPLICATE_SEQUENCE_NUMBER,
        `${this.target.name} has forgotten the write's offsets`,
      );
    }
    const before = this.#headers.slice(0, -1).reduce((sum, { lastOffsetDelta }) => sum + lastOffsetDelta + 1, 0);
    return (await this.#append(this.batches.at(-1)!, null)) - before;
  }

  /**
   * For a retry that is not stored. The log has forgotten a producer whose sequence has begun. It may also have missed
   * a first batch, if that looked expired from the start, or was deleted before this replica copied the partition.
   * Throws KafkaError, which leaves the outcome open.
   */
  requireRemembered(expiredBeforeMs: number, isReplica: boolean): void {
    const { name, partition } = this.target;
    const { baseSequence, producerId } = this.#headers[0]!;
    if (partition.log.producers.has(producerId)) return;
    const isExpired = batch.maxTimestampOf(this.batches.at(-1)!.bytes, 0) <= expiredBeforeMs;
    if (baseSequence === 0 && !isExpired && !(isReplica && partition.log.logStartOffset > 0)) return;
    throw new KafkaError(ErrorCode.UNKNOWN_PRODUCER_ID, `${name} no longer knows whether it has stored this write`);
  }

  /** Other writes share a joint commit, so any refusal of these batches must be found first. Throws KafkaError. */
  requireAcceptable(): void {
    const { name, partition } = this.target;
    const header = this.#headers[0]!;
    const { config, producers } = partition.log;
    const refusal = producers.checkClient(header, null);
    if (refusal?.kind === "refused") throw new KafkaError(refusal.errorCode, `${name}: ${refusal.message}`);
    const isOfCoordinator = (producers.lastOf(header.producerId)?.coordinatorEpoch ?? 0) > 0;
    if (isOfCoordinator && (header.attributes & batch.TRANSACTIONAL_BIT) === 0)
      throw invalid("a transactional producer");
    if (header.producerEpoch <= (FENCED.get(this.target)?.get(header.producerId) ?? -1)) {
      throw new KafkaError(ErrorCode.INVALID_PRODUCER_EPOCH, `${name}: a later copy of this write has met a conflict`);
    }
    if (config.schemaRegistryManaged) {
      throw new KafkaError(ErrorCode.INVALID_RECORD, `${name}: only the built-in schema registry writes to this topic`);
    }
    if (partition.lacksReplicas) {
      throw new KafkaError(
        ErrorCode.NOT_ENOUGH_REPLICAS,
        `${name}: fewer replicas are in sync than min.insync.replicas`,
      );
    }
  }

  /** Refuses the producer's epoch from now on. */
  fence(): void {
    const [header] = this.#headers;
    if (header === undefined) return;
    const fenced = FENCED.get(this.target) ?? new Map<number, number>();
    FENCED.set(this.target, fenced.set(header.producerId, header.producerEpoch));
    if (fenced.size > FENCED_PRODUCERS_MAX) fenced.delete(fenced.keys().next().value!);
  }

  /** Throws KafkaError if nothing was appended. The result resolves to the base offset when that is committed. */
  appendAlone(guard: VerificationGuard | null): Promise<number> {
    return this.#append(this.batches[0]!, guard);
  }

  #append({ bytes }: PlannedBatch, guard: VerificationGuard | null): Promise<number> {
    const { name, partition } = this.target;
    const result = partition.append([bytes], "client", guard);
    if (!result.ok) throw new KafkaError(result.errorCode, `${name}: ${result.message}`);
    return partition.committed(result).then(() => result.baseOffset);
  }
}

function headerOf(bytes: Uint8Array): ProducerBatch {
  if (bytes.length < batch.BATCH_HEADER_BYTES) throw invalid("a batch is shorter than its header");
  return {
    producerId: batch.producerIdOf(bytes, 0),
    producerEpoch: batch.producerEpochOf(bytes, 0),
    baseSequence: batch.baseSequenceOf(bytes, 0),
    lastOffsetDelta: batch.lastOffsetDeltaOf(bytes, 0),
    attributes: batch.attributesOf(bytes, 0),
  };
}
