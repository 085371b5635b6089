/** Tests the topic configs that affect which batches a broker accepts and how it stores them. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { ErrorCode } from "../../../../../engine/core/model/error_code.ts";
import { World } from "../../../../support/broker/error_codes/world.ts";
import type { Value } from "../../../../support/broker/error_codes/world.ts";
import { batchOf } from "../../../../support/broker/harness.ts";

/** This text is varied enough for the compression level to matter. */
const WORDS = Array.from({ length: 4000 }, (_, index) => `${(index * 7919) % 613} ${(index * 31) % 97}`).join(" ");

let world: World;
beforeAll(async () => {
  world = await World.start();
});
afterAll(() => world.stop());

/** Produces one batch to a new topic. Returns the response's error code and the size of the log. */
async function produced(configs: Readonly<Record<string, string>>, batch: Uint8Array) {
  const name = world.unused("t");
  const pairs = Object.entries(configs).map(([key, value]) => ({ name: key, value }));
  const topic = { name, numPartitions: 1, replicationFactor: 1, assignments: [], configs: pairs };
  const [created] = await world.running.store.createTopics([topic], { validateOnly: false });
  expect(created!.errorMessage).toBeNull();
  const topicData = [{ name, partitionData: [{ index: 0, records: batch }] }];
  const response = await world.ask("Produce", { acks: -1, timeoutMs: 1000, topicData }, 12);
  const [partition] = (response["responses"] as Value[])[0]!["partitionResponses"] as Value[];
  return { errorCode: partition!["errorCode"], sizeBytes: world.running.store.partitions.find(name, 0)!.log.sizeBytes };
}

describe("levels of compression change how small records get:", () => {
  const codecs = [
    ["compression.gzip.level", "gzip", "1", "9"],
    ["compression.zstd.level", "zstd", "1", "9"],
  ] as const;
  test.each(codecs)("%s", async (name, codec, low, high) => {
    const sizeAt = async (level: string) => {
      const configs = { "compression.type": codec, [name]: level };
      return (await produced(configs, batchOf([WORDS]))).sizeBytes;
    };
    const small = await sizeAt(high);
    const large = await sizeAt(low);
    expect(small).toBeGreaterThan(100);
    expect(small).toBeLessThan(large);
  });
});

test("message.timestamp.after.max.ms is how far ahead a record may be dated", async () => {
  const tomorrow = () => batchOf(["x"], { timestamp: Date.now() + 86_400_000 });
  expect((await produced({}, tomorrow())).errorCode).toBe(ErrorCode.INVALID_TIMESTAMP);
  const configs = { "message.timestamp.after.max.ms": "100000000" };
  expect((await produced(configs, tomorrow())).errorCode).toBe(ErrorCode.NONE);
});
