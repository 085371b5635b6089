import { ErrorCode } from "../model/error_code.ts";
import type { apiVersionsRequest } from "./api/18_api_versions.ts";
import type { ValueOf } from "./schema.ts";

export interface NodeIdentity {
  readonly clusterId: string;
  readonly nodeId: number;
}

export const OTHER_CLUSTER: ErrorCode = ErrorCode.INCONSISTENT_CLUSTER_ID;
export const OTHER_NODE: ErrorCode = ErrorCode.REBOOTSTRAP_REQUIRED;

/**
 * The error code for an ApiVersions request that may be meant for another node. That request precedes authentication,
 * so the response names no ID, and only a client that knows the cluster ID can test a node ID.
 */
export function checkExpectedNode(
  { expectedClusterId, expectedNodeId }: ValueOf<typeof apiVersionsRequest>,
  self: NodeIdentity,
): ErrorCode {
  if (expectedClusterId === null) return ErrorCode.NONE;
  if (expectedClusterId !== self.clusterId) return OTHER_CLUSTER;
  return expectedNodeId === self.nodeId ? ErrorCode.NONE : OTHER_NODE;
}

/** Whether a request has only one of the two IDs of KIP-1242, which is invalid. */
export function namesHalfANode({ clusterId, nodeId }: ValueOf<typeof apiVersionsRequest>): boolean {
  return (clusterId === null) !== (nodeId === -1);
}

/**
 * Whether a client means to reach another node (KIP-1242). Nodes use `checkExpectedNode` among themselves, because it
 * also works on controller listeners and with releases that lack version 5.
 */
export function isMisrouted({ clusterId, nodeId }: ValueOf<typeof apiVersionsRequest>, self: NodeIdentity): boolean {
  return clusterId !== null && (clusterId !== self.clusterId || nodeId !== self.nodeId);
}
