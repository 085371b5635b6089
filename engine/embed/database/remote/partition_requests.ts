/** Kafka's requests about one partition's offsets, and Millrace's for its upkeep. */
import type { Client } from "../../../cluster/client/client.ts";
import { refuseError } from "../../../cluster/client/coordinators.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import { listOffsetsRequest, listOffsetsResponse } from "../../../core/wire/api/02_list_offsets.ts";
import {
  Upkeep,
  maintainPartitionRequest,
  maintainPartitionResponse,
} from "../../../core/wire/api/1006_maintain_partition.ts";
import { deleteRecordsRequest, deleteRecordsResponse } from "../../../core/wire/api/21_delete_records.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import type { Stop } from "../../../io/async/wait.ts";
import type { PartitionRoute } from "../../../tools/client/routes.ts";
import { requireServed } from "./link.ts";
import type { Link } from "./link.ts";

/** Below the time for which a client waits for a response. */
const WAIT_MS = 5_000;

/** The first offset at or after a timestamp, or EARLIEST or LATEST. -1 if no record is that new. */
export function listOffset(
  { operations }: Link,
  route: PartitionRoute,
  { committedOnly, timestamp }: { readonly timestamp: number; readonly committedOnly: boolean },
  stop?: Stop,
): Promise<number> {
  const send = async (client: Client): Promise<number> => {
    const partitions = [{ partitionIndex: route.index, currentLeaderEpoch: route.leaderEpoch, timestamp }];
    const topics = [{ name: route.topic.place.name, partitions }];
    const request = { replicaId: -1, isolationLevel: Number(committedOnly), topics, timeoutMs: WAIT_MS };
    const response = await client.call({ request: listOffsetsRequest, response: listOffsetsResponse }, request);
    const { errorCode, offset } = response.topics[0]!.partitions[0]!;
    refuseError(errorCode, route.name);
    return offset;
  };
  return operations.run((operation) => operation.retry(() => operation.call(route, "offsets", send)), stop);
}

/** Resolves to the new log start offset. */
export function deleteRecords(link: Link, route: PartitionRoute, offset: number): Promise<number> {
  const send = async (client: Client): Promise<number> => {
    const topics = [{ name: route.topic.place.name, partitions: [{ partitionIndex: route.index, offset }] }];
    const call = { request: deleteRecordsRequest, response: deleteRecordsResponse };
    const { errorCode, lowWatermark } = (await client.call(call, { topics, timeoutMs: WAIT_MS })).topics[0]!
      .partitions[0]!;
    const isCompacted = errorCode === ErrorCode.POLICY_VIOLATION;
    const advice = isCompacted ? "it keeps the last record of each key: add delete to its cleanup.policy" : null;
    refuseError(errorCode, `cannot delete before ${offset} in ${route.name}`, advice);
    return lowWatermark;
  };
  // The request names the topic, and must not reach a later one of that name.
  const remove = (): Promise<number> =>
    link.operations.run(async (operation) => {
      await operation.during(route.renew());
      return operation.retry(() => operation.call(route, "upkeep", send));
    });
  return remove().catch(async (error: unknown) => {
    if (!(error instanceof KafkaError) || error.errorCode !== ErrorCode.KAFKA_STORAGE_ERROR) throw error;
    await maintain(link, route, Upkeep.FREE_RESERVE).catch(() => Promise.reject(error));
    return remove();
  });
}

export function maintain({ operations }: Link, route: PartitionRoute, upkeep: number): Promise<void> {
  const feature = upkeep === Upkeep.CLEAN_UP ? "cleanUp" : "dropIndex";
  return operations.run((operation) =>
    operation.retry(async () => {
      for (let next = upkeep, isRunning = true; isRunning; operation.progressed()) {
        ({ isRunning } = await operation.call(route, "upkeep", (client) => sendUpkeep(client, route, feature, next)));
        if (upkeep === Upkeep.CLEAN_UP) next = Upkeep.AWAIT_CLEAN_UP;
      }
    }),
  );
}

/** Resolves to the topic's erasure ID. */
export async function allowErasure({ operations }: Link, route: PartitionRoute): Promise<string> {
  const send = (client: Client) => sendUpkeep(client, route, "erase or expire", Upkeep.ALLOW_ERASURE);
  return (await operations.run((operation) => operation.retry(() => operation.call(route, "upkeep", send)))).erasureId;
}

export async function sendUpkeep(
  client: Client,
  route: PartitionRoute,
  feature: string,
  upkeep: number,
  offset = 0,
): Promise<ValueOf<typeof maintainPartitionResponse>> {
  requireServed(client, maintainPartitionRequest, feature);
  const call = { request: maintainPartitionRequest, response: maintainPartitionResponse };
  const response = await client.call(call, { topicId: route.topic.place.id, partition: route.index, upkeep, offset });
  refuseError(response.errorCode, route.name, response.errorMessage);
  return response;
}
