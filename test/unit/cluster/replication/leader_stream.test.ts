import { expect, test } from "bun:test";
import { LeaderStream } from "../../../../engine/cluster/replication/stream/leader_stream.ts";
import { ZERO_UUID } from "../../../../engine/core/base/uuid.ts";
import { ManualClock } from "../../../support/manual_clock.ts";

const place = { topicId: ZERO_UUID, partition: 0, leaderEpoch: 0, lastEpoch: 0, offset: 0, logStartOffset: 0 };
const follower = { replicaId: 2, replicaEpoch: 1, windowBytes: 1_000, partitionMaxBytes: 1_000, receipts: 0 };
const attached = Array.from({ length: 100_000 }, (_, handle) => ({ ...place, handle }));
const request = { ...follower, isHeartbeat: false, attached, acks: [], detached: [], successors: [] };

test.each([
  ["reads its frames keeps", true, 0],
  ["reads nothing loses", false, 1],
])("a follower that attaches unknown partitions and %s its stream", (_, reads, expected) => {
  let overruns = 0;
  const stream = new LeaderStream(request, {
    clock: new ManualClock(),
    findPartition: () => undefined,
    offsetsDelayMs: 1,
    onReady() {},
    onOverrun: () => void overruns++,
  });
  for (let round = 0; round < 3; round++) {
    stream.receive(request);
    if (reads) stream.takeFrame();
  }
  expect(overruns).toBe(expected);
});
