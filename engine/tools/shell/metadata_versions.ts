import { METADATA_VERSION_MIN } from "../../cluster/metadata/record_versions.ts";
import { UsageError } from "../../core/model/errors.ts";

/** Kafka's names for the levels of metadata.version, from METADATA_VERSION_MIN on. */
const NAMES = (
  "3.3-IV3 3.4-IV0 3.5-IV0 3.5-IV1 3.5-IV2 3.6-IV0 3.6-IV1 3.6-IV2 3.7-IV0 3.7-IV1 3.7-IV2 3.7-IV3 3.7-IV4 " +
  "3.8-IV0 3.9-IV0 4.0-IV0 4.0-IV1 4.0-IV2 4.0-IV3 4.1-IV0 4.1-IV1 4.2-IV0 4.2-IV1 4.3-IV0 " +
  "4.4-IV0 4.4-IV1 4.4-IV2"
).split(" ");

export function metadataVersionName(level: number): string {
  return NAMES[level - METADATA_VERSION_MIN] ?? `UNKNOWN ${level}`;
}

/** A release such as 4.0 or 4.0.1 stands for its last level. */
export function metadataLevel(text: string): number | null {
  const release = `${text.split(".", 2).join(".")}-`;
  const at = NAMES.findLastIndex((name) => name === text || name.startsWith(release));
  return at < 0 ? null : at + METADATA_VERSION_MIN;
}

/** The level that `--release-version` names. Throws UsageError. */
export function releaseLevel(text: string, lowest = METADATA_VERSION_MIN): number {
  const level = metadataLevel(text);
  if (level !== null && level >= lowest) return level;
  const range = `${metadataVersionName(lowest)} to ${NAMES.at(-1)}`;
  throw new UsageError(`--release-version ${text}: give a release from ${range}`);
}
