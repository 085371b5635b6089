/** DescribeQueue: its counts, its permissions and bad requests. */
import { afterEach, expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { Client } from "../../../../engine/cluster/client/client.ts";
import { ZERO_UUID } from "../../../../engine/core/base/uuid.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { KafkaError } from "../../../../engine/core/model/errors.ts";
import { describeQueueRequest, describeQueueResponse } from "../../../../engine/core/wire/api/1007_describe_queue.ts";
import { createAclsRequest, createAclsResponse } from "../../../../engine/core/wire/api/30_create_acls.ts";
import type { InputOf } from "../../../../engine/core/wire/schema.ts";
import { connect } from "../../../../engine/embed/index.ts";
import { startTestBroker, until } from "../../../support/broker/harness.ts";
import { range } from "../../../support/connection/queue_contract.ts";
import { findGroup } from "../../../support/group/wire_groups.ts";
import { REJECT, ShareMemberClient } from "../../../support/share/wire_shares.ts";

const JOBS = "millrace-queue.q";
const STATE = "millrace-queue-state.q";
const LATER = { delay: 3_600_000 };
const TOPIC = 2;
const GROUP = 3;
const properties = {
  "offsets.topic.num.partitions": "1",
  "transaction.state.log.num.partitions": "1",
  "share.coordinator.state.topic.num.partitions": "1",
  "group.share.assignment.interval.ms": "0",
  "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
  "allow.everyone.if.no.acl.found": "true",
};
setDefaultTimeout(60_000);

let stack: AsyncDisposableStack;
afterEach(() => stack.disposeAsync());

async function started() {
  stack = new AsyncDisposableStack();
  const { broker, port, store } = stack.adopt(await startTestBroker({ properties }), (running) => running.stop());
  const db = stack.use(await connect(`kafka://127.0.0.1:${port}`));
  const queue = await db.queue<number>("q");
  const options = { host: "127.0.0.1", port, clientId: "test", asksOwnApis: true };
  const client = stack.adopt(await Client.connect(options), (each) => each.close());
  const idOf = (topic: string) => store.image.topic(topic)?.id ?? ZERO_UUID;
  const ask = (topic: string, fields: Partial<InputOf<typeof describeQueueRequest>> = {}) =>
    client.call(
      { request: describeQueueRequest, response: describeQueueResponse },
      { topicId: idOf(topic), partition: 0, ...fields },
    );
  /** The test's own user loses every permission to it. */
  const giveToAlice = (resourceType: number, resourceName: string) => {
    const rule = { patternType: 3, principal: "User:alice", host: "*", operation: 2, permissionType: 3 };
    const creations = [{ ...rule, resourceType, resourceName }];
    return client.call({ request: createAclsRequest, response: createAclsResponse }, { creations });
  };
  return { ask, broker, client, db, giveToAlice, idOf, port, queue };
}

test("counts include every awaited write", async () => {
  const { queue } = await started();
  await Promise.all(
    range(3).map(async (caller) => {
      for (const at of range(10)) {
        await queue.addMany([{ value: caller }, { value: caller, ...LATER }]);
        const before = await queue.counts();
        await queue.addMany([{ value: at }, { value: at, ...LATER }]);
        const { delayed, waiting } = await queue.counts();
        expect([waiting > before.waiting, delayed > before.delayed]).toEqual([true, true]);
      }
    }),
  );
  expect(await queue.counts()).toEqual({ waiting: 60, delayed: 60, running: 0, dead: 0 });
});

test("a count may outlast the connection's timeout, and is not started again meanwhile", async () => {
  const { ask, broker, port } = await started();
  const queue = await stack.use(await connect(`kafka://127.0.0.1:${port}`, { timeout: 1_000 })).queue("q");
  const slow = Promise.withResolvers<number>();
  const countKeys = spyOn(broker.database, "countKeys").mockImplementationOnce(() => slow.promise);
  const counts = queue.counts();
  await until(() => countKeys.mock.calls.length > 0, "the broker counts");
  // Each of these is held for a quarter of a second.
  for (const _ of range(6)) expect((await ask(STATE, { count: "delayed" })).ticket).toBe(2);
  slow.resolve(1_000_000);
  expect(await counts).toEqual({ waiting: 0, delayed: 1_000_000, running: 0, dead: 0 });
  expect(countKeys.mock.calls.map(([, prefix]) => prefix)).toEqual(["due/", "dead/"]);
});

test("a failed count is reported, and does not fail the next", async () => {
  const { broker, queue } = await started();
  await queue.add(1, LATER);
  spyOn(broker.database, "countKeys").mockRejectedValueOnce(new KafkaError(ErrorCode.KAFKA_STORAGE_ERROR, "no disk"));
  await expect(queue.counts()).rejects.toThrow("no disk");
  expect(await queue.counts()).toMatchObject({ delayed: 1 });
});

test("bad requests are refused", async () => {
  const { ask, db, queue } = await started();
  await db.topic("plain");
  await queue.add(1);
  const cases = [
    ["missing", {}, "UNKNOWN_TOPIC_ID"],
    ["plain", {}, "INVALID_TOPIC_EXCEPTION"],
    ["plain", { count: "dead" }, "INVALID_TOPIC_EXCEPTION"],
    [STATE, {}, "INVALID_TOPIC_EXCEPTION"],
    [STATE, { count: "waiting" }, "INVALID_TOPIC_EXCEPTION"],
    [JOBS, { count: "delayed" }, "INVALID_TOPIC_EXCEPTION"],
    [JOBS, { count: "constructor" }, "INVALID_REQUEST"],
    [JOBS, { partition: 1 }, "UNKNOWN_TOPIC_OR_PARTITION"],
    [JOBS, { partition: -1 }, "UNKNOWN_TOPIC_OR_PARTITION"],
    [STATE, { partition: -(2 ** 31), count: "dead" }, "UNKNOWN_TOPIC_OR_PARTITION"],
    [JOBS, { count: "waiting", endOffset: 2 }, "OFFSET_NOT_AVAILABLE"],
  ] as const;
  for (const [topic, fields, code] of cases) {
    expect((await ask(topic, fields)).errorCode, `${topic} ${JSON.stringify(fields)}`).toBe(ErrorCode[code]);
  }
  for (const ticket of [-1, 2 ** 40]) {
    let response = await ask(JOBS, { count: "waiting", endOffset: -5, ticket });
    while (response.ticket !== 0) response = await ask(JOBS, { count: "waiting", ticket: response.ticket });
    expect(response).toMatchObject({ errorCode: 0, count: 1 });
  }
});

test.each([
  ["topic", TOPIC, JOBS, ErrorCode.TOPIC_AUTHORIZATION_FAILED],
  ["group", GROUP, JOBS, ErrorCode.GROUP_AUTHORIZATION_FAILED],
])("without a permission to the %s, nobody sees progress or rejects a job", async (_, type, name, code) => {
  const { ask, broker, client, giveToAlice, idOf, queue } = await started();
  await queue.add(1);
  const member = new ShareMemberClient(client, JOBS, "m");
  await findGroup(client, JOBS);
  await member.join(JOBS);
  await member.fetch(idOf(JOBS), { 0: [] }, { maxWaitMs: 10_000 });
  await giveToAlice(type, name);
  for (const count of ["", "waiting"]) expect(await ask(JOBS, { count })).toMatchObject({ errorCode: code, count: 0 });
  expect([await member.acknowledge(idOf(JOBS), { 0: [[0, 0, REJECT]] })].flat()).toEqual([code]);
  expect(broker.shares.partitions.deadLetterCounts.written).toBe(0);
});

test("without a permission to the state topic, nobody counts its jobs", async () => {
  const { ask, giveToAlice } = await started();
  await giveToAlice(TOPIC, STATE);
  for (const count of ["delayed", "dead"]) {
    expect((await ask(STATE, { count })).errorCode).toBe(ErrorCode.TOPIC_AUTHORIZATION_FAILED);
  }
});
