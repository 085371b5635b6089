/** `millrace serve` with several log.dirs on the real file system. */
import { expect, test } from "bun:test";
import { existsSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Uuid } from "../../../engine/core/base/uuid.ts";
import { Client } from "../../../engine/cluster/client/client.ts";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import { produceRequest, produceResponse } from "../../../engine/core/wire/api/00_produce.ts";
import { fetchRequest, fetchResponse } from "../../../engine/core/wire/api/01_fetch.ts";
import { createTopicsRequest, createTopicsResponse } from "../../../engine/core/wire/api/19_create_topics.ts";
import {
  alterReplicaLogDirsRequest,
  alterReplicaLogDirsResponse,
} from "../../../engine/core/wire/api/34_alter_replica_log_dirs.ts";
import { describeLogDirsRequest, describeLogDirsResponse } from "../../../engine/core/wire/api/35_describe_log_dirs.ts";
import { batchOf } from "../../support/broker/harness.ts";
import { servingWorld } from "../../support/broker/serving.ts";

const { newFolder, root, serve } = servingWorld();

const PARTITIONS = [0, 1, 2, 3, 4, 5];

async function start(file: string) {
  const serving = serve("--config", file, "--port", "0");
  const client = await Client.connect({ host: "127.0.0.1", port: await serving.ready(), clientId: "t" });
  return { serving, client };
}

/** Returns the high watermark of each partition. */
async function endsOf(client: Client, topicId: Uuid, partitions = PARTITIONS): Promise<number[]> {
  const { responses } = await client.call(
    { request: fetchRequest, response: fetchResponse },
    {
      maxWaitMs: 0,
      minBytes: 1,
      topics: [
        {
          topicId,
          partitions: partitions.map((partition) => ({ partition, fetchOffset: 0, partitionMaxBytes: 1 << 16 })),
        },
      ],
    },
  );
  return responses[0]!.partitions.map(({ highWatermark }) => highWatermark);
}

test("partitions are spread, described by directory, and there again after kill -9 and after a stop", async () => {
  const dirs = [newFolder(), newFolder(), newFolder()];
  const file = join(root, "several.properties");
  writeFileSync(file, `log.dirs=${dirs.join(",")}\nmetadata.log.dir=${dirs[1]}\n`);
  const { client, serving } = await start(file);
  const created = await client.call(
    { request: createTopicsRequest, response: createTopicsResponse },
    {
      topics: [{ name: "t", numPartitions: PARTITIONS.length, replicationFactor: 1, assignments: [], configs: [] }],
      timeoutMs: 10_000,
    },
  );
  const { topicId } = created.topics[0]!;
  const produced = await client.call(
    { request: produceRequest, response: produceResponse },
    {
      acks: -1,
      timeoutMs: 10_000,
      topicData: [{ topicId, partitionData: PARTITIONS.map((index) => ({ index, records: batchOf(["a", "b"]) })) }],
    },
  );
  expect(produced.responses[0]!.partitionResponses.map(({ errorCode }) => errorCode)).toEqual([0, 0, 0, 0, 0, 0]);
  const { results } = await client.call(
    { request: describeLogDirsRequest, response: describeLogDirsResponse },
    { topics: null },
  );
  expect(results.map(({ logDir }) => logDir).sort()).toEqual([...dirs].sort());
  for (const { errorCode, logDir, topics, usableBytes } of results) {
    expect([errorCode, usableBytes > 0]).toEqual([0, true]);
    const folders = readdirSync(logDir).filter((name) => name.startsWith("t-"));
    expect(topics[0]!.partitions.map(({ partitionIndex }) => `t-${partitionIndex}`)).toEqual(folders.sort());
    expect(folders.length).toBe(2);
  }
  expect(dirs.map((dir) => existsSync(join(dir, "__cluster_metadata-0")))).toEqual([false, true, false]);
  client.close();
  serving.process.kill("SIGKILL");
  await serving.end();
  for (const signal of ["SIGTERM", "SIGKILL"] as const) {
    const next = await start(file);
    expect(await endsOf(next.client, topicId)).toEqual([2, 2, 2, 2, 2, 2]);
    next.client.close();
    next.serving.process.kill(signal);
    const code = await next.serving.end();
    if (signal === "SIGTERM") {
      expect(code).toBe(0);
      expect(dirs.map((dir) => existsSync(join(dir, ".kafka_cleanshutdown")))).toEqual([true, true, true]);
    }
  }
}, 60_000);

