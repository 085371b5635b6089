/** The record values of `__remote_log_metadata` (KIP-405). They are framed like KRaft records. */
import { array, bool, int32, int64, int8, message, nullableBytes, string, struct, uuid } from "../schema.ts";

const segmentId = () =>
  struct({ topicIdPartition: struct({ name: string(), id: uuid(), partition: int32() }), id: uuid() });

export const remoteLogSegmentMetadataRecord = message({
  name: "RemoteLogSegmentMetadataRecord",
  apiKey: 0,
  type: "data",
  versions: "0",
  flexible: "0+",
  fields: () => ({
    remoteLogSegmentId: segmentId(),
    startOffset: int64(),
    endOffset: int64(),
    brokerId: int32(),
    maxTimestampMs: int64(),
    eventTimestampMs: int64(),
    segmentLeaderEpochs: array({ leaderEpoch: int32(), offset: int64() }),
    segmentSizeInBytes: int32(),
    customMetadata: nullableBytes({ default: null }),
    remoteLogSegmentState: int8(),
    txnIndexEmpty: bool({ tag: 0 }),
  }),
});

export const remoteLogSegmentMetadataUpdateRecord = message({
  name: "RemoteLogSegmentMetadataUpdateRecord",
  apiKey: 1,
  type: "data",
  versions: "0",
  flexible: "0+",
  fields: () => ({
    remoteLogSegmentId: segmentId(),
    brokerId: int32(),
    eventTimestampMs: int64(),
    customMetadata: nullableBytes({ default: null }),
    remoteLogSegmentState: int8(),
  }),
});
