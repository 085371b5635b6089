/** The download cache: its disk space, its directory, and concurrent reads of many partitions. */
import { expect, test } from "bun:test";
import { ConfigResourceType } from "../../../engine/cluster/metadata/image.ts";
import { planIncrementalAlterConfigs } from "../../../engine/cluster/metadata/plans/plan_configs.ts";
import { batchesIn } from "../../../engine/core/model/batch_run.ts";
import { nextOffsetOf } from "../../../engine/core/model/record_batch.ts";
import { fetchRequest, fetchResponse } from "../../../engine/core/wire/api/01_fetch.ts";
import { listOffsetsRequest, listOffsetsResponse } from "../../../engine/core/wire/api/02_list_offsets.ts";
import type { SimulatedDisk } from "../../support/simulated/disk_simulated.ts";
import { TierHarness } from "./tier_harness.ts";

const IN_DATA = "/data/remote-log-index-cache";
const PATH = "rsm.config.fetch.chunk.cache.path";
const NEEDED_BYTES = 160 << 20;

function offloaded(seed: number, properties: Record<string, string> = {}): TierHarness {
  const harness = new TierHarness(seed, [1, 2], {}, properties);
  harness.write(60);
  harness.untilOffloaded([1, 2]);
  return harness;
}

function bytesBelow(disk: SimulatedDisk, path: string): number {
  if (!disk.isDirectory(path)) return Math.max(0, disk.fileSize(path));
  return disk.list(path).reduce((sum, name) => sum + bytesBelow(disk, `${path}/${name}`), 0);
}

/** Fills the topic "many" on node 1 with batches of two records, until all of it is remote. */
function fillMany(harness: TierHarness, count: number, batches: number): number[] {
  const indexes = Array.from({ length: count }, (_, index) => index);
  const configs = { "remote.storage.enable": "true", "index.interval.bytes": "100", "retention.ms": "-1" };
  const sizes = { "internal.segment.bytes": "1000000", "local.retention.bytes": "1000000" };
  harness.createTopic(
    "many",
    indexes.map(() => [1]),
    { ...configs, ...sizes },
  );
  for (const index of indexes) {
    for (let at = 0; at < batches; at++) harness.produce("many", ["x".repeat(950), "y".repeat(950)], index);
  }
  const change = { name: "local.retention.bytes", value: "0", configOperation: 0 };
  const resources = [{ resourceType: ConfigResourceType.TOPIC, resourceName: "many", configs: [change] }];
  harness.world.wait(harness.cluster.controller.change((context) => planIncrementalAlterConfigs(context, resources)));
  harness.until(() =>
    indexes.every(
      (index) => harness.node(1).store!.partitions.find("many", index)!.log.localStartOffset === 2 * batches,
    ),
  );
  return indexes;
}

test("the cache gives its room to producers, and reads go on without any to spare", () => {
  const harness = offloaded(50);
  const { disk } = harness.node(1);
  expect(harness.read()).toEqual(harness.written);
  expect(bytesBelow(disk, IN_DATA)).toBeGreaterThan(5_000);
  disk.capacityBytes = bytesBelow(disk, "/") + NEEDED_BYTES - 10_000;
  harness.until(() => bytesBelow(disk, IN_DATA) === 0);
  expect(harness.read()).toEqual(harness.written);
  harness.until(() => bytesBelow(disk, IN_DATA) === 0);
  expect(harness.problemsAt()).toEqual([]);
});

test("what a killed process has cached is removed without a read", () => {
  const harness = offloaded(51);
  harness.read();
  harness.node(1).kill();
  expect(bytesBelow(harness.node(1).disk, IN_DATA)).toBeGreaterThan(0);
  harness.world.wait(harness.node(1).start());
  harness.until(() => bytesBelow(harness.node(1).disk, IN_DATA) === 0);
});

test("in a configured directory each node has its own folder, and removes nothing else", () => {
  const harness = offloaded(52, { [PATH]: "/cache" });
  const one = harness.node(1).disk.sibling();
  const two = harness.node(2).disk.sibling();
  expect(harness.read(0, { at: 2 })).toEqual(harness.written);
  const foreign = ["/cache/temp/chunk", `/cache/${two.list("/cache")[0]}/0.tmp`];
  for (const path of foreign) one.install(path, new Uint8Array(1));
  expect(harness.read()).toEqual(harness.written);
  expect(bytesBelow(one, "/cache")).toBeGreaterThan(5_000);
  expect(harness.node(1).disk.exists(IN_DATA)).toBe(false);
  harness.world.wait(harness.node(1).stop());
  expect(bytesBelow(one, "/cache")).toBe(foreign.length);
});

test("a cache directory that somebody has removed is made again", () => {
  const harness = offloaded(53, { [PATH]: "/cache" });
  const disk = harness.node(1).disk.sibling();
  harness.read(30);
  disk.removeTree("/cache");
  expect(harness.read()).toEqual(harness.written);
  expect(bytesBelow(disk, "/cache")).toBeGreaterThan(5_000);
});

