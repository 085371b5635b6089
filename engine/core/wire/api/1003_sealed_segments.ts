/**
 * SealedSegments (1003): a leader rolls its log, and lists the segment files for a broker of its machine that will link
 * them. Kafka has no such API.
 *
 * Version 0, flexible.
 */
import { array, bool, int16, int32, int64, message, string, uuid } from "../schema.ts";

export const sealedSegmentsRequest = message({
  name: "SealedSegmentsRequest",
  apiKey: 1003,
  type: "request",
  versions: "0",
  flexible: "0+",
  listeners: ["broker"],
  fields: () => ({ topicId: uuid(), partition: int32(), leaderEpoch: int32() }),
});

export const sealedSegmentsResponse = message({
  name: "SealedSegmentsResponse",
  apiKey: 1003,
  type: "response",
  versions: "0",
  flexible: "0+",
  fields: () => ({
    errorCode: int16(),
    logStartOffset: int64(),
    /** Where the last segment ends. The leader has a producer snapshot there. */
    endOffset: int64(),
    epochs: array({ epoch: int32(), startOffset: int64() }),
    /** -1: the log was never compacted. */
    cleanedUpTo: int64(),
    purgedBelow: int64(),
    /** Empty if the log has to be copied. */
    segments: array({ baseOffset: int64(), sizeBytes: int64(), identity: string(), hasTxnIndex: bool() }),
  }),
});
