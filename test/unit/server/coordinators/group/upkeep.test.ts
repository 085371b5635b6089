/** What a group coordinator does by itself: offsets expire, deleted topics take theirs along. */
import { expect, test } from "bun:test";
import { deleteTopics } from "../../../../../engine/cluster/store/metadata_changes.ts";
import { ZERO_UUID } from "../../../../../engine/core/base/uuid.ts";
import { GroupCoordinator } from "../../../../../engine/server/coordinators/group/group_coordinator.ts";
import type { SimulatedDisk } from "../../../../support/simulated/disk_simulated.ts";
import { ErrorCode } from "../../../../../engine/core/model/error_code.ts";
import { plainBatch } from "../../../../../engine/core/model/records.ts";
import { NOW, codecs, crc32c, simulatedDisk } from "../../../../support/log_harness.ts";
import {
  CountingRandom,
  RecordingLogger,
  TickingClock,
  afterKill,
  createTopics,
  openStore,
  topic,
} from "../../../../support/store_harness.ts";

const MINUTE = 60_000;
const CHECK_MS = 600_000;

async function open(disk: SimulatedDisk, properties: Record<string, string> = {}) {
  const clock = new TickingClock(NOW);
  const logger = new RecordingLogger();
  const all = { "flush.mode": "commit", "offsets.topic.num.partitions": "3", ...properties };
  const store = await openStore({ disk, clock, properties: all });
  const groups = new GroupCoordinator({ store, clock, random: new CountingRandom(1000), codecs, logger });
  groups.start();
  await groups.ensureTopic();
  return { disk, clock, logger, store, groups };
}

type Opened = Awaited<ReturnType<typeof open>>;

const settled = async (): Promise<void> => {
  for (let turn = 0; turn < 400; turn++) await Promise.resolve();
};

async function commit({ groups, store }: Opened, groupId: string, name: string, offset: number): Promise<void> {
  const partitions = [{ partition: 0, offset, leaderEpoch: -1, metadata: "" }];
  const claim = { memberId: "", groupInstanceId: null, epoch: -1, isTransactional: false, apiVersion: 9 };
  const topics = [{ name, id: store.image.topic(name)!.id, partitions }];
  expect(await groups.commitOffsets({ groupId, ...claim, retentionMs: -1, topics })).toEqual([[0]]);
}

async function committed({ groups }: Opened, groupId: string): Promise<string[]> {
  const asked = { groupId, memberId: null, memberEpoch: -1, topics: null, requireStable: false };
  const answer = await groups.fetchOffsets(asked);
  if (typeof answer === "number") throw new Error(`OffsetFetch: ${answer}`);
  return answer.map(({ name }) => name).sort();
}

async function names({ groups }: Opened): Promise<string[]> {
  const listed = await groups.listGroups({ states: [], types: [] });
  if (typeof listed === "number") throw new Error(`ListGroups: ${listed}`);
  return listed.map(({ groupId }) => groupId).sort();
}

test("offsets of a simple group expire one by one, and the group goes with the last", async () => {
  const opened = await open(simulatedDisk(), { "offsets.retention.minutes": "30" });
  const { clock, store } = opened;
  await createTopics(store, topic("t"), topic("u"));
  await commit(opened, "g", "t", 1);
  clock.advance(15 * MINUTE);
  await commit(opened, "g", "u", 2);
  clock.advance(14 * MINUTE);
  await settled();
  expect(await committed(opened, "g")).toEqual(["t", "u"]);
  clock.advance(CHECK_MS);
  await settled();
  expect(await committed(opened, "g")).toEqual(["u"]);
  expect(await names(opened)).toEqual(["g"]);
  clock.advance(12 * MINUTE);
  await settled();
  expect(await committed(opened, "g")).toEqual([]);
  expect(await names(opened)).toEqual([]);
  const again = await open(afterKill(opened.disk));
  expect(await names(again)).toEqual([]);
});

test("offsets of a topic that was deleted go, also when nobody was there to hear of it", async () => {
  const opened = await open(simulatedDisk());
  await createTopics(opened.store, topic("t"), topic("u"), topic("w"));
  await commit(opened, "g", "t", 1);
  await commit(opened, "g", "u", 2);
  await commit(opened, "g", "w", 3);
  await deleteTopics(opened.store, [{ name: "t", topicId: ZERO_UUID }]);
  expect(await committed(opened, "g")).toEqual(["u", "w"]);
  opened.groups.stop();
  await deleteTopics(opened.store, [{ name: "u", topicId: ZERO_UUID }]);
  const again = await open(afterKill(opened.disk));
  await createTopics(again.store, topic("u"));
  expect(await committed(again, "g")).toEqual(["w"]);
  await commit(again, "g", "u", 4);
  expect(await committed(await open(afterKill(again.disk)), "g")).toEqual(["u", "w"]);
});

