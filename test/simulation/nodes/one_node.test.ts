/** The simulation is deterministic: with the same seed, a broker and its client behave identically in every run. */
import { expect, test } from "bun:test";
import { createTopicsRequest, createTopicsResponse } from "../../../engine/core/wire/api/19_create_topics.ts";
import { fetchRequest, fetchResponse } from "../../../engine/core/wire/api/01_fetch.ts";
import { produceRequest, produceResponse } from "../../../engine/core/wire/api/00_produce.ts";
import { Codec } from "../../../engine/core/model/compression.ts";
import { makeBatch } from "../../support/log_harness.ts";
import { World } from "../world.ts";

const NAME = { name: "t", topic: "t" };

/** Returns a timestamped trace of the run. */
function scenario(seed: number): string[] {
  const world = new World(seed);
  const lines: string[] = [];
  const tell = (what: string) => void lines.push(`${world.time.nowMs.toFixed(4)} ${what}`);
  const node = world.node("n1");
  node.start();
  const client = world.connect("n1");
  tell("connected");
  const topic = { name: "t", numPartitions: 2, replicationFactor: 1, assignments: [], configs: [] };
  const created = world.wait(
    client.call(
      { request: createTopicsRequest, response: createTopicsResponse },
      { topics: [topic], timeoutMs: 1000 },
      4,
    ),
  );
  tell(`created ${created.topics[0]!.errorCode}`);
  const chance = world.random("client");
  for (let round = 0; round < 20; round++) {
    const codec = [Codec.none, Codec.gzip, Codec.zstd, Codec.lz4, Codec.snappy][chance.below(5)]!;
    const records = [
      makeBatch(
        Array.from({ length: 1 + chance.below(50) }, (_, at) => `${round} ${at}`),
        { codec },
      ),
    ];
    const partitionData = [{ index: chance.below(2), records }];
    const produced = world.wait(
      client.call(
        { request: produceRequest, response: produceResponse },
        { acks: -1, timeoutMs: 5000, topicData: [{ ...NAME, partitionData }] },
        9,
      ),
    );
    const { baseOffset, errorCode } = produced.responses[0]!.partitionResponses[0]!;
    tell(`produced ${errorCode} ${baseOffset}`);
  }
  const partitions = [0, 1].map((partition) => ({ partition, fetchOffset: 0, partitionMaxBytes: 1 << 20 }));
  const fetched = world.wait(
    client.call(
      { request: fetchRequest, response: fetchResponse },
      { maxWaitMs: 100, minBytes: 1, maxBytes: 1 << 20, topics: [{ ...NAME, partitions }] },
      11,
    ),
  );
  for (const { partitionIndex, records } of fetched.responses[0]!.partitions) {
    tell(`${partitionIndex}: ${Bun.hash(Buffer.concat(records === null ? [] : ([records].flat() as Uint8Array[])))}`);
  }
  node.kill();
  node.start();
  tell(`again ${[...node.store!.image.topics()].map(({ id }) => id).join()}`);
  node.stop();
  tell(`points of the disk ${node.disk.points}`);
  return lines;
}

test("the same seed tells the same scenario, another one another", () => {
  const first = scenario(1);
  expect(first.filter((line) => line.includes("produced 0")).length).toBe(20);
  expect(scenario(1)).toEqual(first);
  expect(scenario(2)).not.toEqual(first);
});
