/** Tests the problems that the health endpoint reports, and the errors that clients get for unreadable partitions. */
import { afterEach, describe, expect, test } from "bun:test";
import { serveHealth } from "../../../../engine/server/net/health.ts";
import type { Health } from "../../../../engine/server/net/health.ts";
import type { Client } from "../../../../engine/cluster/client/client.ts";
import { SimulatedDisk } from "../../../support/simulated/disk_simulated.ts";
import { SimulatedNet } from "../../../support/simulated/net_simulated.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { Problems } from "../../../../engine/core/model/problem.ts";
import type { ReportedProblem } from "../../../../engine/core/model/problem.ts";
import { BATCH_HEADER_BYTES } from "../../../../engine/core/model/record_batch.ts";
import { produceRequest, produceResponse } from "../../../../engine/core/wire/api/00_produce.ts";
import { fetchRequest, fetchResponse } from "../../../../engine/core/wire/api/01_fetch.ts";
import { listOffsetsRequest, listOffsetsResponse } from "../../../../engine/core/wire/api/02_list_offsets.ts";
import { deleteRecordsRequest, deleteRecordsResponse } from "../../../../engine/core/wire/api/21_delete_records.ts";
import {
  offsetForLeaderEpochRequest,
  offsetForLeaderEpochResponse,
} from "../../../../engine/core/wire/api/23_offset_for_leader_epoch.ts";
import {
  describeProducersRequest,
  describeProducersResponse,
} from "../../../../engine/core/wire/api/61_describe_producers.ts";
import { commit, findGroup } from "../../../support/group/wire_groups.ts";
import { LeapingClock } from "../../../support/leaping_clock.ts";
import { RecordingLogger } from "../../../support/store_harness.ts";
import { batchOf, startTestBroker, until } from "../../../support/broker/harness.ts";
import type { TestBroker, TestBrokerOptions } from "../../../support/broker/harness.ts";

const DIR = "/data";
const brokers: TestBroker[] = [];

afterEach(async () => {
  for (const running of brokers.splice(0)) await running.stop();
});

async function start(options: TestBrokerOptions): Promise<TestBroker> {
  const running = await startTestBroker({ dir: DIR, ...options });
  brokers.push(running);
  return running;
}

const problemsOf = ({ details }: Health) => details["problems"] as readonly ReportedProblem[];

/** A disk on which topic `t` has a record. */
async function filledDisk(): Promise<SimulatedDisk> {
  const disk = new SimulatedDisk();
  const first = await startTestBroker({ dir: DIR, disk });
  const topic = { name: "t", numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] };
  await first.store.createTopics([topic], { validateOnly: false });
  const client = await first.connect();
  expect(await codesOf(client)).toMatchObject({ produce: 0 });
  client.close();
  await first.stop(true);
  return disk;
}

/** Returns the error code of each partition-level API for t-0. */
async function codesOf(client: Client): Promise<Record<string, number>> {
  const produced = await client.call(
    { request: produceRequest, response: produceResponse },
    { acks: -1, timeoutMs: 60_000, topicData: [{ name: "t", partitionData: [{ index: 0, records: batchOf(["x"]) }] }] },
    9,
  );
  const fetched = await client.call(
    { request: fetchRequest, response: fetchResponse },
    {
      maxWaitMs: 0,
      minBytes: 1,
      forgottenTopicsData: [],
      topics: [{ topic: "t", partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1000 }] }],
    },
    12,
  );
  const listed = await client.call(
    { request: listOffsetsRequest, response: listOffsetsResponse },
    { replicaId: -1, topics: [{ name: "t", partitions: [{ partitionIndex: 0, timestamp: -1 }] }] },
  );
  const epochs = { request: offsetForLeaderEpochRequest, response: offsetForLeaderEpochResponse };
  const ended = await client.call(epochs, { topics: [{ topic: "t", partitions: [{ partition: 0, leaderEpoch: 0 }] }] });
  const deleted = await client.call(
    { request: deleteRecordsRequest, response: deleteRecordsResponse },
    { topics: [{ name: "t", partitions: [{ partitionIndex: 0, offset: 0 }] }], timeoutMs: 60_000 },
  );
  const producers = { request: describeProducersRequest, response: describeProducersResponse };
  const described = await client.call(producers, { topics: [{ name: "t", partitionIndexes: [0] }] });
  return {
    produce: produced.responses[0]!.partitionResponses[0]!.errorCode,
    fetch: fetched.responses[0]!.partitions[0]!.errorCode,
    listOffsets: listed.topics[0]!.partitions[0]!.errorCode,
    offsetForLeaderEpoch: ended.topics[0]!.partitions[0]!.errorCode,
    deleteRecords: deleted.topics[0]!.partitions[0]!.errorCode,
    describeProducers: described.topics[0]!.partitions[0]!.errorCode,
  };
}

test("a node without problems lists none", async () => {
  const running = await start({ disk: new SimulatedDisk() });
  expect(running.broker.health()).toMatchObject({ ok: true, details: { problemCount: 0, problems: [] } });
});

