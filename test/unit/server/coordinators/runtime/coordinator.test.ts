/** Shards of an internal topic: what is written is replayed, durable, found again, and gone when it failed. */
import { describe, expect, test } from "bun:test";
import { createPartitions, deleteTopics, incrementalAlterConfigs } from "../../../../../engine/cluster/store/metadata_changes.ts";
import type { Coordinator } from "../../../../../engine/server/coordinators/runtime/coordinator.ts";
import type { SimulatedDisk } from "../../../../support/simulated/disk_simulated.ts";
import { Codec } from "../../../../../engine/core/model/compression.ts";
import { ErrorCode } from "../../../../../engine/core/model/error_code.ts";
import { KafkaError } from "../../../../../engine/core/model/errors.ts";
import type { TimestampMs } from "../../../../../engine/core/model/offsets.ts";
import { encodeRecords, sealBatch } from "../../../../../engine/core/model/records.ts";
import { ZERO_UUID } from "../../../../../engine/core/base/uuid.ts";
import type { Store } from "../../../../../engine/cluster/store/store.ts";
import { oldMessage, oldWrapper } from "../../../../support/legacy_messages.ts";
import { NOW, codecs, crc32c, simulatedDisk } from "../../../../support/log_harness.ts";
import { RecordingLogger, TickingClock, afterKill, openStore } from "../../../../support/store_harness.ts";
import { Toy, set, toyTopic, toys } from "./harness.ts";

const COMMIT = { "flush.mode": "commit" };

interface Opened {
  readonly disk: SimulatedDisk;
  readonly store: Store;
  readonly clock: TickingClock;
  readonly logger: RecordingLogger;
  readonly coordinator: Coordinator<Toy>;
}

async function open(disk = simulatedDisk(), topic = toyTopic()): Promise<Opened> {
  const clock = new TickingClock(NOW);
  const logger = new RecordingLogger();
  const store = await openStore({ disk, clock, properties: COMMIT });
  const coordinator = toys(store, { clock, topic, logger });
  coordinator.start();
  await coordinator.ensureTopic();
  return { disk, store, clock, logger, coordinator };
}

async function reopened({ disk, coordinator }: Opened): Promise<Opened> {
  coordinator.stop();
  return open(afterKill(disk));
}

const codeOf = (promise: Promise<unknown>): Promise<unknown> =>
  promise.then(() => "no error", (error: unknown) => error instanceof KafkaError ? error.code : error);

async function valuesAt(opened: Opened, key: string): Promise<Record<string, string>> {
  const { state } = await opened.coordinator.shardFor(key);
  return Object.fromEntries([...state.values].sort());
}

function end(shard: { readonly index: number }, store: Store, producerId: number, committed: boolean): Promise<void> {
  const partition = store.partitions.find("__toys", shard.index)!;
  const result = partition.appendMarker({ producerId, producerEpoch: 0, committed, coordinatorEpoch: 0, transactionVersion: 0 });
  if (!result.ok) throw new Error(result.message);
  return result.settled;
}

describe("writing", () => {
  test("is seen at once, durable when it resolves, and found after a restart", async () => {
    const opened = await open();
    const shard = await opened.coordinator.shardFor("k");
    const written = shard.write([set("k", "1"), set("l", "2")]);
    expect(Object.fromEntries(shard.state.values)).toEqual({ k: "1", l: "2" });
    await written;
    await shard.write([set("l", null), set("m", "3")]);
    expect(shard.state.offsets).toEqual([0, 1, 2, 3]);
    const again = await reopened(opened);
    expect(await valuesAt(again, "k")).toEqual({ k: "1", m: "3" });
    const { state } = await again.coordinator.shardFor("k");
    expect(state).toMatchObject({ state: "loaded", offsets: [0, 1, 2, 3] });
  });

  test("nothing resolves once all before it is durable", async () => {
    const { coordinator } = await open();
    const shard = await coordinator.shardFor("k");
    let isDurable = false;
    const written = shard.write([set("k", "1")]).then(() => void (isDurable = true));
    await shard.write([]);
    await Promise.resolve();
    expect(isDurable).toBe(true);
    await written;
  });

  test("too much at once changes nothing", async () => {
    const opened = await open();
    const shard = await opened.coordinator.shardFor("k");
    await shard.write([set("k", "1")]);
    expect(await codeOf(shard.write([set("k", "x".repeat(2_000_000))]))).toBe("MESSAGE_TOO_LARGE");
    expect(shard.state.values.get("k")).toBe("1");
    await shard.write([set("k", "2")]);
    expect(await valuesAt(await reopened(opened), "k")).toEqual({ k: "2" });
  });

  test("packs batches where the topic says so", async () => {
    const opened = await open(simulatedDisk(), toyTopic(1, 4));
    const shard = await opened.coordinator.shardFor("k");
    await shard.write([set("k", "x".repeat(500_000))]);
    expect(opened.store.partitions.find("__toys", 0)!.log.sizeBytes).toBeLessThan(1000);
    expect((await valuesAt(await reopened(opened), "k"))["k"]).toHaveLength(500_000);
  });
});

