/** Finds directories among a machine's further brokers that are copies, outdated, or of another machine. */
import { DataDirectoryError } from "../../core/model/errors.ts";
import type { Disk } from "../../io/disk.ts";
import { readMemberState } from "../../node/member_state_file.ts";
import { META_PROPERTIES_FILE, parseMetaProperties } from "../../storage/directory/meta_properties.ts";
import { outdatedTexts } from "./directory_ages.ts";
import { sharedLinkTexts } from "../../tools/inspect/shared_links.ts";

/** Why these directories must not be served together. `brokers` has those of each broker, the first's first. */
export function machineFaultTexts(disk: Disk, brokers: readonly (readonly string[])[]): string[] {
  const metadataDirs = brokers.map(([dir]) => dir!);
  const strange = [...brokers.flat().flatMap(sharedLinkTexts), ...strangeSlotTexts(disk, metadataDirs)];
  // A directory that does not belong here has no age to compare.
  return strange.length > 0 ? strange : outdatedTexts(disk, brokers);
}

/**
 * `dirs` has the metadata directory of each broker, the first's first. Such a directory would take its original's place
 * in the cluster, and its older records would replace the original's. Damaged files are left to whoever opens them.
 */
function strangeSlotTexts(disk: Disk, dirs: readonly string[]): string[] {
  const found = dirs.map((dir) => {
    const meta = parseMetaProperties(disk.readAll(`${dir}/${META_PROPERTIES_FILE}`) ?? new Uint8Array(0));
    return meta.ok ? { ...meta.value, dir } : null;
  });
  const [first] = found;
  return found.flatMap((own, at) => {
    if (own === null || at === 0) return [];
    if (first && own.clusterId !== first.clusterId) {
      return `${own.dir} belongs to the cluster ${own.clusterId}, not to ${first.clusterId}: move it away`;
    }
    const twin = found.slice(0, at).find((other) => other?.nodeId === own.nodeId);
    if (twin) return `${twin.dir} and ${own.dir} are each node ${own.nodeId}: move the copy away`;
    const firstNodeId = firstNodeIdOf(disk, own.dir);
    if (!first || firstNodeId === undefined || firstNodeId === first.nodeId) return [];
    return `${own.dir} belongs to the machine of node ${firstNodeId}, and this is node ${first.nodeId}: move it away`;
  });
}

function firstNodeIdOf(disk: Disk, dir: string): number | undefined {
  try {
    return readMemberState(disk, dir)?.firstNodeId;
  } catch (error) {
    if (error instanceof DataDirectoryError) return undefined;
    throw error;
  }
}
