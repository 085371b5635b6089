/**
 * Broker, topic and group configs that have no effect, but are parsed, validated and described because other configs
 * depend on them. Those with no dependents are in `broker_config_inert.ts`.
 */
const WITHOUT_EFFECT: ReadonlySet<string> = new Set([
  // The lz4 encoder has only one level.
  "compression.lz4.level",
  // Share groups have only one assignor, and it does not wait for partition state to be initialized.
  "group.share.assignors",
  "group.share.initialize.retry.interval.ms",
  // Kafka 4.4 defines these for features that it does not have yet: background assignment and warm-up tasks.
  "consumer.assignor.offload.enable",
  "group.consumer.assignor.offload.enable",
  "group.share.assignor.offload.enable",
  "group.streams.assignor.offload.enable",
  "group.streams.max.warmup.replicas",
  "group.streams.num.warmup.replicas",
  "share.assignor.offload.enable",
  "streams.assignor.offload.enable",
  "streams.num.warmup.replicas",
  // Two-phase commit is not offered to clients.
  "transaction.two.phase.commit.enable",
]);

/** These apply only in a cluster: on a single node each partition has one replica, which is the leader. */
const CLUSTER_ONLY: ReadonlySet<string> = new Set([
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

/** Whether the config has no effect on a single node. */
export function isWithoutEffect(name: string): boolean {
  return WITHOUT_EFFECT.has(name) || CLUSTER_ONLY.has(name);
}

export function isOnlyOfClusters(name: string): boolean {
  return CLUSTER_ONLY.has(name);
}