describe("a failed write", () => {
  test("that only takes too long is told, and stays", async () => {
    const opened = await open();
    const { clock, coordinator } = opened;
    const shard = await coordinator.shardFor("k");
    await shard.write([set("k", "1")]);
    const held: (() => void)[] = [];
    clock.atEndOfTick = (action) => void held.push(action);
    const written = codeOf(shard.write([set("k", "2")]));
    const same = codeOf(shard.write([set("l", "3")]));
    clock.advance(5000);
    expect([await written, await same]).toEqual(["COORDINATOR_NOT_AVAILABLE", "COORDINATOR_NOT_AVAILABLE"]);
    expect(await codeOf(shard.write([]))).toBe("COORDINATOR_NOT_AVAILABLE");
    for (const action of held) action();
    for (let turn = 0; turn < 100; turn++) await Promise.resolve();
    await shard.write([]);
    clock.atEndOfTick = (action) => queueMicrotask(action);
    await shard.write([set("m", "4")]);
    expect(shard.state).toMatchObject({ state: "loaded" });
    expect(await valuesAt(await reopened(opened), "k")).toEqual({ k: "2", l: "3", m: "4" });
  });

  test("takes back all that was not durable, and the shard is loaded again", async () => {
    const opened = await open();
    const { coordinator, disk } = opened;
    const shard = await coordinator.shardFor("k");
    await shard.write([set("k", "1")]);
    disk.plan = (point) => point.kind === "write" || point.kind === "allocate" ? "ENOSPC" : "go";
    const first = codeOf(shard.write([set("k", "2")]));
    const second = codeOf(shard.write([set("l", "3")]));
    const nothing = codeOf(shard.write([]));
    expect([await first, await second, await nothing])
      .toEqual(["NOT_COORDINATOR", "NOT_COORDINATOR", "NOT_COORDINATOR"]);
    expect(shard.state.state).toBe("unloaded");
    expect(await codeOf(shard.write([set("k", "4")]))).toBe("NOT_COORDINATOR");
    disk.plan = null;
    expect(await valuesAt(opened, "k")).toEqual({ k: "1" });
    const again = await coordinator.shardFor("k");
    expect(again).not.toBe(shard);
    await again.write([set("k", "5")]);
    expect(await valuesAt(await reopened(opened), "k")).toEqual({ k: "5" });
  });
});

