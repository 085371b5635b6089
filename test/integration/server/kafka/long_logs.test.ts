/** Requests that arrive after a start, while a log with many segments is still being opened. */
import { afterEach, expect, spyOn, test } from "bun:test";
import type { Client } from "../../../../engine/cluster/client/client.ts";
import { produceRequest, produceResponse } from "../../../../engine/core/wire/api/00_produce.ts";
import { fetchRequest, fetchResponse } from "../../../../engine/core/wire/api/01_fetch.ts";
import { LATEST, listOffsetsRequest, listOffsetsResponse } from "../../../../engine/core/wire/api/02_list_offsets.ts";
import {
  findCoordinatorRequest,
  findCoordinatorResponse,
} from "../../../../engine/core/wire/api/10_find_coordinator.ts";
import {
  describeLogDirsRequest,
  describeLogDirsResponse,
} from "../../../../engine/core/wire/api/35_describe_log_dirs.ts";
import { NodeMetrics } from "../../../../engine/server/metrics/node_metrics.ts";
import { batchOf, startTestBroker, until } from "../../../support/broker/harness.ts";
import type { TestBroker } from "../../../support/broker/harness.ts";
import { BusyClock } from "../../../support/busy_clock.ts";
import { ShareMemberClient } from "../../../support/share/wire_shares.ts";
import { SimulatedDisk } from "../../../support/simulated/disk_simulated.ts";
import { mostInOneTick } from "../../../support/ticks.ts";

const SEGMENTS = 520;
const ONE_SHARD = { "offsets.topic.num.partitions": "1", "share.coordinator.state.topic.num.partitions": "1" };
const FIND_COORDINATOR = { request: findCoordinatorRequest, response: findCoordinatorResponse };
let running: TestBroker;

afterEach(() => running.stop(true));

async function produce(client: Client, name = "long"): Promise<number> {
  const topicData = [{ name, partitionData: [{ index: 0, records: batchOf(["x"]) }] }];
  const request = { transactionalId: null, acks: 1, timeoutMs: 600_000, topicData };
  const { responses } = await client.call({ request: produceRequest, response: produceResponse }, request, 12);
  return responses[0]!.partitionResponses[0]!.baseOffset;
}

/** Runs `ask` right after a restart. Returns the most files that the broker used in one turn meanwhile. */
async function afterRestart(ask: (client: Client) => Promise<void>): Promise<number> {
  const options = { disk: new SimulatedDisk(), dir: "/data", clock: new BusyClock(), properties: ONE_SHARD };
  running = await startTestBroker(options);
  await Promise.all(["long", "short"].map((name) => running.store.ensureTopic(name)));
  const filler = await running.connect();
  for (let index = 0; index < SEGMENTS; index++) {
    await running.store.partitions.find("long", 0)!.log.roll();
    await produce(filler);
  }
  await filler.call(FIND_COORDINATOR, { keyType: 0, coordinatorKeys: ["group"] });
  await new ShareMemberClient(filler, "group", "member").join("long");
  await running.stop(true);
  let most = 0;
  await options.clock.turnsOf(async () => {
    running = await startTestBroker(options);
    const client = await running.connect();
    using file = spyOn(options.disk, "file");
    most = await mostInOneTick(
      () => file.mock.calls.length,
      () => ask(client),
    );
    expect(file.mock.calls.length, "the request came before most segments were read").toBeGreaterThan(SEGMENTS / 2);
  }, 0.1);
  return most;
}

const REQUESTS: Record<string, (client: Client) => Promise<void>> = {
  async "pipelined Produce requests"(client) {
    expect(await Promise.all([produce(client), produce(client)])).toEqual([SEGMENTS, SEGMENTS + 1]);
  },
  async Fetch(client) {
    const topics = [{ topic: "long", partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 10 }] }];
    const request = { maxWaitMs: 0, minBytes: 1, topics, forgottenTopicsData: [] };
    const { responses } = await client.call({ request: fetchRequest, response: fetchResponse }, request, 12);
    expect(responses[0]!.partitions[0]).toMatchObject({ errorCode: 0, highWatermark: SEGMENTS });
  },
  async ShareFetch(client) {
    const topicId = running.store.image.topic("long")!.id;
    const topics = [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches: [] }] }];
    const { responses } = await new ShareMemberClient(client, "group", "member").ask({ topics });
    expect(responses[0]!.partitions[0]!.errorCode).toBe(0);
  },
  async ListOffsets(client) {
    const request = {
      replicaId: -1,
      topics: [{ name: "long", partitions: [{ partitionIndex: 0, timestamp: LATEST }] }],
    };
    const { topics } = await client.call({ request: listOffsetsRequest, response: listOffsetsResponse }, request);
    expect(topics[0]!.partitions[0]!.offset).toBe(SEGMENTS);
  },
  async DescribeLogDirs(client) {
    const api = { request: describeLogDirsRequest, response: describeLogDirsResponse };
    const { results } = await client.call(api, { topics: null });
    const [partition] = results[0]!.topics.find(({ name }) => name === "long")!.partitions;
    expect(partition!.partitionSize).toBe(SEGMENTS * batchOf(["x"]).length);
  },
  async "a scrape"() {
    const page = Buffer.concat(await NodeMetrics.ofBroker(running.broker, null).text()).toString();
    expect(page).toMatch(new RegExp(`^kafka_topic_partition_current_offset.*"long".* ${SEGMENTS}$`, "m"));
  },
};

test.each(Object.keys(REQUESTS))("the log is read in slices for %s", async (name) => {
  expect(await afterRestart(REQUESTS[name]!)).toBeLessThan(SEGMENTS / 10);
});

test("other logs are served meanwhile, and requests stop checking once the start has opened it", async () => {
  await afterRestart(async (client) => {
    const { partitions } = running.store;
    const waiting = produce(client);
    expect(await produce(await running.connect(), "short")).toBe(0);
    expect(partitions.openedAt("long", 0)).toBeUndefined();
    expect(await waiting).toBe(SEGMENTS);
    await until(() => !partitions.mayHaveLongLogsToOpen, "the start has ended");
  });
});
