/** Checks a cluster's metrics and log output while brokers die and restart. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { createTopicsRequest, createTopicsResponse } from "../../../engine/core/wire/api/19_create_topics.ts";
import { printed } from "../../support/cli/harness.ts";
import { freePorts } from "../../support/programs/process.ts";
import { scrape } from "../../support/scrape.ts";
import { Nodes, eventually } from "../../support/node/nodes.ts";

const CONTROLLER = "kafka_controller_kafkacontroller";
const TRAFFIC = "kafka_server_brokertopicmetrics";

// Long timeouts prevent false failure detection on a slow machine.
const nodes = new Nodes(["controller", "broker", "broker"], {
  "broker.session.timeout.ms": "15000",
  "replica.lag.time.max.ms": "120000",
});
const ports = freePorts(3);
const at = ["--bootstrap-server", `127.0.0.1:${nodes.node(2).port}`];
const start = (id: number) => nodes.node(id).start(["--metrics-port", String(ports[id - 1])]);

/** Waits until nodes 1, 2 and 3 report these values for a series. Null means that the series is absent. */
async function told(series: string, ...wanted: (number | null)[]): Promise<void> {
  const ask = () => Promise.all(wanted.map(async (_, index) => (await scrape(ports[index]!)).get(series) ?? null));
  await eventually(ask, (values) => Bun.deepEquals(values, wanted));
}

/** Waits until both the controller and a broker have logged `text`. */
async function logged(text: string): Promise<void> {
  for (const id of [1, 2])
    await eventually(
      () => Promise.resolve(nodes.node(id).log),
      (log) => log.includes(text),
    );
}

beforeAll(async () => {
  await Promise.all([1, 2, 3].map(start));
  const topics = Object.entries({ __consumer_offsets: [2], far: [3], both: [3, 2] }).map(([name, brokerIds]) => ({
    name,
    numPartitions: -1,
    replicationFactor: -1,
    configs: [],
    assignments: Array.from({ length: name === "both" ? 8 : 1 }, (_, partitionIndex) => ({
      partitionIndex,
      brokerIds,
    })),
  }));
  const response = await nodes.node(2).ask(createTopicsRequest, createTopicsResponse, { topics, timeoutMs: 60_000 });
  expect(response.topics.map(({ errorCode }) => errorCode)).toEqual([0, 0, 0]);
  await told("kafka_server_replicamanager_partitioncount", null, 9, 9);
});
afterAll(() => nodes.remove());

test("each node tells its own part, and lag is known without a replica", async () => {
  await Promise.all(["far", "both"].map((topic) => printed(["produce", ...at, "--topic", topic], "one\ntwo\nthree\n")));
  await printed([
    "groups",
    ...at,
    "--group",
    "g",
    "--reset-offsets",
    "--topic",
    "far",
    "--to-offset",
    "1",
    "--execute",
  ]);
  await told('kafka_consumergroup_lag_sum{consumergroup="g",topic="far"}', null, 2, null);
  await told(`${CONTROLLER}_activecontrollercount`, 1, null, null);
  await told('kafka_topic_partitions{topic="both"}', null, null, 8);
  await told(`${TRAFFIC}_messagesin_total{topic="both"}`, null, 0, 3);
  const bytes = (await scrape(ports[2]!)).get(`${TRAFFIC}_bytesin_total{topic="both"}`)!;
  await told(`${TRAFFIC}_replicationbytesin_total`, null, bytes, 0);
  const ofController = await scrape(ports[0]!);
  const hasSickSeries = (page: ReadonlyMap<string, number>) =>
    page.keys().some((key) => key.startsWith("millrace_sick_broker"));
  expect([ofController, await scrape(ports[1]!)].map(hasSickSeries)).toEqual([false, true]);
  expect(ofController.get('kafka_network_requestmetrics_requests_total{request="BrokerHeartbeat"}')).toBeGreaterThan(0);
  await logged("topic created topic=both");
  expect(nodes.node(2).log).toContain("lastStop=none");
});

test("a broker dies, and comes back", async () => {
  await nodes.node(3).kill();
  // Only the partition whose sole replica is on broker 3 waits for the broker's session to expire.
  const why = 'reason="broker 3 is out of service"';
  await logged("leader moved from=3 to=2 count=8 partitions=both-0,both-1,both-2,both-3,both-4,...");
  await logged(`warn  partitions are offline: no other replica is in sync from=3 ${why} count=1 partitions=far-0`);
  await logged('warn  replicas are out of sync brokerId=3 reason="it fell behind, seems dead, or its disk failed"');
  await told(`${CONTROLLER}_offlinepartitionscount`, 1, null);
  await told("kafka_server_replicamanager_underreplicatedpartitions", null, 8);
  await told("kafka_server_replicamanager_isrshrinks_total", null, 8);
  await told('kafka_topic_partition_leader{partition="0",topic="far"}', null, -1);
  await told(`${TRAFFIC}_messagesin_total{topic="both"}`, null, 0);
  await told('kafka_consumergroup_lag_sum{consumergroup="g",topic="far"}', null, null);
  await start(3);
  await logged("replicas are in sync brokerId=3");
  await told("kafka_server_replicamanager_isrexpands_total", null, 8);
  await nodes.node(3).stop();
  await logged('info  replicas are out of sync brokerId=3 reason="broker 3 stops"');
});
