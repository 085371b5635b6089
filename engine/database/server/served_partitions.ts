import type { Uuid } from "../../core/base/uuid.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { DataDirectoryError, KafkaError, UsageError } from "../../core/model/errors.ts";
import { CompressionError } from "../../core/model/compression.ts";
import { RecordsError } from "../../core/model/records.ts";
import type { TopicImage } from "../../cluster/metadata/image.ts";
import { REMOTE_METADATA_TOPIC, isInternalTopic } from "../../core/model/topic_name.ts";
import type { Lifetime } from "../../io/async/lifetime.ts";
import type { Soon } from "../../io/disk.ts";
import type { Call } from "../../server/kafka/call.ts";
import { whyMissing } from "../../server/kafka/cluster_view.ts";
import type { Need } from "../../server/security/authorizer.ts";
import type { Partition } from "../../storage/partition/partition.ts";
import type { OwnedPartition } from "../owned_partition.ts";
import type { SharedEngine } from "../shared_engine.ts";
import { Turn } from "../../io/async/turn.ts";

export interface NamedPartition {
  readonly topicId: Uuid;
  readonly partition: number;
}

/** The partitions of a broker, as the requests of other processes find them and wait for them. */
export class ServedPartitions {
  readonly engine: SharedEngine;
  /** Stops with the broker. */
  readonly lifetime: Lifetime;

  constructor(engine: SharedEngine, lifetime: Lifetime) {
    this.engine = engine;
    this.lifetime = lifetime;
  }

  /** A replica on this broker, whoever leads it. Throws KafkaError, or rejects with it. */
  find(call: Call, { partition: index, topicId }: NamedPartition, needs: readonly Need[]): Soon<OwnedPartition> {
    const { partitions } = this.engine.store;
    const topic = this.topicOf(call, topicId, needs);
    const opened = (): Soon<OwnedPartition> => {
      const partition = partitions.findById(topicId, index);
      if (partition === undefined) {
        const reason = partitions.failureOf(topicId, index)?.message ?? "it is not on this broker";
        throw new KafkaError(whyMissing(call.services, topic, index), `${topic.name}-${index}: ${reason}`);
      }
      return this.engine.openReplica(topic, partition);
    };
    return (partitions.mayHaveLongLogsToOpen && partitions.openLongLogs([[topic, index]])?.then(opened)) || opened();
  }

  /** Throws KafkaError. */
  topicOf(call: Call, topicId: Uuid, needs: readonly Need[]): TopicImage {
    const topic = this.engine.image.topicById(topicId);
    if (topic === undefined) throw new KafkaError(ErrorCode.UNKNOWN_TOPIC_ID, `no topic has the id ${topicId}`);
    const permissions = call.services.access?.permissionsOf(call);
    if (permissions !== undefined && !needs.every((need) => permissions.allow(need, topic.name))) {
      throw new KafkaError(ErrorCode.TOPIC_AUTHORIZATION_FAILED, "this user is not authorized for the topic");
    }
    if (isInternalTopic(topic.name) || topic.name === REMOTE_METADATA_TOPIC) {
      throw new KafkaError(ErrorCode.INVALID_TOPIC_EXCEPTION, `${topic.name} is an internal topic`);
    }
    return topic;
  }

  /**
   * Brings the index up to date until `isReady`, which is asked after each progress. Resolves to false at the deadline,
   * or if this node stops leading. It leaves no waiter behind, so a client can ask again and again.
   */
  async until(target: OwnedPartition, isReady: () => boolean, deadlineMs: number, usesIndex = true): Promise<boolean> {
    const { partition } = target;
    const { clock } = target.machine;
    for (const turn = new Turn(clock); !isReady();) {
      const leftMs = deadlineMs - clock.monotonicMs();
      if (leftMs <= 0 || !partition.isLed || this.lifetime.isStopped) return false;
      const { index } = target;
      if (usesIndex && index?.covers(null, partition.lastStableOffset) !== true) {
        await this.lifetime.within<unknown>(leftMs, index?.catchUp() ?? target.whenIndex());
        if (turn.isOver) await turn.next();
      } else {
        const progress = Promise.withResolvers<void>();
        await this.lifetime.within(leftMs, progress.promise).finally(partition.wait({ onProgress: progress.resolve }));
      }
    }
    return true;
  }
}

/** A new leader does not know yet what its predecessor has committed. Throws KafkaError. */
export function requireLed(partition: Partition, leaderEpoch: number = partition.leaderEpoch): void {
  const name = `${partition.topic}-${partition.index}`;
  if (!partition.isLed || partition.leaderEpoch !== leaderEpoch) {
    throw new KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER, `${name} has another leader or leader epoch`);
  }
  if (partition.leadership?.hasReachedEpoch === false) {
    throw new KafkaError(ErrorCode.OFFSET_NOT_AVAILABLE, `the new leader of ${name} waits for its followers`);
  }
}

/** Rethrows an error that is a bug. */
export function refusalOf(error: unknown): { readonly errorCode: ErrorCode; readonly errorMessage: string } {
  if (error instanceof KafkaError) return { errorCode: error.errorCode, errorMessage: error.message };
  if (error instanceof DataDirectoryError)
    return { errorCode: ErrorCode.KAFKA_STORAGE_ERROR, errorMessage: error.message };
  if (error instanceof CompressionError || error instanceof RecordsError) {
    return { errorCode: ErrorCode.CORRUPT_MESSAGE, errorMessage: `a batch cannot be decoded: ${error.message}` };
  }
  if (error instanceof UsageError) return { errorCode: ErrorCode.INVALID_REQUEST, errorMessage: error.message };
  throw error;
}
