/** The planners that work in steps, each run to its end, for tests of what a whole change does. */
import * as membership from "../../engine/cluster/controller/membership.ts";
import * as directories from "../../engine/cluster/controller/plan_directories.ts";
import * as reassignments from "../../engine/cluster/controller/plan_reassignments.ts";
import * as unregistration from "../../engine/cluster/controller/plan_unregistration.ts";
import * as registration from "../../engine/cluster/controller/registration.ts";
import type { ClusterView } from "../../engine/cluster/controller/cluster_view.ts";
import type { Plan, Steps } from "../../engine/cluster/metadata/plans/plan.ts";
import * as configs from "../../engine/cluster/metadata/plans/plan_configs.ts";
import * as partitions from "../../engine/cluster/metadata/plans/plan_partitions.ts";
import * as deletion from "../../engine/cluster/metadata/plans/plan_topic_deletion.ts";
import * as topics from "../../engine/cluster/metadata/plans/plan_topics.ts";
import type { MetadataRecord } from "../../engine/cluster/metadata/records.ts";

export function wholePlan<Result>(steps: Steps<Result>): Plan<Result> {
  const all = [...steps];
  return { records: all.flatMap(({ records }) => records), results: all.flatMap(({ results }) => results) };
}

function whole<Args extends unknown[], Result>(plan: (...args: Args) => Steps<Result>) {
  return (...args: Args) => wholePlan(plan(...args));
}

function recordsOf<Args extends unknown[]>(plan: (...args: Args) => Steps<unknown>) {
  return (...args: Args) => wholePlan(plan(...args)).records;
}

export const planCreateTopics = whole(topics.planCreateTopics);
export const planCreatePartitions = whole(partitions.planCreatePartitions);
export const planAlterConfigs = whole(configs.planAlterConfigs);
export const planIncrementalAlterConfigs = whole(configs.planIncrementalAlterConfigs);
export const planDeleteTopics = whole(deletion.planDeleteTopics);
export const planReassignments = whole(reassignments.planReassignments);
export const planElections = whole(reassignments.planElections);
export const planUnregisterBroker = whole(unregistration.planUnregisterBroker);
export const planDirectories = whole(directories.planDirectories);
export const loseDirectories = recordsOf(directories.loseDirectories);
export const beginShutdown = recordsOf(membership.beginShutdown);
export const replaceIncarnation = recordsOf(membership.replaceIncarnation);
export const unregisterBroker = recordsOf(membership.unregisterBroker);
export const fenceBroker = recordsOf((view: ClusterView, id: number) => membership.fenceBrokers(view, [id]));
export const unfenceBroker = recordsOf((view: ClusterView, id: number) => membership.unfenceBrokers(view, [id]));

/** `nextOffset` is that of the first record. */
export type RegistrationContext = Omit<registration.RegistrationContext, "nextOffset"> & { nextOffset: number };

export function registerBroker(
  view: ClusterView,
  wanted: registration.BrokerRegistration,
  context: RegistrationContext,
) {
  const records: MetadataRecord[] = [];
  const nextOffset = () => context.nextOffset + records.length;
  const steps = registration.registerBroker(view, wanted, { ...context, nextOffset });
  for (let step = steps.next(); ; step = steps.next()) {
    if (step.done === true) return { ...step.value, records };
    records.push(...step.value.records);
  }
}
