import type { MetadataImage, TopicImage } from "./image.ts";

/** Built on first use, because only nodes on a file system that ignores case need it. */
const INDEXES = new WeakMap<MetadataImage, ReadonlyMap<string, readonly TopicImage[]>>();

/** The topics with this name in any mix of upper and lower case. */
export function topicsIgnoringCase(image: MetadataImage, name: string): readonly TopicImage[] {
  let index = INDEXES.get(image);
  if (index === undefined) {
    index = Map.groupBy(image.topics(), (topic) => topic.name.toLowerCase());
    INDEXES.set(image, index);
  }
  return index.get(name.toLowerCase()) ?? [];
}
