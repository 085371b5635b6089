/** Folders and files that a node has set aside. A purge never changes them, because they are for the operator. */
import type { Store } from "../../cluster/store/store.ts";
import { DiskFault } from "../../core/model/errors.ts";
import { KEPT_JOURNAL_PREFIX, isSetAsideFrom, parsePartitionDirectory } from "../../storage/log/directory_names.ts";
import type { Partition } from "../../storage/partition/partition.ts";

/** One reason for each that may have records of the partition, or of one of its topic that has left this node. */
export async function keptCopies({ directories, image, nodeId }: Store, replica: Partition): Promise<string[]> {
  const isElsewhere = (index: number): boolean =>
    image.topicById(replica.topicId)?.partitions[index]?.replicas.includes(nodeId) !== true;
  const mayHold = (name: string): boolean => {
    if (name.startsWith(KEPT_JOURNAL_PREFIX)) return true;
    if (!isSetAsideFrom(name, replica.topic)) return false;
    const { partition } = parsePartitionDirectory(name)!;
    return partition === replica.index || isElsewhere(partition);
  };
  const reasons: string[] = [];
  for (const { dir, disk } of directories) {
    try {
      const names = (await disk.listLater(dir)).filter(mayHold);
      reasons.push(...names.map((name) => `${dir}/${name} is set aside, and may have erased records: delete it`));
    } catch (error) {
      if (!(error instanceof DiskFault)) throw error;
      reasons.push(`${dir} may have erased records, and cannot be read: ${error.message}`);
    }
  }
  return reasons;
}
