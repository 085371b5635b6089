/** Coordinators that are made late: not before they are needed, and not only when somebody asks. */
import { describe, expect, test } from "bun:test";
import type { Client } from "../../../../engine/cluster/client/client.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { initProducerIdRequest, initProducerIdResponse } from "../../../../engine/core/wire/api/22_init_producer_id.ts";
import {
  addPartitionsToTxnRequest,
  addPartitionsToTxnResponse,
} from "../../../../engine/core/wire/api/24_add_partitions_to_txn.ts";
import { startTestBroker, until } from "../../../support/broker/harness.ts";

const ID = "left-open";
const TOPIC = { name: "t", numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] };

/** A transaction that ends by itself after `timeoutMs`. */
async function openTransaction(client: Client, timeoutMs: number): Promise<void> {
  const init = { transactionalId: ID, transactionTimeoutMs: timeoutMs, producerId: -1, producerEpoch: -1 };
  const call = { request: initProducerIdRequest, response: initProducerIdResponse };
  const producer = await client.call(call, init, 4);
  expect(producer.errorCode).toBe(ErrorCode.NONE);
  const added = await client.call({ request: addPartitionsToTxnRequest, response: addPartitionsToTxnResponse }, {
    v3AndBelowTransactionalId: ID,
    v3AndBelowProducerId: producer.producerId,
    v3AndBelowProducerEpoch: producer.producerEpoch,
    v3AndBelowTopics: [{ name: TOPIC.name, partitions: [0] }],
  }, 3);
  expect(added.resultsByTopicV3AndBelow[0]!.resultsByPartition[0]!.partitionErrorCode).toBe(ErrorCode.NONE);
}

describe("coordinators", () => {
  test("end what was left open by those before, though nobody asks", async () => {
    const first = await startTestBroker();
    await first.store.createTopics([TOPIC], { validateOnly: false });
    await first.broker.transactions.ensureTopic();
    const client = await first.connect();
    await openTransaction(client, 200);
    client.close();
    await first.stop(true);
    const second = await startTestBroker({
      dir: first.dir,
      properties: { "transaction.abort.timed.out.transaction.cleanup.interval.ms": "20" },
    });
    try {
      // The marker of the abortion is the first thing that is written to the partition.
      await until(() => second.store.partitions.find(TOPIC.name, 0)!.highWatermark === 1, "the abortion");
    } finally {
      await second.stop();
    }
  });
});
