/** Apache Kafka, with its own RemoteLogManager and metadata topic, and Millrace take turns with one tiered topic. */
import { afterAll, expect, test } from "bun:test";
import { join } from "node:path";
import { newPaths } from "../../../support/backup/world.ts";
import { Kafka, formatKafka, kafkaLibraries, whyNoKafka } from "../../../support/kafka/kafka.ts";
import { eventually } from "../../../support/node/nodes.ts";
import { SOON, TieredTopic, linesOf } from "../../../support/objects/tiered_topic.ts";
import { Millrace } from "../../../support/programs/millrace.ts";
import { Program, freePort, mustRun } from "../../../support/programs/process.ts";

const WHY_NOT = whyNoKafka();
if (WHY_NOT !== null) console.error(`skipped: tiered storage with Kafka: ${WHY_NOT}`);
const path = newPaths();
afterAll(() => Program.killAll());

test.skipIf(WHY_NOT !== null)("each reads what the other has copied, and goes on from there", async () => {
  const [dataDir, remote, classes, port] = [path(), path(), path(), freePort()];
  await formatKafka({ dataDir });
  await mustRun(["javac", "-proc:none", "-d", classes, "-cp", `${kafkaLibraries()}/*`, join(import.meta.dir, "FolderStorage.java")]);
  const properties = {
    "remote.log.storage.system.enable": "true",
    "remote.log.storage.manager.class.name": "FolderStorage",
    "remote.log.storage.manager.class.path": classes,
    "remote.log.metadata.manager.listener.name": "PLAINTEXT",
    "remote.log.manager.task.interval.ms": "500",
    "rsm.config.storage.root": remote,
    "rlmm.config.remote.log.metadata.topic.replication.factor": "1",
    "rlmm.config.remote.log.metadata.topic.num.partitions": "5",
    "log.retention.check.interval.ms": "500",
    "log.initial.task.delay.ms": "100",
  };
  const startOurs = () => Millrace.start({ dataDir, args: ["--remote", remote, ...SOON] });
  const startKafka = () => Kafka.start({ dataDir, port, properties });
  for (const [round, start] of [startOurs, startKafka, startOurs].entries()) {
    const broker = await start();
    const topic = new TieredTopic(broker);
    if (round === 0) await topic.create();
    await topic.produce(linesOf(4000 * round, 4000));
    await topic.untilLocalFrom(4000 * round + 2000);
    expect(await topic.offset("earliest")).toBe(0);
    expect(await eventually(() => topic.offset("1"))).toBe(0);
    expect(await topic.consume()).toEqual(linesOf(0, 4000 * round + 4000));
    await broker.stop();
  }
}, 900_000);
