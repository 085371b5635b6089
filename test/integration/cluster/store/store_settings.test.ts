/** Tests the topic and broker configs that control what a log retains, and for how long. */
import { expect, test } from "bun:test";
import { incrementalAlterConfigs } from "../../../../engine/cluster/store/metadata_changes.ts";
import type { TimestampMs } from "../../../../engine/core/model/offsets.ts";
import type { Store } from "../../../../engine/cluster/store/store.ts";
import { batchOf } from "../../../support/broker/harness.ts";
import { simulatedDisk } from "../../../support/log_harness.ts";
import { createTopics, openStore, topic } from "../../../support/store_harness.ts";

async function appended(store: Store, name: string, batch: Uint8Array): Promise<void> {
  const result = store.partitions.find(name, 0)!.append([batch], "client");
  if (!result.ok) throw new Error(result.message);
  await result.settled;
}

test("internal.segment.bytes closes segments below the least segment.bytes", async () => {
  const store = await openStore({ disk: simulatedDisk(), properties: { "flush.mode": "os" } });
  await createTopics(store, topic("t", 1, { "internal.segment.bytes": "1000" }));
  expect(store.logConfigOf(store.image.topic("t")!).segmentBytes).toBe(1000);
  await store.close();
});

test("producer.id.expiration.ms is how long an idle producer is known, also when it changes while running", async () => {
  const store = await openStore({ disk: simulatedDisk(), properties: { "flush.mode": "os" } });
  await createTopics(store, topic("t"));
  const timestamp = Number(store.image.position.timestamp);
  await appended(store, "t", batchOf(["x"], { timestamp, producerId: 5, producerEpoch: 0, baseSequence: 0 }));
  const { log } = store.partitions.find("t", 0)!;
  const anHourLater = (timestamp + 3_600_000) as TimestampMs;
  expect([...log.producers.expire(anHourLater)]).toEqual([0]);
  const configs = [{ name: "producer.id.expiration.ms", configOperation: 0, value: "60000" }];
  await incrementalAlterConfigs(store, [{ resourceType: 4, resourceName: "", configs }], { validateOnly: false });
  expect([...log.producers.expire(anHourLater)]).toEqual([1]);
  await store.close();
});

test("topics of coordinators can be created with any segment size that Kafka takes", async () => {
  const { OFFSETS_TOPIC } = await import("../../../../engine/server/coordinators/runtime/internal_topic.ts");
  const store = await openStore({ disk: simulatedDisk(), properties: { "offsets.topic.segment.bytes": "1000" } });
  const request = { ...topic(OFFSETS_TOPIC.name), configs: OFFSETS_TOPIC.configs(store.config, true) };
  expect(await store.createTopics([request], { validateOnly: true })).toMatchObject([{ errorCode: 0 }]);
  await store.close();
});

test.each([
  ["__consumer_offsets", {}, "compact"],
  ["__transaction_state", { "cleanup.policy": "compact,delete" }, "compact"],
  ["__share_group_state", { "retention.ms": "-1" }, "delete"],
  ["__remote_log_metadata", { "cleanup.policy": "compact" }, "delete"],
])("%s keeps its state with %j and a broker's retention", async (name, configs, policy) => {
  const store = await openStore({ disk: simulatedDisk(), properties: { "log.retention.bytes": "1" } });
  await createTopics(store, topic(name, 1, configs));
  expect(store.partitions.find(name, 0)!.log.config).toMatchObject({
    cleanupPolicy: [policy],
    retentionMs: -1,
    retentionBytes: -1,
  });
  expect(store.problems.list(9).count).toBe(Number("cleanup.policy" in configs));
  await store.close();
});
