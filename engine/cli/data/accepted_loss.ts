/** Which partitions `millrace recover --accept-loss` may change, and what it says about them. */
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import { loadMetadata } from "../../cluster/metadata/log/metadata_reader.ts";
import { DataDirectoryError, UsageError } from "../../core/model/errors.ts";
import type { Disk } from "../../io/disk.ts";
import {
  METADATA_LOG_DIRECTORY,
  parsePartitionDirectory,
  partitionDirectoryName,
} from "../../storage/log/directory_names.ts";
import { describeDamage } from "../../storage/log/verdict.ts";
import type { Finding, PartitionName } from "../../tools/salvage/recover_directory.ts";
import type { Flags } from "../shell/command.ts";
import { findMetadataDir } from "./directory_problems.ts";
import { isTiered } from "../../cluster/metadata/configs/tiered_topics.ts";

/**
 * A salvaged replica would differ from its intact peers for good, and a salvaged tiered log would hide records that the
 * object store has. So those have to be named. Throws UsageError.
 */
export function lossAcceptedBy(flags: Flags, disk: Disk, dirs: readonly string[]): (name: PartitionName) => boolean {
  const named = flags.list("partition");
  if (!flags.switch("accept-loss")) {
    if (named.length > 0) throw new UsageError("--partition needs --accept-loss");
    return () => false;
  }
  for (const name of named) {
    const isOfTopic = parsePartitionDirectory(name)?.kind === "live" && !name.startsWith("__cluster_metadata-");
    if (isOfTopic && !name.includes("/") && dirs.some((dir) => disk.isDirectory(`${dir}/${name}`))) continue;
    throw new UsageError(`--partition ${name}: no such partition is here. Name its directory, such as orders-0`);
  }
  if (named.length > 0) return ({ partition, topic }) => named.includes(partitionDirectoryName(topic, partition));
  const image = imageIn(disk, dirs);
  if (image === null) {
    const advice = "name all data directories of the node, pass --config, or name the partition with --partition";
    throw new UsageError(`--accept-loss found no readable metadata log, which tells the replicas: ${advice}`);
  }
  return ({ partition, topic }) =>
    image.topic(topic)?.partitions[partition]?.replicas.length === 1 && !isTiered(image, topic);
}

/** Null: none of the directories has a readable metadata log. */
export function imageIn(disk: Disk, dirs: readonly string[]): MetadataImage | null {
  const dir = findMetadataDir(disk, dirs);
  try {
    return dir === null ? null : loadMetadata(disk, `${dir}/${METADATA_LOG_DIRECTORY}`, null).image;
  } catch (error) {
    if (error instanceof DataDirectoryError) return null;
    throw error;
  }
}

export function findingLines({ found, partition, salvaged, topic }: Finding, flags: Flags): string[] {
  const reason = describeDamage(found.dir, found.damage);
  if (flags.switch("json")) return [JSON.stringify({ topic, partition, path: found.dir, reason, salvaged })];
  if (!flags.switch("accept-loss")) return [found.message];
  if (salvaged === null) {
    const advice = `If none has them, add --partition ${partitionDirectoryName(topic, partition)}`;
    return [reason, `  unchanged: another replica or tiered storage may have the records. ${advice}`];
  }
  const { abortedTransactions, endOffset, isEndUnknown, keptIn, lost } = salvaged;
  return [
    reason,
    ...lost.map(({ firstOffset, lastOffset }) => `  lost: offsets ${firstOffset} to ${lastOffset}`),
    ...abortedTransactions.map((offset) => `  aborted: the transaction from offset ${offset}, whose outcome is lost`),
    `  the log continues at offset ${endOffset}${isEndUnknown ? ", which may have been assigned before" : ""}`,
    ...(keptIn === null ? [] : [`  the damaged files are in ${keptIn}`]),
  ];
}
