import { ErrorCode } from "../../../core/model/error_code.ts";
import { topicNameInvalidReason } from "../../../core/model/topic_name.ts";
import type { MetadataImage } from "../image.ts";
import { refused } from "../plans/plan.ts";
import type { Outcome } from "../plans/plan.ts";
import { DEAD_LETTER_SHARE_VERSION, SHARE_VERSION_FEATURE } from "../record_versions.ts";

const TOPIC_NAME = "errors.deadletterqueue.topic.name";

export function allowsDeadLetters(image: MetadataImage): boolean {
  return (image.features.get(SHARE_VERSION_FEATURE) ?? 0) >= DEAD_LETTER_SHARE_VERSION;
}

/** Why a group cannot have the dead-letter queue that these changes of its configs name, or null. */
export function deadLetterRefusal(image: MetadataImage, changes: ReadonlyMap<string, string | null>): Outcome | null {
  const name = changes.get(TOPIC_NAME)?.trim() ?? "";
  if (name === "") return null;
  const invalid = name.startsWith("__") ? "it must not start with '__'" : topicNameInvalidReason(name);
  if (invalid !== null) return refused(ErrorCode.INVALID_CONFIG, `${TOPIC_NAME} is not a valid name: ${invalid}`);
  if (allowsDeadLetters(image)) return null;
  const advice = "run `millrace features upgrade --feature share.version=2`";
  return refused(ErrorCode.INVALID_CONFIG, `Dead-letter queues need share.version 2: ${advice}`);
}
