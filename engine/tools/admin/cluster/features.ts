import { didYouMean } from "../../../core/base/spelling.ts";
import type { Cluster } from "../../../cluster/client/cluster.ts";
import { refuseError } from "../../../cluster/client/coordinators.ts";
import { UpgradeType } from "../../../cluster/metadata/plans/plan_features.ts";
import type { FeatureUpdate } from "../../../cluster/metadata/plans/plan_features.ts";
import { releaseFeatures } from "../../../cluster/metadata/release_features.ts";
import { UsageError } from "../../../core/model/errors.ts";
import { apiVersionsRequest, apiVersionsResponse } from "../../../core/wire/api/18_api_versions.ts";
import { updateFeaturesRequest, updateFeaturesResponse } from "../../../core/wire/api/57_update_features.ts";
import type { Command, Flags, Terminal } from "../../shell/command.ts";
import { CONNECTION_FLAGS, withCluster } from "../../shell/connection_flags.ts";
import { tableText } from "../../shell/table.ts";
import { releaseVersion } from "../../../io/system/version.ts";
import { metadataLevel, metadataVersionName, releaseLevel } from "../../shell/metadata_versions.ts";

const WAIT_MS = 30_000;
const METADATA_VERSION = "metadata.version";

/** `millrace features`: has the subcommands of kafka-features, with numeric levels. */
export const featuresCommand: Command = {
  name: "features",
  summary: "Describe, upgrade and downgrade the feature levels of a cluster.",
  positionals: "describe | upgrade | downgrade",
  flags: {
    ...CONNECTION_FLAGS,
    feature: { kind: "list", value: "NAME=LEVEL", help: "level to set; repeatable, applied atomically" },
    "release-version": { kind: "text", value: "VERSION", help: "set the levels of this Kafka release, such as 4.4" },
    "dry-run": { kind: "switch", help: "validate the change without applying it" },
    json: { kind: "switch", help: "print JSON" },
  },
  notes: `
A level is rejected if any node does not support it. A downgrade is rejected if it could lose metadata,
so after --release-version 4.4 the cluster cannot go back to Kafka 4.3 or to a Millrace that follows it.

Example:
  millrace features upgrade --release-version 4.4 --dry-run`,
  async run(flags, positionals, terminal) {
    const action = positionals.join(" ");
    if (action === "describe") return withCluster(flags, (cluster) => describe(cluster, flags, terminal));
    if (action !== "upgrade" && action !== "downgrade") {
      const hint = didYouMean(action, ["describe", "upgrade", "downgrade"]);
      throw new UsageError(`write \`millrace features describe\`, or upgrade, or downgrade${hint}`);
    }
    const updates = updatesOf(flags, action === "upgrade" ? UpgradeType.UPGRADE : UpgradeType.SAFE_DOWNGRADE);
    const isDry = flags.switch("dry-run");
    await withCluster(flags, (cluster) => updateFeatures(cluster, updates, isDry));
    const levels = updates.map(({ feature, maxVersionLevel: level }) => ({ feature, level }));
    const done = `${isDry ? "can be" : "was"} ${action}d`;
    terminal.out(
      flags.switch("json")
        ? `${JSON.stringify(levels, null, 2)}\n`
        : levels.map(({ feature, level }) => `${feature} ${done} to ${level}.\n`).join(""),
    );
    return 0;
  },
};

function updatesOf(flags: Flags, upgradeType: number): FeatureUpdate[] {
  const release = flags.text("release-version");
  const hasFeatures = flags.list("feature").length > 0;
  if (release !== undefined) {
    if (hasFeatures) throw new UsageError("give either --release-version or --feature");
    return Array.from(releaseFeatures(releaseLevel(release)))
      .filter(([, level]) => level > 0 || upgradeType !== UpgradeType.UPGRADE)
      .map(([feature, maxVersionLevel]) => ({ feature, maxVersionLevel, upgradeType }))
      .sort((one, other) => (one.feature < other.feature ? -1 : 1));
  }
  if (!hasFeatures) throw new UsageError("--feature is missing: give NAME=LEVEL, or --release-version");
  return Array.from(flags.pairs("feature"), ([feature, level]) => {
    if (/^\d{1,4}$/.test(level)) return { feature, maxVersionLevel: Number(level), upgradeType };
    const named = feature === METADATA_VERSION ? metadataLevel(level) : null;
    if (named !== null) return { feature, maxVersionLevel: named, upgradeType };
    throw new UsageError(`--feature ${feature}=${level}: give a number that \`features describe\` allows`);
  });
}

/** Rejects with KafkaError. */
export async function updateFeatures(
  cluster: Cluster,
  featureUpdates: readonly FeatureUpdate[],
  validateOnly = false,
): Promise<void> {
  const call = { request: updateFeaturesRequest, response: updateFeaturesResponse };
  const response = await cluster.any(call, { featureUpdates, validateOnly, timeoutMs: WAIT_MS });
  refuseError(response.errorCode, featureUpdates.map(({ feature }) => feature).join(", "), response.errorMessage);
  for (const result of response.results) refuseError(result.errorCode, result.feature, result.errorMessage);
}

interface FeatureLevels {
  readonly feature: string;
  readonly level: number;
  readonly min: number;
  readonly max: number;
}

function kafkaLine({ feature, level, max, min }: FeatureLevels, epoch: number): string {
  const text = (one: number): string => (feature === METADATA_VERSION ? metadataVersionName(one) : `${one}`).padEnd(15);
  return (
    `Feature: ${feature.padEnd(40)}  SupportedMinVersion: ${text(min)}  SupportedMaxVersion: ${text(max)}  ` +
    `FinalizedVersionLevel: ${text(level)}  Epoch: ${epoch < 0 ? "-" : epoch}\n`
  );
}

async function describe(cluster: Cluster, flags: Flags, terminal: Terminal): Promise<number> {
  const { errorCode, finalizedFeatures, finalizedFeaturesEpoch, supportedFeatures } = await cluster.any(
    { request: apiVersionsRequest, response: apiVersionsResponse },
    { clientSoftwareName: "millrace", clientSoftwareVersion: releaseVersion() },
  );
  refuseError(errorCode, "the features");
  const features = supportedFeatures
    .map(({ maxVersion: max, minVersion: min, name }) => {
      const level = finalizedFeatures.find((each) => each.name === name)?.maxVersionLevel ?? 0;
      return { feature: name, level, min, max };
    })
    .sort((one, other) => (one.feature < other.feature ? -1 : 1));
  if (flags.script !== null && !flags.switch("json")) {
    terminal.out(features.map((feature) => kafkaLine(feature, finalizedFeaturesEpoch)).join(""));
    return 0;
  }
  const rows = features.map(({ feature, level, max, min }) => [feature, String(level), `${min} to ${max}`]);
  terminal.out(
    flags.switch("json")
      ? `${JSON.stringify(features, null, 2)}\n`
      : tableText(["feature", "level", "supported"], rows),
  );
  return 0;
}
