/** The coordinator with time and a disk that obey the test: timeouts, waiting, retries, expiry, old formats. */
import { describe, expect, test } from "bun:test";
import { deleteTopics } from "../../../../../engine/cluster/store/metadata_changes.ts";
import { ErrorCode, errorName } from "../../../../../engine/core/model/error_code.ts";
import { stateName } from "../../../../../engine/server/coordinators/transaction/transaction_state.ts";
import { committedValues } from "../../../../support/committed_view.ts";
import { outcomeOf, simulatedDisk } from "../../../../support/log_harness.ts";
import { afterKill, createTopics, topic } from "../../../../support/store_harness.ts";
import {
  TIMEOUT_MS,
  TOPIC,
  TestProducer,
  allTransactions,
  dataPartition,
  openWorld,
  passTimeouts,
  settle,
} from "../../../../support/transaction/harness.ts";
import type { World } from "../../../../support/transaction/harness.ts";

const { NONE } = ErrorCode;

async function producerIn(world: World, id: string, version: 0 | 2 = 2): Promise<TestProducer> {
  const producer = new TestProducer(world, id, version);
  expect(await producer.init()).toBe(NONE);
  return producer;
}

async function statesIn(world: World): Promise<Record<string, string>> {
  const transactions = await allTransactions(world);
  return Object.fromEntries(transactions.map(({ state, transactionalId }) => [transactionalId, stateName(state)]));
}

async function releaseAll({ disk }: World): Promise<void> {
  disk.holdSyncs = false;
  while (disk.heldSyncs > 0) {
    disk.releaseSyncs();
    await settle();
  }
}

describe("time", () => {
  test("a transaction open for longer than its timeout is aborted, and its producer fenced", async () => {
    const world = await openWorld({ disk: simulatedDisk() });
    const producer = await producerIn(world, "slow");
    await producer.send(0, "a");
    world.clock.advance(TIMEOUT_MS);
    await settle();
    expect(await statesIn(world)).toEqual({ slow: "Ongoing" });
    world.clock.advance(10_000);
    await settle();
    expect(await statesIn(world)).toEqual({ slow: "CompleteAbort" });
    expect(await producer.send(0, "b")).toBe(ErrorCode.INVALID_PRODUCER_EPOCH);
    expect(await producer.end(true)).toBe(ErrorCode.INVALID_TXN_STATE);
    expect(await producer.init()).toBe(NONE);
    expect(await producer.send(0, "c")).toBe(NONE);
    expect(await producer.end(true)).toBe(NONE);
    await settle();
    expect(committedValues(dataPartition(world, 0))).toEqual(["c"]);
    expect(world.logger.lines.join()).toContain("open for too long");
  });

  test("a transaction that times out between two checks does not wait for the second", async () => {
    const world = await openWorld({ disk: simulatedDisk() });
    const producer = await producerIn(world, "slow");
    world.clock.advance(3_000);
    await producer.send(0, "a");
    for (let ms = 0; ms <= TIMEOUT_MS; ms += 1_000) {
      expect(await statesIn(world)).toEqual({ slow: "Ongoing" });
      world.clock.advance(1_000);
      await settle();
    }
    expect(await statesIn(world)).toEqual({ slow: "CompleteAbort" });
  });

  test("what is due at once, after a long stop, is aborted a few at a time", async () => {
    const world = await openWorld({ disk: simulatedDisk() });
    for (let index = 0; index < 210; index++) {
      const producer = await producerIn(world, `id-${index}`);
      const { producerEpoch, producerId } = producer;
      const partitions = [{ topic: TOPIC, index: 0 }];
      const request = { transactionalId: `id-${index}`, producerId, producerEpoch, partitions, clientVersion: 2 };
      expect(await world.coordinator.addPartitions(request)).toBe(NONE);
    }
    const seen: number[] = [];
    const atEndOfTick = world.clock.atEndOfTick.bind(world.clock);
    const { log } = dataPartition(world, 0);
    world.clock.atEndOfTick = (action) => {
      seen.push(log.logEndOffset);
      atEndOfTick(action);
    };
    world.clock.advance(TIMEOUT_MS + 10_000);
    for (let turn = 0; turn < 20; turn++) await settle();
    expect(new Set(Object.values(await statesIn(world)))).toEqual(new Set(["CompleteAbort"]));
    const steps = seen.map((offset, at) => offset - (seen[at - 1] ?? 0));
    expect(log.logEndOffset as number).toBe(210);
    expect(Math.max(...steps)).toBeLessThanOrEqual(50);
  });

  test("ids without use are forgotten, others are kept", async () => {
    const properties = { "transactional.id.expiration.ms": "7200000" };
    const world = await openWorld({ disk: simulatedDisk(), properties });
    await producerIn(world, "idle");
    const busy = await producerIn(world, "busy");
    world.clock.advance(3_600_000);
    await busy.send(0, "a");
    expect(await busy.end(true)).toBe(NONE);
    await settle();
    world.clock.advance(3_600_001);
    await settle();
    expect(await statesIn(world)).toEqual({ busy: "CompleteCommit" });
    const again = await openWorld({ disk: afterKill(world.disk), properties });
    again.clock.advance(1);
    await settle();
    expect(await statesIn(again)).toEqual({ busy: "CompleteCommit" });
  });
});

