/** Finds the further brokers that a machine's directory lacks, as it does while their disks are not mounted. */
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import { firstBrokersOf } from "../../cluster/metadata/plans/machines.ts";
import type { Disk } from "../../io/disk.ts";
import { META_PROPERTIES_FILE, parseMetaProperties } from "../../storage/directory/meta_properties.ts";
import { BROKERS_DIRECTORY } from "../../storage/log/directory_names.ts";
import type { Problem } from "../inspect/check_report.ts";
import { imageIn } from "./stored_image.ts";

/** `nodeIds` are those that have a directory, the first broker's first. Names only brokers that have replicas. */
export function missingBrokerTexts(image: MetadataImage, nodeIds: readonly number[]): string[] {
  const hasReplicas = (id: number): boolean =>
    [...image.topics()].some(({ partitions }) => partitions.some(({ replicas }) => replicas.includes(id)));
  return [...firstBrokersOf(image.brokers)]
    .filter(([id, firstId]) => firstId === nodeIds[0] && !nodeIds.includes(id) && hasReplicas(id))
    .map(([id]) => `node ${id} of this machine has replicas, but no directory: mount its disk, or restore a backup`);
}

/** `brokers` has the directories of each broker, the first's first. */
export function missingBrokerProblems(disk: Disk, brokers: readonly (readonly string[])[]): Problem[] {
  const nodeIds = brokers.map(([dir]) => {
    const meta = parseMetaProperties(disk.readAll(`${dir}/${META_PROPERTIES_FILE}`) ?? new Uint8Array(0));
    return (meta.ok ? meta.value.nodeId : null) ?? -1;
  });
  const image = imageIn(disk, brokers[0]!);
  const path = `${brokers[0]![0]}/${BROKERS_DIRECTORY}`;
  return image === null
    ? []
    : missingBrokerTexts(image, nodeIds).map((message) => ({ severity: "error", path, message }));
}