describe("without anybody asking", () => {
  const loadedState = ({ coordinator }: Opened): string | undefined => {
    const [shard] = coordinator.loadedShards();
    return shard?.state.values.get("k");
  };

  test("a shard that a failed write unloaded is loaded again, as soon as it can be", async () => {
    const opened = await open(simulatedDisk(), toyTopic(1));
    const { clock, coordinator, disk } = opened;
    const shard = await coordinator.shardFor("k");
    await shard.write([set("k", "1")]);
    disk.plan = (point) => point.kind === "write" || point.kind === "allocate" ? "ENOSPC" : "go";
    expect(await codeOf(shard.write([set("k", "2")]))).toBe("NOT_COORDINATOR");
    disk.plan = null;
    expect(loadedState(opened)).toBeUndefined();
    clock.advance(1000);
    for (let turn = 0; turn < 200; turn++) await Promise.resolve();
    expect(loadedState(opened)).toBe("1");
  });

  test("a partition that cannot be loaded is tried again and again", async () => {
    const opened = await open(simulatedDisk(), toyTopic(1));
    const { clock, coordinator, disk } = opened;
    const shard = await coordinator.shardFor("k");
    await shard.write([set("k", "1")]);
    disk.planRead = (path) => path.includes("__toys") ? "EIO" : null;
    disk.plan = (point) => point.kind === "write" || point.kind === "allocate" ? "ENOSPC" : "go";
    expect(await codeOf(shard.write([set("k", "2")]))).toBe("NOT_COORDINATOR");
    for (let second = 0; second < 3; second++) {
      clock.advance(1000);
      for (let turn = 0; turn < 200; turn++) await Promise.resolve();
      expect(loadedState(opened)).toBeUndefined();
    }
    disk.planRead = null;
    disk.plan = null;
    for (let second = 0; second < 60; second++) {
      clock.advance(1000);
      for (let turn = 0; turn < 200; turn++) await Promise.resolve();
    }
    expect(loadedState(opened)).toBe("1");
    const told = opened.logger.lines.filter((line) => line.includes("must be loaded again"));
    expect(told.length).toBeGreaterThan(0);
    expect([...new Set(told)]).toEqual(told);
  });

  test("a write that the disk has no room to begin unloads as well", async () => {
    const opened = await open(simulatedDisk(), toyTopic(1));
    const { clock, coordinator, disk, store } = opened;
    await incrementalAlterConfigs(store, [{
      type: 2, name: "__toys", configs: [{ name: "segment.bytes", operation: 0, value: "1048576" }],
    }] as never, { validateOnly: false });
    const shard = await coordinator.shardFor("k");
    await shard.write([set("k", "x".repeat(700_000))]);
    disk.plan = ({ kind }) => kind === "write" || kind === "allocate" || kind === "name" ? "ENOSPC" : "go";
    expect(await codeOf(shard.write([set("k", "y".repeat(700_000))]))).toBe("NOT_COORDINATOR");
    expect(shard.state.state).toBe("unloaded");
    disk.plan = null;
    clock.advance(1000);
    for (let turn = 0; turn < 500; turn++) await Promise.resolve();
    expect(loadedState(opened)).toHaveLength(700_000);
  });
});

describe("transactions", () => {
  const producer = { producerId: 7, producerEpoch: 0, guard: null };

  test("are held back until their marker, also when it comes after a restart", async () => {
    let opened = await open();
    let shard = await opened.coordinator.shardFor("k");
    await shard.write([set("k", "committed")], producer);
    expect(shard.state.values.size).toBe(0);
    await end(shard, opened.store, 7, true);
    expect(Object.fromEntries(shard.state.values)).toEqual({ k: "committed" });
    await shard.write([set("k", "aborted")], producer);
    await end(shard, opened.store, 7, false);
    await shard.write([set("l", "open")], producer);
    opened = await reopened(opened);
    shard = await opened.coordinator.shardFor("k");
    expect(Object.fromEntries(shard.state.values)).toEqual({ k: "committed" });
    expect([...shard.state.pending.keys()]).toEqual([7]);
    await end(shard, opened.store, 7, true);
    expect(Object.fromEntries(shard.state.values)).toEqual({ k: "committed", l: "open" });
    expect(await valuesAt(await reopened(opened), "k")).toEqual({ k: "committed", l: "open" });
  });

  test("a marker that is not durable yet ends nothing", async () => {
    const { coordinator, store } = await open();
    const shard = await coordinator.shardFor("k");
    await shard.write([set("k", "1")], producer);
    const ended = end(shard, store, 7, true);
    expect(shard.state.values.size).toBe(0);
    await ended;
    expect(shard.state.values.get("k")).toBe("1");
  });
});

