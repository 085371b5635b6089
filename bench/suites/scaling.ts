/**
 * `bun bench/run.ts scaling [--json] [NAME...]` measures node CPU time for six operations at 1x and 10x scale. The scenarios
 * of a large cluster take minutes, and run only by name, with `--partitions N` and `--sides millrace,kafka`.
 */
import { parseArgs } from "node:util";
import type { Client } from "../../engine/cluster/client/client.ts";
import { Operation, PatternType, Permission, ResourceType } from "../../engine/core/model/acl.ts";
import { produceRequest, produceResponse } from "../../engine/core/wire/api/00_produce.ts";
import { metadataRequest, metadataResponse } from "../../engine/core/wire/api/03_metadata.ts";
import { findCoordinatorRequest, findCoordinatorResponse } from "../../engine/core/wire/api/10_find_coordinator.ts";
import { joinGroupRequest, joinGroupResponse } from "../../engine/core/wire/api/11_join_group.ts";
import { syncGroupRequest, syncGroupResponse } from "../../engine/core/wire/api/14_sync_group.ts";
import { createTopicsRequest, createTopicsResponse } from "../../engine/core/wire/api/19_create_topics.ts";
import { createAclsRequest, createAclsResponse } from "../../engine/core/wire/api/30_create_acls.ts";
import { deleteAclsRequest, deleteAclsResponse } from "../../engine/core/wire/api/31_delete_acls.ts";
import {
  consumerGroupHeartbeatRequest,
  consumerGroupHeartbeatResponse,
} from "../../engine/core/wire/api/68_consumer_group_heartbeat.ts";
import { makeBatch } from "../../test/support/log_harness.ts";
import { ask, eventually } from "../../test/support/node/nodes.ts";
import { machineFacts, processCpuSeconds } from "../load/machine.ts";
import { connect } from "../load/many_partitions.ts";
import { millraceEntry, removeDir, startMillrace } from "../load/targets.ts";
import { millraceKind } from "../nodes/kinds.ts";
import { Trio } from "../nodes/trio.ts";
import { idlePartitions } from "../scaling/idle_partitions.ts";
import { range } from "../scaling/large_run.ts";
import type { LargeRun } from "../scaling/large_run.ts";
import { lostBrokers } from "../scaling/lost_brokers.ts";
import { rollingRestart } from "../scaling/rolling_restart.ts";
import { keepRawData } from "../raw_data.ts";
import { shortNumber } from "../../engine/tools/shell/units.ts";

const TIMEOUT_MS = 120_000;
const PROPERTIES = { "flush.mode": "os", "group.initial.rebalance.delay.ms": "0" };
const AUTHORIZER = {
  "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
  "super.users": "User:ANONYMOUS",
};

type Process = { readonly pid: number; readonly port: number };

function succeed(...results: readonly { readonly errorCode: number }[]): void {
  for (const { errorCode } of results)
    if (errorCode !== 0) throw new Error(`a request failed with error code ${errorCode}`);
}

/** Milliseconds for one run of the job, including whatever the nodes do in the background meanwhile. */
async function cpuMs(
  nodes: readonly Process[],
  runs: number,
  job: () => Promise<unknown>,
  warmUps = runs,
): Promise<number> {
  const used = (): number => nodes.reduce((sum, { pid }) => sum + processCpuSeconds(pid), 0);
  for (const _ of range(warmUps)) await job();
  const before = used();
  for (const _ of range(runs)) await job();
  return ((used() - before) * 1000) / runs;
}

async function onNode(measure: (client: Client, node: Process) => Promise<number>, more = {}): Promise<number> {
  const node = await startMillrace({
    flush: "os",
    dirRoot: null,
    properties: { ...PROPERTIES, ...more },
    environment: {},
    bunArguments: [],
  });
  return measure(await connect(node.port), node).finally(() => node.kill());
}

async function onCluster(partitions: number, measure: (trio: Trio) => Promise<number>): Promise<number> {
  const trio = await Trio.format(millraceKind(millraceEntry(), PROPERTIES));
  try {
    await trio.makeWhole();
    for (const index of range(partitions / 100)) await trio.spread(`t${index}`, 100);
    await trio.makeWhole();
    await Bun.sleep(3_000); // the replicas open their logs
    return await measure(trio);
  } finally {
    await Promise.all(trio.nodes.map((node) => node.kill()));
    removeDir(trio.dir);
  }
}

async function createTopic(client: Client, name: string): Promise<void> {
  const topics = [{ name, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }];
  succeed(
    ...(
      await client.call(
        { request: createTopicsRequest, response: createTopicsResponse },
        { topics, timeoutMs: TIMEOUT_MS },
      )
    ).topics,
  );
}

