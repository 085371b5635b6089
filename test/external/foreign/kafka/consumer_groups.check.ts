/**
 * Members of consumer groups live on while Millrace and Apache Kafka take turns on one directory: same epochs,
 * same assignments, and no rebalance, because both compute the same hash of what a group depends on.
 */
import { afterAll, afterEach, describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Client } from "../../../../engine/cluster/client/client.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import {
  consumerGroupHeartbeatRequest,
  consumerGroupHeartbeatResponse,
} from "../../../../engine/core/wire/api/68_consumer_group_heartbeat.ts";
import {
  consumerGroupDescribeRequest,
  consumerGroupDescribeResponse,
} from "../../../../engine/core/wire/api/69_consumer_group_describe.ts";
import type { InputOf } from "../../../../engine/core/wire/schema.ts";
import { createTopic, findGroup } from "../../../support/group/wire_groups.ts";
import { Millrace, recover } from "../../../support/programs/millrace.ts";
import { Program } from "../../../support/programs/process.ts";
import { formatKafka, Kafka, whyNoKafka } from "../../../support/kafka/kafka.ts";

const TIMEOUT_MS = 900_000;
const PATIENCE_MS = 180_000;
const WHY_NOT = whyNoKafka();
if (WHY_NOT !== null) console.error(`skipped: consumer groups on both brokers: ${WHY_NOT}`);

const BEAT = { request: consumerGroupHeartbeatRequest, response: consumerGroupHeartbeatResponse };
const DESCRIBE = { request: consumerGroupDescribeRequest, response: consumerGroupDescribeResponse };
const LATER: ReadonlySet<number> = new Set([
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.NOT_COORDINATOR,
]);
const MEMBERS = ["m1", "m2", "m3"];
const TOPICS = ["apples", "bananas", "cherries"];

type Beat = Partial<InputOf<typeof consumerGroupHeartbeatRequest>>;
type Started = Millrace | Kafka;

