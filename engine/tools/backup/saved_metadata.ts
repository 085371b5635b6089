import { EMPTY_IMAGE } from "../../cluster/metadata/image.ts";
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import { readRaftBatches } from "../../cluster/metadata/log/metadata_batch.ts";
import { MetadataReplay } from "../../cluster/metadata/log/metadata_replay.ts";
import { decodeSnapshot } from "../../cluster/metadata/log/snapshot.ts";
import type { Snapshot } from "../../cluster/metadata/log/snapshot.ts";
import { parseSnapshotName } from "../../cluster/raft/snapshots/snapshot_file.ts";
import { DataDirectoryError } from "../../core/model/errors.ts";
import { batchChunksOf } from "./manifest.ts";
import type { SavedLog, SavedMetadata } from "./manifest.ts";
import type { Tools } from "./tools.ts";

/** Returns the metadata at `timeMs`, or the earliest saved state if that is later. Throws DataDirectoryError. */
export async function imageAt(tools: Tools, saved: SavedMetadata, timeMs: number): Promise<MetadataImage> {
  const replay = new MetadataReplay(await snapshotAt(tools, saved, timeMs));
  for (const chunk of batchChunksOf(saved)) {
    if (chunk.endOffset <= replay.endOffset) continue;
    const bytes = await tools.repository.read(chunk);
    for (const batch of readRaftBatches(bytes, tools.crc32c, { from: replay.endOffset })) {
      if (batch.timestamp > timeMs) return replay.next().image;
      replay.take(batch);
    }
  }
  return replay.next().image;
}

async function snapshotAt(tools: Tools, saved: SavedMetadata, timeMs: number): Promise<Snapshot> {
  const { crc32c, repository } = tools;
  const logStart = saved.segments[0]?.baseOffset ?? null;
  let earliest: Snapshot | null = null;
  for (const file of saved.files.toReversed()) {
    const id = parseSnapshotName(file.name);
    if (id === null || id.endOffset < (logStart ?? 0)) continue;
    earliest = decodeSnapshot(await repository.read(file), id, crc32c);
    if (earliest.image.position.timestamp <= timeMs) return earliest;
  }
  if (logStart === 0) return { image: EMPTY_IMAGE, controls: [] };
  if (earliest !== null) return earliest;
  throw new DataDirectoryError("DAMAGED", "no snapshot says what was before the metadata log");
}

/** Whether the log belongs to a partition in the image, rather than to another topic with the same name. */
export function isKnown(image: MetadataImage, log: SavedLog): boolean {
  const topic = image.topic(log.topic);
  return topic?.partitions[log.partition] !== undefined && (log.topicId ?? topic.id) === topic.id;
}