async function producerOf(client: Client, name: string): Promise<(batch: Uint8Array) => Promise<void>> {
  const { topicId } = (
    await client.call({ request: metadataRequest, response: metadataResponse }, { topics: [{ name }] })
  ).topics[0]!;
  return async (batch) => {
    const request = {
      acks: -1,
      timeoutMs: TIMEOUT_MS,
      topicData: [{ topicId, partitionData: [{ index: 0, records: [batch] }] }],
    };
    succeed(
      ...(await client.call({ request: produceRequest, response: produceResponse }, request)).responses[0]!
        .partitionResponses,
    );
  };
}

async function startCoordinator({ port }: Process): Promise<void> {
  await eventually(async () =>
    succeed(
      ...(await ask(port, findCoordinatorRequest, findCoordinatorResponse, { keyType: 0, coordinatorKeys: ["g"] }))
        .coordinators,
    ),
  );
}

const write = (size: number): Promise<number> =>
  onCluster(size, async ({ leader, nodes }) => {
    const produce = await producerOf(await connect(leader.port), "t0");
    return cpuMs(nodes, 3_000, () => produce(makeBatch(["v"], { nowMs: Date.now() })));
  });

/** Measures from a broker kill until both survivors know the new leaders, plus two seconds for their fetchers. */
const failover = (size: number): Promise<number> =>
  onCluster(size, async (trio) => {
    const victim = trio.after(await trio.activeController());
    const survivors = trio.nodes.filter((node) => node !== victim);
    const topics = [{ name: `t${size / 100 - 1}` }];
    return cpuMs(
      survivors,
      1,
      async () => {
        await victim.kill();
        for (const { port } of survivors) {
          await eventually(
            () => Bun.sleep(250).then(() => ask(port, metadataRequest, metadataResponse, { topics })),
            (response) => response.topics[0]!.partitions.every(({ isrNodes }) => !isrNodes.includes(victim.id)),
          );
        }
        await Bun.sleep(2_000);
      },
      0,
    );
  });

const rebalance = (size: number): Promise<number> =>
  onNode(async (_, node) => {
    await startCoordinator(node);
    let round = 0;
    const join = (client: Client, memberId: string) =>
      client.call(
        { request: joinGroupRequest, response: joinGroupResponse },
        {
          groupId: "g",
          memberId,
          sessionTimeoutMs: TIMEOUT_MS,
          rebalanceTimeoutMs: TIMEOUT_MS,
          protocolType: "bench",
          protocols: [{ name: "range", metadata: Uint8Array.of(round) }],
        },
      );
    const members: { client: Client; memberId: string; assignment: Uint8Array }[] = [];
    while (members.length < size) {
      const client = await connect(node.port);
      const { memberId } = await eventually(
        () => join(client, ""),
        (response) => response.memberId !== "",
      );
      members.push({ client, memberId, assignment: new Uint8Array(8) });
      // The first generation does not wait for the others; all later ones do.
      if (members.length === 1) succeed(await join(client, memberId));
    }
    return cpuMs([node], 20_000 / size, () => {
      round++;
      return Promise.all(
        members.map(async ({ client, memberId }) => {
          const { generationId, leader, protocolName, protocolType } = await join(client, memberId);
          const request = {
            groupId: "g",
            generationId,
            memberId,
            protocolName,
            protocolType,
            assignments: leader === memberId ? members : [],
          };
          succeed(await client.call({ request: syncGroupRequest, response: syncGroupResponse }, request));
        }),
      );
    });
  });

const acl = (size: number): Promise<number> =>
  onNode(async (client, node) => {
    const rule = { operation: Operation.READ, permissionType: Permission.ALLOW };
    const create = async (ids: number[]): Promise<void> => {
      const creations = ids.map((id) => ({
        ...rule,
        resourceType: ResourceType.TOPIC,
        resourceName: `t${id}`,
        resourcePatternType: PatternType.LITERAL,
        principal: `User:u${id % 100}`,
        host: "*",
      }));
      succeed(
        ...(await client.call({ request: createAclsRequest, response: createAclsResponse }, { creations })).results,
      );
    };
    for (const step of range(size / 1_000)) await create(range(1_000).map((id) => step * 1_000 + id));
    const filters = [
      {
        ...rule,
        resourceTypeFilter: ResourceType.TOPIC,
        resourceNameFilter: `t${size}`,
        patternTypeFilter: PatternType.LITERAL,
        principalFilter: null,
        hostFilter: null,
      },
    ];
    return cpuMs([node], 3_000, async () => {
      await create([size]);
      succeed(
        ...(await client.call({ request: deleteAclsRequest, response: deleteAclsResponse }, { filters })).filterResults,
      );
    });
  }, AUTHORIZER);

const topic = (size: number): Promise<number> =>
  onNode(
    async (client, node) => {
      await createTopic(client, "t");
      await startCoordinator(node);
      const heartbeat = { request: consumerGroupHeartbeatRequest, response: consumerGroupHeartbeatResponse };
      const member = {
        memberId: "m",
        memberEpoch: 0,
        rebalanceTimeoutMs: TIMEOUT_MS,
        subscribedTopicNames: ["t"],
        topicPartitions: [],
      };
      for (const step of range(size / 100)) {
        await Promise.all(
          range(100).map((id) =>
            eventually(async () => succeed(await client.call(heartbeat, { ...member, groupId: `g${step}-${id}` }))),
          ),
        );
      }
      let count = 0;
      return cpuMs([node], 1_500, () => createTopic(client, `other${count++}`));
    },
    { "group.consumer.session.timeout.ms": "600000", "group.consumer.max.session.timeout.ms": "600000" },
  );

