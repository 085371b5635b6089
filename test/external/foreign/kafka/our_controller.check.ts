/**
 * Runs an Apache Kafka broker and a Millrace broker under a Millrace controller. Kafka loads our metadata
 * snapshot, holds replicas, takes over when our broker dies, and forwards its tools' requests to our controller.
 */
import { afterAll, describe, expect, test } from "bun:test";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { metadataRequest, metadataResponse } from "../../../../engine/core/wire/api/03_metadata.ts";
import { createTopicsRequest, createTopicsResponse } from "../../../../engine/core/wire/api/19_create_topics.ts";
import { CLUSTER_ID, Nodes, ask, eventually } from "../../../support/node/nodes.ts";
import { Writer } from "../../../support/node/writer.ts";
import { startNode } from "../../../support/programs/kafka_cluster.ts";
import { Program, freePort } from "../../../support/programs/process.ts";
import { KAFKA_CLUSTER_ID, TOOLS, kafkaTool, whyNoKafka } from "../../../support/kafka/kafka.ts";

const TIMEOUT_MS = 900_000;
const WHY_NOT = whyNoKafka();
if (WHY_NOT !== null) console.error(`skipped: kafka at our controller: ${WHY_NOT}`);
const KAFKA_ID = 9;

const nodes = new Nodes(["controller", "broker"], {
  "metadata.log.max.record.bytes.between.snapshots": "3000",
  "broker.session.timeout.ms": "4000",
  "min.insync.replicas": "1",
});
const [controller, ours] = nodes.all as [Nodes["all"][0], Nodes["all"][0]];
const port = freePort();
afterAll(async () => {
  await nodes.remove();
  await Program.killAll();
});

function partitions(name: string, at: number) {
  const asked = { topics: [{ name }], allowAutoTopicCreation: false };
  return ask(at, metadataRequest, metadataResponse, asked).then(({ topics }) => topics[0]!.partitions);
}

describe.skipIf(WHY_NOT !== null)("a broker of Kafka's", () => {
  test(
    "is one of the cluster's like ours",
    async () => {
      expect(KAFKA_CLUSTER_ID).toBe(CLUSTER_ID);
      await nodes.startAll();
      const topics = Array.from({ length: 30 }, (_, index) => ({
        name: `before-${index}`,
        numPartitions: 2,
        replicationFactor: 1,
        assignments: [],
        configs: [],
      }));
      const created = await ours.ask(createTopicsRequest, createTopicsResponse, { topics, timeoutMs: 30_000 });
      expect(created.topics.filter(({ errorCode }) => errorCode !== ErrorCode.NONE)).toEqual([]);
      const snapshots = () =>
        readdirSync(join(controller.dir, "__cluster_metadata-0")).filter((name) =>
          /^0*[1-9].*\.checkpoint$/.test(name),
        );
      await eventually(
        () => Promise.resolve(snapshots()),
        ({ length }) => length > 0,
      );

      const kafka = await startNode(join(nodes.root, "kafka"), {
        "process.roles": "broker",
        "node.id": String(KAFKA_ID),
        "controller.quorum.voters": `1@127.0.0.1:${controller.port}`,
        "controller.listener.names": "CONTROLLER",
        listeners: `PLAINTEXT://127.0.0.1:${port}`,
        "offsets.topic.replication.factor": "1",
      });
      expect(kafka.log).toContain("loading snapshot");

      // The Kafka broker forwards this request to our controller.
      const server = ["--bootstrap-server", `127.0.0.1:${port}`];
      await kafkaTool(TOOLS.topics, [
        ...server,
        "--create",
        "--topic",
        "shared",
        "--partitions",
        "2",
        "--replication-factor",
        "2",
      ]);
      for (const at of [port, ours.port]) {
        await eventually(
          () => partitions("shared", at),
          (found) => found.length === 2 && found.every(({ isrNodes }) => isrNodes.length === 2),
        );
      }
      const writers = [0, 1].map((partition) => new Writer([ours.port, port], "shared", partition));
      const goOn = () => Promise.all(writers.map((writer) => writer.goesOn()));
      await goOn();
      await ours.kill();
      await eventually(
        () => partitions("shared", port),
        (found) => found.every(({ leaderId }) => leaderId === KAFKA_ID),
      );
      await goOn();
      await ours.start();
      await eventually(
        () => partitions("shared", port),
        (found) => found.every(({ isrNodes }) => isrNodes.length === 2),
      );

      const quorum = await kafkaTool("org.apache.kafka.tools.MetadataQuorumCommand", [
        "--bootstrap-controller",
        `127.0.0.1:${controller.port}`,
        "describe",
        "--replication",
      ]);
      expect(quorum.stdout).toMatch(/^1\s.*Leader/m);
      expect(quorum.stdout).toMatch(new RegExp(`^${KAFKA_ID}\\s.*Observer`, "m"));

      // A controlled shutdown moves leadership to our broker before Kafka exits.
      await kafka.stop();
      expect((await partitions("shared", ours.port)).map(({ leaderId }) => leaderId)).toEqual([ours.id, ours.id]);
      await goOn();
      await Promise.all(writers.map((writer) => writer.stop()));
      expect(await Promise.all(writers.map((writer) => writer.lost()))).toEqual([[], []]);
      // Kafka logs errors about the killed broker, and the system clock may be adjusted during the test.
      expect(kafka.complaints([/ReplicaFetcher|Connection to node|future timestamp/])).toEqual([]);
    },
    TIMEOUT_MS,
  );
});
