import { printable } from "../../core/base/printable.ts";
import { sleep } from "../../io/async/wait.ts";
import type { Clock } from "../../io/clock.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { findCoordinatorRequest, findCoordinatorResponse } from "../../core/wire/api/10_find_coordinator.ts";
import type { InputOf } from "../../core/wire/schema.ts";
import type { Client } from "./client.ts";
import type { Cluster } from "./cluster.ts";
import { ConnectionLost } from "./connection_lost.ts";
import { findErrorMessage } from "./error_message.ts";

/** What FindCoordinator calls the kinds of keys. */
export const GROUP_KEY = 0;
export const TRANSACTION_KEY = 1;

const FIND = { request: findCoordinatorRequest, response: findCoordinatorResponse };
const MANY_KEYS_SINCE_VERSION = 4;
/** A coordinator that is being created or loaded answers soon. */
const RETRY_MS = 100;
const RETRIES_MAX = 100;

/** The connection to the broker that coordinates a group or a transactional id. Throws KafkaError. */
export async function coordinatorOf(
  cluster: Cluster,
  clock: Clock,
  keyType: number,
  key: string,
): Promise<Client> {
  return retryWhilePassing(clock, async () => {
    const nodeId = await findCoordinator(cluster, keyType, key, (value) => cluster.any(FIND, value));
    try {
      return await cluster.broker(nodeId);
    } catch (error) {
      if (!(error instanceof ConnectionLost) || !cluster.hasSeveralBrokers) throw error;
      // Its cluster will notice, and name another.
      throw new KafkaError(ErrorCode.COORDINATOR_NOT_AVAILABLE, error.message, error);
    }
  });
}

/** One attempt. Resolves to the coordinator's id, whose address `cluster` then knows. */
export async function findCoordinator(
  cluster: Cluster,
  keyType: number,
  key: string,
  ask = (value: InputOf<typeof findCoordinatorRequest>) => cluster.anyInTurn((client) => client.call(FIND, value)),
): Promise<number> {
  const many = cluster.versionOf(findCoordinatorRequest) >= MANY_KEYS_SINCE_VERSION;
  const answer = await ask(many ? { keyType, coordinatorKeys: [key] } : { keyType, key });
  const place = many ? answer.coordinators[0]! : answer;
  refuseError(place.errorCode, key, place.errorMessage);
  cluster.learn(place.nodeId, place.host, place.port);
  return place.nodeId;
}

/** Calls `work` again while a coordinator is on its way. */
export async function retryWhilePassing<Result>(
  clock: Clock,
  work: () => Promise<Result>,
): Promise<Result> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await work();
    } catch (error) {
      if (!(error instanceof KafkaError) || !isPassing(error.errorCode) || attempt === RETRIES_MAX)
        throw error;
      await sleep(clock, RETRY_MS);
    }
  }
}

/** What a coordinator answers that is being created or loaded, or that moved. */
export function isPassing(code: ErrorCode): boolean {
  return (
    code === ErrorCode.COORDINATOR_NOT_AVAILABLE ||
    code === ErrorCode.COORDINATOR_LOAD_IN_PROGRESS ||
    code === ErrorCode.NOT_COORDINATOR ||
    code === ErrorCode.CONCURRENT_TRANSACTIONS
  );
}

/** There is no such group of the protocol that was asked about; the cluster may have none of these at all. */
export function isAbsentGroup(code: number): boolean {
  return code === ErrorCode.GROUP_ID_NOT_FOUND || code === ErrorCode.UNSUPPORTED_VERSION;
}

/** Throws KafkaError for any code but NONE. */
export function refuseError(code: number, what: string, message: string | null = null): void {
  if (code === ErrorCode.NONE) return;
  throw new KafkaError(code as ErrorCode, printable(`${what}: ${message || findErrorMessage(code)}`));
}
