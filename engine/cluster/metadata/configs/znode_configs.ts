/** What the metadata says about the znodes of `serve --zookeeper-port`, in cluster-wide broker configs. */
import { ConfigResourceType } from "../image.ts";
import type { MetadataImage } from "../image.ts";

/** Only the active controller sets it, and only once. */
export const TREE_CONFIG = "zookeeper.tree.id";
/** The leader of the znodes keeps it current, so that tools know these nodes even while they are down. */
export const TREE_VOTERS_CONFIG = "zookeeper.tree.voters";

export function treeOf(image: MetadataImage): string | undefined {
  return image.configs(ConfigResourceType.BROKER, "").get(TREE_CONFIG);
}

export function znodeVotersOf(image: MetadataImage): number[] {
  if (treeOf(image) === undefined) return [];
  const text = image.configs(ConfigResourceType.BROKER, "").get(TREE_VOTERS_CONFIG) ?? "";
  return (text.match(/\d{1,10}/g) ?? []).map((id) => Number(id) | 0);
}
