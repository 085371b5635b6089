/** Finds directories among a machine's further brokers that are copies, or belong to another machine. */
import { DataDirectoryError } from "../../core/model/errors.ts";
import type { Disk } from "../../io/disk.ts";
import { readMemberState } from "../../node/member_state_file.ts";
import { META_PROPERTIES_FILE, parseMetaProperties } from "../../storage/directory/meta_properties.ts";

/**
 * `dirs` has the metadata directory of each broker, the first's first. Such a directory would take its original's place
 * in the cluster, and its older records would replace the original's. Damaged files are left to whoever opens them.
 */
export function strangeSlotTexts(disk: Disk, dirs: readonly string[]): string[] {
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
