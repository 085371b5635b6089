import { ErrorCode } from "../../../core/model/error_code.ts";
import type { MetadataImage } from "../image.ts";
import { METADATA_VERSION_FEATURE } from "../image.ts";
import { featureLevelRecord } from "../image_records.ts";
import type { Outcome, Plan, PlanContext } from "./plan.ts";
import { DONE, refused } from "./plan.ts";
import { hasElr, minIsrRecords } from "../eligible_leaders.ts";
import { QUORUM_FEATURE, whyUnsupportedBy } from "../known_features.ts";
import {
  ELR_FEATURE,
  ELR_METADATA_VERSION_MIN,
  SERVED_FEATURES,
  changesMetadata,
} from "../record_versions.ts";
import type { MetadataRecord } from "../records.ts";

/** Ways to change a level (KIP-584). */
export const UpgradeType = { UPGRADE: 1, SAFE_DOWNGRADE: 2, UNSAFE_DOWNGRADE: 3 } as const;

export interface FeatureUpdate {
  readonly feature: string;
  readonly maxVersionLevel: number;
  readonly upgradeType: number;
}

/** UpdateFeatures (57): all of the updates or none; one result for them together. */
export function planUpdateFeatures(
  context: PlanContext,
  updates: readonly FeatureUpdate[],
): Plan<Outcome> {
  const { config, image } = context;
  const last = new Map(updates.map((update) => [update.feature, update]));
  const records: MetadataRecord[] = [];
  const version = last.get(METADATA_VERSION_FEATURE)?.maxVersionLevel ?? image.metadataVersion;
  for (const update of last.values()) {
    const reason = updateRefusal(image, update, version) ??
      whyUnsupportedBy(context, update.feature, update.maxVersionLevel);
    if (reason !== null) {
      const what = `level ${update.maxVersionLevel} of feature ${update.feature} is not possible. ${reason}`;
      const text = `Nothing was updated, because ${what}`;
      return { records: [], results: [refused(ErrorCode.INVALID_UPDATE_VERSION, text)] };
    }
    if (levelOf(image, update.feature) !== update.maxVersionLevel) {
      const record = featureLevelRecord(update.feature, update.maxVersionLevel);
      if (update.feature === METADATA_VERSION_FEATURE) records.unshift(record);
      else records.push(record);
    }
  }
  const isElrNew = !hasElr(image) && (last.get(ELR_FEATURE)?.maxVersionLevel ?? 0) > 0;
  if (isElrNew) records.unshift(...minIsrRecords(image, config));
  return { records, results: [DONE] };
}

/** `version`: the metadata.version after all updates. */
function updateRefusal(image: MetadataImage, update: FeatureUpdate, version: number): string | null {
  const { feature, maxVersionLevel: level, upgradeType } = update;
  if (upgradeType < UpgradeType.UPGRADE || upgradeType > UpgradeType.UNSAFE_DOWNGRADE) {
    return "There is no such upgrade type.";
  }
  if (level < 0) return "A feature version cannot be less than 0.";
  const served = SERVED_FEATURES.get(feature);
  if (feature === QUORUM_FEATURE.name) return "A single node has no quorum to change: name the other features.";
  if (served === undefined) return "This broker does not support the feature.";
  if (level < served.min || level > served.max) {
    return `This broker supports the versions ${served.min}-${served.max}.`;
  }
  const current = levelOf(image, feature);
  if (level < current && upgradeType === UpgradeType.UPGRADE) {
    return "A lower version asks for the upgrade type of a downgrade.";
  }
  if (level > current && upgradeType !== UpgradeType.UPGRADE) return "A downgrade leads to a lower version.";
  if (feature === METADATA_VERSION_FEATURE && level < current && changesMetadata(level, current)) {
    return upgradeType === UpgradeType.SAFE_DOWNGRADE
      ? "The lower version might lose what the metadata says."
      : "A downgrade that loses metadata is not supported.";
  }
  if (feature === ELR_FEATURE && level > 0 && version < ELR_METADATA_VERSION_MIN) {
    return `It needs a metadata.version of ${ELR_METADATA_VERSION_MIN}.`;
  }
  return null;
}

function levelOf(image: MetadataImage, feature: string): number {
  return image.features.get(feature) ?? 0;
}