describe("answers", () => {
  test("tell nothing that is not durable", async () => {
    const world = await openWorld({ disk: simulatedDisk() });
    const { id, producerEpoch, producerId } = await producerIn(world, "id", 0);
    const request = {
      transactionalId: id, producerId, producerEpoch, clientVersion: 0, partitions: [{ topic: TOPIC, index: 0 }],
    };
    world.disk.holdSyncs = true;
    const first = world.coordinator.addPartitions(request);
    const second = world.coordinator.addPartitions(request);
    const verified = world.coordinator.verifyPartitions(request);
    const described = world.coordinator.describe(id);
    await settle();
    for (const answer of [first, second, verified, described]) expect(await outcomeOf(answer)).toBe("pending");
    await releaseAll(world);
    expect(await Promise.all([first, second, verified])).toEqual([NONE, NONE, [NONE]]);
  });

  test("to a commit come with the outcome; the next transaction waits for the markers", async () => {
    const world = await openWorld({ disk: simulatedDisk() });
    const producer = await producerIn(world, "id");
    await producer.send(0, "a");
    world.disk.holdSyncs = true;
    const ended = producer.end(true);
    await settle();
    expect(await outcomeOf(ended)).toBe("pending");
    world.disk.releaseSyncs(1);
    expect(await ended).toBe(NONE);
    expect(await statesIn(world).catch(() => ({}))).toEqual({ id: "PrepareCommit" });
    const next = producer.send(0, "b");
    await settle();
    expect(await outcomeOf(next)).toBe("pending");
    await releaseAll(world);
    expect(await next).toBe(NONE);
  });

  test("but it does not wait for ever: CONCURRENT_TRANSACTIONS", async () => {
    const world = await openWorld({ disk: simulatedDisk() });
    const producer = await producerIn(world, "id");
    await producer.send(0, "a");
    world.disk.holdSyncs = true;
    const ended = producer.end(true);
    await settle();
    world.disk.releaseSyncs(1);
    await ended;
    const next = producer.send(0, "b");
    await settle();
    world.clock.advance(100);
    expect(await next).toBe(ErrorCode.CONCURRENT_TRANSACTIONS);
    expect(await producer.end(true)).toBe(ErrorCode.CONCURRENT_TRANSACTIONS);
    await releaseAll(world);
  });
});

describe("markers", () => {
  test("a topic that is deleted holds nothing up", async () => {
    const world = await openWorld({ disk: simulatedDisk() });
    const producer = await producerIn(world, "id");
    await producer.send(0, "a");
    await producer.send(1, "b");
    const { id: topicId } = world.store.image.topic(TOPIC)!;
    await deleteTopics(world.store, [{ name: null as never, topicId }]);
    expect(await producer.end(true)).toBe(NONE);
    await settle();
    expect(await statesIn(world)).toEqual({ id: "CompleteCommit" });
  });

  test("a partition whose producer has gone on is passed over", async () => {
    const world = await openWorld({ disk: simulatedDisk() });
    const producer = await producerIn(world, "id");
    await producer.send(0, "a");
    await producer.send(1, "b");
    const { producerId } = producer;
    const end = { producerId, producerEpoch: 9, coordinatorEpoch: 0, committed: false, transactionVersion: 2 };
    dataPartition(world, 0).appendMarker(end);
    expect(await producer.end(true)).toBe(NONE);
    await settle();
    expect(await statesIn(world)).toEqual({ id: "CompleteCommit" });
    expect(committedValues(dataPartition(world, 1))).toEqual(["b"]);
    expect(world.logger.lines.join()).toContain("skipped");
  });

  test("a partition that cannot be written has its marker after the next start", async () => {
    const disk = simulatedDisk();
    const world = await openWorld({ disk });
    const producer = await producerIn(world, "id");
    await producer.send(0, "a");
    disk.plan = ({ kind, path }) => kind === "sync" && path.includes(`${TOPIC}-0`) ? "EIO" : "go";
    await producer.end(true);
    await settle();
    disk.plan = null;
    expect(dataPartition(world, 0).lastStableOffset as number).toBe(0);
    const again = await openWorld({ disk: afterKill(disk) });
    again.clock.advance(1);
    await passTimeouts(again);
    expect(await statesIn(again)).toEqual({ id: "CompleteCommit" });
    expect(committedValues(dataPartition(again, 0))).toEqual(["a"]);
  });
});

test("where records of an open transaction were deleted, what is stable ends at the log's start", async () => {
  const world = await openWorld({ disk: simulatedDisk() });
  const producer = await producerIn(world, "id");
  for (const value of ["a", "b", "c"]) await producer.send(0, value);
  const partition = dataPartition(world, 0);
  expect(partition.lastStableOffset as number).toBe(0);
  partition.deleteRecordsBefore(2 as never);
  // A reader that is sent to the end must not find itself before the start.
  expect(partition.lastStableOffset as number).toBe(2);
  expect(partition.planRead(2 as never, 1000, "committed", true)).toMatchObject({ errorCode: NONE, byteCount: 0 });
  partition.deleteRecordsBefore(-1 as never);
  expect(partition.lastStableOffset as number).toBe(3);
  await producer.end(true);
  await settle();
  expect(partition.lastStableOffset as number).toBe(4);
});

