/** Tests that each share group config changes the responses and records that members receive. */
import { afterEach, beforeEach, expect, test } from "bun:test";
import { incrementalAlterConfigs } from "../../../../../engine/cluster/store/metadata_changes.ts";
import type { Uuid } from "../../../../../engine/core/base/uuid.ts";
import { ErrorCode } from "../../../../../engine/core/model/error_code.ts";
import { batchOf, startTestBroker } from "../../../../support/broker/harness.ts";
import type { TestBroker } from "../../../../support/broker/harness.ts";
import { createTopic } from "../../../../support/group/wire_groups.ts";
import { LeapingClock } from "../../../../support/leaping_clock.ts";
import { RELEASE, RENEW, ShareMemberClient } from "../../../../support/share/wire_shares.ts";

const PROPERTIES = {
  "share.coordinator.state.topic.num.partitions": "1",
  "offsets.topic.num.partitions": "1",
  "group.share.assignment.interval.ms": "0",
};
const GROUP = 32;
const clock = new LeapingClock();
let running: TestBroker;
let topicId: Uuid;

beforeEach(async () => {
  running = await startTestBroker({ properties: PROPERTIES, clock });
  const client = await running.connect();
  topicId = await createTopic(client, "work", 1);
  client.close();
  await running.broker.groups.ensureTopic();
});

afterEach(() => running.stop());

/** Returns one member of a group with the default configs, and one of a group with `configs`. */
async function readers(configs: Readonly<Record<string, string>>): Promise<ShareMemberClient[]> {
  const members: ShareMemberClient[] = [];
  for (const [group, own] of [
    ["usual", {}],
    ["own", configs],
  ] as const) {
    const all = { "share.auto.offset.reset": "earliest", ...own };
    const changes = Object.entries(all).map(([name, value]) => ({ name, value, configOperation: 0 }));
    const resource = { resourceType: GROUP, resourceName: group, configs: changes };
    const [result] = await incrementalAlterConfigs(running.store, [resource], { validateOnly: false });
    expect(result!.errorMessage).toBeNull();
    const member = new ShareMemberClient(await running.connect(), group, `${group}-member`);
    await member.join("work");
    await member.fetch(topicId, { 0: [] }, { maxRecords: 0 });
    members.push(member);
  }
  return members;
}

async function produce(count: number): Promise<void> {
  for (let index = 0; index < count; index++) {
    const result = running.store.partitions.findById(topicId, 0)!.append([batchOf([String(index)])], "client");
    if (!result.ok) throw new Error(result.message);
    await result.settled;
  }
}

test("share.heartbeat.interval.ms is what members are told", async () => {
  const members = await readers({ "share.heartbeat.interval.ms": "7000" });
  const told = await Promise.all(members.map(async (member) => (await member.heartbeat()).heartbeatIntervalMs));
  expect(told).toEqual([5000, 7000]);
});

test("share.session.timeout.ms is how long a silent member stays", async () => {
  const members = await readers({ "share.session.timeout.ms": "60000" });
  clock.leap(50_000);
  await new Promise<void>((resolve) => clock.after(0, resolve)); // expired members are removed together, in the next turn
  const codes = await Promise.all(members.map(async (member) => (await member.heartbeat()).errorCode));
  expect(codes).toEqual([ErrorCode.UNKNOWN_MEMBER_ID, ErrorCode.NONE]);
});

test("share.partition.max.record.locks is how many records are in flight", async () => {
  await produce(300);
  const members = await readers({ "share.partition.max.record.locks": "100" });
  const counts = await Promise.all(
    members.map(async (member) => {
      let count = 0;
      for (;;) {
        const [got] = await member.fetch(topicId, {}, { maxRecords: 50 });
        if (got === undefined || got.offsets.length === 0) return count;
        count += got.offsets.length;
      }
    }),
  );
  expect(counts).toEqual([300, 100]);
});

test("share.delivery.count.limit is how often a record comes", async () => {
  await produce(1);
  const members = await readers({ "share.delivery.count.limit": "2" });
  const counts = await Promise.all(
    members.map(async (member) => {
      let count = 0;
      while ((await member.fetch(topicId)).length > 0) {
        count++;
        await member.acknowledge(topicId, { 0: [[0, 0, RELEASE]] });
      }
      return count;
    }),
  );
  expect(counts).toEqual([5, 2]);
});

test("share.record.lock.duration.ms is how long a record stays with who has it", async () => {
  await produce(1);
  const members = await readers({ "share.record.lock.duration.ms": "60000" });
  await Promise.all(members.map((member) => member.fetch(topicId)));
  clock.leap(31_000);
  const again = await Promise.all(members.map(async (member) => (await member.fetch(topicId)).length));
  expect(again).toEqual([1, 0]);
});

test("share.renew.acknowledge.enable allows to keep a record for longer", async () => {
  await produce(1);
  const members = await readers({ "share.renew.acknowledge.enable": "false" });
  await Promise.all(members.map((member) => member.fetch(topicId)));
  const renewal = { isRenewAck: true };
  const codes = await Promise.all(
    members.map((member) => member.acknowledge(topicId, { 0: [[0, 0, RENEW]] }, renewal)),
  );
  expect(codes).toEqual([[ErrorCode.NONE], [ErrorCode.INVALID_RECORD_STATE]]);
});
