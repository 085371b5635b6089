/**
 * DescribeQueue (1007): how far a job queue's share group has come in one partition. Kafka has no such API.
 *
 * Version 0, flexible.
 */
import { array, int16, int32, int64, message, string, uuid } from "../schema.ts";

export const describeQueueRequest = message({
  name: "DescribeQueueRequest",
  apiKey: 1007,
  type: "request",
  versions: "0",
  flexible: "0+",
  listeners: ["broker"],
  fields: () => ({ topicId: uuid(), partition: int32() }),
});

export const describeQueueResponse = message({
  name: "DescribeQueueResponse",
  apiKey: 1007,
  type: "response",
  versions: "0",
  flexible: "0+",
  fields: () => ({
    throttleTimeMs: int32(),
    errorCode: int16(),
    errorMessage: string({ default: "" }),
    logStartOffset: int64(),
    /** Every job below it is finished. */
    startOffset: int64(),
    acquiredCount: int32(),
    /** Offsets in [from, to) that no member holds or has finished. They include transaction markers. */
    available: array({ from: int64(), to: int64() }),
  }),
});
