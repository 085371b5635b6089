import { expect, test } from "bun:test";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import type { LeaderEpoch } from "../../../../engine/core/model/offsets.ts";
import {
  describeProducersRequest,
  describeProducersResponse,
} from "../../../../engine/core/wire/api/61_describe_producers.ts";
import { makeBatch } from "../../../support/log_harness.ts";
import { startTestBroker } from "../../../support/broker/harness.ts";

test("a follower tells of the producers in its log, too", async () => {
  const running = await startTestBroker({});
  const client = await running.connect();
  try {
    const topic = { name: "t", numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] };
    await running.store.createTopics([topic], { validateOnly: false });
    const partition = running.store.partitions.find("t", 0)!;
    partition.append([makeBatch(["x"], { producerId: 7 })], "client");
    partition.follow(1 as LeaderEpoch, null);
    const topics = [{ name: "t", partitionIndexes: [0, 1] }];
    const response = await client.call(
      { request: describeProducersRequest, response: describeProducersResponse },
      { topics },
    );
    expect(response.topics[0]!.partitions).toMatchObject([
      { errorCode: ErrorCode.NONE, activeProducers: [{ producerId: 7 }] },
      { errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, activeProducers: [] },
    ]);
  } finally {
    client.close();
    await running.stop();
  }
});
