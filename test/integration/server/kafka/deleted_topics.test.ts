/** Tests Metadata for a deleted topic with auto-creation enabled, and eviction from the list of deleted names. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { CREATED_AGAIN_MS, DELETED_NAMES_MAX, DeletedTopics } from "../../../../engine/server/kafka/deleted_topics.ts";
import type { Client } from "../../../../engine/cluster/client/client.ts";
import { ZERO_UUID } from "../../../../engine/core/base/uuid.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { metadataRequest, metadataResponse } from "../../../../engine/core/wire/api/03_metadata.ts";
import { deleteTopicsRequest, deleteTopicsResponse } from "../../../../engine/core/wire/api/20_delete_topics.ts";
import { ManualClock } from "../../../support/manual_clock.ts";
import { startTestBroker, until } from "../../../support/broker/harness.ts";
import type { TestBroker } from "../../../support/broker/harness.ts";

let running: TestBroker;
let client: Client;
beforeAll(async () => {
  running = await startTestBroker();
  client = await running.connect();
});
afterAll(async () => {
  client.close();
  await running.stop();
});

async function codesOf(...names: string[]): Promise<ErrorCode[]> {
  const call = { request: metadataRequest, response: metadataResponse };
  const { topics } = await client.call(call, { topics: names.map((name) => ({ name })) });
  return topics.map(({ errorCode }) => errorCode as ErrorCode);
}

async function remove(name: string): Promise<void> {
  const call = { request: deleteTopicsRequest, response: deleteTopicsResponse };
  const { responses } = await client.call(call, {
    topics: [{ name, topicId: ZERO_UUID }],
    topicNames: [],
    timeoutMs: 10_000,
  });
  expect(responses[0]!.errorCode).toBe(ErrorCode.NONE);
}

test("a topic that was just deleted is unknown to who asks, and there a moment later", async () => {
  expect(await codesOf("t")).toEqual([ErrorCode.NONE]);
  for (let round = 0; round < 2; round++) {
    await remove("t");
    const another = `another-${round}`;
    expect(await codesOf("t", another)).toEqual([ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, ErrorCode.NONE]);
    await until(() => running.store.image.topic("t") !== undefined, "the topic is there again");
    expect(await codesOf("t")).toEqual([ErrorCode.NONE]);
  }
});

test("deletions are remembered until somebody asks, and the oldest give way", () => {
  const standing = new ManualClock();
  const created: string[] = [];
  const deleted = new DeletedTopics(standing, (name) => void created.push(name));
  for (let index = 0; index <= DELETED_NAMES_MAX; index++) deleted.add(`t${index}`);
  expect(["t0", "t1", "t1", "t2"].map((name) => deleted.hides(name))).toEqual([false, true, true, true]);
  // A second deletion cancels the pending auto-creation until the next request for the topic.
  deleted.add("t2");
  standing.advance(CREATED_AGAIN_MS);
  expect([created, deleted.hides("t1"), deleted.hides("t2")]).toEqual([["t1"], false, true]);
  deleted.stop();
  standing.advance(CREATED_AGAIN_MS);
  expect([created, standing.timerCount]).toEqual([["t1"], 0]);
});