test("a partition whose files may not be read is a storage error, and is named until it can be", async () => {
  const disk = await filledDisk();
  disk.planRead = (path) => (path.startsWith(`${DIR}/t-0/`) ? "EACCES" : null);
  const clock = new LeapingClock();
  const logger = new RecordingLogger();
  const running = await start({ disk, clock, logger });
  const client = await running.connect();
  const codes = await codesOf(client);
  clock.leap(5_001);
  expect(await codesOf(client)).toEqual(codes);
  const told = () => logger.lines.filter((line) => line.includes("opened")).map((line) => line.split(" {")[0]);
  expect(told()).toEqual(["error partition cannot be opened"]);
  expect(new Set(Object.values(codes))).toEqual(new Set([ErrorCode.KAFKA_STORAGE_ERROR]));
  const health = running.broker.health();
  expect(health.ok).toBe(true);
  expect(problemsOf(health)).toEqual([
    {
      kind: "partition_unreadable",
      level: "error",
      reason: expect.stringContaining("EACCES"),
      topic: "t",
      partition: 0,
      path: null,
    },
  ]);
  disk.planRead = null;
  clock.leap(5_001);
  expect(new Set(Object.values(await codesOf(client)))).toEqual(new Set([0]));
  expect(problemsOf(running.broker.health())).toEqual([]);
  expect(told()).toEqual(["error partition cannot be opened", "info partition can be opened again"]);
  client.close();
});

test("a failed disk is a problem, too", async () => {
  const disk = await filledDisk();
  const running = await start({ disk });
  const client = await running.connect();
  disk.plan = ({ kind }) => (kind === "write" ? "EIO" : "go");
  expect((await codesOf(client))["produce"]).toBe(ErrorCode.KAFKA_STORAGE_ERROR);
  disk.plan = null;
  const health = running.broker.health();
  expect(health.ok).toBe(false);
  expect(problemsOf(health)[0]).toMatchObject({ kind: "disk_failed", level: "error" });
  client.close();
});

describe("the web UI lists", () => {
  test("a coordinator's partition that cannot be loaded", async () => {
    const disk = await filledDisk();
    const properties = { "offsets.topic.num.partitions": "1" };
    const first = await startTestBroker({ dir: DIR, disk, properties });
    const before = await first.connect();
    await findGroup(before, "g");
    await until(async () => (await commit(before, "g", "t", { 0: 1 }))[0] === 0, "committed");
    before.close();
    await first.stop(true);
    disk.flip(`${DIR}/__consumer_offsets-0/00000000000000000000.log`, BATCH_HEADER_BYTES + 5, 0xff);
    const running = await start({ disk });
    await until(() => problemsOf(running.broker.health()).length > 0, "it is tried");
    expect(problemsOf(running.broker.health())).toEqual([
      {
        kind: "coordinator_not_loaded",
        level: "error",
        reason: expect.stringContaining("CRC"),
        topic: "__consumer_offsets",
        partition: 0,
        path: null,
      },
    ]);
  });

  test("folders that the metadata does not know", async () => {
    const disk = await filledDisk();
    disk.makeDirectory(`${DIR}/lost-3`);
    const running = await start({ disk });
    expect(problemsOf(running.broker.health())).toEqual([
      expect.objectContaining({
        kind: "folder_not_used",
        level: "warn",
        path: expect.stringMatching(/\/lost-3\.[0-9a-f]{32}-stray$/),
      }),
    ]);
  });

  test("a limit for which new connections wait", async () => {
    const clock = new LeapingClock();
    const running = await start({ disk: new SimulatedDisk(), clock, properties: { "max.connections": "1" } });
    const client = await running.connect();
    const waiting = running.connect();
    await until(() => running.broker.waitingCount === 1, "it waits");
    expect(problemsOf(running.broker.health())).toEqual([]);
    clock.leap(1_001);
    expect(problemsOf(running.broker.health())).toMatchObject([
      {
        kind: "connections_wait",
        level: "warn",
        reason: "new connections to PLAINTEXT wait: max.connections is reached",
      },
    ]);
    client.close();
    (await waiting).close();
    expect(problemsOf(running.broker.health())).toEqual([]);
  });

  test("a disk that is nearly full", async () => {
    const disk = new SimulatedDisk();
    disk.capacityBytes = 200 * 1024 * 1024;
    const clock = new LeapingClock();
    const running = await start({ disk, clock });
    disk.install("/elsewhere", new Uint8Array(100 * 1024 * 1024));
    clock.leap(251);
    await until(() => problemsOf(running.broker.health()).length > 0, "the next look");
    expect(problemsOf(running.broker.health())).toMatchObject([
      { kind: "disk_nearly_full", level: "error", path: DIR },
    ]);
    expect(running.broker.health().ok).toBe(true);
  });
});

test("a long list reaches also who takes it in small pieces, whole", () => {
  const problems = new Problems();
  const many = Array.from({ length: 500 }, (_, partition) => ({ partition, topic: "t", reason: "x".repeat(200) }));
  problems.add(() => many.map((one) => ({ ...one, kind: "upkeep_failed" as const })));
  problems.add(() => [{ kind: "disk_failed", reason: "EIO" }]);
  const net = new SimulatedNet();
  const page = serveHealth(net, "127.0.0.1", 0, () => ({ ok: true, details: problems.list(100) }));
  const peer = net.connect(page.port, 1_000)!;
  peer.send(new TextEncoder().encode("GET /health HTTP/1.1\r\nHost: localhost\r\n\r\n"));
  let text = "";
  for (let piece = peer.read(); piece.length > 0; piece = peer.read()) text += new TextDecoder().decode(piece);
  const told = JSON.parse(text.slice(text.indexOf("\r\n\r\n"))) as { count: number; problems: ReportedProblem[] };
  expect([told.count, told.problems.length, told.problems[0]!.kind]).toEqual([501, 100, "disk_failed"]);
  page.stop();
});
