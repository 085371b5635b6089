/** Permanent removal of brokers from the cluster. */
import { expect, test } from "bun:test";
import { planUnregisterController } from "../../../../engine/cluster/controller/plan_controllers.ts";
import { planUpdateFeatures } from "../../../../engine/cluster/metadata/plans/plan_features.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { TOPIC_ID, broker, clusterImage, partition } from "../../../support/clusters.ts";
import { numberedId, planContext, replayed } from "../../../support/images.ts";
import { planUnregisterBroker } from "../../../support/whole_plans.ts";

test("a broker that will not come back leads nothing and is in no in-sync set", () => {
  const image = clusterImage({ brokers: [broker(1), broker(2)], partitions: [partition([1, 2])] });
  const { records, results } = planUnregisterBroker(planContext(image), 1);
  expect(results[0]!.errorCode).toBe(ErrorCode.NONE);
  const after = replayed(image, records);
  expect(after.brokers.has(1)).toBe(false);
  expect(after.topicById(TOPIC_ID)!.partitions[0]).toMatchObject({ leader: 2, isr: [2], replicas: [1, 2] });
});

test("the last one stays, and an outsider is none", () => {
  const context = planContext(clusterImage({ brokers: [broker(1)] }));
  expect(planUnregisterBroker(context, 1).results[0]!.errorCode).toBe(ErrorCode.INVALID_REQUEST);
  expect(planUnregisterBroker(context, 9).results[0]!.errorCode).toBe(ErrorCode.BROKER_ID_NOT_REGISTERED);
});

/** Controller 1 is active. Controllers 2 and 3 know metadata.version 30, and only 2 is a voter. */
function withControllers(level: number, voterIds: number[]) {
  const features = [{ name: "metadata.version", minSupportedVersion: 7, maxSupportedVersion: 30 }];
  const image = replayed(
    clusterImage({ brokers: [broker(1)], features: { "metadata.version": level } }),
    [2, 3].map((controllerId) => ({
      kind: "registerController",
      version: 0,
      value: {
        controllerId,
        incarnationId: numberedId(controllerId),
        zkMigrationReady: false,
        endPoints: [],
        features,
      },
    })),
  );
  return { ...planContext(image), isVoter: (id: number) => voterIds.includes(id) };
}

test.each([
  [33, 1, ErrorCode.INVALID_REQUEST],
  [33, 2, ErrorCode.INVALID_REQUEST],
  [33, 3, ErrorCode.NONE],
  [33, 4, ErrorCode.CONTROLLER_ID_NOT_REGISTERED],
  [32, 3, ErrorCode.UNSUPPORTED_VERSION],
])("at metadata.version %d, unregistering controller %d ends with %d", (level, id, errorCode) => {
  const context = withControllers(level, [1, 2]);
  const { records, results } = planUnregisterController(context, id);
  expect(results[0]!.errorCode).toBe(errorCode);
  expect([...replayed(context.image, records).controllers.keys()]).toEqual(errorCode === 0 ? [2] : [2, 3]);
});

test("only the controllers that are voters hold an upgrade back", () => {
  const update = { feature: "metadata.version", maxVersionLevel: 33, upgradeType: 1 };
  const messageWith = (voterIds: number[]) =>
    planUpdateFeatures(withControllers(30, voterIds), [update]).results[0]!.errorMessage;
  expect(messageWith([1, 2])).toContain("Controller 2 supports the versions 7-30");
  expect(messageWith([1])).toBeNull();
});
