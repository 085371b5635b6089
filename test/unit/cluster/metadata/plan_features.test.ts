/** A feature level can be raised only if every node of the cluster supports it. */
import { expect, test } from "bun:test";
import type { PlanContext } from "../../../../engine/cluster/metadata/plans/plan.ts";
import { planUpdateFeatures } from "../../../../engine/cluster/metadata/plans/plan_features.ts";
import { BrokerConfig } from "../../../../engine/core/config/broker_config.ts";
import { broker, clusterImage } from "../../../support/clusters.ts";

const range = (name: string, maxSupportedVersion: number) => ({ name, minSupportedVersion: 0, maxSupportedVersion });

test.each([
  ["all do", [range("share.version", 1)], 1, null],
  ["one knows lower levels only", [range("share.version", 0)], 1, "Broker 2 supports the versions 0-0."],
  ["one does not know it at all", [], 1, "Broker 2 does not support the feature."],
  ["it is switched off", [], 0, null],
])("%s", (_, features, maxVersionLevel, reason) => {
  const image = clusterImage({
    brokers: [broker(1, { features: [] }), broker(2, { features })],
    features: { "share.version": 1 - maxVersionLevel },
  });
  const config = BrokerConfig.defaults(); // of node 1, which this release runs
  const update = { feature: "share.version", maxVersionLevel, upgradeType: maxVersionLevel === 1 ? 1 : 2 };
  const {
    results: [outcome],
  } = planUpdateFeatures({ image, config } as PlanContext, [update]);
  expect(outcome!.errorMessage?.split("possible. ")[1] ?? null).toBe(reason);
});

test("a feature is judged by the metadata.version that comes with it, which is written first", () => {
  const ELR = "eligible.leader.replicas.version";
  const image = clusterImage({ brokers: [broker(1)], features: { "metadata.version": 21, [ELR]: 0 } });
  const updates = Object.entries({ [ELR]: 1, "metadata.version": 30 }).map(([feature, maxVersionLevel]) => ({
    feature,
    maxVersionLevel,
    upgradeType: 1,
  }));
  const { records } = planUpdateFeatures({ image, config: BrokerConfig.defaults() } as PlanContext, updates);
  expect(records.flatMap((record) => (record.kind === "featureLevel" ? record.value.name : []))).toEqual([
    "metadata.version",
    ELR,
  ]);
});
