/** Apache Kafka 3.9 in ZooKeeper mode, with SASL and ACLs on its znodes, on three servers that are killed in turn. */
import { afterAll, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { ZkError } from "../../../../engine/zookeeper/wire/protocol.ts";
import { BROKER_JAVA, cacheDir, fetchJars, whyNoKafka } from "../../../support/kafka/kafka.ts";
import { eventually } from "../../../support/node/nodes.ts";
import { JAVA } from "../../../support/programs/java.ts";
import { Program, freePort } from "../../../support/programs/process.ts";
import { adminAt, producerAt } from "../../../support/testing/clients.ts";
import { ZooClient } from "../../../support/zookeeper/client.ts";
import { Ensemble } from "../../../support/zookeeper/ensemble.ts";

const LIB = join(cacheDir(), "kafka-3.9.1", "lib");
const WHY_NOT = whyNoKafka();
if (WHY_NOT !== null) console.error(`skipped: Kafka 3.9 on our ZooKeeper: ${WHY_NOT}`);
afterAll(() => Program.killAll());

test.skipIf(WHY_NOT !== null)(
  "Kafka keeps its session, and creates topics",
  async () => {
    await fetchJars("pom-3.9.xml", LIB);
    await using scratch = new Ensemble("millrace", 1);
    const jaas = join(scratch.root, "jaas");
    const properties = join(scratch.root, "server.properties");
    const port = freePort();
    const module = "org.apache.zookeeper.server.auth.DigestLoginModule required";
    writeFileSync(
      jaas,
      `Server { ${module} user_kafka="secret"; };\nClient { ${module} username="kafka" password="secret"; };\n`,
    );
    await using ensemble = await new Ensemble("millrace", 3, { "java.security.auth.login.config": jaas }).start();
    writeFileSync(
      properties,
      [
        "broker.id=1",
        `listeners=PLAINTEXT://127.0.0.1:${port}`,
        `log.dirs=${scratch.root}/kafka`,
        "zookeeper.set.acl=true",
        `zookeeper.connect=${ensemble.ports.map((each) => `127.0.0.1:${each}`).join()}/kafka`,
      ].join("\n"),
    );
    const kafka = Program.start([
      ...JAVA,
      ...BROKER_JAVA,
      `-Djava.security.auth.login.config=${jaas}`,
      "-cp",
      `${LIB}/*`,
      "kafka.Kafka",
      properties,
    ]);
    const brokers = [`127.0.0.1:${port}`];
    const registration = async () => {
      const client = await ZooClient.connect(ensemble.ports[0]!);
      const found = [await client.text("/kafka/brokers/ids/1"), await client.text("/kafka/controller_epoch")];
      client.drop();
      return found;
    };
    const first = await eventually(
      registration,
      (found) => kafka.hasExited || found.every((text) => typeof text === "string"),
    );
    expect(kafka.hasExited, kafka.output).toBe(false);
    for (const at of ensemble.ports.keys()) {
      await ensemble.programs[at]!.kill();
      await eventually(async () => {
        await using admin = await adminAt(brokers);
        await admin.createTopics({ topics: [{ topic: `t${at}`, numPartitions: 3 }], waitForLeaders: true });
        await using producer = await producerAt(brokers);
        return producer.send({ topic: `t${at}`, messages: [{ value: "x" }] });
      });
      await ensemble.start(at);
    }
    expect(await registration()).toEqual([first[0]!, "1"]);
    const outsider = await ZooClient.connect(ensemble.ports[0]!, { timeoutMs: 40_000 });
    expect(await outsider.children("/kafka/brokers/topics")).toEqual(["t0", "t1", "t2"]);
    expect((await outsider.set("/kafka/controller", "mine")).error).toBe(ZkError.NO_AUTH);
    await kafka.stop();
    expect(await outsider.sync().then(() => outsider.children("/kafka/brokers/ids"))).toEqual([]);
  },
  900_000,
);
