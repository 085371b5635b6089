import type { Store } from "../cluster/store/store.ts";
import { ErrorCode } from "../core/model/error_code.ts";
import { KafkaError } from "../core/model/errors.ts";
import { SCHEMAS_TOPIC } from "../core/model/topic_name.ts";
import { metadataRequest, metadataResponse } from "../core/wire/api/03_metadata.ts";
import type { Lifetime } from "../io/async/lifetime.ts";

const METADATA = { request: metadataRequest, response: metadataResponse };
const REQUEST = { topics: [{ name: SCHEMAS_TOPIC }], allowAutoTopicCreation: false };
const WAIT_MS_MAX = 1_000;

/**
 * Resolves if no other replica of `_schemas` knows a leader epoch after `epoch`. A broker that is cut off from the
 * controller does not hear that it was replaced, but its first successor is one of these replicas.
 * Rejects with a KafkaError.
 */
export async function confirmLeader(store: Store, lifetime: Lifetime, epoch: number): Promise<void> {
  const { image, nodeId, peers } = store;
  if (peers === null) return;
  const replicas = image.topic(SCHEMAS_TOPIC)?.partitions[0]?.replicas ?? [];
  const others = replicas.filter((id) => id !== nodeId && image.brokers.get(id)?.fenced === false);
  const asked = Promise.all(others.map((id) => peers.call(id, METADATA, REQUEST, "registry leader")));
  const responses = await lifetime.within(WAIT_MS_MAX, asked, () => {
    throw new KafkaError(ErrorCode.REQUEST_TIMED_OUT, `a replica of ${SCHEMAS_TOPIC} does not respond`);
  });
  if (responses.some(({ topics }) => (topics[0]?.partitions[0]?.leaderEpoch ?? -1) > epoch)) {
    throw new KafkaError(ErrorCode.NOT_COORDINATOR, `${SCHEMAS_TOPIC} has a newer leader epoch`);
  }
}