test("a replica is moved by AlterReplicaLogDirs, also when the broker is killed meanwhile", async () => {
  const dirs = [newFolder(), newFolder()];
  const file = join(root, "moved.properties");
  writeFileSync(file, `log.dirs=${dirs.join(",")}\nflush.mode=os\n`);
  const first = await start(file);
  const created = await first.client.call(
    { request: createTopicsRequest, response: createTopicsResponse },
    {
      topics: [{ name: "t", numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }],
      timeoutMs: 10_000,
    },
  );
  const { topicId } = created.topics[0]!;
  const produce = async (client: Client, value: string) => {
    const { responses } = await client.call(
      { request: produceRequest, response: produceResponse },
      {
        acks: -1,
        timeoutMs: 10_000,
        topicData: [{ topicId, partitionData: [{ index: 0, records: batchOf([value]) }] }],
      },
    );
    return responses[0]!.partitionResponses[0]!.errorCode;
  };
  const move = async (client: Client, path: string) => {
    const { results } = await client.call(
      { request: alterReplicaLogDirsRequest, response: alterReplicaLogDirsResponse },
      { dirs: [{ path, topics: [{ name: "t", partitions: [0] }] }] },
    );
    return results[0]!.partitions[0]!.errorCode;
  };
  /** Returns the log directories of the current and the future replica. */
  const placesOf = async (client: Client) => {
    const { results } = await client.call(
      { request: describeLogDirsRequest, response: describeLogDirsResponse },
      { topics: [{ topic: "t", partitions: [0] }] },
    );
    const of = (isFuture: boolean) =>
      results.find(({ topics }) =>
        topics.some(({ partitions }) => partitions.some(({ isFutureKey }) => isFutureKey === isFuture)),
      )?.logDir;
    return [of(false), of(true)];
  };
  // This is more data than a move copies while appends are blocked.
  const large = "x".repeat(900_000);
  for (let count = 0; count < 24; count++) expect(await produce(first.client, large)).toBe(0);
  expect(await move(first.client, "/nowhere")).toBe(ErrorCode.LOG_DIR_NOT_FOUND);
  expect(await placesOf(first.client)).toEqual([dirs[0], undefined]);
  expect(await move(first.client, dirs[1]!)).toBe(0);
  expect((await placesOf(first.client)).includes(dirs[1])).toBe(true);
  first.client.close();
  first.serving.process.kill("SIGKILL");
  await first.serving.end();

  const { client, serving } = await start(file);
  let written = 24;
  const isSettled = async () => {
    const code = await produce(client, "small");
    if (code === 0) written++;
    else expect(code).toBe(ErrorCode.NOT_LEADER_OR_FOLLOWER); // asked again by any client
    const [current, future] = await placesOf(client);
    if (current !== dirs[1] && future === undefined) await move(client, dirs[1]!); // killed before it began
    return current === dirs[1] && future === undefined;
  };
  while (!(await isSettled()));
  expect(await endsOf(client, topicId, [0])).toEqual([written]);
  expect(dirs.map((dir) => existsSync(join(dir, "t-0")))).toEqual([false, true]);
  client.close();
  serving.process.kill("SIGTERM");
  expect(await serving.end()).toBe(0);
}, 60_000);

test("metadata.log.dir apart from log.dirs holds the metadata log and no partition", async () => {
  const data = newFolder();
  const meta = newFolder();
  const file = join(root, "apart.properties");
  writeFileSync(file, `log.dirs=${data}\nmetadata.log.dir=${meta}\n`);
  const { client, serving } = await start(file);
  const created = await client.call(
    { request: createTopicsRequest, response: createTopicsResponse },
    {
      topics: [{ name: "t", numPartitions: PARTITIONS.length, replicationFactor: 1, assignments: [], configs: [] }],
      timeoutMs: 10_000,
    },
  );
  const { topicId } = created.topics[0]!;
  await client.call(
    { request: produceRequest, response: produceResponse },
    {
      acks: -1,
      timeoutMs: 10_000,
      topicData: [{ topicId, partitionData: PARTITIONS.map((index) => ({ index, records: batchOf(["a"]) })) }],
    },
  );
  const { results } = await client.call(
    { request: describeLogDirsRequest, response: describeLogDirsResponse },
    { topics: null },
  );
  expect(results.map(({ logDir }) => logDir)).toEqual([data]);
  const foldersOf = (dir: string): string[] =>
    readdirSync(dir)
      .filter((name) => /-\d$/.test(name))
      .sort();
  expect([foldersOf(meta), foldersOf(data)]).toEqual([
    ["__cluster_metadata-0"],
    PARTITIONS.map((index) => `t-${index}`),
  ]);
  client.close();
  serving.process.kill("SIGKILL");
  await serving.end();
  const next = await start(file);
  expect(await endsOf(next.client, topicId)).toEqual([1, 1, 1, 1, 1, 1]);
  next.client.close();
  next.serving.process.kill("SIGTERM");
  await next.serving.end();
});
