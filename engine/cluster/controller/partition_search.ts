/** Walks the partitions of a cluster in steps, so that the controller can serve others in between. */
import { NO_LOGS } from "../../core/model/log_report.ts";
import type { PartitionImage, TopicImage } from "../metadata/image.ts";
import { EMPTY_STEP, stepOf } from "../metadata/plans/plan.ts";
import type { Plan, Steps } from "../metadata/plans/plan.ts";
import type { MetadataRecord } from "../metadata/records.ts";
import type { ClusterView } from "./cluster_view.ts";
import { NO_LEADER } from "./election.ts";
import type { ElectionKind } from "./election.ts";
import { nextPartition, partitionChange } from "./partition_change.ts";
import type { PartitionEdit } from "./partition_change.ts";

export type Visit<Result> = (partition: PartitionImage, topic: TopicImage, index: number) => Result;

/** Steps without records that end with a value. */
export type Search<Found> = Generator<Plan<never>, Found>;

/** About as much work as one record. */
const PARTITIONS_PER_STEP = 256;

/** One step for each record that `recordOf` returns. */
export function* eachPartition({ image }: Pick<ClusterView, "image">, recordOf: Visit<MetadataRecord | null>): Steps {
  let visited = 0;
  for (const topic of image.topics()) {
    const { partitions } = topic;
    for (let index = 0; index < partitions.length; index++) {
      const record = recordOf(partitions[index]!, topic, index);
      if (record !== null) yield stepOf(record);
      else if (++visited % PARTITIONS_PER_STEP === 0) yield EMPTY_STEP;
    }
  }
}

export function* somePartition(view: ClusterView, isWanted: Visit<boolean>): Search<boolean> {
  let isFound = false;
  const look: Visit<null> = (partition, topic, index) => {
    isFound ||= isWanted(partition, topic, index);
    return null;
  };
  for (const step of eachPartition(view, look)) {
    if (isFound) break;
    yield step;
  }
  return isFound;
}

/** Applies `edit` to every matching partition. `election` null: as each topic is configured. */
export function changes(
  view: ClusterView,
  isConcerned: Visit<boolean>,
  edit: (partition: PartitionImage) => PartitionEdit,
  election: ElectionKind | null = null,
): Steps {
  return eachPartition(view, (partition, topic, index) =>
    isConcerned(partition, topic, index) ? changeOf(view, topic, index, edit(partition), election) : null,
  );
}

/** Null if neither the edit nor an election changes the partition. */
export function changeOf(
  view: ClusterView,
  topic: TopicImage,
  index: number,
  edit: PartitionEdit,
  election: ElectionKind | null,
): MetadataRecord | null {
  const before = topic.partitions[index]!;
  const logs = before.leader === NO_LEADER ? view.logsOf(topic.id, index) : NO_LOGS;
  const after = nextPartition(before, edit, view.rulesOf(topic, before, election), logs);
  return partitionChange(topic.id, index, before, after, view.image.metadataVersion);
}
