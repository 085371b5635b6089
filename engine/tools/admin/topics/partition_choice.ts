import type { TopicPlace } from "../../../cluster/client/cluster.ts";
import { partitionOfKey } from "../../../cluster/client/partitioner.ts";
import { SystemRandom } from "../../../io/random.ts";
import { UsageError } from "../../../core/model/errors.ts";
import type { Flags } from "../../shell/command.ts";
import type { LineRecord } from "../records/lines_to_records.ts";

/** Keyless records switch partition after this many records, so that batches stay large. */
const STICKY_RECORDS = 1_000;

/** Chooses a record's partition. `line` supplies the line number for errors. Throws UsageError. */
export type PartitionChooser = (record: LineRecord, line: () => number) => number;

/** Builds the partitioner from the flags of `millrace produce`. Throws UsageError. */
export function partitionChooser(topic: TopicPlace, flags: Flags): PartitionChooser {
  const count = topic.leaders.length;
  const fixed = flags.number("partition", 0);
  if (fixed !== undefined) {
    if (fixed >= count) throw new UsageError(`--partition ${fixed}: ${topic.name} has ${count}, from 0`);
    return () => fixed;
  }
  if (flags.switch("keep-partitions")) {
    return ({ partition = null }, line) => {
      if (partition !== null && partition < count) return partition;
      const why =
        partition === null
          ? '"partition" is missing: add it'
          : `partition ${partition} does not exist, ${topic.name} has ${count}: add partitions`;
      throw new UsageError(`line ${line()}: ${why}, or leave out --keep-partitions`);
    };
  }
  // A random start keeps many short runs from all writing to partition 0.
  let without = new SystemRandom().below(count) * STICKY_RECORDS;
  // Records without a key that shared a partition share one again, and so keep their order.
  return ({ key, partition }) =>
    key == null ? (partition ?? Math.floor(without++ / STICKY_RECORDS)) % count : partitionOfKey(key, count);
}
