/** Permanent removal of brokers from the cluster. */
import { expect, test } from "bun:test";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { TOPIC_ID, broker, clusterImage, partition } from "../../../support/clusters.ts";
import { planContext, replayed } from "../../../support/images.ts";
import { planUnregisterBroker } from "../../../support/whole_plans.ts";

test("a broker that will not come back leads nothing and is in no in-sync set", () => {
  const image = clusterImage({ brokers: [broker(1), broker(2)], partitions: [partition([1, 2])] });
  const { records, results } = planUnregisterBroker(planContext(image), 1);
  expect(results[0]!.errorCode).toBe(ErrorCode.NONE);
  const after = replayed(image, records);
  expect(after.brokers.has(1)).toBe(false);
  expect(after.topicById(TOPIC_ID)!.partitions[0]).toMatchObject({ leader: 2, isr: [2], replicas: [1, 2] });
});

test("the last one stays, and a stranger is none", () => {
  const context = planContext(clusterImage({ brokers: [broker(1)] }));
  expect(planUnregisterBroker(context, 1).results[0]!.errorCode).toBe(ErrorCode.INVALID_REQUEST);
  expect(planUnregisterBroker(context, 9).results[0]!.errorCode).toBe(ErrorCode.BROKER_ID_NOT_REGISTERED);
});
