/**
 * Power cuts of three nodes that stream under load, each on a device of its own. After a cut of all three, the leader
 * stays off until a follower has replaced it, so only the followers' fsyncs count. The second test has kills and
 * cuts right after a follower with a hung device has been removed from the ISRs.
 *
 *   MILLRACE_ROUNDS=20 MILLRACE_SEED=... bun test ./test/external/foreign/cluster_power_cut.check.ts
 */
import { afterAll, expect, test } from "bun:test";
import { metadataRequest, metadataResponse } from "../../../engine/core/wire/api/03_metadata.ts";
import { createTopicsRequest, createTopicsResponse } from "../../../engine/core/wire/api/19_create_topics.ts";
import { electLeadersRequest, electLeadersResponse } from "../../../engine/core/wire/api/43_elect_leaders.ts";
import { WholeNode, eventually } from "../../support/node/nodes.ts";
import { PowerCutMachine, whyNoPowerCuts } from "../../support/programs/block_device.ts";
import { Load } from "../../support/programs/load.ts";
import { millrace } from "../../support/programs/millrace.ts";
import { Program, freePorts, mustRun } from "../../support/programs/process.ts";
import { SeededRandom, seedFromEnvironment } from "../../support/programs/seeded_random.ts";
import { until } from "../../support/programs/until.ts";
import { scrape } from "../../support/scrape.ts";

const ROUNDS = Number(process.env["MILLRACE_ROUNDS"] ?? 20);
const WHY_NOT = whyNoPowerCuts();
if (WHY_NOT !== null) console.error(`skipped: power cuts of a cluster: ${WHY_NOT}`);

const IDS = [1, 2, 3];
const TOPICS = [
  { name: "rolled", partitions: 1, configs: { "segment.bytes": "1048576" } },
  // So many that their fsyncs go through the journal.
  { name: "many", partitions: 8, configs: {} },
];

class Host {
  readonly machine = new PowerCutMachine();
  readonly metricsPort = freePorts(1)[0]!;
  readonly node: WholeNode;

  constructor(id: number, controllerPorts: readonly number[], more: Record<string, string>) {
    const place = { id, port: freePorts(1)[0]!, controllerPort: controllerPorts[id - 1]! };
    const properties = {
      "controller.quorum.voters": controllerPorts.map((port, at) => `${at + 1}@127.0.0.1:${port}`).join(),
      "controller.listener.names": "CONTROLLER",
      "broker.heartbeat.interval.ms": "500",
      "broker.session.timeout.ms": "6000",
      "auto.leader.rebalance.enable": "false",
      "min.insync.replicas": "2",
      ...more,
    };
    this.node = new WholeNode(this.machine.mountPoint, { ...place, role: "broker,controller" }, properties);
  }

  start(): Promise<void> {
    return this.node.start(["--metrics-port", String(this.metricsPort)]);
  }

  async partitions() {
    const topics = TOPICS.map(({ name }) => ({ name }));
    const response = await this.node.ask(metadataRequest, metadataResponse, { topics, allowAutoTopicCreation: false });
    return response.topics.flatMap((topic) => topic.partitions);
  }

  async streamHeartbeats(): Promise<number> {
    const series = [...(await scrape(this.metricsPort))];
    return series.find(([name]) => /requests_total.*ReplicaStream/.test(name))?.[1] ?? 0;
  }
}

async function cutPower(hosts: readonly Host[]): Promise<void> {
  // A stopped process starts no fsync while the other devices are copied.
  for (const { node } of hosts) node.signal("SIGSTOP");
  for (const { machine } of hosts) machine.copyDevice();
  await Promise.all(hosts.map(({ node }) => node.kill()));
  for (const { machine } of hosts) machine.switchOn();
}

/** An fsync is otherwise so fast that a cut would hardly ever fall between a premature ack and its end. */
async function stopWithHungDevices(hosts: readonly Host[], hangMs: number): Promise<void> {
  using hung = new DisposableStack();
  for (const { machine } of hosts) hung.use(machine.hang());
  await Bun.sleep(hangMs);
  for (const { node } of hosts) node.signal("SIGSTOP");
}

async function createTopics({ node }: Host): Promise<void> {
  const topics = TOPICS.map(({ configs, name, partitions }) => ({
    name,
    numPartitions: -1,
    replicationFactor: -1,
    assignments: Array.from({ length: partitions }, (_, partitionIndex) => ({ partitionIndex, brokerIds: IDS })),
    configs: Object.entries(configs).map(([key, value]) => ({ name: key, value })),
  }));
  const created = await node.ask(createTopicsRequest, createTopicsResponse, { topics, timeoutMs: 60_000 });
  expect(created.topics.map(({ errorCode }) => errorCode)).toEqual([0, 0]);
}

/** Waits until the first host leads every partition with a full ISR. */
async function makeWhole(first: Host): Promise<void> {
  await eventually(async () => {
    const partitions = await first.partitions();
    if (partitions.length === 0 || partitions.some(({ isrNodes }) => isrNodes.length < IDS.length)) return false;
    if (partitions.every(({ leaderId }) => leaderId === 1)) return true;
    await first.node.ask(electLeadersRequest, electLeadersResponse, { electionType: 0, topicPartitions: null });
    return false;
  }, Boolean);
}

