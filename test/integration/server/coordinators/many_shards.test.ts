/** What one event starts in all shards of a coordinator shares one turn, and visits only what it concerns. */
import { afterEach, beforeEach, expect, spyOn, test } from "bun:test";
import { deleteTopics } from "../../../../engine/cluster/store/metadata_changes.ts";
import { ZERO_UUID } from "../../../../engine/core/base/uuid.ts";
import type { Offset } from "../../../../engine/core/model/offsets.ts";
import type { Cancel } from "../../../../engine/io/clock.ts";
import { SILENT_LOGGER } from "../../../../engine/io/logger.ts";
import { GroupShard } from "../../../../engine/server/coordinators/group/group_shard.ts";
import { OffsetStore } from "../../../../engine/server/coordinators/group/offset_store.ts";
import { PartitionShard } from "../../../../engine/server/coordinators/runtime/partition_shard.ts";
import { ShareStateShard } from "../../../../engine/server/coordinators/share/share_state_shard.ts";
import { TransactionShard } from "../../../../engine/server/coordinators/transaction/transaction_shard.ts";
import { isPreparing } from "../../../../engine/server/coordinators/transaction/transaction_state.ts";
import { startTestBroker, until } from "../../../support/broker/harness.ts";
import type { TestBroker } from "../../../support/broker/harness.ts";
import { BusyClock } from "../../../support/busy_clock.ts";
import { ShareMemberClient } from "../../../support/share/wire_shares.ts";
import { createTopics, topic } from "../../../support/store_harness.ts";
import { mostInOneTick } from "../../../support/ticks.ts";
import { visits } from "../../../support/visits.ts";

/** Delays by which the clock recognizes the timers that a test fires. */
const SESSION_MS = 600_001;
const RETENTION_MS = 600_002;
const ABORT_MS = 600_003;
const FORGET_MS = 600_004;
const SHARDS = 8;
const COUNT = 2_000;
const PROPERTIES = {
  "offsets.topic.num.partitions": String(SHARDS),
  "transaction.state.log.num.partitions": String(SHARDS),
  "share.coordinator.state.topic.num.partitions": "1",
  "group.share.session.timeout.ms": String(SESSION_MS),
  "group.share.max.session.timeout.ms": String(SESSION_MS),
  "offsets.retention.check.interval.ms": String(RETENTION_MS),
  "transaction.abort.timed.out.transaction.cleanup.interval.ms": String(ABORT_MS),
  "transaction.remove.expired.transaction.cleanup.interval.ms": String(FORGET_MS),
  "transactional.id.expiration.ms": "1",
};

class HeldClock extends BusyClock {
  readonly held = new Set<{ readonly delayMs: number; readonly action: () => void }>();

  override after(delayMs: number, action: () => void): Cancel {
    if (delayMs < SESSION_MS || delayMs > FORGET_MS) return super.after(delayMs, action);
    const timer = { delayMs, action };
    this.held.add(timer);
    return () => void this.held.delete(timer);
  }

  override every(periodMs: number, action: () => void): Cancel {
    return periodMs < SESSION_MS || periodMs > FORGET_MS ? super.every(periodMs, action) : this.after(periodMs, action);
  }

  /** Fires them in one tick, as a runtime does. */
  fire(delayMs: number): void {
    for (const timer of [...this.held]) if (timer.delayMs === delayMs && this.held.delete(timer)) timer.action();
  }
}

let clock: HeldClock;
let running: TestBroker;
let lineCount = 0;

async function start(dir?: string): Promise<void> {
  clock = new HeldClock();
  const logger = { ...SILENT_LOGGER, info: () => void lineCount++ };
  running = await startTestBroker({ clock, logger, properties: PROPERTIES, ...(dir !== undefined && { dir }) });
}

beforeEach(async () => {
  await start();
  await createTopics(running.store, topic("t", 1), topic("other", 1));
});

afterEach(() => running.stop());

function forAll(work: (id: string) => Promise<unknown>): Promise<unknown> {
  return Promise.all(Array.from({ length: COUNT }, (_, id) => work(`id-${id}`)));
}

