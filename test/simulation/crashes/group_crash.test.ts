/**
 * Power cuts at every point of a group coordinator's life: what was acknowledged as committed, deleted or
 * ended with its transaction is so after the next start, and the coordinator goes on.
 */
import { expect, test } from "bun:test";
import { deleteTopics } from "../../../engine/cluster/store/metadata_changes.ts";
import { GroupCoordinator } from "../../../engine/server/coordinators/group/group_coordinator.ts";
import type { SimulatedDisk } from "../../support/simulated/disk_simulated.ts";
import { SILENT_LOGGER } from "../../../engine/io/logger.ts";
import type { Store } from "../../../engine/cluster/store/store.ts";
import { ZERO_UUID } from "../../../engine/core/base/uuid.ts";
import { crashVariants, enumerateCrashes } from "../../support/crash_states.ts";
import { DATA_DIR, NOW, codecs, simulatedDisk } from "../../support/log_harness.ts";
import { CountingRandom, TickingClock, createTopics, openStore, topic } from "../../support/store_harness.ts";

const PROPERTIES = { "flush.mode": "commit", "offsets.topic.num.partitions": "2" };
const NONE = 0;
const GROUP_ID_NOT_FOUND = 69;

interface Model {
  /** "group topic-partition" to the acknowledged offset; -1: acknowledged as deleted. */
  readonly offsets: Map<string, number>;
  /** What was begun and may or may not have happened: further offsets that are allowed. */
  readonly allowed: Map<string, Set<number>>;
  isTopicDoomed: boolean;
}

interface Opened {
  readonly store: Store;
  readonly groups: GroupCoordinator;
}

async function open(disk: SimulatedDisk): Promise<Opened> {
  const clock = new TickingClock(NOW);
  const store = await openStore({ disk, clock, properties: PROPERTIES });
  const random = new CountingRandom(1000);
  const groups = new GroupCoordinator({ store, clock, random, codecs, logger: SILENT_LOGGER });
  groups.start();
  return { store, groups };
}

const commitOf = (store: Store, groupId: string, name: string, offset: number, isTransactional = false) => ({
  groupId,
  memberId: "",
  groupInstanceId: null,
  epoch: -1,
  isTransactional,
  apiVersion: 9,
  retentionMs: -1,
  topics: [{
    name,
    id: store.image.topic(name)!.id,
    partitions: [{ partition: 0, offset, leaderEpoch: -1, metadata: "" }],
  }],
});

async function fetched({ groups }: Opened, groupId: string, name: string): Promise<number> {
  const asked = { groupId, memberId: null, memberEpoch: -1, requireStable: false };
  const answer = await groups.fetchOffsets({ ...asked, topics: [{ name, id: ZERO_UUID, partitions: [0] }] });
  if (typeof answer === "number") throw new Error(`OffsetFetch: ${answer}`);
  return answer[0]!.partitions[0]!.offset;
}

/** `begin` notes that something may happen from now on, what it returns that it did. */
function begin(model: Model, key: string, offset: number): () => void {
  const allowed = model.allowed.get(key) ?? new Set<number>();
  model.allowed.set(key, allowed.add(offset));
  return () => {
    model.offsets.set(key, offset);
    model.allowed.delete(key);
  };
}

async function work(opened: Opened, model: Model): Promise<void> {
  const { groups, store } = opened;
  const commit = async (groupId: string, name: string, offset: number) => {
    const done = begin(model, `${groupId} ${name}`, offset);
    expect(await groups.commitOffsets(commitOf(store, groupId, name, offset))).toEqual([[NONE]]);
    done();
  };
  const producer = { transactionalId: "x", producerId: 7, producerEpoch: 0 };
  const inTransaction = async (groupId: string, offset: number) => {
    const wanted = commitOf(store, groupId, "t", offset, true);
    expect(await groups.commitInTransaction(wanted, producer, null)).toEqual([[NONE]]);
  };
  const end = async (groupId: string, offset: number, committed: boolean) => {
    const done = committed ? begin(model, `${groupId} t`, offset) : null;
    const partition = store.partitions.find("__consumer_offsets", groups.partitionOf(groupId))!;
    const marker = partition.appendMarker({ ...producer, committed, coordinatorEpoch: 0, transactionVersion: 0 });
    if (!marker.ok) throw new Error(marker.message);
    await marker.settled;
    done?.();
  };
  await createTopics(store, topic("t"), topic("brief"));
  await groups.ensureTopic();
  await commit("a", "t", 1);
  await commit("b", "t", 2);
  await commit("b", "brief", 3);
  await commit("a", "t", 4);
  await inTransaction("a", 10);
  await end("a", 10, true);
  await inTransaction("a", 20);
  await inTransaction("b", 21);
  await end("a", 20, false);
  await end("b", 21, true);
  const gone = begin(model, "a t", -1);
  expect(await groups.deleteGroup("a")).toBe(NONE);
  gone();
  expect(await groups.deleteGroup("a")).toBe(GROUP_ID_NOT_FOUND);
  model.isTopicDoomed = true;
  await deleteTopics(store, [{ name: "brief", topicId: ZERO_UUID }]);
  await commit("a", "t", 30);
}

async function verify(opened: Opened, model: Model): Promise<void> {
  if (opened.store.image.topic("__consumer_offsets") === undefined) {
    expect(model.offsets.size).toBe(0);
    return;
  }
  for (const key of new Set([...model.offsets.keys(), ...model.allowed.keys()])) {
    const [groupId, name] = key.split(" ") as [string, string];
    const possible = new Set([model.offsets.get(key) ?? -1, ...model.allowed.get(key) ?? []]);
    if (name === "brief" && model.isTopicDoomed) possible.add(-1);
    expect([...possible], key).toContain(await fetched(opened, groupId, name));
  }
}

async function recover(disk: SimulatedDisk): Promise<Opened> {
  return open(disk);
}

test("no cut loses what was acknowledged", async () => {
  const report = await enumerateCrashes<Model, Opened>({
    makeDisk: simulatedDisk,
    checkedDir: DATA_DIR,
    makeModel: () => ({ offsets: new Map(), allowed: new Map(), isTopicDoomed: false }),
    copyModel: (model) => ({
      ...model,
      offsets: new Map(model.offsets),
      allowed: new Map([...model.allowed].map(([key, offsets]) => [key, new Set(offsets)])),
    }),
    workload: async (disk, model) => work(await open(disk as SimulatedDisk), model),
    recover: (disk) => recover(disk as SimulatedDisk),
    async verify(opened, model) {
      await verify(opened, model);
      // It goes on: what is written now is found now.
      await opened.groups.ensureTopic();
      if (opened.store.image.topic("t") === undefined) return;
      expect(await opened.groups.commitOffsets(commitOf(opened.store, "c", "t", 99))).toEqual([[NONE]]);
      expect(await fetched(opened, "c", "t")).toBe(99);
    },
    variants: crashVariants(11, 3),
    variantsPerPoint: 3,
    againEvery: 0,
  });
  expect(report.points).toBeGreaterThan(60);
}, 180_000);