/** A replica that has lost power is not eligible, so the operator has to ask for an unclean election. */
async function electAmongFollowers(follower: Host): Promise<void> {
  await eventually(async () => {
    await follower.node.ask(electLeadersRequest, electLeadersResponse, { electionType: 1, topicPartitions: null });
    const partitions = await follower.partitions();
    return partitions.length > 0 && partitions.every(({ leaderId }) => leaderId > 1);
  }, Boolean);
}

async function startUnderLoad(hosts: readonly Host[], random: SeededRandom, valueBytesMax: number) {
  const first = hosts[0]!;
  const sizes = { inFlightMax: 5, recordsPerBatchMax: 20, valueBytesMax, pauseMs: 1 };
  const load = new Load({ topics: TOPICS, idempotentProducers: 2, plainProducers: 0, random, ...sizes });
  const moreRecords = (count: number) => {
    const wanted = load.acknowledgedRecords + count;
    return until(`${count} more acknowledged records`, () => load.acknowledgedRecords >= wanted);
  };
  for (const { machine } of hosts) await mustRun(["sync", "--file-system", machine.mountPoint]);
  await Promise.all(hosts.map((host) => host.start()));
  await createTopics(first);
  await makeWhole(first);
  return { load, moreRecords };
}

async function expectSameReplicas({ node }: Host): Promise<void> {
  const compare = () => millrace(["cluster", "compare", "--bootstrap-server", `127.0.0.1:${node.port}`]);
  // Exit code 1: a replica lags.
  expect(await eventually(compare, ({ code }) => code !== 1)).toMatchObject({ code: 0 });
}

async function checkCuts(hosts: readonly Host[], random: SeededRandom): Promise<void> {
  const first = hosts[0]!;
  const followers = hosts.slice(1);
  const { load, moreRecords } = await startUnderLoad(hosts, random, 2_000);
  for (let round = 0; round < ROUNDS; round++) {
    const running = load.run(first.node.port);
    await moreRecords(random.between(500, 3_000));
    if (round % 2 === 1) {
      const follower = followers[random.between(0, 1)]!;
      await cutPower([follower]);
      await moreRecords(500);
      await follower.start();
      await makeWhole(first);
    }
    const heartbeats = await first.streamHeartbeats();
    await until("the followers stream", async () => (await first.streamHeartbeats()) >= heartbeats + 2);
    await moreRecords(random.between(1, 1_000));
    await stopWithHungDevices(followers, random.between(200, 400));
    await cutPower(hosts);
    await running;

    await Promise.all(followers.map((host) => host.start()));
    await electAmongFollowers(followers[0]!);
    await first.start();
    await makeWhole(first);
    await load.settle(first.node.port);
    expect(await load.verify(first.node.port, round === ROUNDS - 1), `round ${round}`).toEqual([]);
    console.error(`cut ${round + 1}/${ROUNDS}, ${load.acknowledgedRecords} records acknowledged`);
  }
  await expectSameReplicas(first);
}

const kill = (hosts: readonly Host[]) => Promise.all(hosts.map(({ node }) => node.kill()));

async function checkQuickRemovals(hosts: readonly Host[], random: SeededRandom): Promise<void> {
  const first = hosts[0]!;
  const { load, moreRecords } = await startUnderLoad(hosts, random, 200);
  for (let round = 0; round < ROUNDS; round++) {
    const sickId = random.between(2, 3);
    const sick = hosts[sickId - 1]!;
    const healthy = hosts[4 - sickId]!;
    const victims = [0, 3].includes(round % 4) ? [first] : [first, healthy];
    const running = load.run(first.node.port);
    await moreRecords(random.between(500, 3_000));
    {
      using _ = sick.machine.hang();
      await eventually(
        () => first.partitions(),
        (partitions) => partitions.every(({ isrNodes }) => !isrNodes.includes(sickId)),
      );
      await moreRecords(random.between(1, 500));
      await (round % 2 === 0 ? kill(victims) : cutPower(victims));
      await running;
    }
    // The replica that lacks the last records runs throughout, and the others return one by one.
    for (const victim of victims.toReversed()) await victim.start();
    // A restart ends its probation, which would double with each round.
    await sick.node.kill();
    await sick.start();
    await makeWhole(first);
    await load.settle(first.node.port);
    expect(await load.verify(first.node.port, round === ROUNDS - 1), `round ${round}`).toEqual([]);
    console.error(`removal ${round + 1}/${ROUNDS}, ${load.acknowledgedRecords} records acknowledged`);
  }
  await expectSameReplicas(first);
}

async function onNewHosts(check: typeof checkCuts, properties: Record<string, string> = {}): Promise<void> {
  const seed = seedFromEnvironment();
  console.error(`seed ${seed}`);
  const controllerPorts = freePorts(IDS.length);
  const hosts = IDS.map((id) => new Host(id, controllerPorts, properties));
  try {
    await check(hosts, new SeededRandom(seed));
  } finally {
    await kill(hosts);
    for (const { machine } of hosts) machine.remove();
  }
}

afterAll(Program.killAll);

test.skipIf(WHY_NOT !== null)(
  `${ROUNDS} power cuts of a cluster lose no acknowledged record`,
  () => onNewHosts(checkCuts),
  3_600_000,
);

test.skipIf(WHY_NOT !== null)(
  `${ROUNDS} kills and power cuts right after a quick removal from the ISR lose no acknowledged record`,
  // With these timeouts, only the comparison of the brokers can remove the follower.
  () =>
    onNewHosts(checkQuickRemovals, { "replica.lag.time.max.ms": "3600000", "log.flush.stall.timeout.ms": "3600000" }),
  3_600_000,
);
