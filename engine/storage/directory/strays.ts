import type { Uuid } from "../../core/base/uuid.ts";
import type { DiskLookup } from "../../io/disk.ts";
import { parsePartitionDirectory } from "../log/directory_names.ts";
import { EPOCH_CHECKPOINT_FILE } from "../log/epoch_checkpoint.ts";
import { PARTITION_METADATA_FILE, parsePartitionMetadata } from "../log/partition_metadata.ts";

export interface Stray {
  readonly path: string;
  readonly topic: string;
  readonly partition: number;
}

/** The `-stray` directories among `paths` that are the only whole copy of a replica with the wanted ID. */
export function returningStrays(
  disk: DiskLookup,
  paths: Iterable<string>,
  assignedId: (topic: string, partition: number) => Uuid | null,
): Stray[] {
  const matching = [...paths].flatMap((path): Stray[] => {
    const name = parsePartitionDirectory(path.slice(path.lastIndexOf("/") + 1));
    const topicId = name?.kind === "stray" ? assignedId(name.topic, name.partition) : null;
    // The tail that a truncation keeps (kept_segments.ts) has no epoch checkpoint.
    if (topicId === null || !disk.exists(`${path}/${EPOCH_CHECKPOINT_FILE}`)) return [];
    const bytes = disk.readAll(`${path}/${PARTITION_METADATA_FILE}`);
    const found = bytes === null ? null : parsePartitionMetadata(bytes);
    return found?.ok === true && found.value.topicId === topicId ? [{ ...name!, path }] : [];
  });
  const copies = Map.groupBy(matching, ({ partition, topic }) => `${topic}-${partition}`);
  return [...copies.values()].flatMap((each) => (each.length === 1 ? each : []));
}
