import { isSameData } from "../../core/base/same_data.ts";
import type { MetadataImage } from "./image.ts";
import { ImageDelta } from "./image_delta.ts";

/** The delta between two images of one cluster, for when a snapshot has replaced the records between them. */
export function imageDifference(before: MetadataImage, after: MetadataImage): ImageDelta {
  const delta = new ImageDelta(before);
  for (const topic of before.topics()) {
    if (after.topicById(topic.id) === undefined) delta.deletedTopics.set(topic.id, topic);
  }
  for (const topic of after.topics()) {
    const old = before.topicById(topic.id);
    if (old === undefined || !isSameData(old.partitions, topic.partitions)) delta.changedTopics.add(topic.id);
  }
  const [old, now] = [before.parts.configs, after.parts.configs];
  for (const [key] of [...old.entries(), ...now.entries()]) {
    if (configText(old.get(key)) !== configText(now.get(key))) delta.changedConfigs.add(key);
  }
  return delta;
}

function configText(resource: { readonly values: ReadonlyMap<string, string> } | undefined): string {
  return JSON.stringify([...(resource?.values ?? [])].sort());
}
