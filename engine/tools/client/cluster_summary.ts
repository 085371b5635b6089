import { within } from "../../io/async/wait.ts";
import { SystemClock } from "../../io/clock.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError, UsageError } from "../../core/model/errors.ts";
import { brokerConfigs } from "./broker_configs.ts";
import type { Cluster } from "../../cluster/client/cluster.ts";
import type { BrokerState, ClusterState, QuorumState } from "./cluster_risks.ts";
import { ConnectionLost } from "../../cluster/client/connection_lost.ts";
import { describeQuorum, hasFixedVoters, isFollowing } from "../../cluster/client/described_quorum.ts";

/** A timeout is needed because controllers without a leader never respond. */
const QUORUM_MS_MAX = 5_000;
const AUTO_GROW = "controller.quorum.auto.grow.enable";

type BrokerStatus = "in service" | "draining" | "drained" | "no response" | "not there";

export interface State extends ClusterState {
  readonly clusterId: string | null;
  /** Some topics are missing from `partitions`, because the user may not describe them. Defaults to false. */
  readonly hasHiddenTopics?: boolean;
  readonly brokers: readonly (BrokerState & { readonly address: string | null })[];
}

/** The quorum is null if the controllers do not respond in time, or the user may not ask them. */
export async function queryQuorum(cluster: Cluster): Promise<Pick<ClusterState, "quorum" | "isQuorumHidden">> {
  try {
    const quorum = await within(new SystemClock(), QUORUM_MS_MAX, describeQuorum(cluster), () => null);
    const leader = quorum?.voters.find(({ id }) => id === quorum.leaderId);
    if (quorum === null || leader === undefined) return { quorum: null };
    const voters = quorum.voters.map((voter) => ({ id: voter.id, isFollowing: isFollowing(quorum, voter) }));
    const mayNeedVoters = voters.length < 3 && voters.length + quorum.observers.length > 1;
    const isConfigured = mayNeedVoters && (await lacksAutoGrow(cluster, leader.id));
    const { impairedBrokers, sickBrokers } = quorum;
    const optional = {
      ...(isConfigured && { isConfigured }),
      ...(impairedBrokers && { impairedBrokers }),
      ...(sickBrokers && { sickBrokers }),
    };
    return { quorum: { leaderId: leader.id, voters, isFixed: hasFixedVoters(quorum), ...optional } };
  } catch (error) {
    const isUnavailable = [ConnectionLost, KafkaError, UsageError].some((kind) => error instanceof kind);
    if (!isUnavailable) throw error;
    const isDenied = error instanceof KafkaError && error.errorCode === ErrorCode.CLUSTER_AUTHORIZATION_FAILED;
    return { quorum: null, isQuorumHidden: isDenied };
  }
}

/** False if the node does not tell. */
async function lacksAutoGrow(cluster: Cluster, brokerId: number): Promise<boolean> {
  const configs = await brokerConfigs(cluster, brokerId, [AUTO_GROW]);
  return configs !== null && configs.get(AUTO_GROW) !== "true";
}

/** A row for each node. */
export function summaryOf({ brokers, clusterId, partitions, quorum }: State) {
  const voters = quorum?.voters ?? [];
  const ids = [...new Set([...brokers, ...voters].map(({ id }) => id))].sort((one, other) => one - other);
  // Otherwise the addresses tell the machines.
  const showsMachines = brokers.some(({ firstId, host, machine }) => firstId !== undefined || machine !== host);
  const counts = new Map(ids.map((id) => [id, { leads: 0, replicas: 0, inSync: 0 }]));
  for (const { isr, leader, replicas } of partitions) {
    if (counts.has(leader)) counts.get(leader)!.leads++;
    for (const id of replicas) {
      const count = counts.get(id);
      if (count === undefined) continue;
      count.replicas++;
      if (isr.includes(id)) count.inSync++;
    }
  }
  const nodes = ids.map((id) => {
    const broker = brokers.find((each) => each.id === id);
    return {
      id,
      address: broker?.address ?? null,
      ...(showsMachines && broker?.machine !== undefined && { machine: broker.machine }),
      isInService: broker?.isInService ?? null,
      ...(broker?.isDrained === true && { isDrained: true }),
      status: broker === undefined ? null : statusOf(broker, counts.get(id)!.replicas),
      controller: roleOf(id, quorum),
      ...counts.get(id)!,
    };
  });
  return { clusterId, nodes };
}

/** A dead broker stays in service until a controller fences it, and without a quorum none does. */
function statusOf({ isDrained, isInService, unreachableAt }: BrokerState, replicas: number): BrokerStatus {
  if (!isInService) return "not there";
  if (unreachableAt !== undefined) return "no response";
  if (isDrained === true) return replicas > 0 ? "draining" : "drained";
  return "in service";
}

function roleOf(id: number, quorum: QuorumState | null): "active" | "standby" | "silent" | null {
  const voter = quorum?.voters.find((each) => each.id === id);
  if (voter === undefined) return null;
  return id === quorum!.leaderId ? "active" : voter.isFollowing ? "standby" : "silent";
}
