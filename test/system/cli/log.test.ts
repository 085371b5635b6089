/** A node logs events with their causes, and reduces a flood of similar lines to a few lines and a count. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { produceRequest, produceResponse } from "../../../engine/core/wire/api/00_produce.ts";
import { findCoordinatorRequest, findCoordinatorResponse } from "../../../engine/core/wire/api/10_find_coordinator.ts";
import { createTopicsRequest, createTopicsResponse } from "../../../engine/core/wire/api/19_create_topics.ts";
import { deleteTopicsRequest, deleteTopicsResponse } from "../../../engine/core/wire/api/20_delete_topics.ts";
import {
  incrementalAlterConfigsRequest,
  incrementalAlterConfigsResponse,
} from "../../../engine/core/wire/api/44_incremental_alter_configs.ts";
import {
  consumerGroupHeartbeatRequest,
  consumerGroupHeartbeatResponse,
} from "../../../engine/core/wire/api/68_consumer_group_heartbeat.ts";
import { Program, freePort } from "../../support/programs/process.ts";
import { ask, eventually } from "../../support/node/nodes.ts";
import { makeBatch } from "../../support/log_harness.ts";
import { MAIN } from "../../support/cli/harness.ts";

const root = mkdtempSync(join(tmpdir(), "millrace-log-"));
const port = freePort();
let node: Program;
const logged = (line: RegExp) => node.waitFor(line, 120_000);

beforeAll(async () => {
  const soon = ["--set", "log.retention.check.interval.ms=50", "--set", "log.initial.task.delay.ms=0"];
  node = Program.start([process.execPath, MAIN, "serve", "--dir", root, "--port", String(port), ...soon]);
  await logged(/^millrace ready/m);
});
afterAll(async () => {
  await Program.killAll();
  rmSync(root, { recursive: true, force: true });
});

async function create(names: readonly string[], replicationFactor = 1) {
  const topics = names.map((name) => ({ name, numPartitions: 1, replicationFactor, assignments: [], configs: [] }));
  return (await ask(port, createTopicsRequest, createTopicsResponse, { topics, timeoutMs: 60_000 })).topics[0]!.topicId;
}

function configure(resourceType: number, resourceName: string, name: string, value: string) {
  const resources = [{ resourceType, resourceName, configs: [{ name, value, configOperation: 0 }] }];
  return ask(port, incrementalAlterConfigsRequest, incrementalAlterConfigsResponse, { resources, validateOnly: false });
}

test("the life of a topic, with what was refused", async () => {
  await create(["orders"], 3);
  await logged(/CreateTopics was refused code=INVALID_REPLICATION_FACTOR name=orders reason=".+" client=test peer=127/);
  const topicId = await create(["orders"]);
  await logged(/topic created topic=orders id=\S+ partitions=1 replicas=1/);
  await configure(2, "orders", "max.message.bytes", "200");
  await logged(/config changed topic=orders name=max.message.bytes from=\(default\) to=200/);
  for (const value of ["small", "large".repeat(100)]) {
    const topicData = [{ topicId, partitionData: [{ index: 0, records: makeBatch([value]) }] }];
    await ask(port, produceRequest, produceResponse, { acks: 1, timeoutMs: 60_000, topicData });
  }
  await logged(/records were refused with MESSAGE_TOO_LARGE topic=orders partition=0 reason=".+" client=test/);
  await configure(2, "orders", "retention.ms", "1");
  await logged(
    /old segments deleted topic=orders partition=0 reason="retention.ms is \d+" bytes=[1-9]\d+ logStartOffset=1/,
  );
  await ask(port, deleteTopicsRequest, deleteTopicsResponse, { topics: [{ name: null, topicId }], timeoutMs: 60_000 });
  await logged(/topic deleted topic=orders/);
});

test("a browser at the port of clients", async () => {
  await fetch(`http://127.0.0.1:${port}/`).catch(() => null);
  await logged(/closing a connection: .+ looks like HTTP/);
});

test("no secret is told", async () => {
  await configure(4, "1", "some.plugin.key", "hunter2");
  await logged(/config changed broker=1 name=some.plugin.key from=\(default\) to=\(hidden\)/);
  expect(node.output).not.toContain("hunter2");
});

test("members of a consumer group come and go", async () => {
  await ask(port, findCoordinatorRequest, findCoordinatorResponse, { coordinatorKeys: ["g"] });
  const member = {
    groupId: "g",
    memberId: "m",
    rebalanceTimeoutMs: 60_000,
    subscribedTopicNames: ["t"],
    topicPartitions: [],
  };
  for (const memberEpoch of [0, -1]) {
    const beat = () =>
      ask(port, consumerGroupHeartbeatRequest, consumerGroupHeartbeatResponse, { ...member, memberEpoch });
    await eventually(beat, ({ errorCode }) => errorCode === 0);
  }
  await logged(/g: member m joins, client test at .+\n.+g: epoch \d is assigned to 1 members\n[^]*g: member m is gone/);
});

test("of a flood the number is told, at the stop at the latest", async () => {
  await create(Array.from({ length: 500 }, (_, index) => `many-${index}`));
  expect(await node.stop()).toBe(0);
  const told = node.output.match(/topic created topic=many/g)!.length;
  expect(told).toBeLessThanOrEqual(30);
  expect(node.output).toContain(`topic created: more lines like this were suppressed count=${500 - told}\n`);
});
