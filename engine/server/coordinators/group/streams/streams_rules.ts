import { groupConfig } from "../../../../cluster/metadata/configs/group_configs.ts";
import type { MetadataImage } from "../../../../cluster/metadata/image.ts";
import type { BrokerConfig } from "../../../../core/config/broker_config.ts";

/** The effective configuration of one group. */
export interface StreamsRules {
  readonly membersMax: number;
  readonly sessionTimeoutMs: number;
  readonly heartbeatIntervalMs: number;
  readonly assignmentIntervalMs: number;
  /** How long a new or empty group waits for more members before it assigns tasks. */
  readonly initialDelayMs: number;
  readonly standbyReplicas: number;
  /** The client tags that every member should have. */
  readonly rackAwareTags: readonly string[];
  readonly taskOffsetIntervalMs: number;
  readonly acceptableRecoveryLag: number;
}

export function streamsRulesOf(config: BrokerConfig, image: MetadataImage, groupId: string): StreamsRules {
  const own = groupConfig(image, config, groupId);
  return {
    membersMax: config.number("group.streams.max.size"),
    sessionTimeoutMs: own.number("streams.session.timeout.ms"),
    heartbeatIntervalMs: own.number("streams.heartbeat.interval.ms"),
    assignmentIntervalMs: own.number("streams.assignment.interval.ms"),
    initialDelayMs: own.number("streams.initial.rebalance.delay.ms"),
    standbyReplicas: own.number("streams.num.standby.replicas"),
    rackAwareTags: own.list("streams.rack.aware.assignment.tags"),
    taskOffsetIntervalMs: own.number("streams.task.offset.interval.ms"),
    acceptableRecoveryLag: own.number("streams.acceptable.recovery.lag"),
  };
}

/** Returns the assignor's configs under their stored names. A change triggers a new assignment. */
export function assignmentConfigsOf({ rackAwareTags, standbyReplicas }: StreamsRules): ReadonlyMap<string, string> {
  const configs = new Map([["num.standby.replicas", String(standbyReplicas)]]);
  // Kafka omits an empty list, so that groups from before 4.4 do not rebalance.
  if (rackAwareTags.length > 0) configs.set("rack.aware.assignment.tags", rackAwareTags.join());
  return configs;
}
