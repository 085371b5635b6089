/** A job queue's share group, as operators and Kafka's share consumers use it. */
import { afterEach, beforeEach, describe, expect, setDefaultTimeout, test } from "bun:test";
import { Client } from "../../../../../engine/cluster/client/client.ts";
import { Codec } from "../../../../../engine/core/model/compression.ts";
import { ErrorCode } from "../../../../../engine/core/model/error_code.ts";
import { metadataRequest, metadataResponse } from "../../../../../engine/core/wire/api/03_metadata.ts";
import * as alter from "../../../../../engine/core/wire/api/91_alter_share_group_offsets.ts";
import * as remove from "../../../../../engine/core/wire/api/92_delete_share_group_offsets.ts";
import { connect } from "../../../../../engine/embed/index.ts";
import type { Connection, Queue } from "../../../../../engine/embed/index.ts";
import { Acknowledgement } from "../../../../../engine/server/coordinators/share/in_flight.ts";
import { batchOf, startTestBroker, until } from "../../../../support/broker/harness.ts";
import type { TestBroker } from "../../../../support/broker/harness.ts";
import { millrace } from "../../../../support/cli/harness.ts";
import { nodes } from "../../../../support/connection/places.ts";
import { range, untilAborted, untilCounts } from "../../../../support/connection/queue_contract.ts";
import { deleteGroup, findGroup } from "../../../../support/group/wire_groups.ts";
import { ACCEPT, REJECT, RELEASE, ShareMemberClient } from "../../../../support/share/wire_shares.ts";
import type { Said } from "../../../../support/share/wire_shares.ts";

const NAME = "millrace-queue.q";
const STATE = "millrace-queue-state.q";
const properties = {
  "offsets.topic.num.partitions": "1",
  "transaction.state.log.num.partitions": "1",
  "share.coordinator.state.topic.num.partitions": "1",
  "group.share.assignment.interval.ms": "0",
};
setDefaultTimeout(60_000);

let running: TestBroker;
let db: Connection;
let queue: Queue<number>;
let clients: Client[];

async function start(dir?: string): Promise<void> {
  running = await startTestBroker({ properties, ...(dir && { dir }) });
  db = await connect(`kafka://127.0.0.1:${running.port}`);
  queue = await db.queue<number>("q");
  clients = [];
}

async function stop(keepsData = false): Promise<void> {
  for (const client of clients) client.close();
  await db.close();
  await running.stop(keepsData);
}

beforeEach(() => start());
afterEach(() => stop());

const dial = async () => clients[clients.push(await running.connect()) - 1]!;
const jobs = () => running.store.partitions.find(NAME, 0)!;
const command = (...words: string[]) => millrace([...words, "--bootstrap-server", `127.0.0.1:${running.port}`]);

async function consumer(groupId = NAME) {
  const member = new ShareMemberClient(await dial(), groupId, crypto.randomUUID());
  await findGroup(member.client, groupId);
  await member.join(NAME);
  const { topicId } = jobs();
  return {
    member,
    take: async () => (await member.fetch(topicId, { 0: [] }, { maxWaitMs: 10_000 }))[0]!,
    say: (...said: Said[]) => member.acknowledge(topicId, { 0: said }),
  };
}

