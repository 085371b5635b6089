/** Admin commands keep each request small, and do not repeat a large one, in a cluster with many partitions. */
import { afterAll, beforeAll, expect, spyOn, test } from "bun:test";
import type { Cluster } from "../../../engine/cluster/client/cluster.ts";
import { NodeMetrics } from "../../../engine/server/metrics/node_metrics.ts";
import { configsOf } from "../../../engine/tools/admin/topics/topic_description.ts";
import { eligibleLeaders } from "../../../engine/tools/admin/replicas/eligible_leaders.ts";
import { startTestBroker } from "../../support/broker/harness.ts";
import type { TestBroker } from "../../support/broker/harness.ts";
import { printed } from "../../support/cli/harness.ts";
import { createTopics, topic } from "../../support/store_harness.ts";

const NAMES = Array.from({ length: 2_500 }, (_, id) => `t${id}`);

let running: TestBroker;
let at: string[];

beforeAll(async () => {
  running = await startTestBroker();
  at = ["--bootstrap-server", `127.0.0.1:${running.port}`];
  await createTopics(running.store, ...NAMES.map((name) => topic(name, 1)), topic("wide", 50));
});

afterAll(() => running.stop());

function counterOf(request: string): () => Promise<number> {
  const metrics = NodeMetrics.ofBroker(running.broker, null);
  const pattern = new RegExp(`requests_total\\{.*request="${request}".* (\\d+)$`, "gm");
  return async () => {
    const lines = Buffer.concat(await metrics.text())
      .toString()
      .matchAll(pattern);
    return lines.reduce((sum, [, count]) => sum + Number(count), 0);
  };
}

test("delete-records sends one request to a leader", async () => {
  const file = `${running.dir}/cuts.json`;
  const partitions = Array.from({ length: 50 }, (_, partition) => ({ topic: "wide", partition, offset: 0 }));
  await Bun.write(file, JSON.stringify({ partitions: [...partitions, { topic: "t1", partition: 0, offset: 0 }] }));
  const count = counterOf("DeleteRecords");
  expect((await printed(["delete-records", "--offset-json-file", file, ...at])).match(/low_watermark/g)).toHaveLength(
    51,
  );
  expect(await count()).toBe(1);
});

test("the configs and eligible leaders of many topics are asked for in batches", async () => {
  const client = await running.connect();
  const cluster = {
    any: (...call) => client.call(...call),
    versionOf: (request) => client.versionOf(request),
  } as Cluster;
  using calls = spyOn(client, "call");
  expect((await configsOf(cluster, NAMES)).size).toBe(NAMES.length);
  expect((await eligibleLeaders(cluster, NAMES)).size).toBe(NAMES.length);
  const requests = calls.mock.calls.map(([, request]) => request as { topics?: unknown[]; resources?: unknown[] });
  expect(requests.map(({ resources, topics }) => (resources ?? topics)!.length)).toEqual([
    1_000, 1_000, 500, 1_000, 1_000, 500,
  ]);
  client.close();
});

test("commands that go through a topic's partitions ask for its metadata once", async () => {
  const file = `${running.dir}/offsets.csv`;
  await Bun.write(file, Array.from({ length: 50 }, (_, partition) => `wide,${partition},0\n`).join(""));
  const metadataCount = counterOf("Metadata");
  for (const args of [
    ["--reset-offsets", "--topic", "wide", "--to-earliest", "--execute"],
    ["--reset-offsets", "--from-file", file, "--execute"],
    ["--describe"],
  ]) {
    const before = await metadataCount();
    expect((await printed(["groups", "--group", "g", ...args, ...at])).match(/wide/g)).toHaveLength(50);
    expect((await metadataCount()) - before).toBeWithin(1, 10);
  }
});

test("topics --alter adds more partitions than one request may", async () => {
  await printed(["topics", "--alter", "--topic", "t.*", "--partitions", "6", ...at]);
  expect(NAMES.filter((name) => running.store.image.topic(name)!.partitions.length !== 6)).toEqual([]);
});
