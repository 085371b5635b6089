/** Gathers the state by which `millrace cluster` and the web UI evaluate a cluster. */
import type { Cluster } from "../../cluster/client/cluster.ts";
import { canonicalHost, formatHostAndPort } from "../../core/config/listener.ts";
import type { Clock } from "../../io/clock.ts";
import { responds } from "./broker_probe.ts";
import { describeCluster } from "./brokers.ts";
import type { ListedBroker } from "./brokers.ts";
import type { PartitionState } from "./cluster_risks.ts";
import { queryQuorum } from "./cluster_summary.ts";
import type { State } from "./cluster_summary.ts";

export interface StateSource {
  readonly cluster: Cluster;
  /** Controllers without a leader never respond, which blocks the connection. */
  readonly controllers: Cluster;
  readonly clock: Clock;
  partitionsOf(hasController: boolean): Promise<readonly PartitionState[]>;
  isDrained(brokerId: number): boolean | Promise<boolean>;
}

type Broker = State["brokers"][number];

export async function clusterStateOf(source: StateSource): Promise<State> {
  const { cluster } = source;
  // Apache Kafka before 4.0 cannot list fenced brokers.
  const described = await describeCluster(cluster, true).catch(() => describeCluster(cluster, false));
  const [listed, controllers] = await Promise.all([
    Promise.all(described.brokers.map((broker) => brokerStateOf(source, broker))),
    queryQuorum(source.controllers),
  ]);
  const partitions = await source.partitionsOf(controllers.quorum !== null);
  // Replica assignments reveal the brokers that are not listed.
  const missing = new Set(partitions.flatMap(({ replicas }) => replicas));
  for (const { id } of listed) missing.delete(id);
  const unlisted = Array.from(missing, (id): Broker => ({ id, isInService: false, isRunning: false, address: null }));
  const brokers = [...listed, ...unlisted].sort((one, other) => one.id - other.id);
  return { ...described, brokers, partitions, ...controllers };
}

async function brokerStateOf(source: StateSource, broker: ListedBroker): Promise<Broker> {
  const { firstId, host, id, isFenced, machine, port, rack } = broker;
  const isRunning = await responds(source.cluster, source.clock, id);
  if (isFenced) return { id, isInService: false, isRunning, address: null, firstId };
  const address = formatHostAndPort(host, port);
  const location = { address, host: canonicalHost(host), machine, rack, firstId };
  const health = isRunning ? { isRunning, isDrained: await source.isDrained(id) } : { unreachableAt: address };
  return { id, isInService: true, ...location, ...health };
}