test("a damaged record is told and left out", async () => {
  const opened = await open(simulatedDisk());
  const { groups, store } = opened;
  await createTopics(store, topic("t"));
  await commit(opened, "g", "t", 1);
  const records = [{ key: Uint8Array.of(0, 1, 0, 9), value: Uint8Array.of(0, 4) }];
  const partition = store.partitions.find("__consumer_offsets", groups.partitionOf("g"))!;
  const appended = partition.append([plainBatch(records, NOW, crc32c)], "coordinator");
  if (!appended.ok) throw new Error(appended.message);
  await appended.settled;
  const again = await open(afterKill(opened.disk));
  expect(await committed(again, "g")).toEqual(["t"]);
  expect(again.logger.lines.join("\n")).toContain("a record of the offsets topic is damaged");
});

test("what is to be deleted needs more than one batch", async () => {
  const opened = await open(simulatedDisk());
  const { store } = opened;
  await createTopics(store, topic("x".repeat(200), 5200));
  const name = "x".repeat(200);
  const id = store.image.topic(name)!.id;
  for (let first = 0; first < 5200; first += 1300) {
    const partitions = Array.from({ length: 1300 }, (_, index) => ({
      partition: first + index,
      offset: 1,
      leaderEpoch: -1,
      metadata: "",
    }));
    const claim = { memberId: "", groupInstanceId: null, epoch: -1, isTransactional: false, apiVersion: 9 };
    await opened.groups.commitOffsets({ groupId: "g", ...claim, retentionMs: -1, topics: [{ name, id, partitions }] });
  }
  expect(await opened.groups.deleteGroup("g")).toBe(0);
  expect(await names(opened)).toEqual([]);
  expect(await names(await open(afterKill(opened.disk)))).toEqual([]);
});

test("offsets of a deleted topic go while others have their turn", async () => {
  const opened = await open(simulatedDisk(), { "offsets.topic.num.partitions": "1" });
  const { clock, groups, store } = opened;
  await createTopics(store, topic("t"), topic("u"));
  for (let group = 0; group < 300; group++) await commit(opened, `g${group}`, "t", 1);
  await commit(opened, "g7", "u", 1);
  const monotonicMs = clock.monotonicMs.bind(clock);
  let looks = 0;
  clock.monotonicMs = () => (monotonicMs() + ++looks) as ReturnType<typeof monotonicMs>;
  let pauses = 0;
  const atEndOfTick = clock.atEndOfTick.bind(clock);
  clock.atEndOfTick = (action) => {
    pauses++;
    atEndOfTick(action);
  };
  await deleteTopics(store, [{ name: "t", topicId: ZERO_UUID }]);
  for (let turn = 0; turn < 10; turn++) await settled();
  expect(pauses).toBeGreaterThan(4);
  expect(await names(opened)).toHaveLength(300);
  for (const group of [0, 150, 299]) expect(await committed(opened, `g${group}`)).toEqual([]);
  expect(await committed(opened, "g7")).toEqual(["u"]);
  groups.stop();
  const again = await open(afterKill(opened.disk), { "offsets.topic.num.partitions": "1" });
  expect(await committed(again, "g299")).toEqual([]);
});

test("a group that the log has no room for is not joined, and its shard comes back", async () => {
  const opened = await open(simulatedDisk(), { "offsets.topic.num.partitions": "1" });
  const { clock, groups, store } = opened;
  expect(await names(opened)).toEqual([]);
  const partition = store.partitions.find("__consumer_offsets", 0)!;
  const append = partition.append.bind(partition);
  partition.append = () => ({
    ok: false,
    errorCode: ErrorCode.KAFKA_STORAGE_ERROR,
    message: "no room",
    logStartOffset: partition.log.logStartOffset,
  });
  const protocols = [{ name: "range", metadata: new Uint8Array(0) }];
  const times = { sessionTimeoutMs: 10_000, rebalanceTimeoutMs: 10_000 };
  const client = { clientId: "c", clientHost: "/127.0.0.1", groupInstanceId: null, reason: null, apiVersion: 9 };
  const join = () => groups.joinGroup({
    groupId: "g", memberId: "", protocolType: "consumer", protocols, ...times, ...client,
  });
  expect(await join()).toBe(ErrorCode.NOT_COORDINATOR);
  partition.append = append;
  clock.advance(1000);
  await settled();
  expect(await join()).toMatchObject({ errorCode: ErrorCode.MEMBER_ID_REQUIRED });
  expect(await names(opened)).toEqual(["g"]);
});
