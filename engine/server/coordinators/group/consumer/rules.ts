import { groupConfig } from "../../../../cluster/metadata/configs/group_configs.ts";
import type { MetadataImage } from "../../../../cluster/metadata/image.ts";
import { consumerAssignorsIn } from "../../../../core/config/assignor_names.ts";
import type { BrokerConfig } from "../../../../core/config/broker_config.ts";
import type { Assignor } from "./assignor.ts";
import { ASSIGNORS } from "./assignors.ts";
import type { ConsumerRules } from "./plan.ts";

/**
 * Names of the assignors that members may ask for; the first is for those that do not. Custom classes are
 * not served: where nothing else is configured, Kafka's own two are.
 */
export function assignorsOf(config: BrokerConfig): string[] {
  const known = consumerAssignorsIn(config.list("group.consumer.assignors"));
  return known.length > 0 ? known : [...ASSIGNORS.keys()];
}

export function rulesOf(config: BrokerConfig, image: MetadataImage, groupId: string): ConsumerRules {
  const own = groupConfig(image, config, groupId);
  const policy = (config.text("group.consumer.migration.policy") ?? "BIDIRECTIONAL").toUpperCase();
  return {
    membersMax: config.number("group.consumer.max.size"),
    sessionTimeoutMs: own.number("consumer.session.timeout.ms"),
    heartbeatIntervalMs: own.number("consumer.heartbeat.interval.ms"),
    assignmentIntervalMs: own.number("consumer.assignment.interval.ms"),
    regexRefreshMs: config.number("group.consumer.regex.refresh.interval.ms"),
    assignors: new Map(assignorsOf(config).map((name): [string, Assignor] => [name, ASSIGNORS.get(name)!])),
    servesClassicMembers: policy !== "DISABLED",
    mayUpgrade: policy === "UPGRADE" || policy === "BIDIRECTIONAL",
    mayDowngrade: policy === "DOWNGRADE" || policy === "BIDIRECTIONAL",
    classicMembersMax: config.number("group.max.size"),
  };
}
