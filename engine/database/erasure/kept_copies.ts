/** Folders and files that a node has set aside. A purge never changes them, because they are for the operator. */
import type { TopicImage } from "../../cluster/metadata/image.ts";
import type { Store } from "../../cluster/store/store.ts";
import { DiskFault } from "../../core/model/errors.ts";
import { KEPT_JOURNAL_PREFIX, isSetAsideFrom, parsePartitionDirectory } from "../../storage/log/directory_names.ts";
import type { Partition } from "../../storage/partition/partition.ts";

/** One reason for each that may have records of the partition. */
export function keptCopies(store: Store, { index, topic }: Partition): Promise<string[]> {
  return reasonsFor(store, topic, (partition) => partition === index);
}

/** The same for the topic's partitions that are not on this node, but may have been. Rejects with KafkaError. */
export async function purgeFormerReplicas(store: Store, { name, partitions }: TopicImage): Promise<string[]> {
  const isElsewhere = (index: number): boolean => partitions[index]?.replicas.includes(store.nodeId) !== true;
  if (![...partitions.keys()].some(isElsewhere)) return [];
  await store.wipeJournals();
  return reasonsFor(store, name, isElsewhere);
}

async function reasonsFor(store: Store, topic: string, counts: (partition: number) => boolean): Promise<string[]> {
  const reasonOf = (dir: string, name: string): string[] => {
    const kept = `${dir}/${name} is set aside, and may have erased records: delete it`;
    if (name.startsWith(KEPT_JOURNAL_PREFIX)) return [kept];
    const parsed = isSetAsideFrom(name, topic) ? parsePartitionDirectory(name) : null;
    if (parsed === null || !counts(parsed.partition)) return [];
    return [parsed.kind === "stray" ? kept : `${dir}/${name} may have erased records, and goes within minutes`];
  };
  const reasons: string[] = [];
  for (const { dir, disk } of store.directories) {
    try {
      reasons.push(...(await disk.listLater(dir)).flatMap((name) => reasonOf(dir, name)));
    } catch (error) {
      if (!(error instanceof DiskFault)) throw error;
      reasons.push(`${dir} may have erased records, and cannot be read: ${error.message}`);
    }
  }
  return reasons;
}
