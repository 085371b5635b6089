/**
 * BrokerHeartbeat (63): a broker stays alive, asks to be unfenced or to shut down (KIP-631).
 *
 * Versions 0-2, flexible always; failed log directories from 1 (KIP-858), cordoned ones from 2.
 * Controller listeners only.
 *
 * `impairedReplicas`, `handsOver` (cluster/controller/hand_over.ts), `leaderlessLogs` (log_reports.ts), the times
 * (clock_reports.ts), `suspects`, `ownDelayMs`, `sickBrokers` (sick_brokers.ts), the leases (lease_recalls.ts),
 * `volume`, `trialTarget` and `saturatedIds` (weak_volumes.ts) are Millrace's. Apache Kafka skips tags that it does not know.
 */
import { OWN_TAGS_FROM } from "../own_tags.ts";
import { array, bool, float64, int16, int32, int64, int8, message, nullableArray, nullableStruct, uuid } from "../schema.ts";

export const brokerHeartbeatRequest = message({
  name: "BrokerHeartbeatRequest",
  apiKey: 63,
  type: "request",
  versions: "0-2",
  flexible: "0+",
  listeners: ["controller"],
  fields: () => ({
    brokerId: int32(),
    brokerEpoch: int64({ default: -1 }),
    currentMetadataOffset: int64(),
    wantFence: bool(),
    wantShutDown: bool(),
    offlineLogDirs: array(uuid(), { versions: "1+", tag: 0 }),
    cordonedLogDirs: nullableArray(uuid(), { versions: "2+", default: null, tag: 1 }),
    impairedReplicas: array(
      { topicId: uuid(), partitionIndex: int32(), impairment: int8(), isBlocked: bool() },
      { tag: OWN_TAGS_FROM },
    ),
    leaderlessLogs: nullableArray(
      {
        topicId: uuid(),
        partitionIndex: int32(),
        leaderEpoch: int32(),
        endOffset: int64(),
        epochs: array({ epoch: int32(), startOffset: int64() }),
        isLost: bool(),
        damagedEnd: int64({ default: -1, tag: 0 }),
      },
      { default: null, tag: OWN_TAGS_FROM + 1 },
    ),
    wallMs: int64({ default: -1, tag: OWN_TAGS_FROM + 2 }),
    suspects: array({ brokerId: int32(), symptom: int8() }, { tag: OWN_TAGS_FROM + 3 }),
    ownDelayMs: int32({ default: -1, tag: OWN_TAGS_FROM + 4 }),
    impairedPages: int32({ default: 1, tag: OWN_TAGS_FROM + 5 }),
    leaderlessPages: int32({ default: 1, tag: OWN_TAGS_FROM + 6 }),
    leaseVersion: int64({ default: -1, tag: OWN_TAGS_FROM + 7 }),
    leasedTopics: array(uuid(), { tag: OWN_TAGS_FROM + 8 }),
    volume: nullableStruct(
      { isSaturated: bool(), overdueShare: float64(), bytesPerMs: float64(), requestsPerMs: float64(), trailingIds: array(int32()), weakIds: array(int32()) },
      { default: null, tag: OWN_TAGS_FROM + 9 },
    ),
  }),
});

export const brokerHeartbeatResponse = message({
  name: "BrokerHeartbeatResponse",
  apiKey: 63,
  type: "response",
  versions: "0-2",
  flexible: "0+",
  fields: () => ({
    throttleTimeMs: int32(),
    errorCode: int16(),
    isCaughtUp: bool({ default: false }),
    isFenced: bool({ default: true }),
    shouldShutDown: bool(),
    handsOver: bool({ default: false, tag: OWN_TAGS_FROM }),
    earliestMs: int64({ default: -1, tag: OWN_TAGS_FROM + 1 }),
    latestMs: int64({ default: -1, tag: OWN_TAGS_FROM + 2 }),
    sickBrokers: array({ brokerId: int32(), symptom: int8() }, { tag: OWN_TAGS_FROM + 3 }),
    recalledLeases: nullableArray(uuid(), { default: null, tag: OWN_TAGS_FROM + 4 }),
    trialTarget: nullableStruct({ bytesPerMs: float64(), requestsPerMs: float64() }, { default: null, tag: OWN_TAGS_FROM + 5 }),
    saturatedIds: array(int32(), { tag: OWN_TAGS_FROM + 6 }),
  }),
});
