import type { TopicImage } from "../../cluster/metadata/image.ts";
import { ErrorCode, errorName } from "../../core/model/error_code.ts";
import { within } from "../../io/async/wait.ts";
import { SystemClock } from "../../io/clock.ts";
import { keepingAlive } from "../../io/keep_alive.ts";
import { OFFSETS_TOPIC } from "../../server/coordinators/runtime/internal_topic.ts";
import type { Broker } from "../../server/kafka/broker.ts";

/** A coordinator responds only once its pending writes are durable, which a slow disk delays. */
const RESPONSE_MS_MAX = 250;
const NOTHING = "it has committed nothing there";

/** Resolves to the group's committed offset, or to the reason why there is none. */
export async function committedOffset(
  brokers: readonly Broker[],
  groupId: string,
  { id, name }: TopicImage,
  partition: number,
): Promise<number | string> {
  const topics = [{ name, id, partitions: [partition] }];
  const request = { groupId, memberId: null, memberEpoch: -1, topics, requireStable: false };
  const isCreated = brokers.some(({ store }) => store.image.topic(OFFSETS_TOPIC.name) !== undefined);
  if (!isCreated) return NOTHING;
  const fetching = Promise.all(brokers.map(({ groups }) => groups.fetchOffsets(request)));
  const responses = await keepingAlive(within(new SystemClock(), RESPONSE_MS_MAX, fetching, () => null));
  if (responses === null) return "its coordinator is waiting for the disk";
  // Every broker but the coordinator responds with NOT_COORDINATOR.
  const response = responses.find((each) => each !== ErrorCode.NOT_COORDINATOR) ?? ErrorCode.NOT_COORDINATOR;
  if (typeof response === "number") return `its coordinator is not available (${errorName(response)})`;
  const { offset } = response[0]!.partitions[0]!;
  return offset < 0 ? NOTHING : offset;
}