describe("loading", () => {
  test("unpacks every codec, and leaves records without a key out", async () => {
    const opened = await open(simulatedDisk(), toyTopic(1));
    const partition = opened.store.partitions.find("__toys", 0)!;
    for (const codec of [0, 1, 2, 3, 4] as Codec[]) {
      const long = "v".repeat(codec === 4 ? 200_000 : 10);
      const records = [set(`codec ${codec}`, long), { key: null, value: new Uint8Array(1) }];
      const region = encodeRecords(records, NOW as TimestampMs);
      const packed = codecs.compressNow(codec, region.bytes);
      const fields = { packed, attributes: codec, producerId: -1, producerEpoch: -1, baseSequence: -1 };
      const result = partition.append([sealBatch(region, fields, crc32c)], "coordinator");
      if (!result.ok) throw new Error(result.message);
      await result.settled;
    }
    const { state } = await (await reopened(opened)).coordinator.shardFor("k");
    expect([...state.values.keys()]).toEqual([0, 1, 2, 3, 4].map((codec) => `codec ${codec}`));
    expect(state.values.get("codec 4")).toHaveLength(200_000);
  });

  test("gives way again and again", async () => {
    const opened = await open(simulatedDisk(), toyTopic(1));
    const shard = await opened.coordinator.shardFor("k");
    for (let batch = 0; batch < 20; batch++) {
      await shard.write(Array.from({ length: 500 }, (_, index) => set(`${batch} ${index}`, "v")));
    }
    opened.coordinator.stop();
    let turns = 0;
    class Hurried extends TickingClock {
      // Each look at the clock finds a millisecond gone.
      override monotonicMs() {
        this.now++;
        return super.monotonicMs();
      }
      override atEndOfTick(action: () => void): void {
        turns++;
        super.atEndOfTick(action);
      }
    }
    const again = toys(opened.store, { clock: new Hurried(0), topic: toyTopic(1) });
    const { state } = await again.shardFor("k");
    expect(state.values.size).toBe(10_000);
    // 10,000 records, 32 between two looks, 2 ms a slice.
    expect(turns).toBeGreaterThan(100);
  });

  test("takes too long for a request: it is told to come again, and finds the shard later", async () => {
    const opened = await open(simulatedDisk(), toyTopic(1));
    const shard = await opened.coordinator.shardFor("k");
    await shard.write(Array.from({ length: 1000 }, (_, index) => set(String(index), "v")));
    opened.coordinator.stop();
    const held: (() => void)[] = [];
    class Stuck extends TickingClock {
      override monotonicMs() {
        this.now++;
        return super.monotonicMs();
      }
      override atEndOfTick(action: () => void): void {
        held.push(action);
      }
    }
    const clock = new Stuck(0);
    const again = toys(opened.store, { clock, topic: toyTopic(1) });
    const asked = codeOf(again.shardFor("k"));
    clock.advance(1000);
    expect(await asked).toBe("COORDINATOR_LOAD_IN_PROGRESS");
    const later = again.shardFor("k");
    while (held.length > 0) {
      held.shift()!();
      for (let turn = 0; turn < 20; turn++) await Promise.resolve();
    }
    expect((await later).state.values.size).toBe(1000);
  });

  test("of what was written before Kafka 0.11 finds it, single messages and packed ones", async () => {
    const opened = await open(simulatedDisk(), toyTopic(1));
    await (await opened.coordinator.shardFor("k")).write([set("k", "new")]);
    const path = "/data/__toys-0/00000000000000000000";
    opened.coordinator.stop();
    const disk = afterKill(opened.disk);
    const packed = [{ offset: 1, key: "k", value: "1" }, { offset: 2, key: "l", value: "2" }];
    const messages = [oldMessage(0, { offset: 0, key: "k", value: "0" }), oldWrapper(1, Codec.snappy, packed)];
    disk.install(`${path}.log`, Buffer.concat([...messages, oldMessage(1, { offset: 3, key: "m", value: "3" })]));
    const again = await open(disk, toyTopic(1));
    expect(await valuesAt(again, "k")).toEqual({ k: "1", l: "2", m: "3" });
  });

  test("of a damaged partition is refused, told, and tried again later", async () => {
    const opened = await open(simulatedDisk(), toyTopic(1));
    const shard = await opened.coordinator.shardFor("k");
    await shard.write([set("k", "1")]);
    opened.coordinator.stop();
    const path = [...opened.disk.list("/data/__toys-0")].find((name) => name.endsWith(".log"))!;
    const file = opened.disk.file(`/data/__toys-0/${path}`);
    const byte = new Uint8Array(1);
    file.read(byte, 0, 1, 64);
    const damage = (): void => {
      byte[0]! ^= 0xff;
      file.write([byte], 64);
    };
    damage();
    const { clock, logger } = opened;
    const again = toys(opened.store, { clock, logger, topic: toyTopic(1) });
    expect(await codeOf(again.shardFor("k"))).toBe("COORDINATOR_NOT_AVAILABLE");
    expect(logger.lines.join("\n")).toContain("its CRC does not match");
    damage();
    expect(await codeOf(again.shardFor("k"))).toBe("COORDINATOR_NOT_AVAILABLE");
    clock.advance(1000);
    expect((await again.shardFor("k")).state.values.get("k")).toBe("1");
  });

  test("begins in the background for a topic that is there", async () => {
    const opened = await open();
    await (await opened.coordinator.shardFor("k")).write([set("k", "1")]);
    const again = await reopened(opened);
    expect([...again.coordinator.loadedShards()]).toEqual([]);
    again.clock.advance(0);
    for (let turn = 0; turn < 200; turn++) await Promise.resolve();
    expect([...again.coordinator.loadedShards()]).toHaveLength(4);
  });
});

