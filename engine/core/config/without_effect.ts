/**
 * Configs of brokers, topics and groups that are read, judged and described like all others, because other
 * configs go by them, and that change nothing here. What no other config goes by, either, stands in
 * `broker_config_inert.ts`.
 */
const WITHOUT_EFFECT: ReadonlySet<string> = new Set([
  // lz4 is compressed in one way.
  "compression.lz4.level",
  // There is one assignor of share groups, and nothing to wait for between it and the state of a partition.
  "group.share.assignors",
  "group.share.initialize.retry.interval.ms",
  // Two-phase commit is not offered to clients.
  "transaction.two.phase.commit.enable",
]);

/** A single node has one replica of everything, which leads. A cluster honours these. */
const OF_CLUSTERS: ReadonlySet<string> = new Set([
  "follower.replication.throttled.replicas",
  "leader.replication.throttled.replicas",
  "min.insync.replicas",
  "offsets.topic.replication.factor",
  "share.coordinator.state.topic.min.isr",
  "share.coordinator.state.topic.replication.factor",
  "transaction.state.log.min.isr",
  "transaction.state.log.replication.factor",
  "unclean.leader.election.enable",
]);

/** On a single node. */
export function isWithoutEffect(name: string): boolean {
  return WITHOUT_EFFECT.has(name) || OF_CLUSTERS.has(name);
}

export function isOnlyOfClusters(name: string): boolean {
  return OF_CLUSTERS.has(name);
}
