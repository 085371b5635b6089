/**
 * Tests operator tasks on a mixed cluster of Apache Kafka and Millrace, through brokers of both kinds:
 * reassignment, leader election, describing the quorum, and rack-aware follower fetching.
 */
import { afterAll, describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Client } from "../../../../engine/cluster/client/client.ts";
import { fetchRequest, fetchResponse } from "../../../../engine/core/wire/api/01_fetch.ts";
import { metadataRequest, metadataResponse } from "../../../../engine/core/wire/api/03_metadata.ts";
import { Member, brokerProperties, startController, startNode } from "../../../support/programs/kafka_cluster.ts";
import { millrace } from "../../../support/programs/millrace.ts";
import { Program, freePorts } from "../../../support/programs/process.ts";
import { TOOLS, kafkaTool, whyNoKafka } from "../../../support/kafka/kafka.ts";

const TIMEOUT_MS = 600_000;
const LOOK_MS = 200;
const WHY_NOT = whyNoKafka();
if (WHY_NOT !== null) console.error(`skipped: operators of a cluster with kafka: ${WHY_NOT}`);

const root = mkdtempSync(join(tmpdir(), "millrace-operators-"));
afterAll(async () => {
  await Program.killAll();
  rmSync(root, { recursive: true, force: true });
});

const TOPIC = "moved";
const RECORDS = 200;
const COMMON = {
  "broker.heartbeat.interval.ms": "500",
  "replica.selector.class": "org.apache.kafka.common.replica.RackAwareReplicaSelector",
};

async function printed(port: number, command: string, ...args: string[]): Promise<string> {
  const { code, stderr, stdout } = await millrace([command, "--bootstrap-server", `127.0.0.1:${port}`, ...args]);
  if (code !== 0) throw new Error(`millrace ${command} ${args.join(" ")}: exit ${code}\n${stdout}${stderr}`);
  return stdout;
}

async function until<Seen>(holds: (seen: Seen) => boolean, look: () => Promise<Seen>): Promise<Seen> {
  for (;;) {
    const seen = await look();
    if (holds(seen)) return seen;
    await Bun.sleep(LOOK_MS);
  }
}

function planFile(name: string, replicas: readonly (readonly number[])[]): string[] {
  const path = join(root, name);
  const partitions = replicas.map((ids, partition) => ({ topic: TOPIC, partition, replicas: ids }));
  writeFileSync(path, JSON.stringify({ version: 1, partitions }));
  return ["--reassignment-json-file", path];
}

/** Fetches partition 0 from the beginning as a consumer in this rack. */
async function fetchAt(port: number, rackId: string) {
  const client = await Client.connect({ host: "127.0.0.1", port, clientId: "near" });
  try {
    const asked = { topics: [{ name: TOPIC }], allowAutoTopicCreation: false };
    const { topics } = await client.call({ request: metadataRequest, response: metadataResponse }, asked);
    const partition = { partition: 0, fetchOffset: 0, partitionMaxBytes: 1 << 20 };
    const response = await client.call(
      { request: fetchRequest, response: fetchResponse },
      { maxWaitMs: 0, minBytes: 0, rackId, topics: [{ topicId: topics[0]!.topicId, partitions: [partition] }] },
    );
    const { errorCode, highWatermark, preferredReadReplica, records } = response.responses[0]!.partitions[0]!;
    return { errorCode, highWatermark, preferredReadReplica, hasRecords: (records?.length ?? 0) > 0 };
  } finally {
    client.close();
  }
}

