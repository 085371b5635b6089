/** A ShareFetch responds at its timeout, whatever it waits for. */
import { afterEach, expect, spyOn, test } from "bun:test";
import {
  findCoordinatorRequest,
  findCoordinatorResponse,
} from "../../../../engine/core/wire/api/10_find_coordinator.ts";
import { SharePartition } from "../../../../engine/server/coordinators/share/share_partition.ts";
import { startTestBroker } from "../../../support/broker/harness.ts";
import type { TestBroker } from "../../../support/broker/harness.ts";
import { ShareMemberClient } from "../../../support/share/wire_shares.ts";

const NEVER = new Promise<never>(() => {});
let running: TestBroker;

afterEach(() => running.stop(true));

test.each([
  ["a log is being opened", () => spyOn(running.store.partitions, "openLongLogs").mockReturnValue(NEVER)],
  [
    "the state of its share partition is being read",
    () => spyOn(SharePartition.prototype, "load").mockReturnValue(NEVER),
  ],
])("while %s", async (_, hang) => {
  const properties = { "offsets.topic.num.partitions": "1", "share.coordinator.state.topic.num.partitions": "1" };
  running = await startTestBroker({ properties });
  await running.store.ensureTopic("jobs");
  const member = new ShareMemberClient(await running.connect(), "group", "member");
  const find = { request: findCoordinatorRequest, response: findCoordinatorResponse };
  await member.client.call(find, { keyType: 0, coordinatorKeys: ["group"] });
  await member.join("jobs");
  const topicId = running.store.image.topic("jobs")!.id;
  const topics = [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches: [] }] }];
  using hung = hang();
  expect((await member.ask({ topics, maxWaitMs: 1 })).errorCode).toBe(0);
  expect(hung).toHaveBeenCalled();
  hung.mockRestore();
  expect((await member.ask({})).errorCode).toBe(0);
});
