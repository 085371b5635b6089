/**
 * Tests three combined broker/controller nodes, mixing Apache Kafka and Millrace.
 *
 * - Millrace replaces the Kafka nodes in place, one by one, under load from Kafka's clients; then all roll back.
 *   MILLRACE_VOTERS=fixed lists the voters in the properties instead of the log.
 * - With MILLRACE_MIXES=KKK,KKM,KMM,MMM (takes minutes), each kind in each mix leads in turn, serves Kafka's tools,
 *   and restores a wiped voter of the other kind from a snapshot.
 */
import { afterAll, afterEach, describe, expect, test } from "bun:test";
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { metaOf } from "../../../../engine/tools/shell/node_directory.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { formatProperties } from "../../../../engine/core/config/properties.ts";
import { metadataRequest, metadataResponse } from "../../../../engine/core/wire/api/03_metadata.ts";
import { describeQuorumRequest, describeQuorumResponse } from "../../../../engine/core/wire/api/55_describe_quorum.ts";
import { printed } from "../../../support/cli/harness.ts";
import { CLUSTER_ID, ask, eventually } from "../../../support/node/nodes.ts";
import { numberedId } from "../../../support/images.ts";
import { restartNode } from "../../../support/programs/kafka_cluster.ts";
import { MAIN } from "../../../support/programs/millrace.ts";
import { Program, freePort, freePorts } from "../../../support/programs/process.ts";
import { ONE_IN_FLIGHT, SteadyLoad } from "../../../support/programs/steady_load.ts";
import { kafkaTool, whyNoKafka } from "../../../support/kafka/kafka.ts";
import type { Kafka } from "../../../support/kafka/kafka.ts";

const TIMEOUT_MS = 1_200_000;
const WHY_NOT = whyNoKafka();
if (WHY_NOT !== null) console.error(`skipped: combined nodes of both kinds: ${WHY_NOT}`);
const MIXES = process.env["MILLRACE_MIXES"]?.split(",") ?? [];
const QUORUM_TOOL = "org.apache.kafka.tools.MetadataQuorumCommand";
const FEATURE_TOOL = "org.apache.kafka.tools.FeatureCommand";
const QUORUM = { topics: [{ topicName: "__cluster_metadata", partitions: [{ partitionIndex: 0 }] }] };

const root = mkdtempSync(join(tmpdir(), "millrace-combined-"));
afterEach(() => Program.killAll());
afterAll(() => rmSync(root, { recursive: true, force: true }));

type Kind = "K" | "M";

class Combined {
  readonly port = freePort();
  readonly address = `127.0.0.1:${this.port}`;
  readonly dir = mkdtempSync(join(root, "node-"));
  readonly file = `${this.dir}.properties`;
  readonly id: number;
  readonly controllerPort: number;
  kind: Kind;
  running: Kafka | Program | null = null;
  readonly #properties: Readonly<Record<string, string>>;

