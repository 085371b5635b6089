import type { FeatureRange } from "./image.ts";
import type { PlanContext } from "./plans/plan.ts";
import { SERVED_FEATURES } from "./record_versions.ts";

/** To support this feature, a node only has to understand the voter records. */
export const QUORUM_FEATURE = { name: "kraft.version", minSupportedVersion: 0, maxSupportedVersion: 1 };

/** The features that a cluster node advertises. */
export const KNOWN_FEATURES: readonly FeatureRange[] = [
  QUORUM_FEATURE,
  ...Array.from(SERVED_FEATURES, ([name, { max, min }]) => ({
    name,
    minSupportedVersion: min,
    maxSupportedVersion: max,
  })),
];

/** A message about the first other node that does not support this feature level, or null. */
export function whyUnsupportedBy(
  { config, image, isVoter }: Pick<PlanContext, "config" | "image" | "isVoter">,
  name: string,
  level: number,
): string | null {
  // A removed controller stays registered until metadata.version is 33, which it must not prevent.
  const controllers = [...image.controllers.values()].filter(({ id }) => isVoter?.(id) ?? true);
  const nodes = [
    ...Array.from(image.brokers.values(), (node) => ({ ...node, kind: "Broker" })),
    ...controllers.map((node) => ({ ...node, kind: "Controller" })),
  ];
  for (const { features, id, kind } of nodes) {
    if (id === config.nodeId || level === 0) continue;
    const range = features.find((each) => each.name === name);
    if (range === undefined) return `${kind} ${id} does not support the feature.`;
    const { maxSupportedVersion: max, minSupportedVersion: min } = range;
    if (level < min || level > max) return `${kind} ${id} supports the versions ${min}-${max}.`;
  }
  return null;
}
