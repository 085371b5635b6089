/**
 * Compares Kafka Streams with `group.protocol=streams` on Millrace and Apache Kafka. An exactly-once word count must
 * stay correct while instances join and are killed, and both brokers must describe its group identically. Members must
 * survive a broker swap on one directory, and task assignment must be as good as Kafka's.
 */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Client } from "../../../../engine/cluster/client/client.ts";
import { assignSticky } from "../../../../engine/server/coordinators/group/streams/assign_sticky.ts";
import { NO_TASKS, listTasks } from "../../../../engine/server/coordinators/group/streams/tasks.ts";
import type { Tasks, TasksByKind } from "../../../../engine/server/coordinators/group/streams/tasks.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import {
  incrementalAlterConfigsRequest,
  incrementalAlterConfigsResponse,
} from "../../../../engine/core/wire/api/44_incremental_alter_configs.ts";
import {
  streamsGroupHeartbeatRequest,
  streamsGroupHeartbeatResponse,
} from "../../../../engine/core/wire/api/88_streams_group_heartbeat.ts";
import {
  streamsGroupDescribeRequest,
  streamsGroupDescribeResponse,
} from "../../../../engine/core/wire/api/89_streams_group_describe.ts";
import type { InputOf } from "../../../../engine/core/wire/schema.ts";
import { javaCommand, obtainJava } from "../../conformance/java/obtain.ts";
import { createTopic, findGroup } from "../../../support/group/wire_groups.ts";
import { topologyOf } from "../../../support/group/streams/topologies.ts";
import { Chance } from "../../../support/chance.ts";
import { Millrace } from "../../../support/programs/millrace.ts";
import { Program } from "../../../support/programs/process.ts";
import { seedFromEnvironment } from "../../../support/programs/seeded_random.ts";
import type { ServingKind } from "../../../support/programs/serving.ts";
import { Kafka, formatKafka, kafkaTool, whyNoKafka } from "../../../support/kafka/kafka.ts";

const TIMEOUT_MS = 900_000;
/** This timeout only guards against hangs. */
const PATIENCE_MS = 240_000;
const HEAP_MEGABYTES = 256;
const GROUP = "word-count";
const GROUP_RESOURCE = 32;
const WHY_NOT =
  whyNoKafka() ?? (await obtainJava(console.error).catch((error: unknown) => String(error).split("\n", 1)[0]!));
if (WHY_NOT !== null) console.error(`skipped: streams groups on both brokers: ${WHY_NOT}`);

/** Short intervals speed up heartbeats and the detection of a killed instance. */
const PROPERTIES = {
  "group.streams.min.heartbeat.interval.ms": "500",
  "group.streams.heartbeat.interval.ms": "500",
  "group.streams.min.session.timeout.ms": "6000",
  "group.streams.session.timeout.ms": "6000",
  "group.streams.initial.rebalance.delay.ms": "500",
  "transaction.abort.timed.out.transaction.cleanup.interval.ms": "1000",
};

const BEAT = { request: streamsGroupHeartbeatRequest, response: streamsGroupHeartbeatResponse };
const DESCRIBE = { request: streamsGroupDescribeRequest, response: streamsGroupDescribeResponse };
const LATER: ReadonlySet<number> = new Set([
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.NOT_COORDINATOR,
]);

type Started = Millrace | Kafka;

async function start(
  kind: ServingKind,
  dataDir: string,
  properties: Record<string, string> = PROPERTIES,
): Promise<Started> {
  if (kind === "kafka") return Kafka.start({ dataDir, properties });
  const args = Object.entries(properties).flatMap(([name, value]) => ["--set", `${name}=${value}`]);
  return Millrace.start({ dataDir, args });
}

const connect = (port: number) => Client.connect({ host: "127.0.0.1", port, clientId: "check" });

async function groupOf(client: Client, groupId: string) {
  const { groups } = await client.call(DESCRIBE, { groupIds: [groupId], includeAuthorizedOperations: true });
  return groups[0]!;
}
type Described = Awaited<ReturnType<typeof groupOf>>;