describe.skipIf(WHY_NOT !== null)("an operator of Kafka and Millrace", () => {
  test(
    "moves partitions, elects leaders, and has consumers read nearby",
    async () => {
      const controller = await startController(root, COMMON);
      const [kafka] = freePorts(1) as [number];
      const members = await Promise.all([
        startNode(join(root, "kafka"), brokerProperties(controller, 1, kafka, { ...COMMON, "broker.rack": "a" })),
        ...[
          [2, "b"],
          [3, "c"],
        ].map(async ([id, rack]) => {
          const member = await Member.create(root, controller, id as number, {
            ...COMMON,
            "broker.rack": rack as string,
          });
          await member.start();
          return member;
        }),
      ]);
      const [two, three] = members.slice(1) as [Member, Member];

      await printed(kafka, "topics", "--create", "--topic", TOPIC, "--replica-assignment", "1:2,2:3");
      const lines = Array.from({ length: RECORDS }, (_, index) => `${index}\n`).join("");
      const to = ["--bootstrap-server", `127.0.0.1:${two.port}`, "--topic", TOPIC, "--partition", "0"];
      expect(await millrace(["produce", ...to], lines)).toMatchObject({ code: 0 });

      // Reassign both partitions to new leaders through a Millrace broker. --verify removes the throttle.
      const plan = planFile("plan.json", [
        [2, 3, 1],
        [3, 1],
      ]);
      const before = await printed(two.port, "reassign", "--execute", ...plan, "--throttle", "10000000", "--json");
      expect(JSON.parse(before).partitions.map(({ replicas }: { replicas: number[] }) => replicas)).toEqual([
        [1, 2],
        [2, 3],
      ]);
      await until(
        (text) => text.includes("Clearing topic-level"),
        () => printed(kafka, "reassign", "--verify", ...plan),
      );
      expect(await printed(three.port, "topics", "--describe", "--topics-with-overrides")).not.toContain(TOPIC);
      // Kafka's own tool must verify the same plan file.
      const theirs = await kafkaTool("org.apache.kafka.tools.reassign.ReassignPartitionsCommand", [
        "--bootstrap-server",
        `127.0.0.1:${two.port}`,
        "--verify",
        ...plan,
      ]);
      expect(theirs.stdout).toContain(`Reassignment of partition ${TOPIC}-1 is completed.`);

      await printed(three.port, "elect-leaders", "--election-type", "preferred", "--all-topic-partitions");
      const described = await printed(kafka, "topics", "--describe", "--topic", TOPIC);
      expect(described).toContain("\tPartition: 0\tLeader: 2\tReplicas: 2,3,1\t");
      expect(described).toContain("\tPartition: 1\tLeader: 3\tReplicas: 3,1\t");

      const quorum = JSON.parse(await printed(two.port, "quorum", "describe", "--status", "--json"));
      expect(quorum.leaderId).toBe(100);
      expect(quorum.observers.map(({ id }: { id: number }) => id).sort()).toEqual([1, 2, 3]);

      // Millrace leads partition 0 and redirects consumers to their rack. Followers of both kinds serve records.
      for (const [rack, id, port] of [
        ["a", 1, kafka],
        ["c", 3, three.port],
      ] as const) {
        // A new leader has seen no follower fetch yet, and a follower's high watermark lags, so both checks poll.
        const told = await until(
          ({ preferredReadReplica }) => preferredReadReplica >= 0,
          () => fetchAt(two.port, rack),
        );
        expect(told).toMatchObject({ errorCode: 0, preferredReadReplica: id, hasRecords: false });
        const near = await until(
          (seen) => seen.highWatermark === told.highWatermark,
          () => fetchAt(port, rack),
        );
        expect(near).toEqual({ ...told, preferredReadReplica: -1, hasRecords: true });
      }
      for (const rack of ["b", "nowhere", ""]) {
        expect(await fetchAt(two.port, rack)).toMatchObject({ preferredReadReplica: -1, hasRecords: true });
      }

      const near = await kafkaTool(TOOLS.consoleConsumer, [
        "--bootstrap-server",
        `127.0.0.1:${two.port}`,
        "--topic",
        TOPIC,
        "--from-beginning",
        "--max-messages",
        String(RECORDS),
        "--command-property",
        "client.rack=c",
      ]);
      expect(
        near.stdout
          .trim()
          .split("\n")
          .map(Number)
          .sort((one, other) => one - other),
      ).toEqual(Array.from({ length: RECORDS }, (_, index) => index));

      await three.kill();
      const behind = await until(
        (text) => text.includes("Partition: 1"),
        () => printed(two.port, "topics", "--describe", "--topic", TOPIC, "--under-replicated-partitions"),
      );
      expect(behind).toMatch(/\tPartition: 1\tLeader: 1\tReplicas: 3,1\tIsr: 1\t/);
    },
    TIMEOUT_MS,
  );
});
