import { expect, test } from "bun:test";
import { unsupportedFeature } from "../../../../engine/cluster/store/remote_controller.ts";

test("the feature is named for which a cluster does not take a broker", () => {
  const known = [
    { name: "metadata.version", minSupportedVersion: 7, maxSupportedVersion: 30 },
    { name: "group.version", minSupportedVersion: 0, maxSupportedVersion: 1 },
  ];
  const of = (...features: [string, number][]) => unsupportedFeature(new Map(features), known);
  expect(of(["group.version", 1], ["metadata.version", 31])).toBe(
    "metadata.version 31, where this release knows 7 to 30",
  );
  expect(of(["metadata.version", 30], ["new.version", 2])).toBe("new.version 2, where this release knows 0 to 0");
});
