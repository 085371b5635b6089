/** Tests backups with real processes: Apache Kafka on a restored directory, a cluster, kill -9 and a full disk. */
import { afterAll, expect, setDefaultTimeout, test } from "bun:test";
import { existsSync, readdirSync, rmSync } from "node:fs";
import { command, newPaths, refusal, restored, startNode } from "../../support/backup/world.ts";
import type { Node } from "../../support/backup/world.ts";
import { until } from "../../support/broker/harness.ts";
import { MAIN, printed } from "../../support/cli/harness.ts";
import { Nodes, eventually } from "../../support/node/nodes.ts";
import { adminAt, producerAt } from "../../support/testing/clients.ts";
import { Kafka, TOOLS, kafkaTool, whyNoKafka } from "../../support/kafka/kafka.ts";
import { LoopFileSystem, whyNoLoopDevices } from "../../support/programs/block_device.ts";
import { Program } from "../../support/programs/process.ts";

setDefaultTimeout(600_000);
afterAll(() => Program.killAll());
const path = newPaths();
const NO_KAFKA = whyNoKafka();
const NO_DEVICES = whyNoLoopDevices();
if (NO_KAFKA !== null) console.error(`skipped: Apache Kafka on a restored directory: ${NO_KAFKA}`);
if (NO_DEVICES !== null) console.error(`skipped: backups on a full disk: ${NO_DEVICES}`);

async function commit(brokers: string[], value: string): Promise<void> {
  await using producer = await producerAt(brokers, { transactionalId: "id" });
  const transaction = await producer.transaction();
  await transaction.send({ topic: "t", messages: [{ value }] });
  const topics = [{ topic: "t", partitions: [{ partition: 0, offset: "6" }] }];
  // A new coordinator may respond with COORDINATOR_NOT_AVAILABLE, which is retriable, but KafkaJS 2.2 gives up.
  const send = () => transaction.sendOffsets({ consumerGroupId: value, topics }).then(() => "sent", String);
  expect(await eventually(send, (outcome) => !outcome.includes("coordinator is not available"))).toBe("sent");
  await transaction.commit();
}

test.skipIf(NO_KAFKA !== null)("Apache Kafka serves a restored directory, and writes on", async () => {
  const backups = path();
  const dataDir = path();
  const properties = { "offsets.topic.num.partitions": "2", "transaction.state.log.num.partitions": "2" };
  await using node = await startNode(path(), { t: 1 }, properties);
  await commit(node.brokers, "committed");
  await using open = await producerAt(node.brokers, { transactionalId: "id" });
  await (await open.transaction()).send({ topic: "t", messages: [{ value: "open" }] });
  await node.append("t", ["a", "b", "cut off"]);
  await printed(["backup", node.dir, backups]);
  await printed(["restore", backups, dataDir, "--to-offset", "t:0:5"]);
  const kafka = await Kafka.start({ dataDir, properties });
  await commit([kafka.address], "by Kafka");
  await using admin = await adminAt([kafka.address]);
  expect(await admin.fetchOffsets({ groupId: "committed", topics: ["t"] })).toMatchObject([
    { partitions: [{ offset: "5" }] },
  ]);
  const { stdout } = await kafkaTool(TOOLS.consoleConsumer, [
    "--bootstrap-server",
    kafka.address,
    "--topic",
    "t",
    "--partition",
    "0",
    "--offset",
    "earliest",
    "--isolation-level",
    "read_committed",
    "--max-messages",
    "4",
  ]);
  expect(stdout).toEndWith("committed\na\nb\nby Kafka\n");
  expect(kafka.complaints()).toEqual([]);
  await kafka.kill();
});

test("a cluster: one node comes back, all come back, one goes on alone", async () => {
  const nodes = new Nodes(["broker,controller", "broker,controller", "broker,controller"], {
    "default.replication.factor": "3",
    "offsets.topic.num.partitions": "2",
    "transaction.state.log.num.partitions": "2",
    "broker.session.timeout.ms": "6000",
    "replica.lag.time.max.ms": "30000",
  });
  const brokers = nodes.all.map(({ port }) => `127.0.0.1:${port}`);
  const backups = nodes.all.map(path);
  const putBack = async (id: number) => {
    rmSync(nodes.node(id).dir, { recursive: true });
    await command("restore", backups[id - 1]!, "--config", nodes.node(id).config);
  };
  const inSync = () =>
    eventually(
      async () => {
        await using admin = await adminAt(brokers);
        return (await admin.fetchTopicMetadata()).topics.flatMap(({ partitions }) => partitions);
      },
      (partitions) => partitions.length > 0 && partitions.every(({ isr }) => isr.length === 3),
    );
  const write = async (value: string) => {
    await using producer = await producerAt(brokers, { idempotent: true });
    await producer.send({ topic: "t", messages: [{ value }] });
  };
  try {
    await nodes.startAll();
    await eventually(() =>
      printed(["topics", "--bootstrap-server", brokers[0]!, "--create", "--if-not-exists", "--topic", "t"]),
    );
    await inSync();
    await commit(brokers, "saved");
    await inSync();
    await Promise.all(nodes.all.map(({ config }, at) => printed(["backup", "--config", config, backups[at]!])));
    await write("later");
    await nodes.node(3).kill();
    await putBack(3);
    await nodes.node(3).start();
    await eventually(
      () => Bun.file(`${nodes.node(3).dir}/t-0/00000000000000000000.log`).text(),
      (text) => text.includes("later"),
    );
    await inSync();
    await Promise.all(nodes.all.map((node) => node.kill()));
    for (const { id } of nodes.all) await putBack(id);
    await nodes.startAll();
    await inSync();
    await write("anew");
    expect(
      await printed([
        "consume",
        "--bootstrap-server",
        brokers[0]!,
        "--topic",
        "t",
        "--from-beginning",
        "--exit-at-end",
      ]),
    ).toBe("saved\nanew\n");
  } finally {
    await nodes.remove();
  }
  expect(await refusal(command("restore", backups[1]!, path(), "--to-offset", "t:0:0"))).toContain("--standalone");
  await using alone = await restored(backups[1]!, path(), "--standalone");
  await commit(alone.brokers, "alone");
  await until(() => alone.values("t").join() === "saved,alone", "a transaction on the node alone");
});