async function until<T>(what: string, find: () => Promise<T | null>): Promise<T> {
  const deadline = performance.now() + PATIENCE_MS;
  for (;;) {
    const found = await find();
    if (found !== null) return found;
    if (performance.now() > deadline) throw new Error(`not in time: ${what}`);
    await Bun.sleep(100);
  }
}

/** Returns the deterministic part of a group description. Members are identified by their assignments. */
function essence({ assignorName, authorizedOperations, errorCode, groupState, members, topology }: Described) {
  const told = members.map(
    ({ assignment, instanceId, isClassic, rackId, targetAssignment, topologyEpoch, userEndpoint }) =>
      JSON.stringify({ assignment, targetAssignment, topologyEpoch, instanceId, rackId, userEndpoint, isClassic }),
  );
  const topicsOf = <Topic extends { topicConfigs: { key: string }[] }>(topics: readonly Topic[]) =>
    topics.map((topic) => ({
      ...topic,
      topicConfigs: [...topic.topicConfigs].sort((one, other) => (one.key < other.key ? -1 : 1)),
    }));
  const subtopologies = topology!.subtopologies!.map((one) => ({
    ...one,
    repartitionSourceTopics: topicsOf(one.repartitionSourceTopics),
    stateChangelogTopics: topicsOf(one.stateChangelogTopics),
  }));
  return {
    errorCode,
    groupState,
    assignorName,
    authorizedOperations,
    epoch: topology!.epoch,
    subtopologies,
    members: told.sort(),
  };
}

/** Normalizes the parts of a tool's output that vary between runs: IDs, ports, epochs and row order. */
function toolEssence(text: string): string[] {
  return text
    .split("|")
    .map((line) =>
      line
        .replace(/[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}/g, "PROCESS")
        .replace(/127\.0\.0\.1:\d+ +\(\d+\)/, "COORDINATOR")
        .replace(/(?<=word-count +)\d+ /, "EPOCH ")
        .replace(/[\w-]{22}(?= +streams)/, "MEMBER")
        .replace(/(?<=streams +)\d+/, "EPOCH")
        .replace(/(?<=Stable +)\d+ +\d+/, "EPOCHS")
        .replace(/ +/g, " ")
        .trim(),
    )
    .sort();
}

const scratch = mkdtempSync(join(tmpdir(), "millrace-streams-"));
afterAll(async () => {
  await Program.killAll();
  rmSync(scratch, { recursive: true, force: true });
});

