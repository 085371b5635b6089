import type { Uuid } from "../../../core/base/uuid.ts";
import type { StateRecord } from "../runtime/state_machine.ts";
import type { Cancel, Clock } from "../../../io/clock.ts";
import type { Logger } from "../../../io/logger.ts";
import type { Random } from "../../../io/random.ts";
import type { MetadataImage } from "../../../cluster/metadata/image.ts";
import type { ImageDelta } from "../../../cluster/metadata/image_delta.ts";
import type { BrokerConfig } from "../../../core/config/broker_config.ts";
import type { ErrorCode } from "../../../core/model/error_code.ts";

export type GroupType = "classic" | "consumer" | "share" | "streams";

/** Who says he may commit offsets. */
export interface OffsetCommitClaim {
  /** "" when the client names none. */
  readonly memberId: string;
  readonly groupInstanceId: string | null;
  /** Generation of a classic group, or epoch of a member; -1 when the client names none. */
  readonly epoch: number;
  readonly isTransactional: boolean;
  readonly apiVersion: number;
}

/**
 * Decides for one partition where the whole commit cannot be decided: a member of an older epoch may
 * commit what it was assigned in an epoch that is not newer (KIP-1251). The first code that is not NONE
 * refuses the whole request.
 */
export type PartitionJudge = (topicId: Uuid, partition: number, topic: string) => ErrorCode;

/** A group of any protocol, as far as its offsets and the admin APIs are concerned. */
export interface Group {
  readonly groupId: string;
  readonly type: GroupType;
  /** As ListGroups shows it: "Empty", "Stable", "PreparingRebalance", "Assigning" ... */
  readonly stateName: string;
  /** "" for a simple group, which only holds offsets; "consumer", "connect" ... */
  readonly protocolType: string;
  readonly memberCount: number;
  readonly isEmpty: boolean;
  /** False where the subscription is not known. */
  isSubscribedTo(topic: string): boolean;
  /** NONE, the code that refuses the request, or a judge of each partition. */
  judgeOffsetCommit(claim: OffsetCommitClaim): ErrorCode | PartitionJudge;
  /** `memberId` null and `memberEpoch` -1: the client names none. */
  judgeOffsetFetch(memberId: string | null, memberEpoch: number): ErrorCode;
  /** OffsetDelete of topics that nobody is subscribed to. */
  judgeOffsetDelete(): ErrorCode;
  judgeDelete(): ErrorCode;
  /** What deletes the group; its offsets are deleted by others. */
  tombstones(): StateRecord[];
  /**
   * From when the retention of an offset counts that was committed at `commitTimestampMs` for a topic that
   * the group is not subscribed to; null while offsets of this group do not expire at all.
   */
  offsetExpiryStartMs(commitTimestampMs: number): number | null;
}

/** What the groups of one shard work with. */
export interface GroupContext {
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** By group id, of every type: one group id is one group. */
  readonly groups: Map<string, Group>;
  config(): BrokerConfig;
  image(): MetadataImage;
  /** After a change that no record has made. */
  changed(groupId: string): void;
  /** See Shard.write. */
  write(records: readonly StateRecord[]): Promise<void>;
  /** Topics appeared, grew or went. Until the state is unloaded, or cancelled. */
  onImage(listener: (image: MetadataImage, delta: ImageDelta) => void): Cancel;
}