/** The most calls of a spy in one tick, until it has `total`, while each look at the clock takes `msPerLook`. */
async function mostCalls(spy: { mock: { calls: unknown[] } }, total: number, msPerLook: number, job: () => unknown) {
  const count = (): number => spy.mock.calls.length;
  const run = async (): Promise<void> => {
    await job();
    await until(() => count() >= total, "all is done");
  };
  return mostInOneTick(count, () => clock.turnsOf(run, msPerLook));
}

async function shareGroups(): Promise<void> {
  const { groups } = running.broker;
  await groups.ensureTopic();
  const member = { memberId: "m", memberEpoch: 0, rackId: null, topicNames: ["t"], clientId: "c", clientHost: "/h" };
  await forAll((groupId) => groups.shareHeartbeat({ ...member, groupId }));
  await forAll(async (groupId) => {
    const { share } = (await groups.shardFor(groupId)).state;
    await until(() => share.get(groupId).states.initialized.size > 0, "its state is initialized");
  });
}

async function transactions(areOpen: boolean): Promise<void> {
  const coordinator = running.broker.transactions;
  await coordinator.ensureTopic();
  await forAll(async (transactionalId) => {
    const producer = await coordinator.initProducerId({ transactionalId, timeoutMs: 1, expected: null });
    const partitions = [{ topic: "t", index: 0 }];
    if (areOpen) await coordinator.addPartitions({ ...producer, transactionalId, partitions, clientVersion: 2 });
  });
  const doneMs = Date.now();
  await until(() => Date.now() > doneMs + 2, "all are due");
}

function deleteTopic(name: string): Promise<unknown> {
  return deleteTopics(running.store, [{ name, topicId: ZERO_UUID }]);
}

test("the search for timed out transactions visits no idle ID", async () => {
  await transactions(false);
  expect(await visits(() => clock.fire(ABORT_MS))).toBeLessThan(COUNT / 10);
});

test("one shard at a time aborts its timed out transactions", async () => {
  await transactions(true);
  using stored = spyOn(TransactionShard.prototype, "store");
  const aborted = (): number => stored.mock.calls.filter(([{ state }]) => isPreparing(state)).length;
  const abort = async (): Promise<void> => {
    clock.fire(ABORT_MS);
    await until(() => aborted() === COUNT, "all are aborted");
  };
  expect(await mostInOneTick(aborted, abort)).toBeLessThanOrEqual(2 * 50);
});

test("transactional IDs expire in turns", async () => {
  await transactions(false);
  using replayed = spyOn(TransactionShard.prototype, "replay");
  expect(await mostCalls(replayed, COUNT, 3, () => clock.fire(FORGET_MS))).toBeLessThan(COUNT / 2);
});

test("the search for expired offsets has one turn for all shards", async () => {
  await shareGroups();
  using looked = spyOn(OffsetStore.prototype, "expire");
  expect(await mostCalls(looked, COUNT, 0.02, () => clock.fire(RETENTION_MS))).toBeLessThan(150);
});

test("loads have one turn for all shards", async () => {
  await shareGroups();
  await running.stop(true);
  await start(running.dir);
  using replayed = spyOn(GroupShard.prototype, "replay");
  const load = (): Promise<unknown> =>
    until(
      async () => Array.isArray(await running.broker.groups.listGroups({ states: [], types: [] })),
      "all is loaded",
    );
  // A load looks at the clock every 32 records.
  expect(await mostCalls(replayed, COUNT, 0.25, load)).toBeLessThan(32 * (8 + 2 * SHARDS));
});

test("the sessions of all groups expire in turns", async () => {
  await shareGroups();
  await clock.turnsOf(() => Promise.resolve(clock.monotonicMs()), SESSION_MS);
  const before = lineCount;
  const expire = async (): Promise<void> => {
    clock.fire(SESSION_MS);
    await until(() => lineCount >= before + COUNT, "all members are removed");
  };
  expect(
    await mostInOneTick(
      () => lineCount,
      () => clock.turnsOf(expire, 0.02),
    ),
  ).toBeLessThan(COUNT / 2);
});

