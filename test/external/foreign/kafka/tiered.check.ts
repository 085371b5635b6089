/** Apache Kafka, with its own RemoteLogManager and metadata topic, and Millrace share one tiered topic. */
import { afterEach, beforeAll, describe, expect, setDefaultTimeout, test } from "bun:test";
import { join } from "node:path";
import { metadataRequest, metadataResponse } from "../../../../engine/core/wire/api/03_metadata.ts";
import {
  alterPartitionReassignmentsRequest,
  alterPartitionReassignmentsResponse,
} from "../../../../engine/core/wire/api/45_alter_partition_reassignments.ts";
import { newPaths } from "../../../support/backup/world.ts";
import { Kafka, formatKafka, kafkaLibraries, whyNoKafka } from "../../../support/kafka/kafka.ts";
import { ask, eventually } from "../../../support/node/nodes.ts";
import { SOON, TieredTopic, linesOf } from "../../../support/objects/tiered_topic.ts";
import { Member, brokerProperties, startController, startNode } from "../../../support/programs/kafka_cluster.ts";
import { Millrace } from "../../../support/programs/millrace.ts";
import { Program, freePort, mustRun } from "../../../support/programs/process.ts";

const WHY_NOT = whyNoKafka();
if (WHY_NOT !== null) console.error(`skipped: tiered storage with Kafka: ${WHY_NOT}`);
setDefaultTimeout(900_000);
const path = newPaths();
const classes = path();
const ROUND = 4000;

const commonOf = (remote: string) => ({
  "remote.log.storage.system.enable": "true",
  "remote.log.metadata.manager.listener.name": "PLAINTEXT",
  "remote.log.manager.task.interval.ms": "500",
  "rsm.config.storage.root": remote,
  "rlmm.config.remote.log.metadata.topic.replication.factor": "1",
  "rlmm.config.remote.log.metadata.topic.min.isr": "1",
  "rlmm.config.remote.log.metadata.topic.num.partitions": "5",
  "log.retention.check.interval.ms": "500",
  "log.initial.task.delay.ms": "100",
});
const STAND_IN = {
  "remote.log.storage.manager.class.name": "FolderStorage",
  "remote.log.storage.manager.class.path": classes,
};

/** Checks that the current leader offloads new records and serves the whole log. */
async function writeAndRead(topic: TieredTopic, round: number): Promise<void> {
  await topic.produce(linesOf(ROUND * round, ROUND));
  await topic.untilLocalFrom(ROUND * round + ROUND / 2);
  expect(await topic.offset("earliest")).toBe(0);
  expect(await eventually(() => topic.offset("1"))).toBe(0);
  expect(await topic.consume()).toEqual(linesOf(0, ROUND * round + ROUND));
}

describe.skipIf(WHY_NOT !== null)("Kafka and Millrace", () => {
  beforeAll(async () => {
    await formatKafka({ dataDir: path() }); // fetches the jars
    await mustRun([
      "javac",
      "-proc:none",
      "-d",
      classes,
      "-cp",
      `${kafkaLibraries()}/*`,
      join(import.meta.dir, "FolderStorage.java"),
    ]);
  }, 900_000);
  afterEach(() => Program.killAll());

  test("take turns on one data directory", async () => {
    const dataDir = path();
    const remote = path();
    const port = freePort();
    await formatKafka({ dataDir });
    const startOurs = () => Millrace.start({ dataDir, args: ["--remote", remote, ...SOON] });
    const startKafka = () => Kafka.start({ dataDir, port, properties: { ...commonOf(remote), ...STAND_IN } });
    for (const [round, start] of [startOurs, startKafka, startOurs].entries()) {
      const broker = await start();
      const topic = new TieredTopic(broker);
      if (round === 0) await topic.create();
      await writeAndRead(topic, round);
      await broker.stop();
    }
  });

  test("hand a partition to each other in one cluster, and the new replica starts from the store", async () => {
    const dir = path();
    const common = commonOf(path());
    const port = freePort();
    const controller = await startController(dir, { ...common, ...STAND_IN });
    await startNode(`${dir}/kafka`, brokerProperties(controller, 1, port, { ...common, ...STAND_IN }));
    const topic = await new TieredTopic({ address: `127.0.0.1:${port}` }).create();
    await writeAndRead(topic, 0);
    const ours = await Member.create(dir, controller, 2, common);
    await ours.start();
    for (const [at, id] of [2, 1].entries()) {
      const topics = [{ name: "t", partitions: [{ partitionIndex: 0, replicas: [id] }] }];
      await ask(port, alterPartitionReassignmentsRequest, alterPartitionReassignmentsResponse, { topics });
      const leader = async () =>
        (await ask(port, metadataRequest, metadataResponse, { topics: [{ name: "t" }] })).topics[0]!.partitions[0]!
          .leaderId;
      await eventually(leader, (found) => found === id);
      expect(await eventually(() => topic.offset("earliest-local"))).toBeGreaterThan(ROUND * at);
      await writeAndRead(topic, at + 1);
    }
  });
});
