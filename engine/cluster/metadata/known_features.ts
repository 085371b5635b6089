import type { FeatureRange, MetadataImage } from "./image.ts";
import { SERVED_FEATURES } from "./record_versions.ts";

/** A node need not know more of the quorum's own feature than the records of its voters. */
export const QUORUM_FEATURE = { name: "kraft.version", minSupportedVersion: 0, maxSupportedVersion: 1 };

/** What a node of a cluster tells of itself. */
export const KNOWN_FEATURES: readonly FeatureRange[] = [
  QUORUM_FEATURE,
  ...Array.from(SERVED_FEATURES, ([name, { max, min }]) =>
    ({ name, minSupportedVersion: min, maxSupportedVersion: max })),
];

/** The first node, other than this one, that does not know the feature at this level; for people. */
export function strangerTo(image: MetadataImage, nodeId: number, name: string, level: number): string | null {
  const nodes = [
    ...Array.from(image.brokers.values(), (node) => ({ ...node, kind: "Broker" })),
    ...Array.from(image.controllers.values(), (node) => ({ ...node, kind: "Controller" })),
  ];
  for (const { features, id, kind } of nodes) {
    if (id === nodeId || level === 0) continue;
    const range = features.find((each) => each.name === name);
    if (range === undefined) return `${kind} ${id} does not support the feature.`;
    const { maxSupportedVersion: max, minSupportedVersion: min } = range;
    if (level < min || level > max) return `${kind} ${id} supports the versions ${min}-${max}.`;
  }
  return null;
}
