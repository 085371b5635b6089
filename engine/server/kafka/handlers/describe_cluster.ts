/**
 * DescribeCluster (60), versions 0-2: cluster id, brokers, controller; from version 2 on also brokers out of
 * service, if asked for (KIP-1073).
 *
 * From version 1 the client says whether it asks for brokers (1) or controllers (2): on a broker's
 * listener the latter is MISMATCHED_ENDPOINT_TYPE, anything else UNSUPPORTED_ENDPOINT_TYPE.
 */
import { firstBrokersOf, machineNameOf } from "../../../cluster/metadata/plans/machines.ts";
import { ZERO_UUID } from "../../../core/base/uuid.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import {
  describeClusterRequest,
  describeClusterResponse,
} from "../../../core/wire/api/60_describe_cluster.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { servedApi } from "../call.ts";
import type { AnswerOf, Call } from "../call.ts";
import { CLUSTER_OPERATIONS, OPERATIONS_NOT_ASKED, nodesInService } from "../cluster_view.ts";

const BROKERS = 1;
const CONTROLLERS = 2;

export const describeCluster = servedApi(
  findApi(describeClusterRequest.apiKey),
  describeClusterRequest,
  describeClusterResponse,
  handle,
);

function handle(
  request: ValueOf<typeof describeClusterRequest>,
  call: Call,
): AnswerOf<typeof describeClusterResponse> {
  const { store } = call.services;
  const { endpointType } = request;
  if (endpointType !== BROKERS) {
    const isController = endpointType === CONTROLLERS;
    return {
      errorCode: isController
        ? ErrorCode.MISMATCHED_ENDPOINT_TYPE
        : ErrorCode.UNSUPPORTED_ENDPOINT_TYPE,
      errorMessage: isController
        ? "The request was sent to an endpoint of type BROKER, but we wanted an endpoint of type CONTROLLER"
        : `Unsupported endpoint type ${endpointType}`,
      clusterId: "",
      brokers: [],
    };
  }
  return {
    errorCode: ErrorCode.NONE,
    clusterId: store.clusterId,
    controllerId: store.nodeId,
    storeId: store.tier?.storeId ?? ZERO_UUID,
    machines: [...store.image.brokers.values()].flatMap((broker) => {
      const name = machineNameOf(broker);
      return name === undefined ? [] : { brokerId: broker.id, name };
    }),
    furtherBrokers: Array.from(firstBrokersOf(store.image.brokers), ([brokerId, firstId]) => ({ brokerId, firstId })),
    brokers: nodesInService(call, request.includeFencedBrokers)
      .map(({ nodeId: brokerId, host, port, rack }) =>
        ({ brokerId, host, port, rack, isFenced: isFenced(call, brokerId) })),
    clusterAuthorizedOperations: request.includeClusterAuthorizedOperations
      ? CLUSTER_OPERATIONS
      : OPERATIONS_NOT_ASKED,
  };
}

/** This node answers, whatever the metadata says of it. */
function isFenced({ services: { store } }: Call, brokerId: number): boolean {
  return brokerId !== store.nodeId && store.image.brokers.get(brokerId)?.fenced === true;
}
