/** Appends a broker's own records to a partition, whichever broker leads it. */
import { ErrorCode, errorName } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { produceRequest, produceResponse } from "../../core/wire/api/00_produce.ts";
import type { Fields, InputOfFields, ValueOfFields } from "../../core/wire/schema.ts";
import { within } from "../../io/async/wait.ts";
import type { Clock } from "../../io/clock.ts";
import type { AppendResult } from "../../storage/log/append_result.ts";
import type { Partition } from "../../storage/partition/partition.ts";
import type { Call } from "../client/client.ts";
import type { TopicImage } from "../metadata/image.ts";

export interface OtherBrokers {
  call<Q extends Fields, S extends Fields>(
    brokerId: number,
    call: Call<Q, S>,
    value: InputOfFields<Q>,
    channel: string,
  ): Promise<ValueOfFields<S>>;
}

const COMMIT_MS_MAX = 10_000;
const PRODUCE = { request: produceRequest, response: produceResponse };

/** Resolves when `append`'s records are committed. Rejects with KafkaError, after which the outcome is unknown. */
export async function appendHere(
  clock: Clock,
  partition: Partition,
  append: () => AppendResult | Promise<AppendResult>,
): Promise<void> {
  const { index, topic } = partition;
  if (partition.lacksReplicas) throw partitionError(topic, index, ErrorCode.NOT_ENOUGH_REPLICAS);
  const appended = await append();
  if (!appended.ok) throw new KafkaError(appended.errorCode, appended.message);
  await within(clock, COMMIT_MS_MAX, partition.committed(appended), () => {
    throw partitionError(topic, index, ErrorCode.REQUEST_TIMED_OUT);
  });
}

/** The same for a partition that another broker leads. */
export async function appendThere(
  peers: OtherBrokers,
  { index, topic }: { readonly topic: TopicImage; readonly index: number },
  records: Uint8Array,
  channel: string,
): Promise<void> {
  const { id: topicId, name, partitions } = topic;
  const topicData = [{ name, topicId, partitionData: [{ index, records }] }];
  const request = { acks: -1, timeoutMs: COMMIT_MS_MAX / 2, topicData };
  const { responses } = await peers.call(partitions[index]!.leader, PRODUCE, request, channel);
  const errorCode = responses[0]?.partitionResponses[0]?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR;
  if (errorCode !== ErrorCode.NONE) throw partitionError(name, index, errorCode);
}

export function partitionError(topic: string, index: number, errorCode: number): KafkaError {
  const code = errorCode as ErrorCode;
  return new KafkaError(code, `${topic}-${index}: ${errorName(code)}`);
}
