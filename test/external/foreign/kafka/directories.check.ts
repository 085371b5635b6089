/**
 * A Millrace broker in an Apache Kafka cluster loses one of its two disks. Kafka's controller must move only the
 * leaders on that disk. The broker restarts without the disk, and all replicas rejoin the ISR after its repair.
 */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Client } from "../../../../engine/cluster/client/client.ts";
import { metadataRequest, metadataResponse } from "../../../../engine/core/wire/api/03_metadata.ts";
import {
  describeLogDirsRequest,
  describeLogDirsResponse,
} from "../../../../engine/core/wire/api/35_describe_log_dirs.ts";
import { LoopFileSystem, whyNoLoopDevices } from "../../../support/programs/block_device.ts";
import { startController } from "../../../support/programs/kafka_cluster.ts";
import { millrace } from "../../../support/programs/millrace.ts";
import { Program, hasProgram } from "../../../support/programs/process.ts";
import { BrokerSlot } from "../../../support/programs/broker_slot.ts";
import { whyNoKafka } from "../../../support/kafka/kafka.ts";

const TIMEOUT_MS = 900_000;
const LOOK_MS = 100;
const WHY_NOT = whyNoKafka() ?? whyNoLoopDevices() ?? (hasProgram("xfs_io") ? null : "no xfs_io on this machine");
if (WHY_NOT !== null) console.error(`skipped: a disk of two in a cluster with kafka: ${WHY_NOT}`);

const root = mkdtempSync(join(tmpdir(), "millrace-directories-"));
const disk = WHY_NOT === null ? LoopFileSystem.make("600M") : null;
afterAll(async () => {
  await Program.killAll();
  disk?.remove();
  rmSync(root, { recursive: true, force: true });
});

const TOPIC = "spread";
const PARTITIONS = 6;
const COMMON = { "broker.heartbeat.interval.ms": "500", "replica.lag.time.max.ms": "5000" };

async function ask<Response>(slot: BrokerSlot, question: (client: Client) => Promise<Response>): Promise<Response> {
  const client = await Client.connect({ host: "127.0.0.1", port: slot.port, clientId: "look" });
  try {
    return await question(client);
  } finally {
    client.close();
  }
}

const partitionsAt = (slot: BrokerSlot) =>
  ask(slot, async (client) => {
    const asked = { topics: [{ name: TOPIC }], allowAutoTopicCreation: false };
    const { topics } = await client.call({ request: metadataRequest, response: metadataResponse }, asked);
    return topics[0]!.partitions.toSorted((one, other) => one.partitionIndex - other.partitionIndex);
  });
type Partition = Awaited<ReturnType<typeof partitionsAt>>[number];

async function until(slot: BrokerSlot, holds: (partition: Partition, index: number) => boolean): Promise<void> {
  while (!(await partitionsAt(slot)).every(holds)) await Bun.sleep(LOOK_MS);
}

/** Returns each log directory's error code and its partitions of the topic. */
const directoriesOf = (slot: BrokerSlot) =>
  ask(slot, async (client) => {
    const calls = { request: describeLogDirsRequest, response: describeLogDirsResponse };
    const { results } = await client.call(calls, { topics: null });
    return results.map(({ errorCode, topics }) => ({
      errorCode,
      indexes:
        topics
          .find(({ name }) => name === TOPIC)
          ?.partitions.map(({ partitionIndex }) => partitionIndex)
          .sort() ?? [],
    }));
  });

test.skipIf(WHY_NOT !== null)(
  "a disk that dies costs its leaders, and no record",
  async () => {
    const controller = await startController(root, { ...COMMON, "broker.session.timeout.ms": "3000" });
    const theirs = await BrokerSlot.create(root, controller, 1, COMMON);
    const ours = await BrokerSlot.create(root, controller, 2, {
      ...COMMON,
      "log.dirs": `${root}/sound,${disk!.mountPoint}/data`,
    });
    await Promise.all([theirs.start("kafka"), ours.start("millrace")]);
    const servers = ["--bootstrap-server", `${theirs.address},${ours.address}`, "--topic", TOPIC];
    const replicas = Array.from({ length: PARTITIONS }, () => "2:1").join();
    const created = await millrace(["topics", "--create", ...servers, "--replica-assignment", replicas]);
    expect(created, created.stderr).toMatchObject({ code: 0 });

    let sent = 0;
    /** The keys cover all partitions. */
    const produce = async (): Promise<void> => {
      const lines = Array.from({ length: 100 }, () => `${sent}:${sent++}\n`).join("");
      const result = await millrace(["produce", ...servers, "--key-separator", ":"], lines);
      expect(result, result.stderr).toMatchObject({ code: 0 });
    };
    const isInSync = ({ isrNodes }: Partition) => isrNodes.length === 2;
    await until(theirs, isInSync);
    await produce();
    const [sound, dying] = await directoriesOf(ours);
    expect([sound!.indexes.length, dying!.indexes.length]).toEqual([3, 3]);
    const isLost = (index: number) => dying!.indexes.includes(index);

    disk!.fail();
    await produce();
    const isLedByTheOther = ({ leaderId }: Partition, index: number) => leaderId === (isLost(index) ? 1 : 2);
    await until(theirs, isLedByTheOther);
    await until(theirs, ({ isrNodes }, index) => isrNodes.length === (isLost(index) ? 1 : 2));
    await produce();

    // A clean shutdown cannot succeed on a disk that rejects writes.
    await ours.kill();
    await ours.start("millrace");
    expect(ours.log).toContain("a data directory is offline");
    expect(await directoriesOf(ours)).toEqual([sound!, { errorCode: 56, indexes: [] }]);
    await until(theirs, ({ isrNodes }, index) => isrNodes.length === (isLost(index) ? 1 : 2));
    await produce();

    await ours.stop();
    disk!.mend();
    await ours.start("millrace");
    await until(theirs, isInSync);
    expect(await directoriesOf(ours)).toEqual([sound!, dying!]);
    await produce();
    const elected = await millrace([
      "elect-leaders",
      ...servers.slice(0, 2),
      "--election-type",
      "preferred",
      "--all-topic-partitions",
    ]);
    expect(elected, elected.stderr).toMatchObject({ code: 0 });
    await until(theirs, ({ leaderId }) => leaderId === 2);
    const read = await millrace(["consume", ...servers, "--from-beginning", "--exit-at-end"]);
    expect(
      read.stdout
        .trim()
        .split("\n")
        .map(Number)
        .sort((one, other) => one - other),
    ).toEqual(Array.from({ length: sent }, (_, number) => number));
    await Promise.all([ours.kill(), theirs.kill(), controller.kafka.kill()]);
  },
  TIMEOUT_MS,
);