describe("an operator", () => {
  const ADVICE = "db.deleteQueue";

  beforeEach(async () => {
    await queue.add(1);
    await using _ = await queue.work(() => {});
    await untilCounts(queue);
  });

  test("cannot move or delete the group's offsets", async () => {
    await queue.add(2);
    const client = await dial();
    const reset = (startOffset: number) =>
      client.call(
        { request: alter.alterShareGroupOffsetsRequest, response: alter.alterShareGroupOffsetsResponse },
        { groupId: NAME, topics: [{ topicName: NAME, partitions: [{ partitionIndex: 0, startOffset }] }] },
      );
    const deletion = () =>
      client.call(
        { request: remove.deleteShareGroupOffsetsRequest, response: remove.deleteShareGroupOffsetsResponse },
        { groupId: NAME, topics: [{ topicName: NAME }] },
      );
    const refusal = { errorCode: ErrorCode.POLICY_VIOLATION, errorMessage: expect.stringContaining(ADVICE) };
    expect([await reset(2), await reset(0), await deletion()]).toMatchObject([refusal, refusal, refusal]);
    expect(await queue.counts()).toMatchObject({ waiting: 1 });
  });

  test("can delete the group only after the queue", async () => {
    expect(await deleteGroup(await dial(), NAME)).toBe(ErrorCode.POLICY_VIOLATION);
    const refused = await command("groups", "--delete", "--group", NAME);
    expect(refused).toMatchObject({ code: 1, error: expect.stringContaining(ADVICE) });
    await db.deleteQueue("q");
    expect(await command("groups", "--delete", "--group", NAME)).toMatchObject({ code: 0 });
  });

  test.each(["--reset-offsets --to-earliest --execute", "--delete-offsets"])("is told why %s fails", async (words) => {
    const refused = await command("groups", ...words.split(" "), "--group", NAME, "--topic", NAME);
    expect(refused.error).toContain(ADVICE);
  });

  test.each([
    [NAME, "--add-config", "retention.ms=1000"],
    [NAME, "--add-config", "cleanup.policy=compact"],
    [NAME, "--delete-config", "retention.bytes"],
    [STATE, "--add-config", "cleanup.policy=[compact,delete]"],
    [STATE, "--delete-config", "cleanup.policy"],
  ])("cannot let %s lose jobs by %s %s", async (topic, flag, config) => {
    const alter = (...words: string[]) => command("configs", "--alter", "--topic", topic, ...words);
    expect(await alter(flag, config)).toMatchObject({ code: 1, error: expect.stringContaining("would lose jobs") });
    expect(await alter("--add-config", "min.insync.replicas=1")).toMatchObject({ code: 0 });
  });

  test("cannot create a queue's topic with a retention", async () => {
    const refused = await command("topics", "--create", "--topic", `${NAME}2`, "--config", "retention.ms=1000");
    expect(refused).toMatchObject({ code: 1, error: expect.stringContaining("would lose jobs") });
  });

  test("cannot make the group skip jobs, or take aborted ones", async () => {
    const set = (config: string) => command("configs", "--alter", "--group", NAME, "--add-config", config);
    for (const config of ["share.auto.offset.reset=latest", "share.isolation.level=read_uncommitted"]) {
      expect(await set(config)).toMatchObject({ code: 1, error: expect.stringContaining("job queue") });
    }
    expect(await set("share.auto.offset.reset=earliest,share.delivery.count.limit=3")).toMatchObject({ code: 0 });
  });
});

describe("a job that a share consumer rejects", () => {
  test("is dead with its ID, key, value and headers, and can be retried", async () => {
    const ids = [await queue.add(1, { headers: { trace: "t" } }), await queue.add(2, { id: "a/b" })];
    await untilCounts(queue, { waiting: 2 });
    const foreign = { key: Buffer.from("k"), value: Buffer.from("3") };
    await jobs().appendInOrder([batchOf([foreign, "4"], { codec: Codec.gzip })], null, true);
    await untilCounts(queue, { waiting: 4 });
    const { say, take } = await consumer();
    // A job with an ID is added in a transaction, whose marker has an offset.
    expect(await take()).toMatchObject({ values: ["1", "2", "3", "4"], offsets: [0, 1, 3, 4] });
    expect(await say([0, 1, REJECT], [3, 4, REJECT, ACCEPT])).toEqual([0]);
    await untilCounts(queue, { dead: 3 });
    const error = expect.stringContaining("rejected");
    expect(await Array.fromAsync(queue.dead())).toMatchObject([
      { id: ids[0], value: 1, headers: { trace: "t" }, attempts: 1, error },
      { id: "0-3", value: 3, error },
      { id: ids[1], value: 2, error },
    ]);
    expect(await queue.retryDead({ id: "0-3" })).toBe(1);
    const again = await Array.fromAsync((await db.topic(NAME)).read({ from: 5 }));
    expect(again).toMatchObject([{ key: "k", value: 3 }]);
  });

  test.each([
    ["is missing", ["topics", "--delete", "--topic", STATE]],
    ["refuses it", ["configs", "--alter", "--topic", STATE, "--add-config", "max.message.bytes=100"]],
  ])("stays unfinished, also over a restart, while the state topic %s", async (_, words) => {
    await queue.add(7, { headers: { trace: "t".repeat(200) } });
    const { say, take } = await consumer();
    await take();
    expect(await command(...words)).toMatchObject({ code: 0 });
    await say([0, 0, REJECT]);
    const { partitions } = running.broker.shares;
    await until(() => partitions.deadLetterCounts.retries > 0, "a failed write");
    expect(partitions.find({ groupId: NAME, topicId: jobs().topicId, partition: 0 })!.startOffset).toBe(0 as never);
    await stop(true);
    await start(running.dir);
    await queue.work(() => {});
    await untilCounts(queue, { dead: 1 });
    expect(await Array.fromAsync(queue.dead())).toMatchObject([{ value: 7, headers: { trace: "t".repeat(200) } }]);
  });

  test("is dead also if another broker leads the state topic", async () => {
    await using place = await nodes(3, properties);
    await using remote = await connect(place.target);
    const spread = await remote.queue<number>("q", { partitions: 3 });
    // A worker's membership initializes the group's state.
    const worker = await spread.work(() => {});
    for (const value of range(3)) await spread.add(value);
    await untilCounts(spread);
    await worker.close();
    for (const value of range(3)) await spread.add(value);
    const members = await Array.fromAsync(place.kit.bootstrapServers.split(","), async (address) => {
      const [host, port] = address.split(":") as [string, string];
      clients.push(await Client.connect({ host, port: Number(port), clientId: "test" }));
      return new ShareMemberClient(clients.at(-1)!, NAME, "m");
    });
    const { topics } = await clients[0]!.call(
      { request: metadataRequest, response: metadataResponse },
      { topics: [{ name: NAME }] },
    );
    const { topicId } = topics[0]!;
    await until(async () => {
      for (const member of members) {
        for (const { offsets, partition } of await member.fetch(topicId, { 0: [], 1: [], 2: [] })) {
          for (const offset of offsets) await member.acknowledge(topicId, { [partition]: [[offset, offset, REJECT]] });
        }
      }
      return (await spread.counts()).dead === 3;
    }, "all jobs are dead");
    await untilCounts(spread, { dead: 3 });
  });

  test("holds up no other if its record is deleted before it is dead", async () => {
    await queue.addMany([{ value: 1 }, { value: 2 }]);
    const { say, take } = await consumer();
    await take();
    jobs().deleteRecordsBefore(1 as never);
    await say([0, 1, REJECT]);
    await untilCounts(queue, { dead: 1 });
    expect(await Array.fromAsync(queue.dead())).toMatchObject([{ value: 2 }]);
  });
});

