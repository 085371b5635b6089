/** What CreateTopics does differently for a topic that continues from tiered storage. */
import { METADATA_TOPIC_ID, ZERO_UUID } from "../../../core/base/uuid.ts";
import type { Uuid } from "../../../core/base/uuid.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import type { LeaderEpoch } from "../../../core/model/offsets.ts";
import type { PartitionImage } from "../image.ts";
import { Refusal } from "./plan.ts";
import type { PlanContext } from "./plan.ts";
import type { MetadataRecord } from "../records.ts";
import { RECOVERY_EPOCHS } from "../configs/tiered_topics.ts";

export interface RecoveryRequest {
  /** Absent or zero: an ordinary new topic. */
  readonly recoveredId?: Uuid;
  /** How often the topic was recovered, this time included. */
  readonly recoveries?: number;
}

export interface Recovery {
  readonly topicId: Uuid;
  /** The initial state of each partition. */
  readonly state: Pick<PartitionImage, "leaderEpoch">;
  readonly records: readonly MetadataRecord[];
}

/** Leader epochs have 31 bits. */
const RECOVERIES_MAX = 2000;
/** More than a cluster hands out between two recoveries. */
const PRODUCER_IDS_PER_RECOVERY = 2 ** 40;

export function isRecovered({ recoveredId = ZERO_UUID }: RecoveryRequest): boolean {
  return recoveredId !== ZERO_UUID;
}

/** Throws Refusal. */
export function recoveryOf(
  { image }: PlanContext,
  request: RecoveryRequest,
  configs: ReadonlyMap<string, string>,
): Recovery | null {
  if (!isRecovered(request)) return null;
  const topicId = request.recoveredId!;
  const recoveries = request.recoveries ?? 0;
  const refuse = (text: string): Refusal => new Refusal(ErrorCode.INVALID_REQUEST, text);
  if (configs.get("remote.storage.enable") !== "true") throw refuse("Only a tiered topic can be recovered.");
  if (recoveries < 1 || recoveries > RECOVERIES_MAX) throw refuse(`A topic can be recovered ${RECOVERIES_MAX} times.`);
  if (image.topicById(topicId) !== undefined || topicId === METADATA_TOPIC_ID)
    throw refuse(`The topic ID ${topicId} is in use.`);
  // Followers take producer state from the store, and would take a new producer's batches for duplicates.
  const nextProducerId = recoveries * PRODUCER_IDS_PER_RECOVERY;
  const { epoch: brokerEpoch, id: brokerId } = image.brokers.values().next().value!;
  const skip: MetadataRecord = { kind: "producerIds", version: 0, value: { brokerId, brokerEpoch, nextProducerId } };
  const state = { leaderEpoch: (recoveries * RECOVERY_EPOCHS) as LeaderEpoch };
  return { topicId, state, records: nextProducerId > image.nextProducerId ? [skip] : [] };
}
