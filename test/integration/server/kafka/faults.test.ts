/** What clients see when the disk fails, fills up, hangs or is merely cold. */
import { afterEach, describe, expect, test } from "bun:test";
import { SimulatedDisk } from "../../../support/simulated/disk_simulated.ts";
import type { Client } from "../../../../engine/cluster/client/client.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { produceRequest, produceResponse } from "../../../../engine/core/wire/api/00_produce.ts";
import { fetchRequest, fetchResponse } from "../../../../engine/core/wire/api/01_fetch.ts";
import { createTopicsRequest, createTopicsResponse } from "../../../../engine/core/wire/api/19_create_topics.ts";
import { describeLogDirsRequest, describeLogDirsResponse } from "../../../../engine/core/wire/api/35_describe_log_dirs.ts";
import { CONNECTION_REQUEST_BYTES_MAX } from "../../../../engine/server/net/broker_limits.ts";
import { batchOf, startTestBroker, until } from "../../../support/broker/harness.ts";
import type { TestBroker } from "../../../support/broker/harness.ts";

const DIR = "/data";
const LOG = `${DIR}/t-0/00000000000000000000.log`;
let running: TestBroker;
let disk: SimulatedDisk;
let client: Client;

async function start(flushMode: "os" | "commit"): Promise<void> {
  disk = new SimulatedDisk();
  running = await startTestBroker({ disk, dir: DIR, properties: { "flush.mode": flushMode } });
  client = await running.connect();
  await running.store.createTopics([
    { name: "t", numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] },
  ], { validateOnly: false });
}

afterEach(async () => {
  disk.plan = null;
  disk.holdSyncs = false;
  disk.releaseSyncs();
  client.close();
  await running.stop();
});

async function produce(value: string, timeoutMs = 10_000) {
  const answer = await client.call({ request: produceRequest, response: produceResponse }, {
    acks: -1,
    timeoutMs,
    topicData: [{ name: "t", partitionData: [{ index: 0, records: batchOf([value]) }] }],
  }, 9);
  return answer.responses[0]!.partitionResponses[0]!;
}

async function fetchAll() {
  const answer = await client.call({ request: fetchRequest, response: fetchResponse }, {
    maxWaitMs: 0,
    minBytes: 1,
    topics: [{ topic: "t", partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1_000_000 }] }],
    forgottenTopicsData: [],
  }, 12);
  return answer.responses[0]!.partitions[0]!;
}

describe("a sync that fails", () => {
  test("is a storage error now and for ever; what was synced is still served", async () => {
    await start("commit");
    expect((await produce("safe")).errorCode).toBe(0);
    disk.plan = ({ kind, path }) => kind === "sync" && path === LOG ? "EIO" : "go";
    const lost = await produce("lost");
    expect(lost).toMatchObject({ errorCode: ErrorCode.KAFKA_STORAGE_ERROR, baseOffset: -1 });
    expect(lost.errorMessage).toContain("EIO");
    disk.plan = null;
    expect((await produce("after")).errorCode).toBe(ErrorCode.KAFKA_STORAGE_ERROR);
    expect(await fetchAll()).toMatchObject({ errorCode: 0, highWatermark: 1 });
    expect(running.broker.health()).toMatchObject({ ok: false, details: { diskFault: expect.stringContaining("EIO") } });
    const dirs = await client.call(
      { request: describeLogDirsRequest, response: describeLogDirsResponse },
      { topics: null },
    );
    expect(dirs.results[0]!.errorCode).toBe(ErrorCode.KAFKA_STORAGE_ERROR);
    const created = await client.call({ request: createTopicsRequest, response: createTopicsResponse }, {
      topics: [{ name: "new", numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }],
    });
    expect(created.topics[0]!.errorCode).toBe(ErrorCode.KAFKA_STORAGE_ERROR);
  });
});

describe("a full disk", () => {
  test("refuses, and takes records again once there is room", async () => {
    await start("os");
    expect((await produce("before")).errorCode).toBe(0);
    disk.plan = ({ kind, path }) => kind === "write" && path === LOG ? "ENOSPC" : "go";
    expect((await produce("refused")).errorCode).toBe(ErrorCode.KAFKA_STORAGE_ERROR);
    expect(await fetchAll()).toMatchObject({ errorCode: 0, highWatermark: 1 });
    expect(running.broker.health().ok).toBe(true);
    disk.plan = null;
    expect(await produce("again")).toMatchObject({ errorCode: 0, baseOffset: 1 });
  });
});