describe("completion", () => {
  /** Without asking the coordinator, which would load what is not loaded. */
  const stableOffset = (world: World): number => dataPartition(world, 0).lastStableOffset;

  test("goes on by itself after the outcome's shard was lost", async () => {
    const disk = simulatedDisk();
    const world = await openWorld({ disk });
    const producer = await producerIn(world, "id");
    await producer.send(0, "a");
    disk.plan = ({ kind, path }) =>
      (kind === "write" || kind === "allocate") && path.includes("__transaction_state") ? "ENOSPC" : "go";
    expect(await producer.end(true)).toBe(ErrorCode.NOT_COORDINATOR);
    disk.plan = null;
    // Its producer is gone: only the timeout can end it.
    for (let look = 0; look < 9; look++) {
      world.clock.advance(10_000);
      await settle();
      await settle();
    }
    expect(stableOffset(world)).toBe(2);
    expect(await statesIn(world)).toEqual({ id: "CompleteAbort" });
  });

  for (const errorCode of [ErrorCode.KAFKA_STORAGE_ERROR, ErrorCode.MESSAGE_TOO_LARGE]) {
    test(`that the log refuses with ${errorName(errorCode)} is tried again`, async () => {
      const world = await openWorld({ disk: simulatedDisk() });
      const producer = await producerIn(world, "id");
      await producer.send(0, "a");
      const states = world.store.partitions.find("__transaction_state", 0)!;
      const append = states.append.bind(states);
      let appends = 0;
      states.append = (...given) => {
        if (++appends !== 2) return append(...given);
        return { ok: false, errorCode, message: "no room", logStartOffset: states.log.logStartOffset };
      };
      expect(await producer.end(true)).toBe(NONE);
      await settle();
      expect([appends, stableOffset(world)]).toEqual([2, 2]);
      world.clock.advance(1000);
      await settle();
      await settle();
      expect(appends).toBe(3);
      expect(await statesIn(world)).toEqual({ id: "CompleteCommit" });
      expect(await producer.send(0, "b")).toBe(NONE);
    });
  }

  test("of one transaction ends in the turn in which the next may begin", async () => {
    const world = await openWorld({ disk: simulatedDisk() });
    const { coordinator } = world;
    const producer = await producerIn(world, "id");
    // Aborts of nothing, as fast as they can be asked for: some meet the turn in which the last one is completed.
    for (let round = 0; round < 30; round++) {
      await producer.send(0, `${round}`);
      const { producerId, producerEpoch } = producer;
      await producer.end(true);
      const next = { producerId, producerEpoch: producerEpoch + 1, committed: false, clientVersion: 2 };
      const asked: Promise<unknown>[] = [];
      for (let turn = 0; turn < 60; turn++) {
        asked.push(coordinator.endTransaction("id", next));
        await Promise.resolve();
      }
      await Promise.all(asked);
      await settle();
      expect(Object.values(await statesIn(world))[0]).toStartWith("Complete");
      await producer.init();
    }
  });
});

describe("clusters of another transaction.version", () => {
  test("0: records of version 0 are written, and understood", async () => {
    const world = await openWorld({ disk: simulatedDisk() });
    const features = world.store.image.features as Map<string, number>;
    features.delete("transaction.version");
    const producer = await producerIn(world, "old", 0);
    await producer.send(0, "a");
    expect(await producer.end(true)).toBe(NONE);
    await producer.send(0, "b");
    const before = await allTransactions(world);
    const again = await openWorld({ disk: afterKill(world.disk) });
    again.clock.advance(1);
    await settle();
    const stored = (await allTransactions(again))[0]!;
    expect(stored).toMatchObject({ ...before[0]!, previousProducerId: -1 });
    await passTimeouts(again);
    expect(committedValues(dataPartition(again, 0))).toEqual(["a"]);
  });
});

describe("many", () => {
  test("partitions in one transaction, and transactions at once", async () => {
    const world = await openWorld({ disk: simulatedDisk() });
    await createTopics(world.store, topic("wide", 40));
    const producers = await Promise.all(Array.from({ length: 30 }, (_, index) => producerIn(world, `p${index}`)));
    const codes = await Promise.all(producers.map(async (producer) => {
      const { id, producerEpoch, producerId } = producer;
      const partitions = Array.from({ length: 40 }, (_, index) => ({ topic: "wide", index }));
      const request = { transactionalId: id, producerId, producerEpoch, clientVersion: 2, partitions };
      const added = await world.coordinator.addPartitions(request);
      return [added, await producer.end(true)];
    }));
    expect(codes.flat().every((code) => code === NONE)).toBe(true);
    await settle();
    expect(new Set(Object.values(await statesIn(world)))).toEqual(new Set(["CompleteCommit"]));
    expect(world.store.partitions.find("wide", 39)!.log.logEndOffset as number).toBe(30);
  });
});
