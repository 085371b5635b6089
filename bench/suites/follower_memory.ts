/** `bun bench/run.ts follower-memory [PARTITIONS]` measures the RSS of a follower of many one-record partitions. */
import { readFileSync } from "node:fs";
import { produceRequest, produceResponse } from "../../engine/core/wire/api/00_produce.ts";
import { metadataRequest, metadataResponse } from "../../engine/core/wire/api/03_metadata.ts";
import { createTopicsRequest, createTopicsResponse } from "../../engine/core/wire/api/19_create_topics.ts";
import { Nodes, eventually } from "../../test/support/node/nodes.ts";
import { makeBatch } from "../../test/support/log_harness.ts";

const TOPIC_PARTITIONS = 1_000;
const PATIENCE_MS = 120_000;
/** Idle time before the measurement, during which the follower keeps fetching. */
const REST_MS = 20_000;

const wanted = Number(process.argv[2] ?? 10_000);
if (!Number.isInteger(wanted) || wanted < 1) throw new Error("PARTITIONS: write a whole number from 1 on");
// Long timeouts keep replicas in the ISR on a busy machine.
const nodes = new Nodes(["broker", "broker", "controller"], {
  "broker.session.timeout.ms": String(PATIENCE_MS),
  "replica.lag.time.max.ms": String(PATIENCE_MS),
  "broker.heartbeat.interval.ms": "2000",
  "min.insync.replicas": "2",
});

async function fill(name: string, count: number): Promise<void> {
  const leader = nodes.node(1);
  const assignments = Array.from({ length: count }, (_, partitionIndex) => ({ partitionIndex, brokerIds: [1, 2] }));
  const topics = [{ name, numPartitions: -1, replicationFactor: -1, configs: [], assignments }];
  const { topicId } = (await leader.ask(createTopicsRequest, createTopicsResponse, { topics, timeoutMs: PATIENCE_MS }))
    .topics[0]!;
  await eventually(
    () => leader.ask(metadataRequest, metadataResponse, { topics: [{ name }], allowAutoTopicCreation: false }),
    (response) => response.topics[0]!.errorCode === 0,
  );
  const partitionData = assignments.map((_, index) => ({ index, records: [makeBatch(["x".repeat(100)])] }));
  await eventually(
    () =>
      leader.ask(produceRequest, produceResponse, {
        acks: -1,
        timeoutMs: PATIENCE_MS,
        topicData: [{ topicId, partitionData }],
      }),
    ({ responses }) => responses[0]!.partitionResponses.every(({ errorCode }) => errorCode === 0),
  );
}

function memoryOf(id: number) {
  const status = readFileSync(`/proc/${nodes.node(id).pid}/status`, "utf8");
  const mibOf = (name: string) => Math.round(Number.parseInt(status.split(`${name}:`)[1]!, 10) / 1024);
  return { residentMiB: mibOf("VmRSS"), peakMiB: mibOf("VmHWM") };
}

try {
  await nodes.startAll();
  for (let made = 0; made < wanted; made += TOPIC_PARTITIONS) {
    process.stderr.write(`${made} of ${wanted} partitions\n`);
    await fill(`t${made}`, Math.min(TOPIC_PARTITIONS, wanted - made));
  }
  await Bun.sleep(REST_MS);
  console.log(JSON.stringify({ partitions: wanted, follower: memoryOf(2), leader: memoryOf(1) }));
} finally {
  await nodes.remove();
}
