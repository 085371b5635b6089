/** Tests the cardinality limits of broker metrics, and that each Millrace-specific metric tracks its activity. */
import { afterEach, expect, test } from "bun:test";
import { BrokerMetrics } from "../../../../engine/server/metrics/broker_metrics.ts";
import { Exposition } from "../../../../engine/server/metrics/exposition.ts";
import type { Client } from "../../../../engine/cluster/client/client.ts";
import { SimulatedDisk } from "../../../support/simulated/disk_simulated.ts";
import { Turn } from "../../../../engine/io/async/turn.ts";
import { produceRequest, produceResponse } from "../../../../engine/core/wire/api/00_produce.ts";
import { fetchRequest, fetchResponse } from "../../../../engine/core/wire/api/01_fetch.ts";
import { offsetCommitRequest, offsetCommitResponse } from "../../../../engine/core/wire/api/08_offset_commit.ts";
import {
  findCoordinatorRequest,
  findCoordinatorResponse,
} from "../../../../engine/core/wire/api/10_find_coordinator.ts";
import { deleteTopicsRequest, deleteTopicsResponse } from "../../../../engine/core/wire/api/20_delete_topics.ts";
import { seriesOf } from "../../../support/scrape.ts";
import type { Series } from "../../../support/scrape.ts";
import { batchOf, startTestBroker, until } from "../../../support/broker/harness.ts";
import type { TestBroker, TestBrokerOptions } from "../../../support/broker/harness.ts";
import { dropCache } from "../../../support/drop_cache.ts";

const TRAFFIC = "kafka_server_brokertopicmetrics";
const PRODUCE = { request: produceRequest, response: produceResponse };

let running: TestBroker;
let client: Client;
let metrics: BrokerMetrics;

async function start(options: TestBrokerOptions = {}, ofAKindMax?: number): Promise<void> {
  running = await startTestBroker(options);
  running.broker.measureRequests();
  metrics = new BrokerMetrics(running.broker, ofAKindMax);
  client = await running.connect();
  await running.store.ensureTopic("t");
}

afterEach(async () => {
  client.close();
  await running.stop();
});

async function scrape(): Promise<Series> {
  const exposition = new Exposition();
  await metrics.addTo(exposition, new Turn(running.store.clock));
  return seriesOf(Buffer.concat(exposition.pieces()).toString());
}

/** Returns the value of a metric that has a single series. */
async function valueOf(start: string): Promise<number> {
  return [...(await scrape())].find(([key]) => key.startsWith(start))![1];
}

function produce(records = batchOf(["one", "two"]), partitions = 1) {
  const partitionData = Array.from({ length: partitions }, (_, index) => ({ index, records }));
  return client.call(PRODUCE, { acks: 1, timeoutMs: 60_000, topicData: [{ name: "t", partitionData }] }, 9);
}

function findCoordinator() {
  return client.call(
    { request: findCoordinatorRequest, response: findCoordinatorResponse },
    { coordinatorKeys: ["a"] },
  );
}

function fetchFrom(fetchOffset: number) {
  const topics = [{ topic: "t", partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 1 << 20 }] }];
  return client.call(
    { request: fetchRequest, response: fetchResponse },
    { maxWaitMs: 600_000, minBytes: 1, topics },
    11,
  );
}

test("beyond the bound things are counted and not named; sums tell of all", async () => {
  await start({ properties: { "num.partitions": "5", "offsets.topic.num.partitions": "1" } }, 2);
  await running.store.ensureTopic("u");
  await produce(undefined, 5);
  await findCoordinator();
  const partitions = [0, 1, 2, 3, 4].map((partitionIndex) => ({
    partitionIndex,
    committedOffset: 1,
    committedMetadata: "",
  }));
  for (const groupId of ["long".repeat(200), "a", "b", "c"]) {
    const call = { request: offsetCommitRequest, response: offsetCommitResponse };
    await client.call(call, { groupId, memberId: "", topics: [{ name: "t", partitions }] }, 9);
  }
  const series = await scrape();
  const leftOut = ["topics", "partitions", "groups", "offsets"].map((kind) =>
    series.get(`millrace_metrics_left_out{kind="${kind}"}`),
  );
  expect(leftOut).toEqual([1, 9, 2, 8]);
  const named = Map.groupBy(
    [...series.keys()].filter((key) => /(topic|group)=/.test(key)),
    (key) => key.split("{")[0],
  );
  expect(Math.max(...named.values().map((keys) => keys.length))).toBe(2);
  expect(series.get("kafka_server_replicamanager_leadercount")).toBe(11);
  expect(series.get('kafka_consumergroup_lag_sum{consumergroup="b",topic="t"}')).toBe(5);
});

test("a page of many pieces is whole", async () => {
  await start({ properties: { "num.partitions": "1200" } });
  expect([...(await scrape()).keys()].filter((key) => key.includes("partition=")).length).toBe(8 * 1200);
});

test("totals outlive a topic, and a name that clients make up is no label", async () => {
  await start();
  await produce();
  await client.call(
    { request: deleteTopicsRequest, response: deleteTopicsResponse },
    { topicNames: ["t"], timeoutMs: 60_000 },
    5,
  );
  await produce();
  await fetchFrom(0);
  const series = await scrape();
  const totals = ["messagesin", "failedproducerequests", "failedfetchrequests"].map((name) =>
    series.get(`${TRAFFIC}_${name}_total`),
  );
  expect(totals).toEqual([2, 1, 1]);
  expect([...series.keys()].filter((key) => key.includes("topic="))).toEqual([]);
});

test("a fetch that is parked, and a request that waits behind it", async () => {
  await start();
  void Promise.allSettled([fetchFrom(0), findCoordinator()]);
  const parked = 'kafka_server_delayedoperationpurgatory_purgatorysize{delayedOperation="Fetch"}';
  await until(async () => (await valueOf(parked)) === 1, "one is parked");
  await until(async () => (await valueOf("kafka_network_requestchannel_requestqueuesize")) === 1, "one waits");
});

test("syncs that partitions share", async () => {
  await start({ properties: { "flush.mode": "commit", "num.partitions": "30" } });
  await until(
    () => produce(undefined, 30).then(async () => (await valueOf("millrace_journal_syncs")) > 0),
    "a journal",
  );
  expect(await valueOf("millrace_journal_entries")).toBeGreaterThan(await valueOf("millrace_journal_syncs"));
  expect(await valueOf("millrace_journal_written_bytes")).toBeGreaterThan(0);
  expect(running.store.disk.syncTimes!.count).toBeGreaterThan(30);
});

test("a read of what is not in the page cache", async () => {
  const disk = new SimulatedDisk();
  await start({ disk });
  await produce();
  await fetchFrom(0);
  expect(await valueOf("millrace_cold_reads")).toBe(0);
  dropCache(disk.file(`${running.dir}/t-0/${"0".repeat(20)}.log`), 0, 0);
  await fetchFrom(0);
  expect(await valueOf("millrace_cold_reads")).toBeGreaterThan(0);
});

test("compaction that cannot keep up", async () => {
  const slow = { "log.cleaner.backoff.ms": "10", "log.cleaner.io.max.bytes.per.second": "100" };
  await start({ properties: { "log.cleanup.policy": "compact", ...slow } });
  const batch = batchOf([{ key: new Uint8Array(1), value: new Uint8Array(500_000) }]);
  await produce(batch);
  await running.store.partitions.find("t", 0)!.log.roll();
  await until(async () => (await valueOf("millrace_compaction_backlog")) === batch.length, "a backlog");
});