describe("the delivery limit", () => {
  test.each(["kills", "is released by"])("ends a job that %s a share consumer, and no other", async (way) => {
    await queue.addMany(range(8).map((value) => ({ value })));
    const portions: number[][] = [];
    const finished: number[] = [];
    while (portions.length < 5 || finished.length < 7) {
      const { member, say, take } = await consumer();
      const { offsets } = await take();
      const isPoisoned = offsets.includes(2);
      if (isPoisoned) portions.push(offsets);
      else finished.push(...offsets);
      if (isPoisoned && way === "kills") member.client.close();
      else await say(...offsets.map((offset): Said => [offset, offset, isPoisoned ? RELEASE : ACCEPT]));
      expect(portions.length).toBeLessThanOrEqual(5);
    }
    expect(portions.at(-1)).toEqual([2]);
    await untilCounts(queue, { dead: 1 });
    const error = expect.stringContaining("delivered 5 times");
    expect(await Array.fromAsync(queue.dead())).toMatchObject([{ value: 2, error }]);
  });

  test("does not apply to workers", async () => {
    await queue.addMany(range(4).map((value) => ({ value })));
    for (const _ of range(7)) {
      let count = 0;
      const options = { concurrency: 4, closeTimeout: 0 };
      const worker = await queue.work(({ signal }) => (count++, untilAborted(signal)), options);
      await until(() => count === 4, "all jobs run");
      await worker.close();
      await untilCounts(queue, { waiting: 4 });
    }
  });
});

test("bad acknowledgements are refused, and finish no job", async () => {
  const { INVALID_RECORD_STATE, INVALID_REQUEST, UNKNOWN_TOPIC_OR_PARTITION } = ErrorCode;
  await queue.addMany([{ value: 1 }, { value: 2 }]);
  const { member, say, take } = await consumer();
  await take();
  for (const partition of [1, -1]) {
    expect(await member.acknowledge(jobs().topicId, { [partition]: [[0, 0, REJECT]] })).toEqual([
      UNKNOWN_TOPIC_OR_PARTITION,
    ]);
  }
  const bad: Said[] = [
    [-5, 0, REJECT],
    [1, 0, REJECT],
    [0, 9, REJECT],
    [0, 0, -1],
    [0, 0, 99],
    [0, 0, 1, 1],
    [0, 0],
  ];
  for (const said of bad) expect(await say(said), String(said)).toEqual([INVALID_REQUEST]);
  const outsider = await consumer();
  await outsider.member.fetch(jobs().topicId, { 0: [] });
  expect(await outsider.say([0, 0, REJECT])).toEqual([INVALID_RECORD_STATE]);
  const ofOtherGroup = await consumer("other");
  await ofOtherGroup.member.fetch(jobs().topicId, { 0: [] });
  expect(await ofOtherGroup.say([0, 0, Acknowledgement.RETURN])).toEqual([INVALID_REQUEST]);
  expect(await queue.counts()).toEqual({ waiting: 0, delayed: 0, running: 2, dead: 0 });
});
