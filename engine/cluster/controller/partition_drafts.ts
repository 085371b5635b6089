import type { MetadataImage, PartitionImage, TopicImage } from "../metadata/image.ts";
import type { MetadataRecord } from "../metadata/records.ts";
import type { ClusterView } from "./cluster_view.ts";
import type { ElectionKind } from "./election.ts";
import { nextPartition, partitionChange } from "./partition_change.ts";
import type { PartitionEdit } from "./partition_change.ts";

/**
 * PartitionDrafts: accumulates the changes of one request, which may name a partition twice. Each changed partition
 * yields one record.
 */
export class PartitionDrafts {
  readonly #image: MetadataImage;
  readonly #changed = new Map<TopicImage, Map<number, PartitionImage>>();

  constructor(image: MetadataImage) {
    this.#image = image;
  }

  find(topic: TopicImage, index: number): PartitionImage | undefined {
    return this.#changed.get(topic)?.get(index) ?? topic.partitions[index];
  }

  /** False: nothing has changed. */
  change(
    view: ClusterView,
    topic: TopicImage,
    index: number,
    edit: PartitionEdit,
    election: ElectionKind | null = null,
  ): boolean {
    const before = this.find(topic, index)!;
    const rules = view.rulesOf(topic, before, election);
    const after = nextPartition(before, edit, rules, view.logsOf(topic.id, index));
    if (after === before) return false;
    const changed = this.#changed.get(topic) ?? new Map<number, PartitionImage>();
    this.#changed.set(topic, changed.set(index, after));
    return true;
  }

  records(): MetadataRecord[] {
    const { metadataVersion } = this.#image;
    const records: MetadataRecord[] = [];
    for (const [{ id, partitions }, changed] of this.#changed) {
      for (const [index, after] of changed) {
        const record = partitionChange(id, index, partitions[index]!, after, metadataVersion);
        if (record !== null) records.push(record);
      }
    }
    return records;
  }
}
