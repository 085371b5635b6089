import type { Cluster } from "../../cluster/client/cluster.ts";
import { refuseError } from "../../cluster/client/coordinators.ts";
import { canonicalHost } from "../../core/config/listener.ts";
import { describeClusterRequest, describeClusterResponse } from "../../core/wire/api/60_describe_cluster.ts";

export interface ListedBroker {
  readonly id: number;
  readonly host: string;
  readonly port: number;
  readonly rack: string | null;
  /** Its machine.name, or else its host. Absent: unknown. */
  readonly machine?: string | undefined;
  /** For a further broker of a service: the first one. */
  readonly firstId?: number | undefined;
  readonly isFenced: boolean;
}

/** The brokers of the cluster by id; `cluster.broker(id)` connects to each. */
export async function allBrokers(cluster: Cluster, includeFencedBrokers = false): Promise<ListedBroker[]> {
  return (await describeCluster(cluster, includeFencedBrokers)).brokers;
}

export interface DescribedCluster {
  readonly clusterId: string;
  readonly brokers: ListedBroker[];
  /** The user may not describe some topics. Only Millrace tells, and only with the fenced brokers. */
  readonly hasHiddenTopics: boolean;
}

export async function describeCluster(cluster: Cluster, includeFencedBrokers: boolean): Promise<DescribedCluster> {
  const answer = await cluster.any(
    { request: describeClusterRequest, response: describeClusterResponse },
    { includeClusterAuthorizedOperations: false, includeFencedBrokers },
  );
  refuseError(answer.errorCode, "the cluster", answer.errorMessage);
  const machines = new Map(answer.machines.map(({ brokerId, name }) => [brokerId, name]));
  const firsts = new Map(answer.furtherBrokers.map(({ brokerId, firstId }) => [brokerId, firstId]));
  const brokers = answer.brokers
    .map(({ brokerId, host, port, rack, isFenced }) => {
      cluster.learn(brokerId, host, port);
      const machine = canonicalHost(machines.get(brokerId) ?? host);
      return { id: brokerId, host, port, rack, machine, firstId: firsts.get(brokerId), isFenced };
    })
    .sort((one, other) => one.id - other.id);
  return { clusterId: answer.clusterId, brokers, hasHiddenTopics: answer.hasHiddenTopics };
}
