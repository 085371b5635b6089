/** The topics that the library creates in a cluster. */
import { expect, onTestFinished, setDefaultTimeout, test } from "bun:test";
import { connect } from "../../../engine/embed/index.ts";
import { printed } from "../../support/cli/harness.ts";
import { Nodes } from "../../support/node/nodes.ts";

setDefaultTimeout(300_000);

async function cluster(count: number, properties = {}) {
  const nodes = new Nodes(Array(count).fill("broker,controller"), properties);
  onTestFinished(() => nodes.remove());
  await nodes.startAll();
  const at = `127.0.0.1:${nodes.node(1).port}`;
  const describe = (topic: string) => printed(["topics", "-b", at, "--describe", "--topic", topic]);
  return { nodes, at, describe };
}

test("a record outlives any one of three nodes, and a command's topic keeps Kafka's default", async () => {
  const { at, describe, nodes } = await cluster(3);
  await using db = await connect(`kafka://${nodes.all.map(({ port }) => `127.0.0.1:${port}`).join()}`);
  const topic = await db.topic("orders", { partitions: 3 });
  await Promise.all(["a", "b", "c"].map((value, partition) => topic.append({ value }, { partition })));
  expect(await describe("orders")).toMatch(/ReplicationFactor: 3\b.*min\.insync\.replicas=2/);
  await printed(["topics", "-b", at, "--create", "--topic", "plain"]);
  expect(await describe("plain")).toContain("ReplicationFactor: 1");

  await nodes.node(3).kill();
  expect((await Array.fromAsync(topic.read(), ({ value }) => value)).sort()).toEqual(["a", "b", "c"]);
  await db.topic("while-down");
  expect(await describe("while-down")).toContain("ReplicationFactor: 3");
});

test.each([
  [2, {}, 2],
  [3, { "default.replication.factor": "1" }, 1],
])("%d nodes with %j give %d replicas", async (count, properties, replicas) => {
  const { at, describe } = await cluster(count, properties);
  await using db = await connect(`kafka://${at}`);
  await db.topic("orders");
  const described = await describe("orders");
  expect(described).toContain(`ReplicationFactor: ${replicas}`);
  expect(described).not.toContain("min.insync.replicas=2");
});
