import { eachSteps } from "../../core/base/steps.ts";
import type { Stepwise } from "../../core/base/steps.ts";
import { isSameData } from "../../core/base/same_data.ts";
import type { MetadataImage } from "./image.ts";
import { ImageDelta } from "./image_delta.ts";

/** The delta between two images of one cluster, for when a snapshot has replaced the records between them. */
export function* imageDifference(before: MetadataImage, after: MetadataImage): Stepwise<ImageDelta> {
  const delta = new ImageDelta(before);
  yield* eachSteps(before.topics(), (topic) => {
    if (after.topicById(topic.id) === undefined) delta.deletedTopics.set(topic.id, topic);
  });
  for (const topic of after.topics()) {
    const old = before.topicById(topic.id);
    if (old === undefined || !isSameData(old.partitions, topic.partitions)) delta.changedTopics.add(topic.id);
    yield;
  }
  const old = before.parts.configs;
  const now = after.parts.configs;
  yield* eachSteps([...old.entries(), ...now.entries()], ([key]) => {
    if (configText(old.get(key)) !== configText(now.get(key))) delta.changedConfigs.add(key);
  });
  return delta;
}

function configText(resource: { readonly values: ReadonlyMap<string, string> } | undefined): string {
  return JSON.stringify([...(resource?.values ?? [])].sort());
}
