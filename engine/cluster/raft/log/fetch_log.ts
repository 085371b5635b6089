/** The Fetch request of a Raft replica. */
import { METADATA_TOPIC_ID, ZERO_UUID } from "../../../core/base/uuid.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { METADATA_TOPIC_NAME } from "../../../core/model/topic_name.ts";
import { fetchRequest, fetchResponse } from "../../../core/wire/api/01_fetch.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import type { Client } from "../../client/client.ts";
import type { ReplicaKey } from "../election/election.ts";

export type FetchResponse = ValueOf<typeof fetchResponse>;
export type FetchedPartition = FetchResponse["responses"][number]["partitions"][number];

export interface LogFetch {
  readonly clusterId: string;
  readonly replica: ReplicaKey;
  readonly leaderEpoch: number;
  readonly fetchOffset: number;
  readonly lastFetchedEpoch: number;
  readonly maxBytes: number;
  readonly maxWaitMs?: number;
  /** The leader responds at once if more than this is committed. */
  readonly highWatermark?: number;
  readonly history?: Uint8Array | null;
  readonly askedId?: number;
}

/** The leader does not treat this replica's fetch offset as an acknowledgement. */
export const NO_REPLICA: ReplicaKey = { id: -1, directoryId: ZERO_UUID };

const FETCH = { request: fetchRequest, response: fetchResponse };
/** Earlier versions have the replica's id in another field. */
const REPLICA_STATE_SINCE = 15;

export function fetchLog(client: Client, fetch: LogFetch): Promise<FetchResponse> {
  const { askedId = -1, clusterId, highWatermark, history = null, maxBytes, maxWaitMs = 0 } = fetch;
  const { directoryId, id: replicaId } = fetch.replica;
  const hasState = client.versionOf(fetchRequest) >= REPLICA_STATE_SINCE;
  const partition = {
    partition: 0,
    currentLeaderEpoch: fetch.leaderEpoch,
    fetchOffset: fetch.fetchOffset,
    lastFetchedEpoch: fetch.lastFetchedEpoch,
    partitionMaxBytes: 0,
    replicaDirectoryId: directoryId,
    ...(highWatermark !== undefined && { highWatermark }),
  };
  return client.call(FETCH, {
    clusterId,
    ...(hasState ? { replicaState: { replicaId, replicaEpoch: -1 } } : { replicaId }),
    maxWaitMs,
    minBytes: 0,
    maxBytes,
    topics: [{ topic: METADATA_TOPIC_NAME, topicId: METADATA_TOPIC_ID, partitions: [partition] }],
    forgottenTopicsData: [],
    history,
    askedId,
  });
}

export function partitionOf({ responses }: FetchResponse): FetchedPartition | undefined {
  return responses[0]?.partitions[0];
}

/** NONE only if the response has its partition. */
export function errorOf(response: FetchResponse): ErrorCode {
  const ofPartition = partitionOf(response)?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR;
  return (response.errorCode || ofPartition) as ErrorCode;
}
