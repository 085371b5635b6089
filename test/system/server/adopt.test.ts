/** `serve --adopt` preserves groups and transactional ids when only their topics' partition directories remain. */
import { expect, test } from "bun:test";
import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { Client } from "../../../engine/cluster/client/client.ts";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import { produceRequest, produceResponse } from "../../../engine/core/wire/api/00_produce.ts";
import { findCoordinatorRequest, findCoordinatorResponse } from "../../../engine/core/wire/api/10_find_coordinator.ts";
import { initProducerIdRequest, initProducerIdResponse } from "../../../engine/core/wire/api/22_init_producer_id.ts";
import { millrace } from "../../support/cli/harness.ts";
import { commit, createTopic, fetch, findGroup } from "../../support/group/wire_groups.ts";
import { batchOf, until } from "../../support/broker/harness.ts";
import { servingWorld } from "../../support/broker/serving.ts";

const { newFolder, serve } = servingWorld();
const GROUPS = ["billing", "search", "audit", "mail"];

const COME_AGAIN: readonly number[] = [
  ErrorCode.CONCURRENT_TRANSACTIONS,
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
  ErrorCode.NOT_COORDINATOR,
];

/** Sends InitProducerId, and retries while the coordinator is loading. */
async function producerOf(client: Client, transactionalId: string) {
  const call = { request: initProducerIdRequest, response: initProducerIdResponse };
  for (;;) {
    const request = { transactionalId, transactionTimeoutMs: 60_000, producerId: -1, producerEpoch: -1 };
    const { errorCode, producerEpoch, producerId } = await client.call(call, request, 5);
    if (errorCode === ErrorCode.NONE) return { producerId, producerEpoch };
    expect(COME_AGAIN).toContain(errorCode);
  }
}

test("groups keep their offsets and transactional ids their producers", async () => {
  const dir = newFolder();
  // These differ from the next start's configured counts, which would map the keys to other partitions.
  const counts = ["offsets.topic.num.partitions=7", "transaction.state.log.num.partitions=5"];
  const first = serve("--port", "0", "--dir", dir, ...counts.flatMap((count) => ["--set", count]));
  const before = await Client.connect({ host: "127.0.0.1", port: await first.ready(), clientId: "t" });
  await createTopic(before, "orders", 3);
  const records = batchOf(["a", "b"]);
  const produced = await before.call(
    { request: produceRequest, response: produceResponse },
    { acks: -1, timeoutMs: 60_000, topicData: [{ name: "orders", partitionData: [{ index: 0, records }] }] },
    9,
  );
  expect(produced.responses[0]!.partitionResponses[0]!.errorCode).toBe(0);
  await findGroup(before, GROUPS[0]!);
  const find = { request: findCoordinatorRequest, response: findCoordinatorResponse };
  await before.call(find, { keyType: 1, coordinatorKeys: [GROUPS[0]!] }, 4);
  for (const [index, group] of GROUPS.entries()) {
    await until(async () => (await commit(before, group, "orders", { 0: index + 10 }))[0] === 0, "committed");
  }
  const producers = await Promise.all(GROUPS.map((id) => producerOf(before, id)));
  before.close();
  first.process.kill("SIGTERM");
  expect(await first.end()).toBe(0);
  rmSync(join(dir, "__cluster_metadata-0"), { recursive: true });
  const left = readdirSync(dir).sort();

  const checked = await millrace(["check", "--strict", dir]);
  expect([checked.code, checked.out]).toEqual([1, expect.stringContaining("__cluster_metadata-0: missing") as never]);
  const refused = serve("--port", "0", "--dir", dir);
  expect(await refused.end()).toBe(1);
  await until(() => refused.error.endsWith("\n"), "the line");
  expect(refused.error).toMatch(/^millrace: .*no metadata log: .*`millrace serve --adopt`\n$/);
  expect(readdirSync(dir).sort()).toEqual(left);

  const adopting = serve("--port", "0", "--dir", dir, "--adopt");
  const after = await Client.connect({ host: "127.0.0.1", port: await adopting.ready(), clientId: "t" });
  for (const [index, group] of GROUPS.entries()) {
    await until(async () => typeof (await fetch(after, group, "orders", [0])) !== "string", "loaded");
    expect(await fetch(after, group, "orders", [0])).toEqual([index + 10]);
  }
  for (const [index, id] of GROUPS.entries()) {
    const { producerEpoch, producerId } = producers[index]!;
    expect(await producerOf(after, id)).toEqual({ producerId, producerEpoch: producerEpoch + 1 });
  }
  after.close();
}, 60_000);
