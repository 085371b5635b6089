/** The feature levels that belong to a release of Apache Kafka, which its metadata.version names. */
import { METADATA_VERSION_FEATURE } from "./image.ts";
import {
  ELR_FEATURE,
  GROUP_VERSION_FEATURE,
  SHARE_VERSION_FEATURE,
  STREAMS_VERSION_FEATURE,
  TRANSACTION_VERSION_FEATURE,
} from "./record_versions.ts";

/** What an operator runs to use the features of the latest release. Older releases then refuse the cluster. */
export const UPGRADE_COMMAND = "millrace features upgrade --release-version 4.4";

/** For each level of a feature from 1 on, the first metadata.version with which it is the default. */
const DEFAULT_SINCE: readonly (readonly [feature: string, metadataVersions: readonly number[]])[] = [
  [GROUP_VERSION_FEATURE, [22]],
  [TRANSACTION_VERSION_FEATURE, [24, 24]],
  [ELR_FEATURE, [26]],
  [SHARE_VERSION_FEATURE, [28, 31]],
  [STREAMS_VERSION_FEATURE, [29]],
];

/** metadata.version comes first. kraft.version is left out, because it depends on how the voters are configured. */
export function releaseFeatures(metadataVersion: number): Map<string, number> {
  const levels = new Map([[METADATA_VERSION_FEATURE, metadataVersion]]);
  for (const [feature, versions] of DEFAULT_SINCE) {
    levels.set(feature, versions.filter((since) => since <= metadataVersion).length);
  }
  return levels;
}
