import { isHeld } from "../metadata/ack_leases.ts";
import type { MetadataImage, PartitionImage, TopicImage } from "../metadata/image.ts";
import type { Steps } from "../metadata/plans/plan.ts";
import type { MetadataRecord } from "../metadata/records.ts";
import type { ClusterView } from "./cluster_view.ts";
import type { ElectionKind } from "./election.ts";
import { nextPartition, partitionChange } from "./partition_change.ts";
import type { PartitionEdit } from "./partition_change.ts";

const ITEMS_PER_STEP = 100;

/**
 * PartitionDrafts: accumulates the changes of one request, which may name a partition twice. Each changed partition
 * yields one record for each `takeRecords`.
 */
export class PartitionDrafts {
  readonly #image: MetadataImage;
  readonly #changed = new Map<TopicImage, Map<number, PartitionImage>>();
  /** For each draft that has changed since the last `takeRecords`, what it was then. */
  #untaken = new Map<TopicImage, Map<number, PartitionImage>>();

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
    return this.#put(topic, index, this.#next(view, topic, index, edit, election));
  }

  /** Like `change`, for one that can wait. "leased": it would replace a leader that holds the topic's ack lease. */
  changeUnlessLeased(
    view: ClusterView,
    topic: TopicImage,
    index: number,
    edit: PartitionEdit,
    election: ElectionKind | null = null,
  ): "changed" | "same" | "leased" {
    const { leader } = this.find(topic, index)!;
    const after = this.#next(view, topic, index, edit, election);
    if (after.leader !== leader && isHeld(this.#image, { brokerId: leader, topicId: topic.id })) return "leased";
    return this.#put(topic, index, after) ? "changed" : "same";
  }

  #next(
    view: ClusterView,
    topic: TopicImage,
    index: number,
    edit: PartitionEdit,
    election: ElectionKind | null,
  ): PartitionImage {
    const before = this.find(topic, index)!;
    return nextPartition(before, edit, view.rulesOf(topic, before, election), view.logsOf(topic.id, index));
  }

  #put(topic: TopicImage, index: number, after: PartitionImage): boolean {
    const before = this.find(topic, index)!;
    if (after === before) return false;
    const changed = this.#changed.get(topic) ?? new Map<number, PartitionImage>();
    this.#changed.set(topic, changed.set(index, after));
    const untaken = this.#untaken.get(topic) ?? new Map<number, PartitionImage>();
    if (!untaken.has(index)) this.#untaken.set(topic, untaken.set(index, before));
    return true;
  }

  takeRecords(): MetadataRecord[] {
    const { metadataVersion } = this.#image;
    const records: MetadataRecord[] = [];
    for (const [topic, untaken] of this.#untaken) {
      for (const [index, before] of untaken) {
        const record = partitionChange(topic.id, index, before, this.find(topic, index)!, metadataVersion);
        if (record !== null) records.push(record);
      }
    }
    this.#untaken = new Map();
    return records;
  }

  /** Calls `plan` for each item of a request, in steps. */
  *steps<Item, Result>(items: readonly Item[], plan: (item: Item) => Result): Steps<Result> {
    for (let at = 0; at < items.length; at += ITEMS_PER_STEP) {
      const results = items.slice(at, at + ITEMS_PER_STEP).map(plan);
      yield { records: this.takeRecords(), results };
    }
  }
}