async function beat(client: Client, groupId: string, memberId: string, memberEpoch: number, fields: Beat = {}) {
  const deadline = performance.now() + PATIENCE_MS;
  for (;;) {
    const answer = await client.call(BEAT, { groupId, memberId, memberEpoch, ...fields }, 1);
    if (!LATER.has(answer.errorCode) || performance.now() > deadline) return answer;
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
}

async function told(client: Client, groupId: string) {
  const { groups } = await client.call(DESCRIBE, { groupIds: [groupId], includeAuthorizedOperations: false }, 1);
  const { assignmentEpoch, assignorName, errorCode, groupEpoch, groupState, members } = groups[0]!;
  const partitionsOf = (one: (typeof members)[number]["assignment"]) =>
    one.topicPartitions.map(({ partitions, topicName }) => `${topicName}-${[...partitions].sort()}`).sort();
  return {
    assignmentEpoch, assignorName, errorCode, groupEpoch, groupState,
    members: members.map((member) => ({
      memberId: member.memberId,
      epoch: member.memberEpoch,
      names: [...member.subscribedTopicNames].sort(),
      regex: member.subscribedTopicRegex,
      instanceId: member.instanceId,
      owns: partitionsOf(member.assignment),
      target: partitionsOf(member.targetAssignment),
    })).sort((one, other) => (one.memberId < other.memberId ? -1 : 1)),
  };
}

/** Three members of a group of their own, each where it should be. */
async function fill(client: Client, groupId: string): Promise<void> {
  await findGroup(client, groupId);
  for (const [index, topic] of TOPICS.entries()) {
    await createTopic(client, `${groupId}-${topic}`, index + 2);
  }
  await seesTopics(client, groupId);
  const wishes: Beat[] = [
    { subscribedTopicNames: [`${groupId}-apples`, `${groupId}-absent`] },
    { subscribedTopicNames: [], subscribedTopicRegex: `${groupId}-.*s` },
    { subscribedTopicNames: [`${groupId}-apples`, `${groupId}-cherries`], instanceId: "i3" },
  ];
  const epochs = new Map<string, number>();
  for (const [index, memberId] of MEMBERS.entries()) {
    const answer = await beat(client, groupId, memberId, 0, { rebalanceTimeoutMs: 120_000, topicPartitions: [], ...wishes[index] });
    expect(answer.errorCode).toBe(0);
    epochs.set(memberId, answer.memberEpoch);
  }
  await settle(client, groupId, epochs);
}

/** Kafka's coordinator learns of topics later than who made them: a group beside asks until it knows them all. */
async function seesTopics(client: Client, groupId: string): Promise<void> {
  const subscribedTopicNames = TOPICS.map((topic) => `${groupId}-${topic}`);
  const wish: Beat = { subscribedTopicNames, rebalanceTimeoutMs: 120_000, topicPartitions: [] };
  const deadline = performance.now() + PATIENCE_MS;
  for (let round = 0;; round++) {
    const answer = await beat(client, `${groupId}-probe`, `probe-${round}`, 0, wish);
    expect(answer.errorCode).toBe(0);
    await beat(client, `${groupId}-probe`, `probe-${round}`, -1);
    if (answer.assignment!.topicPartitions.length === TOPICS.length) return;
    if (performance.now() > deadline) throw new Error("the coordinator does not see the topics");
  }
}

/** Members say what they own, which is what they were told, until everybody has what it should. */
async function settle(client: Client, groupId: string, epochs: Map<string, number>): Promise<void> {
  const deadline = performance.now() + PATIENCE_MS;
  const owned = new Map<string, Beat["topicPartitions"]>();
  for (;;) {
    for (const memberId of MEMBERS) {
      const instanceId = memberId === "m3" ? "i3" : null;
      const fields = { instanceId, topicPartitions: owned.get(memberId) ?? [] };
      const answer = await beat(client, groupId, memberId, epochs.get(memberId)!, fields);
      expect([memberId, answer.errorCode, answer.errorMessage]).toEqual([memberId, 0, null]);
      epochs.set(memberId, answer.memberEpoch);
      if (answer.assignment !== null) owned.set(memberId, answer.assignment.topicPartitions);
    }
    // Kafka matches patterns in the background: the group may be stable before that is done.
    const { groupState, members } = await told(client, groupId);
    if (groupState === "Stable" && members.every(({ owns }) => owns.length > 0)) return;
    if (performance.now() > deadline) throw new Error(`${groupId} does not settle`);
    await new Promise((resolve) => setTimeout(resolve, 200));
  }
}

/** Everybody goes on as if nothing had happened. */
async function goesOn(client: Client, groupId: string, before: Awaited<ReturnType<typeof told>>): Promise<void> {
  for (const { epoch, instanceId, memberId } of before.members) {
    const answer = await beat(client, groupId, memberId, epoch, { instanceId });
    expect([memberId, answer.errorCode, answer.memberEpoch, answer.assignment]).toEqual([memberId, 0, epoch, null]);
  }
  expect(await told(client, groupId)).toEqual(before);
}

async function withBroker<T>(broker: Started, end: "stop" | "kill", work: (client: Client) => Promise<T>): Promise<T> {
  const client = await Client.connect({ host: "127.0.0.1", port: broker.port, clientId: "check" });
  try {
    return await work(client);
  } finally {
    client.close();
    await (end === "stop" ? broker.stop() : broker.kill());
    if (end === "kill") await recover(broker.dataDir);
  }
}

describe.skipIf(WHY_NOT !== null)("consumer groups on both brokers", () => {
  const roots: string[] = [];
  afterEach(() => Program.killAll());
  afterAll(() => {
    for (const root of roots) rmSync(root, { recursive: true, force: true });
  });

  for (const end of ["stop", "kill"] as const) {
    test(`members live on after each ${end}`, async () => {
      const root = mkdtempSync(join(tmpdir(), "millrace-consumers-"));
      roots.push(root);
      const dataDir = join(root, "data");
      const args = ["--set", "group.consumer.assignment.interval.ms=0"];
      const first = await withBroker(await Millrace.start({ dataDir, args }), end, async (client) => {
        await fill(client, "ours");
        return told(client, "ours");
      });
      expect(first).toMatchObject({ errorCode: 0, groupState: "Stable", assignorName: "uniform" });
      const second = await withBroker(await Kafka.start({ dataDir }), end, async (client) => {
        await goesOn(client, "ours", first);
        await fill(client, "theirs");
        return told(client, "theirs");
      });
      await withBroker(await Millrace.start({ dataDir, args }), "stop", async (client) => {
        await goesOn(client, "ours", first);
        await goesOn(client, "theirs", second);
      });
    }, TIMEOUT_MS);
  }

  test("a directory that Kafka formatted", async () => {
    const root = mkdtempSync(join(tmpdir(), "millrace-consumers-"));
    roots.push(root);
    const dataDir = join(root, "data");
    await formatKafka({ dataDir });
    const before = await withBroker(await Kafka.start({ dataDir }), "stop", async (client) => {
      await fill(client, "theirs");
      return told(client, "theirs");
    });
    await withBroker(await Millrace.start({ dataDir }), "stop", (client) => goesOn(client, "theirs", before));
  }, TIMEOUT_MS);
});
