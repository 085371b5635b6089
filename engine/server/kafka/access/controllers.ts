/** Authorization on the controller listener, where nearly all controller-only APIs are restricted to nodes. */
import { ErrorCode } from "../../../core/model/error_code.ts";
import type { describeClusterRequest, describeClusterResponse } from "../../../core/wire/api/60_describe_cluster.ts";
import { ACT_IN_CLUSTER, ALTER_CLUSTER } from "../../security/needs.ts";
import { CLUSTER_DENIED, guard } from "./guard.ts";
import type { Guard } from "./guard.ts";
import { ACCESS } from "./table.ts";

/** `nothing` holds the required fields of the error response, other than its code. */
function forNodes(nothing: object = {}): Guard {
  return (request, { go, permissions }) =>
    permissions.allow(ACT_IN_CLUSTER)
      ? go(request)
      : Promise.resolve({ errorCode: ErrorCode.CLUSTER_AUTHORIZATION_FAILED, ...nothing });
}

const describeCluster = guard<typeof describeClusterRequest, typeof describeClusterResponse>(
  (request, { go, permissions }) =>
    permissions.allow(ALTER_CLUSTER) ? go(request) : { ...CLUSTER_DENIED, clusterId: "", brokers: [] },
);

export const CONTROLLER_ACCESS = {
  ...ACCESS,
  Produce: forNodes({ responses: [] }), // forwarded znode writes, whose entries carry client identities
  Fetch: forNodes({ responses: [] }),
  Vote: forNodes({ topics: [] }),
  BeginQuorumEpoch: forNodes({ topics: [] }),
  EndQuorumEpoch: forNodes({ topics: [] }),
  AlterPartition: forNodes({ topics: [] }),
  Envelope: forNodes(),
  FetchSnapshot: forNodes({ topics: [] }),
  UpdateRaftVoter: forNodes(),
  DescribeCluster: describeCluster,
  BrokerRegistration: forNodes(),
  BrokerHeartbeat: forNodes({ shouldShutDown: false }),
  AllocateProducerIds: forNodes({ producerIdStart: 0, producerIdLen: 0 }),
  ControllerRegistration: forNodes({ errorMessage: null }),
  AssignReplicasToDirs: forNodes({ directories: [] }),
} as const satisfies Readonly<Record<string, Guard>>;
