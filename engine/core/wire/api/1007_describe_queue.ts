/**
 * DescribeQueue (1007): how far a job queue's share group has come in one partition, or how many jobs a partition has.
 * Kafka has no such API.
 *
 * Version 0, flexible.
 */
import { int16, int32, int64, message, string, uuid } from "../schema.ts";

export const describeQueueRequest = message({
  name: "DescribeQueueRequest",
  apiKey: 1007,
  type: "request",
  versions: "0",
  flexible: "0+",
  listeners: ["broker"],
  fields: () => ({
    topicId: uuid(),
    partition: int32(),
    /** "waiting" for the jobs topic, "delayed" or "dead" for the state topic. Empty asks for the offsets instead. */
    count: string({ default: "" }),
    /** The request is refused unless the response can include the records below it. */
    endOffset: int64({ default: 0 }),
    /** Of the previous response. 0 starts a count. */
    ticket: int64({ default: 0 }),
  }),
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
    logStartOffset: int64({ default: -1 }),
    /** Every job below it is finished. */
    startOffset: int64({ default: -1 }),
    /** Unless it is 0, the count is still running: ask again with it. */
    ticket: int64({ default: 0 }),
    count: int64({ default: 0 }),
    /** With a count of waiting jobs. */
    runningCount: int32({ default: 0 }),
  }),
});
