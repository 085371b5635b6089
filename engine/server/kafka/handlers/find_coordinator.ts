/**
 * FindCoordinator (10), versions 0-6: which broker coordinates a group (type 0), a transactional id (1) or
 * the state of a share partition (2); from version 4 on of many keys at once.
 *
 * - It is told by its address on the listener that was asked. The internal topic behind it is created by the
 *   first such request, and the answer waits for it, where Kafka answers COORDINATOR_NOT_AVAILABLE and lets
 *   the client ask again.
 * - Share coordinators are asked for since version 6, by "group:topic id:partition": else INVALID_REQUEST, as
 *   for an unknown type.
 * - The message of success is "NONE" before version 4, and empty since.
 */
import { parseUuid } from "../../../core/base/uuid.ts";
import { ErrorCode, errorName } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import {
  findCoordinatorRequest,
  findCoordinatorResponse,
} from "../../../core/wire/api/10_find_coordinator.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { servedApi } from "../call.ts";
import type { AnswerOf, Call } from "../call.ts";
import { nodesInService, thisNode } from "../cluster_view.ts";
import type { NodeAnswer } from "../cluster_view.ts";
import { requestTurn } from "../turns.ts";

const GROUP = 0;
const TRANSACTION = 1;
const SHARE = 2;
const SHARE_SINCE_VERSION = 6;
const MANY_KEYS_SINCE_VERSION = 4;
const PARTITION_MAX = 2 ** 31 - 1;

export const findCoordinator = servedApi(
  findApi(findCoordinatorRequest.apiKey),
  findCoordinatorRequest,
  findCoordinatorResponse,
  handle,
);

async function handle(
  request: ValueOf<typeof findCoordinatorRequest>,
  call: Call,
): Promise<AnswerOf<typeof findCoordinatorResponse>> {
  const errorCode = await ready(request.keyType, call);
  const find = errorCode === ErrorCode.NONE ? finderOf(request.keyType, call) : () => nowhere(errorCode);
  if (call.version < MANY_KEYS_SINCE_VERSION) {
    const found = find(request.key);
    return { errorMessage: errorName(found.errorCode), ...found };
  }
  return {
    coordinators: await requestTurn(call.services.clock).map(request.coordinatorKeys, (key) => {
      const isWrong = request.keyType === SHARE && !isShareKey(key);
      return { key, errorMessage: "", ...(isWrong ? nowhere(ErrorCode.INVALID_REQUEST) : find(key)) };
    }),
  };
}

interface Found {
  readonly errorCode: ErrorCode;
  readonly nodeId: number;
  readonly host: string;
  readonly port: number;
}

function nowhere(errorCode: ErrorCode): Found {
  return { errorCode, nodeId: -1, host: "", port: -1 };
}

function finderOf(keyType: number, call: Call): (key: string) => Found {
  const { groups, shares, store, transactions } = call.services;
  if (store.peers === null) {
    const here = found(thisNode(call));
    return () => here;
  }
  const nodes = new Map(nodesInService(call).map((node) => [node.nodeId, found(node)]));
  const ofOthers = keyType === TRANSACTION ? transactions : shares.coordinator;
  const coordinators = keyType === GROUP ? groups : ofOthers;
  return (key) => nodes.get(coordinators.leaderFor(key)) ?? nowhere(ErrorCode.COORDINATOR_NOT_AVAILABLE);
}

function found({ host, nodeId, port }: NodeAnswer): Found {
  return { errorCode: ErrorCode.NONE, nodeId, host, port };
}

/** A group id may hold colons of its own. */
function isShareKey(key: string): boolean {
  const [, topicId, partition] = /^.+:([^:]*):(\d+)$/.exec(key) ?? [];
  return topicId !== undefined && parseUuid(topicId) !== null && Number(partition) <= PARTITION_MAX;
}

/** NONE once the topic of that kind of coordinator exists. */
async function ready(keyType: number, { services, version }: Call): Promise<ErrorCode> {
  try {
    if (keyType === GROUP) await services.groups.ensureTopic();
    else if (keyType === TRANSACTION) await services.transactions.ensureTopic();
    else if (keyType === SHARE && version >= SHARE_SINCE_VERSION) {
      await services.shares.coordinator.ensureTopic();
    } else return ErrorCode.INVALID_REQUEST;
    return ErrorCode.NONE;
  } catch (error) {
    if (error instanceof KafkaError) return error.errorCode;
    throw error;
  }
}
