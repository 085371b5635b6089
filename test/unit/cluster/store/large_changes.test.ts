/** What a single node does with metadata changes that concern many partitions. */
import { expect, spyOn, test } from "bun:test";
import { ConfigResourceType } from "../../../../engine/cluster/metadata/image.ts";
import { configRecord } from "../../../../engine/cluster/metadata/configs/topic_configs.ts";
import { AlterOperation } from "../../../../engine/cluster/metadata/plans/plan_configs.ts";
import { deleteTopics, incrementalAlterConfigs } from "../../../../engine/cluster/store/metadata_changes.ts";
import type { Store } from "../../../../engine/cluster/store/store.ts";
import { CHANGE } from "../../../../engine/cluster/store/store_metadata.ts";
import { appendStart } from "../../../../engine/cluster/store/store_start.ts";
import { watchProbes } from "../../../../engine/core/base/probes.ts";
import { ZERO_UUID } from "../../../../engine/core/base/uuid.ts";
import { LogDirectories } from "../../../../engine/storage/directory/log_directories.ts";
import { METADATA_RECORDS_PER_OPERATION_MAX } from "../../../../engine/core/model/limits.ts";
import { Log } from "../../../../engine/storage/log/log.ts";
import { simulatedDisk } from "../../../support/log_harness.ts";
import {
  afterPowerCut,
  append,
  createTopics,
  openMetadataLog,
  openStore,
  topic,
  valuesOf,
} from "../../../support/store_harness.ts";

const { BROKER, TOPIC } = ConfigResourceType;
const tuning = { metadata: { batchRecords: 2, turnSteps: 2 } };

async function withOpenLogs() {
  const disk = simulatedDisk();
  const store = await openStore({ disk, tuning });
  await createTopics(store, topic("a", 3), topic("b", 3), topic("c", 294));
  return { disk, store, partitions: [...store.partitions] };
}

async function alter(store: Store, resourceType: number, resourceName: string, name: string, value: string) {
  const configs = [{ name, value, configOperation: AlterOperation.SET }];
  const [result] = await incrementalAlterConfigs(store, [{ resourceType, resourceName, configs }], CHANGE);
  expect(result!.errorMessage).toBeNull();
}

test("a new default reaches the logs over several turns, and all of them before the response", async () => {
  const { partitions, store } = await withOpenLogs();
  const probes: string[] = [];
  using _ = watchProbes((name) => probes.push(name));
  await alter(store, BROKER, "", "log.retention.ms", "1234");
  expect(partitions.map(({ log }) => log.config.retentionMs)).toEqual(new Array(300).fill(1234));
  expect(probes).toContain("replicas wait in the backlog");
  await store.close();
});

test.each([
  [BROKER, "", "max.connections", "77", 0],
  [TOPIC, "a", "flush.mode", "os", 3],
  [TOPIC, "a", "retention.ms", "1234", 3],
])("%d %p %s=%s reconfigures %d logs", async (type, resource, name, value, count) => {
  const { store } = await withOpenLogs();
  using configure = spyOn(Log.prototype, "configure");
  await alter(store, type, resource, name, value);
  expect(configure).toHaveBeenCalledTimes(count);
  await store.close();
});

test("a topic whose deletion waits behind a large change is created again only once the disk has forgotten it", async () => {
  const { disk, store } = await withOpenLogs();
  await append(store.partitions.find("a", 0)!, "old");
  using forget = spyOn(LogDirectories.prototype, "persistDeletions");
  const large = createTopics(store, topic("x", 5), topic("y", 5));
  const deleted = deleteTopics(store, [{ name: "a", topicId: ZERO_UUID }]);
  await Promise.all([large, deleted, createTopics(store, topic("a"))]);
  expect(forget).toHaveBeenCalled();
  await append(store.partitions.find("a", 0)!, "new");
  const after = await openStore({ disk: afterPowerCut(disk), firstId: 1_000 });
  expect(valuesOf(after.partitions.find("a", 0)!)).toEqual(["new"]);
  await Promise.all([store.close(), after.close()]);
});

test("the records of a start may exceed what one batch holds", async () => {
  const { log: metadata } = openMetadataLog(simulatedDisk());
  metadata.lead();
  const count = 2 * METADATA_RECORDS_PER_OPERATION_MAX;
  const records = Array.from({ length: count }, (_, at) => configRecord(BROKER, "", `n${at}`, "v".repeat(500)));
  await expect(metadata.append(records)).rejects.toThrow("is the limit");
  await appendStart(metadata, records);
  expect(metadata.image.configs(BROKER, "").size).toBe(count);
  metadata.discard();
});
