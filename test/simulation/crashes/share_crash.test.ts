/**
 * Power cuts at every point of a share partition's life: what was answered as accepted is not delivered again
 * after the next start, and nothing else is lost.
 */
import { expect, test } from "bun:test";
import type { SimulatedDisk } from "../../support/simulated/disk_simulated.ts";
import { SILENT_LOGGER } from "../../../engine/io/logger.ts";
import type { Offset } from "../../../engine/core/model/offsets.ts";
import { Acknowledgement } from "../../../engine/server/coordinators/share/in_flight.ts";
import type { SharePartition } from "../../../engine/server/coordinators/share/share_partition.ts";
import { Shares } from "../../../engine/server/coordinators/share/shares.ts";
import type { Store } from "../../../engine/cluster/store/store.ts";
import { batchOf } from "../../support/broker/harness.ts";
import { crashVariants, enumerateCrashes } from "../../support/crash_states.ts";
import { DATA_DIR, NOW, codecs, simulatedDisk } from "../../support/log_harness.ts";
import { TickingClock, createTopics, openStore, topic } from "../../support/store_harness.ts";

const PROPERTIES = {
  "flush.mode": "commit",
  "share.coordinator.state.topic.num.partitions": "1",
  "share.coordinator.snapshot.update.records.per.snapshot": "2",
};
const RECORDS = 12;
const NONE = 0;
const START = 0 as Offset;
const { ACCEPT, RELEASE } = Acknowledgement;

interface Model {
  /** Of records that are durable. */
  recordCount: number;
  isBegun: boolean;
  readonly accepted: Set<number>;
  /** Said, and not yet answered. */
  readonly maybe: Set<number>;
}

interface Opened {
  readonly store: Store;
  readonly shares: Shares;
}

async function open(disk: SimulatedDisk): Promise<Opened> {
  const clock = new TickingClock(NOW);
  const store = await openStore({ disk, clock, properties: PROPERTIES });
  const shares = new Shares({ store, clock, codecs, logger: SILENT_LOGGER });
  shares.start();
  return { store, shares };
}

const keyIn = (store: Store) => ({ groupId: "g", topicId: store.image.topic("t")!.id, partition: 0 });

async function share({ shares, store }: Opened): Promise<SharePartition> {
  const opened = shares.partitions.open(keyIn(store))!;
  expect(await opened.load()).toBe(NONE);
  return opened;
}

/** Offsets that a member gets now. */
function take(from: SharePartition, recordsMax: number): number[] {
  const taking = { memberId: "m", recordsMax, batchSize: 100, isStrict: true, maxBytes: 1 << 20 };
  const offsets: number[] = [];
  for (let left = recordsMax; left > 0;) {
    const outcome = from.take({ ...taking, recordsMax: left });
    if (outcome.kind !== "taken") return offsets;
    left -= outcome.taken.count;
    for (const { first, last } of outcome.taken.acquired) {
      for (let offset: number = first; offset <= last; offset++) offsets.push(offset);
    }
  }
  return offsets;
}

async function work(opened: Opened, model: Model): Promise<void> {
  const { shares, store } = opened;
  await createTopics(store, topic("t"));
  const partition = store.partitions.find("t", 0)!;
  for (let batch = 0; batch < RECORDS / 4; batch++) {
    const result = partition.append([batchOf(["a", "b", "c", "d"], { timestamp: NOW })], "client");
    if (!result.ok) throw new Error(result.message);
    await result.settled;
    model.recordCount += 4;
  }
  await shares.coordinator.ensureTopic();
  expect(await shares.coordinator.initialize(keyIn(store), 1, START)).toBe(null);
  model.isBegun = true;
  const reader = await share(opened);
  take(reader, RECORDS);
  const say = async (type: Acknowledgement, ...offsets: number[]) => {
    if (type === ACCEPT) for (const offset of offsets) model.maybe.add(offset);
    const ranges = offsets.map((offset) => ({ first: offset as Offset, last: offset as Offset, types: [type] }));
    expect(await reader.acknowledge("m", ranges)).toBe(NONE);
    if (type === ACCEPT) for (const offset of offsets) model.accepted.add(offset);
  };
  await say(ACCEPT, 1, 2);
  await say(RELEASE, 0, 3);
  await say(ACCEPT, 9);
  await Promise.all([say(ACCEPT, 4), say(ACCEPT, 6, 7)]);
  expect(take(reader, 1)).toEqual([0]);
  await say(ACCEPT, 0);
  shares.coordinator.prune();
  await say(ACCEPT, 5, 8);
}

test("no cut delivers again what was accepted, or loses anything else", async () => {
  const report = await enumerateCrashes<Model, Opened>({
    makeDisk: simulatedDisk,
    checkedDir: DATA_DIR,
    makeModel: () => ({ recordCount: 0, isBegun: false, accepted: new Set(), maybe: new Set() }),
    copyModel: (model) => ({ ...model, accepted: new Set(model.accepted), maybe: new Set(model.maybe) }),
    workload: async (disk, model) => work(await open(disk as SimulatedDisk), model),
    recover: (disk) => open(disk as SimulatedDisk),
    async verify(opened, model) {
      if (opened.store.image.topic("t") === undefined) return expect(model.recordCount).toBe(0);
      await opened.shares.coordinator.ensureTopic();
      if (!model.isBegun) await opened.shares.coordinator.initialize(keyIn(opened.store), 1, START);
      const got = new Set(take(await share(opened), 100));
      for (let offset = 0; offset < model.recordCount; offset++) {
        if (model.accepted.has(offset)) expect(got.has(offset), `accepted: ${offset}`).toBe(false);
        else if (!model.maybe.has(offset)) expect(got.has(offset), `open: ${offset}`).toBe(true);
      }
    },
    variants: crashVariants(17, 3),
    variantsPerPoint: 3,
    againEvery: 0,
  });
  expect(report.points).toBeGreaterThan(30);
}, 180_000);
