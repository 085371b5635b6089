import type { Cluster } from "../../../cluster/client/cluster.ts";
import { ConnectionClosed, ConnectionLost } from "../../../cluster/client/connection_lost.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import { replicaDigestsRequest, replicaDigestsResponse } from "../../../core/wire/api/1001_replica_digests.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { within } from "../../../io/async/wait.ts";
import type { Clock } from "../../../io/clock.ts";

const RESPONSE_MS_MAX = 60_000;
const DIGESTS = { request: replicaDigestsRequest, response: replicaDigestsResponse };

export type DigestRequest = ValueOf<typeof replicaDigestsRequest>;
export type Digests = Omit<ValueOf<typeof replicaDigestsResponse>, "errorCode" | "errorMessage">;

/** Resolves to the reason if the broker gives no digests. */
export type DigestClient = (broker: number, request: DigestRequest) => Promise<Digests | string>;

/** A broker whose connection has failed is not asked again, so that it costs one timeout and not one per partition. */
export function digestClient(cluster: Cluster, liveBrokers: readonly number[], clock: Clock): DigestClient {
  const failures = new Map<number, string>();
  return async (broker, request) => {
    const failure = liveBrokers.includes(broker) ? failures.get(broker) : "the broker is down";
    if (failure !== undefined) return failure;
    // The API is not advertised, so its version is explicit.
    const sent = cluster.broker(broker).then((client) => client.call(DIGESTS, request, 0));
    const response = await within(clock, RESPONSE_MS_MAX, sent.catch(reasonOf), () => "the broker does not respond");
    if (typeof response !== "string") return response.errorCode === ErrorCode.NONE ? response : response.errorMessage;
    failures.set(broker, response);
    return response;
  };
}

function reasonOf(error: unknown): string {
  if (error instanceof ConnectionClosed) {
    return "the broker closed the connection, as Apache Kafka and releases without digests do";
  }
  if (error instanceof ConnectionLost || error instanceof KafkaError) return error.message;
  throw error;
}