  constructor(id: number, kind: Kind, controllerPort: number, quorum: Readonly<Record<string, string>>) {
    [this.id, this.kind, this.controllerPort] = [id, kind, controllerPort];
    this.#properties = {
      ...quorum,
      "process.roles": "broker,controller",
      "node.id": String(id),
      "log.dirs": this.dir,
      listeners: `PLAINTEXT://${this.address},CONTROLLER://127.0.0.1:${controllerPort}`,
      "controller.listener.names": "CONTROLLER",
      "min.insync.replicas": "2",
      "default.replication.factor": "3",
      "offsets.topic.num.partitions": "3",
      "group.initial.rebalance.delay.ms": "0",
      "broker.heartbeat.interval.ms": "500",
      "metadata.log.max.record.bytes.between.snapshots": "1024",
      "initial.broker.registration.timeout.ms": String(TIMEOUT_MS),
    };
    writeFileSync(this.file, formatProperties(Object.entries(this.#properties)));
  }

  async format(...flags: string[]): Promise<void> {
    const args = ["format", "-t", CLUSTER_ID, "-c", this.file, ...flags];
    await (this.kind === "K" ? kafkaTool("kafka.tools.StorageTool", args) : printed(args));
  }

  async start(): Promise<void> {
    if (this.kind === "K") this.running = await restartNode(this.dir, this.#properties);
    else {
      this.running = Program.start([process.execPath, MAIN, "serve", "--config", this.file]);
      await this.running.waitFor(/^millrace ready/m, TIMEOUT_MS);
    }
  }

  create(topic: string): Promise<string> {
    return printed([
      "topics",
      "-b",
      this.address,
      "--create",
      "--if-not-exists",
      "--topic",
      topic,
      "--partitions",
      "3",
    ]);
  }
}

async function startCluster(mix: string, isFixed = false): Promise<Combined[]> {
  const ports = freePorts(3);
  const voters = ports.map((port, at) => `${at + 1}@127.0.0.1:${port}`);
  const quorum = isFixed
    ? { "controller.quorum.voters": voters.join() }
    : { "controller.quorum.bootstrap.servers": ports.map((port) => `127.0.0.1:${port}`).join() };
  const nodes = ports.map((port, at) => new Combined(at + 1, mix[at] as Kind, port, quorum));
  const initial = isFixed ? [] : ["-I", voters.map((voter, at) => `${voter}:${numberedId(1_000 + at)}`).join()];
  await Promise.all(nodes.map((node) => node.format(...initial)));
  await Promise.all(nodes.map((node) => node.start()));
  await nodes[0]!.create("orders");
  return nodes;
}

/** Waits until one of `nodes` leads, and returns its view of the quorum. */
function quorumOf(nodes: readonly Combined[]) {
  return eventually(async () => {
    for (const leader of nodes) {
      const told = (await ask(leader.controllerPort, describeQuorumRequest, describeQuorumResponse, QUORUM)).topics[0]
        ?.partitions[0];
      if (told?.errorCode === ErrorCode.NONE) return { ...told, leader };
    }
    throw new Error("nobody leads");
  });
}

/** Waits until three voters have caught up and `asked` reports full ISRs. Returns its topic names. */
async function whole(nodes: readonly Combined[], asked: Combined): Promise<string[]> {
  await eventually(
    () => quorumOf(nodes),
    ({ currentVoters, highWatermark }) =>
      currentVoters.length === 3 && currentVoters.every(({ logEndOffset }) => logEndOffset >= highWatermark),
  );
  const { topics } = await eventually(
    () => ask(asked.port, metadataRequest, metadataResponse, { topics: null, allowAutoTopicCreation: false }),
    (told) => told.topics.every(({ partitions }) => partitions.every(({ isrNodes }) => isrNodes.length === 3)),
  );
  return topics.map(({ name }) => name!);
}

/** Forces elections by suspending the leader, at least once, until a node of `kind` wins. */
async function elect(nodes: readonly Combined[], kind: Kind): Promise<Combined> {
  for (;;) {
    const { leader: before } = await quorumOf(nodes);
    process.kill(before.running!.pid, "SIGSTOP");
    const { leader } = await quorumOf(nodes.filter((node) => node !== before));
    process.kill(before.running!.pid, "SIGCONT");
    await eventually(
      () => quorumOf(nodes),
      (now) => now.leader !== before,
    );
    await whole(nodes, leader);
    if (leader.kind === kind) return leader;
  }
}

async function changeFeatures(leader: Combined, other: Combined): Promise<void> {
  const direct = ["--bootstrap-controller", `127.0.0.1:${leader.controllerPort}`];
  const passedOn = ["--bootstrap-server", other.address];
  const features = async (...args: string[]) => (await kafkaTool(FEATURE_TOOL, args, { mayFail: true })).stdout;
  expect(await features(...direct, "downgrade", "--feature", "share.version=0")).toContain(
    "share.version was downgraded to 0",
  );
  const told = await eventually(
    () => features(...passedOn, "describe"),
    (text) => /share\.version.*FinalizedVersionLevel: 0/.test(text),
  );
  expect(told).toMatch(/kraft\.version.*FinalizedVersionLevel: 1/);
  expect(await features(...passedOn, "upgrade", "--release-version", "4.3")).toContain(
    "share.version was upgraded to 1",
  );
  expect(await features(...direct, "downgrade", "--feature", "metadata.version=21")).toContain(
    "Could not downgrade metadata.version",
  );
}

async function changeDisk(nodes: readonly Combined[], leader: Combined, node: Combined): Promise<void> {
  const tool = async (...args: string[]) =>
    (await kafkaTool(QUORUM_TOOL, ["--bootstrap-server", leader.address, ...args])).stdout;
  await tool("remove-controller", "-i", String(node.id), "-d", metaOf(node.dir)!.directoryId!);
  await node.running!.stop();
  rmSync(node.dir, { recursive: true });
  await node.format("--no-initial-controllers");
  await node.start();
  await tool("--command-config", node.file, "add-controller");
  expect(await whole(nodes, node)).toContain("orders");
  const logs = readdirSync(`${node.dir}/__cluster_metadata-0`).filter((name) => name.endsWith(".log"));
  expect(logs, "its log begins behind a snapshot").not.toContain("00000000000000000000.log");
  expect(await tool("describe", "--replication")).toMatch(
    new RegExp(`^${node.id}\\s+${metaOf(node.dir)!.directoryId}.*(Follower|Leader)`, "m"),
  );
}

describe.skipIf(WHY_NOT !== null)("combined nodes", () => {
  test(
    "of Kafka are replaced one by one while its clients work, and come back",
    async () => {
      const nodes = await startCluster("KKK", process.env["MILLRACE_VOTERS"] === "fixed");
      const load = await SteadyLoad.start(root, nodes.map(({ address }) => address).join(), "orders", ONE_IN_FLIGHT);
      await load.goesOn();
      const made: string[] = [];
      for (const [kind, node] of (["M", "K"] as const).flatMap((each) => nodes.map((one) => [each, one] as const))) {
        await node.running!.stop();
        made.push(`without-${node.kind}-${node.id}`);
        await nodes[node.id % 3]!.create(made.at(-1)!);
        node.kind = kind;
        await node.start();
        expect(await whole(nodes, node)).toEqual(expect.arrayContaining(made) as string[]);
        await load.goesOn();
      }
      expect((await load.end()).length).toBeGreaterThan(0);
    },
    TIMEOUT_MS,
  );

  for (const mix of MIXES) {
    test(
      `in the mix ${mix} elect each other, change features and voters, and pass snapshots on`,
      async () => {
        const nodes = await startCluster(mix);
        for (const kind of new Set(nodes.map((node) => node.kind))) {
          const leader = await elect(nodes, kind);
          const other = nodes.find((node) => node.kind !== kind) ?? nodes[leader.id % 3]!;
          await changeFeatures(leader, other);
          await changeDisk(nodes, leader, other);
          console.error(`${mix}: ${kind} was elected, and ${(await quorumOf(nodes)).leader.kind} leads in the end`);
        }
      },
      TIMEOUT_MS,
    );
  }
});
