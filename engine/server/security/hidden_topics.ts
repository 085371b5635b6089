import type { MetadataImage } from "../../cluster/metadata/image.ts";
import { isInternalTopic } from "../../core/model/topic_name.ts";
import type { Permissions } from "./authorizer.ts";
import { DESCRIBE_TOPIC } from "./needs.ts";

/** Whether a list of topics is incomplete for this user. Kafka's internal topics do not count. */
export function hidesTopics(permissions: Permissions | null, image: MetadataImage): boolean {
  if (permissions === null || permissions.isSuperUser) return false;
  for (const { name } of image.topics())
    if (!isInternalTopic(name) && !permissions.has(DESCRIBE_TOPIC, name)) return true;
  return false;
}
