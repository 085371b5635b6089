import type { Exposition } from "../../server/metrics/exposition.ts";
import { measures } from "./commands.ts";
import type { ServerStatus } from "./commands.ts";

/** Help texts for `measures`. ZooKeeper's Prometheus provider exports all as gauges, which dashboards expect. */
const HELP: Readonly<Record<string, string>> = {
  avg_latency: "Mean time of a request, in milliseconds",
  max_latency: "Longest time of a request, in milliseconds",
  min_latency: "Shortest time of a request, in milliseconds",
  packets_received: "Requests since the start",
  packets_sent: "Responses and events since the start",
  num_alive_connections: "Connections of ZooKeeper clients",
  outstanding_requests: "Writes of this server's clients that are not applied yet",
  znode_count: "Znodes",
  watch_count: "Watches of this server's clients",
  ephemerals_count: "Ephemeral znodes",
  approximate_data_size: "Bytes of all paths and values",
  global_sessions: "Sessions of all servers",
  quorum_size: "Voters of the znodes' quorum",
  uptime: "Milliseconds since the start",
  learners: "Servers that fetch from this leader",
  synced_followers: "Voters that have caught up with this leader",
  synced_observers: "Servers without a vote that have caught up with this leader",
};

/** `status` null: the znodes are not served here at the moment. */
export function addZooMetrics(exposition: Exposition, status: ServerStatus | null): void {
  const mode = status?.mode ?? null;
  exposition.gauge("millrace_zookeeper_serving", "1 while this server has a leader").add(Number(mode !== null));
  const isLeader = mode === "leader" || mode === "standalone";
  exposition.gauge("millrace_zookeeper_leader", "1 on the leader of the znodes").add(Number(isLeader));
  if (status === null) return;
  exposition.gauge("millrace_zookeeper_zxid", "The last zxid that this server has applied").add(status.zxid);
  const values = measures(status);
  for (const [name, help] of Object.entries(HELP)) {
    if (name in values) exposition.gauge(name, help).add(Number(values[name]));
  }
}