describe("the topic", () => {
  test("does not exist before it is asked for, and is created once", async () => {
    const disk = simulatedDisk();
    const store = await openStore({ disk, properties: COMMIT });
    const coordinator = toys(store);
    coordinator.start();
    expect(await codeOf(coordinator.shardFor("k"))).toBe("NOT_COORDINATOR");
    expect(await coordinator.allShards()).toEqual([]);
    await Promise.all([coordinator.ensureTopic(), coordinator.ensureTopic()]);
    await coordinator.ensureTopic();
    expect(store.image.topic("__toys")!.partitions).toHaveLength(4);
    expect(await coordinator.allShards()).toHaveLength(4);
  });

  test("takes its shards along when it is deleted, and starts anew", async () => {
    const { coordinator, store } = await open();
    const shard = await coordinator.shardFor("k");
    await shard.write([set("k", "1")]);
    await deleteTopics(store, [{ name: "__toys", topicId: ZERO_UUID }]);
    expect(shard.state.state).toBe("unloaded");
    expect(await codeOf(coordinator.shardFor("k"))).toBe("NOT_COORDINATOR");
    await coordinator.ensureTopic();
    expect((await coordinator.shardFor("k")).state.values.size).toBe(0);
  });

  test("keeps its keys where they are when a controller adds partitions, and reports it", async () => {
    const opened = await open();
    const [{ coordinator, store }, keys] = [opened, [..."abcdefgh"]];
    for (const key of keys) await (await coordinator.shardFor(key)).write([set(key, "1")]);
    for (const count of [7, 9]) await createPartitions(store, [{ name: "__toys", count, assignments: null }], { validateOnly: false });
    for (const key of keys) expect((await valuesAt(opened, key))[key]).toBe("1");
    expect(store.problems.list(9).problems).toMatchObject([{ kind: "config_not_in_force", topic: "__toys" }]);
    await deleteTopics(store, [{ name: "__toys", topicId: ZERO_UUID }]);
    expect(store.problems.list(9).count).toBe(0);
  });

  test("is refused to a broker that stops", async () => {
    const { coordinator } = await open();
    const shard = await coordinator.shardFor("k");
    coordinator.stop();
    expect(shard.state.state).toBe("unloaded");
    expect(await codeOf(coordinator.shardFor("k"))).toBe("NOT_COORDINATOR");
    expect(ErrorCode.NOT_COORDINATOR).toBe(16);
  });
});
