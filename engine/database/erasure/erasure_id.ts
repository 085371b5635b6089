/** A topic's erasure ID is in the metadata, so that every replica knows to look for erasures, also after an absence. */
import { ERASURE_ID_CONFIG, erasureIdOf } from "../../cluster/metadata/configs/topic_configs.ts";
import { ConfigResourceType } from "../../cluster/metadata/image.ts";
import type { TopicImage } from "../../cluster/metadata/image.ts";
import { AlterOperation } from "../../cluster/metadata/plans/plan_configs.ts";
import { alterOnOwnBehalf } from "../../cluster/store/metadata_changes.ts";
import type { Store } from "../../cluster/store/store.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { within } from "../../io/async/wait.ts";
import type { Random } from "../../io/random.ts";
import { throwRefusal } from "../topics.ts";

const FOLLOW_MS_MAX = 1_000;

/** Resolves to the ID once this node's metadata has it. The first one that is set stays. Rejects with KafkaError. */
export async function ensureErasureId(store: Store, topic: Pick<TopicImage, "id" | "name">, random: Random) {
  const known = (): string | null => erasureIdOf(store.image, topic.id);
  if (known() !== null) return known()!;
  const configs = [{ name: ERASURE_ID_CONFIG, configOperation: AlterOperation.SET, value: random.uuid() }];
  const resource = { resourceType: ConfigResourceType.TOPIC, resourceName: topic.name, configs };
  throwRefusal(`the controller does not allow erasure in topic ${topic.name}`, await alterOnOwnBehalf(store, resource));
  const seen = Promise.withResolvers<void>();
  const cancel = store.onImage(() => known() !== null && seen.resolve());
  await (known() === null ? within(store.clock, FOLLOW_MS_MAX, seen.promise) : Promise.resolve()).finally(cancel);
  if (known() !== null) return known()!;
  throw new KafkaError(ErrorCode.REQUEST_TIMED_OUT, `this broker's metadata of topic ${topic.name} is behind`);
}
