import { describeVoters } from "../cluster/client/described_quorum.ts";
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
  if (responses.some(({ topics }) => topics[0]?.errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED)) {
    throw new KafkaError(ErrorCode.NOT_COORDINATOR, `the inter-broker principal needs Describe on ${SCHEMAS_TOPIC}`);
  }
  if (responses.some(({ topics }) => (topics[0]?.partitions[0]?.leaderEpoch ?? -1) > epoch)) {
    throw new KafkaError(ErrorCode.NOT_COORDINATOR, `${SCHEMAS_TOPIC} has a newer leader epoch`);
  }
}

/**
 * Resolves if the leader and ISR of `_schemas` are still those of `partitionEpoch` once this broker has all metadata
 * that the controller has committed. Unlike `confirmLeader`, it needs no other replica. Rejects with a KafkaError.
 */
export async function confirmIsr(store: Store, lifetime: Lifetime, partitionEpoch: number): Promise<void> {
  const giveUp = (): never => {
    throw new KafkaError(ErrorCode.NOT_COORDINATOR, `the controller does not confirm the ISR of ${SCHEMAS_TOPIC}`);
  };
  const controller = store.controller ?? giveUp();
  const asked = describeVoters({ any: (call, value) => controller.call(call, value) });
  const { highWatermark } = await lifetime.within(WAIT_MS_MAX, asked, giveUp);
  if (highWatermark < 0) giveUp();
  const caughtUp = Promise.withResolvers<void>();
  const check = (): void => {
    if (store.image.position.offset + 1 >= highWatermark) caughtUp.resolve();
  };
  check();
  await lifetime.within(WAIT_MS_MAX, caughtUp.promise, giveUp).finally(store.onImage(check));
  if (store.image.topic(SCHEMAS_TOPIC)?.partitions[0]?.partitionEpoch !== partitionEpoch) giveUp();
}
