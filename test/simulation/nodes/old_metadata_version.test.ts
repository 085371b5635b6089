/** A cluster whose metadata.version is from before log directories were recorded, and its upgrade. */
import { expect, spyOn, test } from "bun:test";
import * as format from "../../../engine/cluster/metadata/log/format.ts";
import { featureLevelRecord } from "../../../engine/cluster/metadata/image_records.ts";
import { updateFeaturesRequest, updateFeaturesResponse } from "../../../engine/core/wire/api/57_update_features.ts";
import { WholeHarness } from "../whole_harness.ts";

const UPDATE = { request: updateFeaturesRequest, response: updateFeaturesResponse };
const KAFKA_3_6 = 14;
const KAFKA_3_9 = 21;

test("it is calm, and after the upgrade brokers and replicas have their directories without a change of leader", () => {
  using _ = spyOn(format, "firstRecords").mockReturnValue([featureLevelRecord("metadata.version", KAFKA_3_6)]);
  const harness = new WholeHarness();
  const { caller, cluster, world } = harness;
  const stateOf = () => cluster.image.topic("t")!.partitions[0]!;
  harness.createTopic("t", [1, 2, 3]);
  world.wait(caller.pause(5_000));
  expect([cluster.image.metadataVersion, stateOf().partitionEpoch]).toEqual([KAFKA_3_6, 0]);

  const featureUpdates = [{ feature: "metadata.version", maxVersionLevel: KAFKA_3_9, upgradeType: 1 }];
  expect(world.wait(caller.anybody(UPDATE, { timeoutMs: 3_000, featureUpdates }))).toMatchObject({ errorCode: 0 });
  world.wait(caller.pause(5_000));
  const directories = cluster.nodes.map(({ directoryId }) => directoryId);
  expect(cluster.nodes.flatMap(({ id }) => cluster.image.brokers.get(id)!.logDirs)).toEqual(directories);
  expect(stateOf()).toMatchObject({ directories, leader: 1, leaderEpoch: 0, isr: [1, 2, 3] });
});