/** Runs the application and collects the broker's group descriptions and tool output. */
async function wordCount(kind: ServingKind): Promise<{ told: unknown[]; verdict: string }> {
  const dataDir = join(scratch, kind, "data");
  if (kind === "kafka") await formatKafka({ dataDir, properties: PROPERTIES });
  const broker = await start(kind, dataDir);
  const client = await connect(broker.port);
  const address = `127.0.0.1:${broker.port}`;
  const java = (...args: string[]) =>
    Program.start([...javaCommand("WordCount", HEAP_MEGABYTES), ...args], { stdin: "pipe" });
  const instance = (name: string) => java("instance", address, join(scratch, kind, name));
  const told: unknown[] = [];
  const settled = async (memberCount: number): Promise<void> => {
    const group = await until(`${kind}: ${memberCount} members have their tasks`, async () => {
      const found = await groupOf(client, GROUP);
      return found.members.length === memberCount && ["Stable", "Empty"].includes(found.groupState) ? found : null;
    });
    told.push(essence(group));
  };

  const feeder = java("feeder", address);
  await feeder.waitFor(/^ready$/m, PATIENCE_MS);
  const tool = async (args: string): Promise<void> => {
    const before = feeder.output.length;
    feeder.write(`tool ${args}\n`);
    const [, said] = await until(args, async () => {
      await Promise.resolve();
      return /^said (.*)$/m.exec(feeder.output.slice(before));
    });
    told.push([args, toolEssence(said!)]);
  };
  // Standby tasks need a second process, so they appear when the second instance joins.
  const configs = [{ name: "streams.num.standby.replicas", configOperation: 0, value: "1" }];
  const resources = [{ resourceType: GROUP_RESOURCE, resourceName: GROUP, configs }];
  const alter = { request: incrementalAlterConfigsRequest, response: incrementalAlterConfigsResponse };
  expect((await client.call(alter, { resources, validateOnly: false })).responses[0]!.errorCode).toBe(0);

  const first = instance("first");
  feeder.write("send 300\n");
  await first.waitFor(/^running$/m, PATIENCE_MS);
  await settled(1);
  const second = instance("second");
  await second.waitFor(/^running$/m, PATIENCE_MS);
  feeder.write("send 300\n");
  await settled(2);
  await tool("--list --state");
  await tool("--describe --group word-count --state");
  await tool("--describe --group word-count --members --verbose");
  await first.kill();
  feeder.write("send 300\n");
  await settled(1);
  feeder.write("send 300\n");
  // The feeder must have sent all input before it verifies the counts.
  await until(`${kind}: everything is read`, async () => {
    await Promise.resolve();
    return /^sent 3600$/m.exec(feeder.output);
  });
  feeder.write("finish\n");
  const [verdict] = await feeder.waitFor(/^verdict .*$/m, PATIENCE_MS);
  second.write("end\n");
  await second.exited;
  await settled(0);
  client.close();
  await broker.stop();
  return { told, verdict };
}

test.skipIf(WHY_NOT !== null)(
  "an application counts right on both, and both describe its group alike",
  async () => {
    const [ours, theirs] = await Promise.all([wordCount("millrace"), wordCount("kafka")]);
    expect(ours.verdict).toBe("verdict 3600 3600 0 ");
    expect(theirs.verdict).toBe(ours.verdict);
    expect(ours.told).toEqual(theirs.told);
  },
  TIMEOUT_MS,
);

test.skipIf(WHY_NOT !== null)(
  "a static instance restarts without a rebalance, and counts right",
  async () => {
    const patient = { ...PROPERTIES, "group.streams.session.timeout.ms": "60000" };
    const broker = await start("millrace", join(scratch, "static", "data"), patient);
    await during(broker, async (client) => {
      const address = `127.0.0.1:${broker.port}`;
      const java = (...args: string[]) =>
        Program.start([...javaCommand("WordCount", HEAP_MEGABYTES), ...args], { stdin: "pipe" });
      const feeder = java("feeder", address);
      await feeder.waitFor(/^ready$/m, PATIENCE_MS);
      const run = async (orders: string, last: RegExp): Promise<Described> => {
        const instance = java("instance", address, join(scratch, "static", "state"), "one");
        await instance.waitFor(/^running$/m, PATIENCE_MS);
        feeder.write(orders);
        await feeder.waitFor(last, PATIENCE_MS);
        const group = await until("the member has its tasks", async () => {
          const found = await groupOf(client, GROUP);
          return found.groupState === "Stable" && found.members[0]!.assignment.activeTasks.length > 0 ? found : null;
        });
        instance.write("end\n");
        await instance.exited;
        return group;
      };
      const before = await run("send 300\n", /^sent 900$/m);
      expect((await groupOf(client, GROUP)).members).toMatchObject([{ memberEpoch: -2 }]);
      const after = await run("send 300\nfinish\n", /^verdict .*$/m);
      expect(feeder.output).toContain("verdict 1800 1800 0 ");
      expect([after.groupEpoch, essence(after)]).toEqual([before.groupEpoch, essence(before)]);
    });
  },
  TIMEOUT_MS,
);

type Beat = Partial<InputOf<typeof streamsGroupHeartbeatRequest>>;

async function beat(client: Client, groupId: string, memberId: string, memberEpoch: number, fields: Beat = {}) {
  return until(`${memberId} is served`, async () => {
    const request = { groupId, memberId, memberEpoch, endpointInformationEpoch: 0, ...fields };
    const response = await client.call(BEAT, request);
    return LATER.has(response.errorCode) ? null : response;
  });
}