test("unloading stops the timers over several ticks, and none fires meanwhile", async () => {
  await shareGroups();
  await clock.turnsOf(() => Promise.resolve(clock.monotonicMs()), SESSION_MS);
  const sessions = (): number => [...clock.held].filter(({ delayMs }) => delayMs === SESSION_MS).length;
  running.broker.groups.stop();
  expect(sessions()).toBeGreaterThan(COUNT / 2);
  const timerCount = clock.held.size;
  using started = spyOn(clock, "after");
  for (const { action, delayMs } of [...clock.held]) if (delayMs === SESSION_MS) action();
  expect([started.mock.calls.length, clock.held.size]).toEqual([0, timerCount]);
  await until(() => sessions() === 0, "all timers are stopped");
});

test("a deleted topic visits no share group or share state of another", async () => {
  await shareGroups();
  await createTopics(running.store, topic("a", 1), topic("b", 1));
  const counts: number[] = [];
  for (const name of ["other", "a", "b"]) counts.push(await visits(() => deleteTopic(name)));
  // The count includes whatever the broker does in the background meanwhile.
  expect(Math.min(...counts)).toBeLessThan(COUNT / 4);
});

test("share groups forget a deleted topic in turns", async () => {
  await shareGroups();
  using replayed = spyOn(GroupShard.prototype, "replay");
  expect(await mostCalls(replayed, COUNT, 0.02, () => deleteTopic("t"))).toBeLessThan(COUNT / 4);
});

test("the share states of a deleted topic go in turns", async () => {
  await shareGroups();
  using replayed = spyOn(ShareStateShard.prototype, "replay");
  expect(await mostCalls(replayed, COUNT, 3, () => deleteTopic("t"))).toBeLessThan(COUNT / 4);
});

test("cold share states are written again, also if no single batch holds them", async () => {
  const { coordinator } = running.broker.shares;
  await coordinator.ensureTopic();
  const { id: topicId } = running.store.image.topic("t")!;
  await forAll((id) => coordinator.initialize({ groupId: id.padEnd(600), topicId, partition: 0 }, 1, 0 as Offset));
  using replayed = spyOn(ShareStateShard.prototype, "replay");
  using _ = spyOn(clock, "wallMs").mockReturnValue((Date.now() + 3_600_000) as ReturnType<HeldClock["wallMs"]>);
  await coordinator.snapshotCold();
  expect(replayed).toHaveBeenCalledTimes(COUNT);
});

test("the end of a group's last share session visits no share partition of another group", async () => {
  const { partitions } = running.broker.shares;
  const { id: topicId } = running.store.image.topic("t")!;
  for (let id = 0; id < COUNT; id++) partitions.open({ groupId: `id-${id}`, topicId, partition: 0 });
  expect(await visits(() => partitions.forgetGroup("id-7"))).toBeLessThan(COUNT / 10);
  expect(partitions.size).toBe(COUNT - 1);
});

test("a share session's partitions are opened and loaded in turns", async () => {
  await createTopics(running.store, topic("wide", COUNT));
  await running.broker.shares.coordinator.ensureTopic();
  const member = new ShareMemberClient(await running.connect(), "g", "m");
  const all = Object.fromEntries(Array.from({ length: COUNT }, (_, index) => [index, []]));
  using opened = spyOn(running.broker.shares.partitions, "open");
  using loaded = spyOn(running.broker.shares.states, "read");
  let mostLoaded = 0;
  const fetch = async (): Promise<void> => {
    const { id } = running.store.image.topic("wide")!;
    mostLoaded = await mostCalls(loaded, COUNT, 0.1, () => member.fetch(id, all));
  };
  expect(await mostInOneTick(() => opened.mock.calls.length, fetch)).toBeLessThan(COUNT / 4);
  expect(mostLoaded).toBeLessThan(COUNT / 4);
  member.client.close();
});

test("a request for all shards starts their loads in turns", async () => {
  const coordinator = running.broker.transactions;
  await coordinator.ensureTopic();
  using loads = spyOn(PartitionShard.prototype, "load");
  const list = (): Promise<unknown> =>
    coordinator.list({ states: [], producerIds: [], durationMs: -1, idPattern: null });
  expect(await mostCalls(loads, SHARDS, 3, list)).toBeLessThan(SHARDS / 2);
});