test.each<[string, string, (disk: SimulatedDisk) => unknown]>([
  ["has no parent", "/gone/cache", () => {}],
  ["is a file", "/cache", (disk) => disk.install("/cache", new Uint8Array(0))],
  ["is in a data directory", "/logs/cache", (disk) => disk.install("/logs/meta.properties", new Uint8Array(0))],
  ["fails writes", "/cache", (disk) => (disk.plan = ({ kind }) => (kind === "write" ? "EIO" : "go"))],
  ["fails reads", "/cache", (disk) => (disk.planRead = () => "EIO")],
  ["is full", "/cache", (disk) => (disk.capacityBytes = 0)],
])("if the configured directory %s, the cache moves to the data directory", (_, path, spoil) => {
  const harness = offloaded(54, { [PATH]: path });
  const { disk } = harness.node(1);
  spoil(disk.sibling());
  expect(harness.read()).toEqual(harness.written);
  expect(bytesBelow(disk, IN_DATA)).toBeGreaterThan(5_000);
  expect(disk.fault).toBeNull();
  expect(harness.problemsAt()).toEqual([]);
});

test("a hanging cache disk is reported, and holds up neither copies, nor indexes, nor a stop", () => {
  const harness = offloaded(55, {
    [PATH]: "/cache",
    "remote.log.reader.threads": "1",
    "rsm.config.fetch.chunk.cache.prefetch.max.size": "0",
  });
  const disk = harness.node(1).disk.sibling();
  harness.until(() => harness.fetch(0).records!.length > 0);
  let hang = Promise.withResolvers<void>();
  disk.whileWorking = () => hang.promise;
  disk.useThreads();
  expect(harness.fetch(10)).toMatchObject({ errorCode: 0, records: { length: 0 } });
  const gets: string[] = [];
  harness.bucket.onStep = ({ key, operation }) => (operation === "get" && gets.push(key), 1);
  harness.fetch(30);
  expect(gets).toContainEqual(expect.stringMatching(/indexes$/));
  harness.write(30);
  harness.untilOffloaded();
  harness.until(() => harness.problemsAt().length > 0);
  for (const problem of harness.problemsAt()) {
    expect(problem).toMatchObject({ kind: "remote_read_failed", reason: expect.stringContaining("does not respond") });
  }
  hang.resolve();
  expect(harness.read(30)).toEqual(harness.written.slice(30));
  expect(bytesBelow(disk, "/cache")).toBe(harness.node(1).store!.tier!.figures().cacheBytes);
  hang = Promise.withResolvers<void>();
  expect(harness.fetch(10).records).toHaveLength(0);
  harness.world.wait(harness.node(1).stop());
});

// As with 400 partitions and the defaults, one chunk of each is 1.6 times the cache.
test.each([0, 6_000])("many partitions are downloaded about once, with %d ms between fetches", (pauseMs) => {
  const harness = new TierHarness(
    56,
    [1],
    {},
    {
      "rsm.config.chunk.size": "16000",
      "rsm.config.fetch.chunk.cache.prefetch.max.size": "64000",
      "rsm.config.fetch.chunk.cache.size": "120000",
    },
  );
  const partitions = fillMany(harness, 12, 24).map((partition) => ({
    partition,
    fetchOffset: 0,
    partitionMaxBytes: 2_100,
  }));
  const request = {
    maxWaitMs: 100,
    minBytes: 1,
    maxBytes: 1 << 20,
    topics: [{ topic: "many", partitions }],
    forgottenTopicsData: [],
  };
  let readBytes = 0;
  for (let round = 0; partitions.some(({ fetchOffset }) => fetchOffset < 48); round++) {
    expect(round).toBeLessThan(1_000);
    const { responses } = harness.call(1, { request: fetchRequest, response: fetchResponse }, request, 12);
    for (const { partitionIndex, records } of responses[0]!.partitions) {
      for (const { end, start } of batchesIn(records!, 0, records!.length)) {
        partitions[partitionIndex]!.fetchOffset = nextOffsetOf(records!, start);
        readBytes += end - start;
      }
    }
    harness.world.time.advance(pauseMs);
  }
  expect(harness.node(1).store!.tier!.figures().downloadedBytes / readBytes).toBeWithin(1, 1.15);
});

test("lookups by time run side by side, and are answered in the order of the request", () => {
  const harness = new TierHarness(57, [1]);
  const indexes = fillMany(harness, 12, 1);
  let running = 0;
  let most = 0;
  harness.bucket.onStep = ({ isDone, key, operation }) => {
    if (operation !== "get" || !key.endsWith(".log")) return 1;
    most = Math.max(most, (running += isDone ? -1 : 1));
    return 500;
  };
  const partitions = indexes.map((partitionIndex) => ({ partitionIndex, timestamp: partitionIndex === 5 ? -1 : 0 }));
  const request = { replicaId: -1, isolationLevel: 0, topics: [{ name: "many", partitions }] };
  const { topics } = harness.call(1, { request: listOffsetsRequest, response: listOffsetsResponse }, request);
  expect(topics[0]!.partitions).toMatchObject(
    indexes.map((at) => ({ partitionIndex: at, errorCode: 0, offset: at === 5 ? 2 : 0 })),
  );
  expect(most).toBe(10);
});
