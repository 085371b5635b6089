/**
 * Lists what a Kafka release has and Millrace lacks: API versions, error codes, metadata records, feature levels and
 * configs. KAFKA_LIB names a folder of jars; the default is the release that Millrace follows.
 */
import { expect, test } from "bun:test";
import { dirname, join } from "node:path";
import { KNOWN_FEATURES } from "../../../../engine/cluster/metadata/known_features.ts";
import { METADATA_VERSION_LATEST, METADATA_VERSION_MIN } from "../../../../engine/cluster/metadata/record_versions.ts";
import { releaseFeatures } from "../../../../engine/cluster/metadata/release_features.ts";
import { knownBrokerConfigs } from "../../../../engine/core/config/broker_config_table.ts";
import { GROUP_CONFIGS } from "../../../../engine/core/config/group_config.ts";
import { TOPIC_CONFIGS } from "../../../../engine/core/config/topic_config.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { APIS } from "../../../../engine/core/wire/apis.ts";
import * as metadataRecords from "../../../../engine/core/wire/records/metadata_records.ts";
import { SERVED_APIS } from "../../../../engine/server/kafka/apis.ts";
import { kafkaJar, whyNoKafka } from "../../../support/kafka/kafka.ts";
import { JAVA } from "../../../support/programs/java.ts";
import { mustRun } from "../../../support/programs/process.ts";

const WHY_NOT = whyNoKafka();
if (WHY_NOT !== null) console.error(`skipped: the gaps to Kafka: ${WHY_NOT}`);

const upTo = (first: number, last: number) => Array.from({ length: last - first + 1 }, (_, at) => first + at);

function ours(): Set<string> {
  const served = new Set(SERVED_APIS.map(({ api }) => api.key));
  const apis = APIS.filter(({ key, listeners }) => served.has(key) || listeners.includes("controller"));
  return new Set([
    ...apis.flatMap(({ name, versions }) => upTo(versions.first, versions.last).map((one) => `api ${name} ${one}`)),
    ...Object.values(ErrorCode).map((code) => `error ${code}`),
    ...Object.values(metadataRecords).map(({ apiKey, versions }) => `metadata record ${apiKey} ${versions.last}`),
    ...KNOWN_FEATURES.flatMap(({ maxSupportedVersion, name }) =>
      upTo(0, maxSupportedVersion).map((level) => `feature ${name} ${level}`),
    ),
    ...upTo(METADATA_VERSION_MIN, METADATA_VERSION_LATEST).flatMap((version) =>
      Array.from(releaseFeatures(version), ([name, level]) => `default ${name} ${version} ${level}`),
    ),
    ...Array.from(knownBrokerConfigs().keys(), (name) => `broker config ${name}`),
    ...Array.from(TOPIC_CONFIGS.keys(), (name) => `topic config ${name}`),
    ...Array.from(GROUP_CONFIGS.keys(), (name) => `group config ${name}`),
  ]);
}

test.skipIf(WHY_NOT !== null)(
  "Millrace has everything that the jars offer as stable",
  async () => {
    const lib = process.env["KAFKA_LIB"] ?? dirname(await kafkaJar("clients"));
    const { stdout } = await mustRun([...JAVA, "-cp", `${lib}/*`, join(import.meta.dir, "Surface.java")]);
    const theirs = stdout.trim().split("\n");
    const known = ours();
    expect(theirs.length).toBeGreaterThan(800);
    expect(theirs.filter((item) => !known.has(item)).sort()).toEqual([]);
  },
  600_000,
);
