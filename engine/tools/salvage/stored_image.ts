import type { MetadataImage } from "../../cluster/metadata/image.ts";
import { loadMetadata } from "../../cluster/metadata/log/metadata_reader.ts";
import { DataDirectoryError } from "../../core/model/errors.ts";
import type { Disk } from "../../io/disk.ts";
import { METADATA_LOG_DIRECTORY } from "../../storage/log/directory_names.ts";
import { findMetadataDir } from "./directory_problems.ts";
import { isTiered } from "../../cluster/metadata/configs/tiered_topics.ts";

/** Null: none of the directories has a readable metadata log. */
export function imageIn(disk: Disk, dirs: readonly string[]): MetadataImage | null {
  const dir = findMetadataDir(disk, dirs);
  try {
    return dir === null ? null : loadMetadata(disk, `${dir}/${METADATA_LOG_DIRECTORY}`, null).image;
  } catch (error) {
    if (error instanceof DataDirectoryError) return null;
    throw error;
  }
}

/** Whether neither another replica nor tiered storage can have the partition's records. */
export function isOnlyCopy(
  image: MetadataImage,
  { partition, topic }: { readonly topic: string; readonly partition: number },
): boolean {
  return image.topic(topic)?.partitions[partition]?.replicas.length === 1 && !isTiered(image, topic);
}