const producers = (size: number): Promise<number> =>
  onNode(async (client, node) => {
    await createTopic(client, "t");
    const produce = await producerOf(client, "t");
    const nowMs = Date.now();
    for (const step of range(size / 500)) {
      await Promise.all(range(500).map((id) => produce(makeBatch(["v"], { nowMs, producerId: step * 500 + id }))));
    }
    const batch = makeBatch([{ value: new Uint8Array(512 * 1024) }], { nowMs });
    // The runs fill a whole segment, so they include the producer snapshot of one roll.
    return cpuMs([node], 2_048, () => produce(batch), 200);
  });

const SCENARIOS = [
  { name: "write", what: "a replicated write, by idle partitions", size: 1_000, goal: 1.5, measure: write },
  { name: "failover", what: "a failover, by partitions", size: 1_000, goal: 12, measure: failover },
  { name: "rebalance", what: "a classic rebalance, by members", size: 200, goal: 12, measure: rebalance },
  { name: "acl", what: "creating and deleting an ACL, by ACLs", size: 5_000, goal: 1.5, measure: acl },
  { name: "topic", what: "creating a topic, by groups", size: 2_000, goal: 1.5, measure: topic },
  { name: "producers", what: "producing 512 KiB, by producer ids", size: 10_000, goal: 1.5, measure: producers },
];

const LARGE = [
  { name: "lost-brokers", size: 1_000_000, measure: (run: LargeRun) => lostBrokers(run, 1) },
  { name: "lost-brokers-of-quorum", size: 1_000_000, measure: (run: LargeRun) => lostBrokers(run, 3) },
  { name: "idle", size: 100_000, measure: (run: LargeRun) => idlePartitions(run, true) },
  { name: "start", size: 10_000, measure: (run: LargeRun) => idlePartitions(run, false) },
  { name: "rolling-restart", size: 30_000, measure: rollingRestart },
];

const { positionals, values } = parseArgs({
  options: { json: { type: "boolean" }, partitions: { type: "string" }, sides: { type: "string" } },
  allowPositionals: true,
});
const names = [...SCENARIOS, ...LARGE].map(({ name }) => name);
const large = LARGE.filter(({ name }) => positionals.includes(name));
const sides = (values.sides ?? "millrace").split(",");
if (!sides.every((side) => side === "millrace" || side === "kafka"))
  throw new Error("--sides: millrace, kafka or both");
if (!/^[1-9]\d*000$/.test(values.partitions ?? "1000")) throw new Error("--partitions: give a multiple of 1000");
if (large.length === 0 && (values.sides ?? values.partitions) !== undefined) {
  throw new Error(`--sides and --partitions are for ${LARGE.map(({ name }) => name).join(", ")}`);
}
if (!positionals.every((name) => names.includes(name))) throw new Error(`NAME: choose from ${names.join(", ")}`);
const rows: object[] = [];
const cells: string[][] = [];
for (const { goal, measure, name, size, what } of SCENARIOS) {
  if (positionals.length > 0 && !positionals.includes(name)) continue;
  const small = await measure(size);
  const large = await measure(10 * size);
  rows.push({ name, what, sizes: [size, 10 * size], cpuMs: [small, large], ratio: large / small, goal });
  cells.push([
    `${what}: ${shortNumber(size)}`,
    `${shortNumber(small)} ms; ${shortNumber(large)} ms at ten times the size`,
  ]);
  const line = `${what}: ${small.toFixed(2)} ms at ${size}, ${large.toFixed(2)} ms at ${10 * size}: ${(large / small).toFixed(2)} x (goal ${goal} x)\n`;
  (values.json === true ? process.stderr : process.stdout).write(line);
}
for (const { measure, name, size } of large) {
  for (const side of sides) {
    const run = { side, partitions: Number(values.partitions ?? size) };
    const figures = await measure(run);
    rows.push({ name, ...run, ...figures });
    const text = Object.entries(figures).map(([figure, value]) => `${figure} ${Number(value.toFixed(2))}`);
    cells.push([`\`${name}\`, ${side}, ${shortNumber(run.partitions)} partitions`, text.join(", ")]);
    const line = `${name}, ${side}, ${run.partitions} partitions: ${text.join(", ")}\n`;
    (values.json === true ? process.stderr : process.stdout).write(line);
  }
}
keepRawData({ table: { header: ["Scenario", "Result"], rows: cells }, rows });
if (values.json === true) console.log(JSON.stringify({ machine: machineFacts(), rows }));
process.exit(0);
