/** A node starts despite invalid configs stored by an earlier release or by Kafka, and reports them by name. */
import { expect, test } from "bun:test";
import { groupConfig } from "../../../../engine/cluster/metadata/configs/group_configs.ts";
import { ConfigResourceType } from "../../../../engine/cluster/metadata/image.ts";
import { configRecord } from "../../../../engine/cluster/metadata/configs/topic_configs.ts";
import { incrementalAlterConfigs } from "../../../../engine/cluster/store/metadata_changes.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { simulatedDisk } from "../../../support/log_harness.ts";
import { RecordingLogger, createTopics, openMetadataLog, openStore, topic } from "../../../support/store_harness.ts";

const { BROKER, GROUP, TOPIC } = ConfigResourceType;

test("configs that would do harm are left out and told at the start, and can be taken back", async () => {
  const disk = simulatedDisk();
  const before = await openStore({ disk });
  await createTopics(before, topic("t"));
  await before.close();
  const { log } = openMetadataLog(disk, {}, true);
  log.lead();
  await log.append([
    configRecord(BROKER, "", "max.connections", "0"),
    configRecord(BROKER, "1", "log.cleaner.dedupe.buffer.size", "1"),
    configRecord(GROUP, "g", "consumer.session.timeout.ms", "1"),
    configRecord(TOPIC, "t", "segment.bytes", "7"),
  ]);
  await log.close();

  const logger = new RecordingLogger();
  const store = await openStore({ disk, logger });
  expect(store.config.number("max.connections")).toBe(2_147_483_647);
  expect(store.config.number("log.cleaner.dedupe.buffer.size")).toBe(134_217_728);
  expect(groupConfig(store.image, store.config, "g").number("consumer.session.timeout.ms")).toBe(45_000);
  expect(store.logConfigOf(store.image.topic("t")!).segmentBytes).toBe(1_073_741_824);
  const told = logger.lines.join("\n");
  for (const name of [
    "max.connections=0",
    "log.cleaner.dedupe.buffer.size=1",
    "consumer.session.timeout.ms=1",
    "segment.bytes",
  ]) {
    expect(told).toContain(name);
  }
  const wrong = () => store.problems.list(10).problems.map(({ kind, topic: name }) => [kind, name]);
  const ofOthers = ["config_not_in_force", null];
  const ofTopic = ["config_not_in_force", "t"];
  expect(wrong()).toEqual([ofOthers, ofOthers, ofOthers, ofTopic]);
  const taken = await incrementalAlterConfigs(
    store,
    [
      {
        resourceType: BROKER,
        resourceName: "",
        configs: [{ name: "max.connections", configOperation: 1, value: null }],
      },
    ],
    { validateOnly: false },
  );
  expect(taken[0]).toMatchObject({ errorCode: 0 });
  expect(store.image.configs(BROKER, "").has("max.connections")).toBe(false);
  expect(wrong()).toEqual([ofOthers, ofOthers, ofTopic]);
  await store.close();
});

test.each([
  [1, true],
  [2, true],
  [3, false],
])("ZooKeeper migration state %d is refused: %p", async (zkMigrationState, isRefused) => {
  const disk = simulatedDisk();
  await (await openStore({ disk })).close();
  const { log } = openMetadataLog(disk, {}, true);
  log.lead();
  await log.append([{ kind: "zkMigrationState", version: 0, value: { zkMigrationState } }]);
  await log.close();
  const outcome = await openStore({ disk }).then((store) => store.close().then(() => "opened"), String);
  expect(outcome).toContain(isRefused ? "finish the migration" : "opened");
});

test("configs that only Apache Kafka honours are reported, and do not keep a topic from being altered", async () => {
  const disk = simulatedDisk();
  const before = await openStore({ disk });
  await createTopics(before, topic("t"));
  await before.close();
  const { log } = openMetadataLog(disk, {}, true);
  log.lead();
  const removedInKafka4 = ["message.format.version", "message.timestamp.difference.max.ms"];
  await log.append([
    configRecord(BROKER, "1", "cordoned.log.dirs", "/data"),
    ...removedInKafka4.map((name) => configRecord(TOPIC, "t", name, "2")),
  ]);
  await log.close();

  const store = await openStore({ disk });
  const reasons = (): string[] => store.problems.list(10).problems.map(({ reason }) => reason);
  const alter = async (name: string, value: string | null): Promise<number> => {
    const configs = [{ name, configOperation: value === null ? 1 : 0, value }];
    const [result] = await incrementalAlterConfigs(store, [{ resourceType: TOPIC, resourceName: "t", configs }], {
      validateOnly: false,
    });
    return result!.errorCode;
  };
  expect(await alter("retention.ms", "1000")).toBe(0);
  expect(await alter("message.format.version", "3")).toBe(ErrorCode.INVALID_CONFIG);
  expect(reasons()).toEqual([
    expect.stringContaining("cordoned.log.dirs"),
    expect.stringContaining("message.format.version"),
  ]);
  for (const name of removedInKafka4) expect(await alter(name, null)).toBe(0);
  expect(reasons()).toHaveLength(1);
  await store.close();
});