/** Includes epochs, as a broker swap must not rebalance. Omits internal topic sizes, which Kafka loses on restart. */
async function standing(client: Client, groupId: string) {
  const group = await groupOf(client, groupId);
  const { assignmentEpoch, groupEpoch } = group;
  const epochs = group.members.map(({ memberEpoch, memberId }) => [memberId, memberEpoch] as const).sort();
  return {
    ...essence(group),
    subtopologies: group.topology!.subtopologies!.length,
    groupEpoch,
    assignmentEpoch,
    epochs,
  };
}

/** Creates a group of two members that split the tasks. */
async function fill(client: Client, groupId: string): Promise<void> {
  await findGroup(client, groupId);
  await createTopic(client, `${groupId}-lines`, 3);
  const topology = topologyOf(
    { reads: [`${groupId}-lines`], writes: [`${groupId}-words`] },
    { shuffled: { [`${groupId}-words`]: 0 }, keeps: [`${groupId}-counts`] },
  );
  const nothing = { activeTasks: [], standbyTasks: [], warmupTasks: [] };
  const members = new Map(["m1", "m2"].map((memberId) => [memberId, { epoch: 0, owned: nothing as Beat }]));
  await until(`${groupId} is stable`, async () => {
    for (const [memberId, member] of members) {
      const joining = {
        topology,
        rebalanceTimeoutMs: 120_000,
        processId: memberId,
        clientTags: [{ key: "zone", value: "a" }],
      };
      const fields = { ...(member.epoch === 0 ? joining : {}), ...member.owned };
      const response = await beat(client, groupId, memberId, member.epoch, fields);
      expect([memberId, response.errorCode, response.errorMessage]).toEqual([memberId, 0, null]);
      member.epoch = response.memberEpoch;
      const { activeTasks, standbyTasks, warmupTasks } = response;
      if (activeTasks !== null) member.owned = { activeTasks, standbyTasks, warmupTasks };
    }
    const { groupState, members: there } = await groupOf(client, groupId);
    return groupState === "Stable" && there.every(({ assignment }) => assignment.activeTasks.length > 0) ? true : null;
  });
}

/** Checks that every member keeps its epoch and assignment. */
async function goesOn(client: Client, groupId: string, before: Awaited<ReturnType<typeof standing>>): Promise<void> {
  for (const [memberId, epoch] of before.epochs) {
    const response = await beat(client, groupId, memberId, epoch);
    expect([memberId, response.errorCode, response.memberEpoch, response.activeTasks]).toEqual([
      memberId,
      0,
      epoch,
      null,
    ]);
  }
  expect(await standing(client, groupId)).toEqual(before);
}

async function during<T>(broker: Started, work: (client: Client) => Promise<T>): Promise<T> {
  const client = await connect(broker.port);
  try {
    return await work(client);
  } finally {
    client.close();
    await broker.stop();
  }
}

test.skipIf(WHY_NOT !== null)(
  "members live on while both take turns on one directory",
  async () => {
    const dataDir = join(scratch, "turns", "data");
    const patient = { ...PROPERTIES, "group.streams.session.timeout.ms": "60000" };
    const ours = await during(await start("millrace", dataDir, patient), async (client) => {
      await fill(client, "ours");
      return standing(client, "ours");
    });
    const theirs = await during(await start("kafka", dataDir, patient), async (client) => {
      await goesOn(client, "ours", ours);
      await fill(client, "theirs");
      return standing(client, "theirs");
    });
    await during(await start("millrace", dataDir, patient), async (client) => {
      await goesOn(client, "ours", ours);
      await goesOn(client, "theirs", theirs);
    });
  },
  TIMEOUT_MS,
);

const CASES = 1_500;
const taskNames = (tasks: Tasks): string =>
  listTasks(tasks)
    .flatMap(({ partitions, subtopologyId }) => partitions.map((one) => `${subtopologyId}_${one}`))
    .join(" ");