const LARGE_COUNT = 200;

/** Takes a small backup, then appends 200 MB. */
async function outgrow(node: Node, backups: string): Promise<void> {
  await node.append("t", ["small"]);
  await command("backup", node.dir, backups);
  for (let count = 0; count < LARGE_COUNT; count++) await node.append("t", ["x".repeat(1_000_000)]);
}

async function killWhen(args: string[], isDue: () => boolean): Promise<void> {
  const program = Program.start([process.execPath, MAIN, ...args]);
  while (!isDue() && !program.hasExited) await Bun.sleep(1);
  program.signal("SIGSTOP");
  if (args[0] === "backup") expect(await refusal(printed(args))).toContain("another backup writes");
  await program.kill();
}

test("kill -9 in the middle of either command", async () => {
  const backups = path();
  const dir = path();
  await using node = await startNode(path(), { t: 1 });
  await outgrow(node, backups);
  const before = readdirSync(`${backups}/chunks`).length;
  await killWhen(
    ["backup", node.dir, backups, "--keep", "1"],
    () => readdirSync(`${backups}/chunks`).length > before + 1,
  );
  expect(JSON.parse(await command("backup", "--verify", "--json", backups))).toMatchObject({
    backup: 1,
    state: "sound",
  });
  await command("backup", node.dir, backups);
  await killWhen(["restore", backups, dir], () => existsSync(`${dir}/t-0`));
  expect(await refusal(startNode(dir))).toContain("only partly restored");
  await using copy = await restored(backups, dir);
  expect<number>(copy.partition("t").highWatermark).toBe(LARGE_COUNT + 1);
});

test.skipIf(NO_DEVICES !== null)("a file system that is too small for either command", async () => {
  const device = LoopFileSystem.make("32M");
  try {
    const backups = `${device.mountPoint}/backups`;
    const dir = `${device.mountPoint}/data`;
    const roomy = path();
    await using node = await startNode(path(), { t: 1 });
    await outgrow(node, backups);
    expect(await refusal(printed(["backup", node.dir, backups, "--keep", "1"]))).toContain("the disk is full");
    await command("backup", node.dir, roomy);
    expect(await refusal(printed(["restore", roomy, dir]))).toContain("the disk is full");
    await printed(["restore", backups, dir]);
    expect(await printed(["check", "--strict", dir])).toContain("no problems");
  } finally {
    device.remove();
  }
});

test("a cluster that is restored with older metadata than logs reuses no producer ID and no leader epoch", async () => {
  const nodes = new Nodes(["broker,controller", "broker,controller", "broker,controller"], {
    "broker.session.timeout.ms": "6000",
  });
  const brokers = nodes.all.map(({ port }) => `127.0.0.1:${port}`);
  const backups = nodes.all.map(path);
  const topic = ["--bootstrap-server", brokers[0]!, "--topic", "t"];
  const inSync = () =>
    eventually(
      () => printed(["topics", ...topic, "--describe"]),
      (text) => /Isr: \d,\d,\d/.test(text),
    );
  const backUp = (id: number) => printed(["backup", "--config", nodes.node(id).config, backups[id - 1]!]);
  const write = async (value: string) => {
    await using producer = await producerAt(brokers, { idempotent: true });
    await producer.send({ topic: "t", messages: [{ value }] });
  };
  try {
    await nodes.startAll();
    await eventually(() => printed(["topics", ...topic, "--create", "--if-not-exists", "--replication-factor", "3"]));
    await inSync();
    await Promise.all([1, 2].map(backUp));
    await write("saved");
    await backUp(3);
    await Promise.all(nodes.all.map((node) => node.kill()));
    for (const { config, dir, id } of nodes.all) {
      rmSync(dir, { recursive: true });
      await command("restore", backups[id - 1]!, "--config", config);
    }
    await Promise.all([1, 2].map((id) => nodes.node(id).start()));
    await nodes.node(3).start();
    await inSync();
    await write("anew");
    expect(await printed(["consume", ...topic, "--from-beginning", "--exit-at-end"])).toBe("saved\nanew\n");
    expect(await printed(["dump", `${nodes.node(3).dir}/t-0/${"0".repeat(20)}.log`])).toMatch(
      /partitionLeaderEpoch: \d{4} /,
    );
  } finally {
    await nodes.remove();
  }
});