describe("a disk that hangs", () => {
  test("is told after the request's timeout, and the connection goes on", async () => {
    await start("commit");
    expect((await produce("before")).errorCode).toBe(0);
    disk.holdSyncs = true;
    const stuck = await produce("stuck", 1);
    expect(stuck).toMatchObject({ errorCode: ErrorCode.REQUEST_TIMED_OUT, baseOffset: -1 });
    expect(await fetchAll()).toMatchObject({ errorCode: 0, highWatermark: 1 });
    disk.holdSyncs = false;
    disk.releaseSyncs();
    expect(await produce("after")).toMatchObject({ errorCode: 0, baseOffset: 2 });
    expect((await fetchAll()).highWatermark).toBe(3);
  });

  test("does not keep a request beyond its timeout after its connection has closed", async () => {
    await start("commit");
    expect((await produce("before")).errorCode).toBe(0);
    disk.holdSyncs = true;
    const { partitions, image } = running.store;
    const failures = () => partitions.traffic.of(image.topic("t")!.id).failedProduces;
    produce("stuck", 500).catch(() => {});
    await until(() => partitions.find("t", 0)!.log.logEndOffset === 2, "the batch is appended");
    client.close();
    await until(() => running.broker.connectionCount === 0, "the connection is closed");
    await until(() => failures() === 1, "the request has timed out");
    expect(failures()).toBe(1);
  });

  test("stops the reading from producers that wait for no answer, too", async () => {
    await start("commit");
    expect((await produce("before")).errorCode).toBe(0);
    disk.holdSyncs = true;
    const quiet = await running.connect();
    const records = batchOf(["x".repeat(500_000)]);
    const count = 100;
    for (let sent = 0; sent < count; sent++) {
      const topicData = [{ name: "t", partitionData: [{ index: 0, records }] }];
      quiet.tell(produceRequest, { acks: 0, timeoutMs: 1000, topicData }, 9);
    }
    await until(() => running.broker.heldBytes > CONNECTION_REQUEST_BYTES_MAX, "all that one may hold is there");
    const log = running.store.partitions.find("t", 0)!.log;
    expect((await fetchAll()).highWatermark).toBe(1); // others are served, and it got no further meanwhile
    expect(log.logEndOffset).toBeLessThan(count / 2);
    disk.holdSyncs = false;
    disk.releaseSyncs();
    await until(() => log.stableOffset === count + 1, "everything is there in the end");
    await until(() => running.broker.heldBytes === 0, "nothing is held");
    quiet.close();
  });
});

describe("a cold file", () => {
  test("is warmed off the loop, then sent whole", async () => {
    await start("os");
    for (let round = 0; round < 3; round++) expect((await produce("x".repeat(50_000))).errorCode).toBe(0);
    const warm = await fetchAll();
    disk.chill(LOG);
    const file = disk.file(LOG);
    expect(file.isResident(0, warm.records!.length)).toBe(false);
    const cold = await fetchAll();
    expect(file.isResident(0, warm.records!.length)).toBe(true);
    expect(Buffer.compare(cold.records!, warm.records!)).toBe(0);
    expect(disk.coldReads).toBe(0);
  });

  test("of a partition that the answer has no room for is not read", async () => {
    await start("os");
    const count = 50;
    const config = { name: "many", numPartitions: count, replicationFactor: 1, assignments: [], configs: [] };
    await running.store.createTopics([config], { validateOnly: false });
    for (let index = 0; index < count; index++) {
      const appended = running.store.partitions.find("many", index)!.append([batchOf(["x".repeat(50_000)])], "client");
      if (!appended.ok) throw new Error(appended.message);
      await appended.settled;
      disk.chill(`${DIR}/many-${index}/00000000000000000000.log`);
    }
    const readPaths = new Set<string>();
    disk.planRead = (path) => {
      readPaths.add(path);
      return null;
    };
    const partitions = Array.from({ length: count }, (_, partition) => ({
      partition,
      fetchOffset: 0,
      partitionMaxBytes: 1 << 20,
    }));
    const answer = await client.call({ request: fetchRequest, response: fetchResponse }, {
      maxWaitMs: 0,
      minBytes: 1,
      maxBytes: 50_000,
      topics: [{ topic: "many", partitions }],
      forgottenTopicsData: [],
    }, 12);
    disk.planRead = null;
    const filled = answer.responses[0]!.partitions.filter(({ records }) => records !== null && records.length > 0);
    expect(filled.length).toBe(1);
    expect(readPaths.size).toBe(1);
  });

  test("that never stays in the page cache is read all the same", async () => {
    await start("os");
    expect((await produce("x".repeat(50_000))).errorCode).toBe(0);
    const warm = await fetchAll();
    const chillAgain = (): null => {
      setTimeout(() => disk.chill(LOG), 0);
      disk.chill(LOG);
      return null;
    };
    disk.chill(LOG);
    disk.planRead = (path) => path === LOG ? chillAgain() : null;
    expect(Buffer.compare((await fetchAll()).records!, warm.records!)).toBe(0);
    disk.planRead = null;
  });

  test("that cannot be read ends the connection, not the broker", async () => {
    await start("os");
    expect((await produce("x".repeat(50_000))).errorCode).toBe(0);
    disk.planRead = (path, _position, length) => path === LOG && length > 10_000 ? "EIO" : null;
    expect(await fetchAll().then(() => null, (error: Error) => error.name)).toBe("ConnectionLost");
    disk.planRead = null;
    client = await running.connect();
    // A read that failed with EIO latches the directory, but reads go on.
    expect((await fetchAll()).errorCode).toBe(0);
  });
});