const assignmentText = (assignment: Iterable<readonly [string, TasksByKind]>): string =>
  [...assignment]
    .sort(([one], [other]) => (one < other ? -1 : 1))
    .map(([memberId, { active, standby }]) => `${memberId}=${taskNames(active)}/${taskNames(standby)}`)
    .join(";");

/** Yields successive assignments of groups that start with one member, in the input format of StickyTasks.java. */
function* assignments(chance: Chance): Generator<{ question: string; response: string }, void> {
  for (;;) {
    const subtopologies = Array.from({ length: 1 + chance.below(4) }, (_, index) => ({
      subtopologyId: String(index),
      taskCount: 1 + chance.below(12),
      isStateful: true,
    }));
    const replicas = chance.below(3);
    let present = ["a.1"];
    let former: ReadonlyMap<string, TasksByKind> = new Map();
    for (let step = 0; step < 6; step++) {
      const coming = `${chance.one(["a", "b", "c", "d", "e"])}.${1 + chance.below(3)}`;
      const others = present.filter((one) => one !== coming);
      present = others.length === present.length || others.length === 0 ? [...others, coming] : others;
      const before = new Map(present.map((memberId) => [memberId, former.get(memberId) ?? NO_TASKS]));
      const members = [...before].map(([memberId, tasks]) => ({ memberId, processId: memberId.split(".")[0]!, tasks }));
      former = assignSticky(members, subtopologies, replicas);
      const counts = subtopologies.map(({ taskCount }) => taskCount).join();
      yield { question: `${replicas}|${counts}|${assignmentText(before)}`, response: assignmentText(former) };
    }
  }
}

/** Measures an assignment's balance and how many tasks it moved. */
function measure(question: string, response: string) {
  const parse = (text: string) =>
    text.split(";").map((member) => {
      const [active, standby] = member
        .slice(member.indexOf("=") + 1)
        .split("/")
        .map((tasks) => tasks.split(" ").filter(Boolean));
      return { active: active!, standby: standby! };
    });
  const before = parse(question.split("|")[2]!);
  const after = parse(response);
  const loads = after.map(({ active }) => active.length);
  return {
    unevenness: Math.max(...loads) - Math.min(...loads),
    copies: after.reduce((sum, { standby }) => sum + standby.length, 0),
    moved: after.reduce(
      (sum, { active }, index) => sum + active.filter((one) => !before[index]!.active.includes(one)).length,
      0,
    ),
  };
}

test.skipIf(WHY_NOT !== null)(
  "tasks are divided as evenly as by Kafka's assignor, and move as little",
  async () => {
    const cases = assignments(new Chance(seedFromEnvironment())).take(CASES).toArray();
    const input = cases.map(({ question }) => `${question}\n`).join("");
    const { stdout } = await kafkaTool(join(import.meta.dir, "StickyTasks.java"), [], { input });
    // Kafka's output also contains warnings about standbys that it cannot place.
    const theirs = stdout.split("\n").filter((line) => /^\w\.\d=/.test(line));
    expect(theirs.length).toBe(CASES);
    const total = { same: 0, unevenness: 0, moved: 0 };
    const usual = { unevenness: 0, moved: 0 };
    for (const [index, { response, question }] of cases.entries()) {
      const our = measure(question, response);
      const their = measure(question, theirs[index]!);
      expect([question, our.copies]).toEqual([question, their.copies]);
      if (response === theirs[index]) total.same++;
      total.unevenness += our.unevenness;
      total.moved += our.moved;
      usual.unevenness += their.unevenness;
      usual.moved += their.moved;
    }
    // Kafka breaks ties between equally loaded processes by hash map order.
    expect(total.same).toBeGreaterThan(CASES / 2);
    expect(total.unevenness).toBeLessThanOrEqual(usual.unevenness * 1.02);
    expect(total.moved).toBeLessThanOrEqual(usual.moved * 1.02);
  },
  TIMEOUT_MS,
);
