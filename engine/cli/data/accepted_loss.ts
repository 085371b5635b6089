/** Which partitions `millrace recover --accept-loss` may change, and what it says about them. */
import { UsageError } from "../../core/model/errors.ts";
import type { Disk } from "../../io/disk.ts";
import { parsePartitionDirectory, partitionDirectoryName } from "../../storage/log/directory_names.ts";
import { describeDamage } from "../../storage/log/verdict.ts";
import type { Finding, PartitionName } from "../../tools/salvage/recover_directory.ts";
import type { Flags } from "../../tools/shell/command.ts";
import { METADATA_TOPIC_NAME } from "../../core/model/topic_name.ts";
import { ANY_NODE, inspectDirectory } from "../../storage/directory/directory_state.ts";
import { removedPartitions } from "../../tools/salvage/removed_partitions.ts";
import { imageIn, isOnlyCopy } from "../../tools/salvage/stored_image.ts";

type AcceptsLoss = (name: PartitionName) => boolean;

/**
 * A salvaged replica that is elected gives up records that its peers may have, and a salvaged tiered log hides records
 * that the object store has. So those have to be named. Returns the rule for each broker. Throws UsageError.
 */
export function lossAcceptedBy(flags: Flags, disk: Disk, brokers: readonly (readonly string[])[]): AcceptsLoss[] {
  const named = flags.list("partition");
  if (!flags.switch("accept-loss")) {
    if (named.length > 0) throw new UsageError("--partition needs --accept-loss");
    return brokers.map(() => () => false);
  }
  if (brokers.some((dirs) => new Set(dirs.map((dir) => ownerOf(disk, dir))).size > 1)) {
    throw new UsageError("these data directories belong to different nodes: run --accept-loss for one node at a time");
  }
  for (const name of named) {
    const parsed = parsePartitionDirectory(name);
    const isOfTopic = parsed?.kind === "live" && parsed.topic !== METADATA_TOPIC_NAME;
    if (isOfTopic && !name.includes("/") && brokers.some((dirs) => isOrWasIn(disk, dirs, name))) continue;
    throw new UsageError(`--partition ${name}: no such partition is here. Name its directory, such as orders-0`);
  }
  const isNamed: AcceptsLoss = ({ partition, topic }) => named.includes(partitionDirectoryName(topic, partition));
  return brokers.map((dirs) => (named.length > 0 ? isNamed : onlyCopiesIn(disk, dirs)));
}

function onlyCopiesIn(disk: Disk, dirs: readonly string[]): AcceptsLoss {
  const image = imageIn(disk, dirs);
  if (image === null) {
    const advice = "name all data directories of the node, pass --config, or name the partition with --partition";
    throw new UsageError(`--accept-loss found no readable metadata log, which tells the replicas: ${advice}`);
  }
  return (name) => isOnlyCopy(image, name);
}

function isOrWasIn(disk: Disk, dirs: readonly string[], name: string): boolean {
  return dirs.some(
    (dir) =>
      disk.isDirectory(`${dir}/${name}`) ||
      removedPartitions(disk, dir, dirs).some(({ found }) => found.dir === `${dir}/${name}`),
  );
}

function ownerOf(disk: Disk, dir: string): string {
  const { meta } = inspectDirectory(disk, dir, ANY_NODE);
  return `${meta?.clusterId} ${meta?.nodeId}`;
}

export function findingLines({ found, partition, salvaged, topic }: Finding, flags: Flags): string[] {
  const reason = describeDamage(found.dir, found.damage);
  if (flags.switch("json")) return [JSON.stringify({ topic, partition, path: found.dir, reason, salvaged })];
  if (!flags.switch("accept-loss")) return [found.message];
  if (salvaged === null) {
    const advice = `If none has them, add --partition ${partitionDirectoryName(topic, partition)}`;
    return [reason, `  unchanged: another replica or tiered storage may have the records. ${advice}`];
  }
  const { abortedTransactions, endOffset, isEndUnknown, keptIn, lost, undecidedTransactions } = salvaged;
  return [
    reason,
    ...lost.map(({ firstOffset, lastOffset }) => `  lost: offsets ${firstOffset} to ${lastOffset}`),
    ...abortedTransactions.map((offset) => `  aborted: the transaction from offset ${offset}, whose outcome is lost`),
    ...undecidedTransactions.map(
      (offset) => `  undecided: the transaction from offset ${offset} ends with its producer's next marker`,
    ),
    `  the log continues at offset ${endOffset}${isEndUnknown ? ", and later records may be lost too" : ""}`,
    ...(keptIn === null ? [] : [`  the damaged files are in ${keptIn}`]),
  ];
}
