/**
 * One Apache Kafka controller and two Millrace controllers form a quorum. The leader is repeatedly stopped or
 * killed; both kinds must win elections and keep what earlier leaders committed.
 */
import { afterAll, describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { metadataRequest, metadataResponse } from "../../../../engine/core/wire/api/03_metadata.ts";
import { produceRequest, produceResponse } from "../../../../engine/core/wire/api/00_produce.ts";
import { createTopicsRequest, createTopicsResponse } from "../../../../engine/core/wire/api/19_create_topics.ts";
import { describeQuorumRequest, describeQuorumResponse } from "../../../../engine/core/wire/api/55_describe_quorum.ts";
import { makeBatch } from "../../../support/log_harness.ts";
import { WholeNode, ask, eventually } from "../../../support/node/nodes.ts";
import { startNode } from "../../../support/programs/kafka_cluster.ts";
import { Program, freePort } from "../../../support/programs/process.ts";
import { kafkaTool, whyNoKafka } from "../../../support/kafka/kafka.ts";
import type { Kafka } from "../../../support/kafka/kafka.ts";

const TIMEOUT_MS = 900_000;
const WHY_NOT = whyNoKafka();
if (WHY_NOT !== null) console.error(`skipped: a quorum with kafka: ${WHY_NOT}`);

const KAFKA = 1;
const root = mkdtempSync(join(tmpdir(), "millrace-mixed-quorum-"));
const ports = [freePort(), freePort(), freePort()];
const shared = {
  "controller.quorum.voters": ports.map((port, index) => `${index + 1}@127.0.0.1:${port}`).join(","),
  "controller.listener.names": "CONTROLLER",
  "controller.quorum.fetch.timeout.ms": "1000",
  "controller.quorum.election.timeout.ms": "500",
  "broker.session.timeout.ms": "4000",
  "broker.heartbeat.interval.ms": "500",
};
// The broker runs in a separate process, so it survives controller failures.
const place = (id: number, role: "broker" | "controller", port: number) => ({ id, role, port, controllerPort: port });
const ours = [2, 3].map((id) => new WholeNode(root, place(id, "controller", ports[id - 1]!), shared));
const broker = new WholeNode(root, place(4, "broker", freePort()), shared);
const follower = new WholeNode(root, place(5, "broker", freePort()), shared);
let kafka: Kafka | null = null;

afterAll(async () => {
  await Program.killAll();
  rmSync(root, { recursive: true, force: true });
});

async function startKafka(): Promise<void> {
  kafka = await startNode(join(root, "kafka"), {
    ...shared,
    "process.roles": "controller",
    "node.id": String(KAFKA),
    listeners: `CONTROLLER://127.0.0.1:${ports[0]}`,
  });
}

const QUORUM = { topics: [{ topicName: "__cluster_metadata", partitions: [{ partitionIndex: 0 }] }] };

/** Returns the leader's view of the quorum. */
async function quorum() {
  for (const port of ports) {
    const response = await ask(port, describeQuorumRequest, describeQuorumResponse, QUORUM).catch(() => null);
    const partition = response?.topics[0]?.partitions[0];
    if (partition?.errorCode === ErrorCode.NONE) return partition;
  }
  throw new Error("nobody leads");
}

async function create(name: string, brokerIds = [broker.id]): Promise<void> {
  const assignments = [{ partitionIndex: 0, brokerIds }];
  const topics = [{ name, numPartitions: -1, replicationFactor: -1, assignments, configs: [] }];
  await eventually(
    () => broker.ask(createTopicsRequest, createTopicsResponse, { topics, timeoutMs: 5_000 }),
    ({ topics: [topic] }) => topic!.errorCode === ErrorCode.NONE || topic!.errorCode === ErrorCode.TOPIC_ALREADY_EXISTS,
  );
}

/** Under our controllers this stores an ack lease, which Kafka's must replay. */
async function writeWithLease(): Promise<void> {
  const { topics } = await broker.ask(metadataRequest, metadataResponse, { topics: [{ name: "leased" }] });
  const topicData = [{ topicId: topics[0]!.topicId, partitionData: [{ index: 0, records: [makeBatch(["early"])] }] }];
  await eventually(
    () => broker.ask(produceRequest, produceResponse, { acks: 1, timeoutMs: 5_000, topicData }),
    ({ responses }) => responses[0]!.partitionResponses[0]!.errorCode === ErrorCode.NONE,
  );
}

/** Upgrades kraft.version on the active controller with Kafka's own tool. */
async function raiseVersion(): Promise<void> {
  const server = ["--bootstrap-controller", ports.map((port) => `127.0.0.1:${port}`).join(",")];
  await eventually(() =>
    kafkaTool("org.apache.kafka.tools.FeatureCommand", [...server, "upgrade", "--feature", "kraft.version=1"]),
  );
  const { stdout } = await kafkaTool("org.apache.kafka.tools.MetadataQuorumCommand", [
    ...server,
    "describe",
    "--status",
  ]);
  expect(stdout).toMatch(/CurrentVoters:.*"id": 1, "directoryId": "(?!A{22})/);
}

async function end(id: number, isClean: boolean): Promise<void> {
  const node = id === KAFKA ? kafka! : ours[id - 2]!;
  await (isClean ? node.stop() : node.kill());
}

describe.skipIf(WHY_NOT !== null)("a quorum of both kinds", () => {
  test(
    "goes on whoever leads it, and whoever dies",
    async () => {
      await Promise.all([startKafka(), ...ours.map((node) => node.start())]);
      await Promise.all([broker.start(), follower.start()]);
      await create("leased", [broker.id, follower.id]);
      const led = new Set<boolean>();
      const names = ["leased"];
      const raiseAt = 3;
      for (let round = 0; round < 12 && (round < 6 || led.size < 2); round++) {
        // After the upgrade the voter set is stored in the log, where both kinds read and write it.
        if (round === raiseAt) await raiseVersion();
        const { leaderId } = await eventually(quorum);
        led.add(leaderId === KAFKA);
        names.push(`round-${round}`);
        await create(names.at(-1)!);
        await writeWithLease();
        await end(leaderId, round % 2 === 0);
        await eventually(quorum, (next) => next.leaderId !== leaderId);
        await create(`${names.at(-1)!}-after`);
        names.push(`${names.at(-1)!}-after`);
        await (leaderId === KAFKA ? startKafka() : ours[leaderId - 2]!.start());
        // The restarted voter must catch up before the next one stops.
        await eventually(
          quorum,
          ({ currentVoters, highWatermark }) =>
            currentVoters.length === 3 && currentVoters.every(({ logEndOffset }) => logEndOffset >= highWatermark - 5),
        );
      }
      expect(led).toEqual(new Set([true, false]));
      const known = await broker.ask(metadataRequest, metadataResponse, {
        topics: null,
        allowAutoTopicCreation: false,
      });
      expect(known.topics.map(({ name }) => name).toSorted()).toEqual(names.toSorted());
    },
    TIMEOUT_MS,
  );
});
