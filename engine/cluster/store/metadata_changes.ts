import {
  incrementalAlterConfigsRequest,
  incrementalAlterConfigsResponse,
} from "../../core/wire/api/44_incremental_alter_configs.ts";
import type { DescribeRequest, DescribedResource } from "../metadata/configs/describe_configs.ts";
import { describeResource } from "../metadata/configs/describe_configs.ts";
import type { MetadataImage } from "../metadata/image.ts";
import type { Outcome } from "../metadata/plans/plan.ts";
import { refused } from "../metadata/plans/plan.ts";
import type { AlteredResource, FullAlteration, IncrementalAlteration } from "../metadata/plans/plan_configs.ts";
import { planAlterConfigs, planIncrementalAlterConfigs } from "../metadata/plans/plan_configs.ts";
import type { GrownTopic, PartitionsRequest } from "../metadata/plans/plan_partitions.ts";
import { planCreatePartitions } from "../metadata/plans/plan_partitions.ts";
import type { DeletedTopic, TopicReference } from "../metadata/plans/plan_topic_deletion.ts";
import { planDeleteTopics } from "../metadata/plans/plan_topic_deletion.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import type { CreatedTopic, TopicRequest } from "../metadata/plans/plan_topics.ts";
import type { RemoteController } from "./remote_controller.ts";
import type { Planner, Validation } from "./store_metadata.ts";

/** The cluster's metadata as one node has it: a Store, or a controller. */
export interface MetadataAccess {
  readonly clusterId: string;
  readonly nodeId: number;
  readonly image: MetadataImage;
  /** Dynamic values included. */
  readonly config: BrokerConfig;
  /** Null: this node changes the metadata itself. */
  readonly controller: RemoteController | null;
  /** The one way to change metadata: runs `plan` on the latest image, and commits its records. */
  change<Result extends Outcome>(plan: Planner<Result>, how?: Validation): Promise<readonly Result[]>;
  /** `change` with `planCreateTopics`, once deleted topics of the same names have left this node's disks. */
  createTopics(requests: readonly TopicRequest[], how: Validation): Promise<readonly CreatedTopic[]>;
  /** Absent: this node has no partitions. */
  deletionsDone?(): Promise<unknown>;
  readonly deletionGuard?: DeletionGuard | null;
}

/** An embedded database, whose commits span topics. It calls `remove` once none of them involves these. */
export interface DeletionGuard {
  deleting<Result>(topics: readonly string[], remove: () => Promise<Result>): Promise<Result>;
}

export async function deleteTopics(
  metadata: MetadataAccess,
  references: readonly TopicReference[],
): Promise<readonly DeletedTopic[]> {
  if (!metadata.config.flag("delete.topic.enable")) {
    const disabled = refused(ErrorCode.TOPIC_DELETION_DISABLED, "Topic deletion is disabled.");
    return references.map((reference) => ({ ...reference, ...disabled }));
  }
  const remove = () => metadata.change((context) => planDeleteTopics(context, references));
  const names = references.flatMap(({ name, topicId }) => name ?? metadata.image.topicById(topicId)?.name ?? []);
  const deleted = await (metadata.deletionGuard?.deleting(names, remove) ?? remove());
  await metadata.deletionsDone?.();
  return deleted;
}

export function createPartitions(
  metadata: MetadataAccess,
  requests: readonly PartitionsRequest[],
  how: Validation,
): Promise<readonly GrownTopic[]> {
  return metadata.change((context) => planCreatePartitions(context, requests), how);
}

export function incrementalAlterConfigs(
  metadata: MetadataAccess,
  resources: readonly IncrementalAlteration[],
  how: Validation,
): Promise<readonly AlteredResource[]> {
  return metadata.change((context) => planIncrementalAlterConfigs(context, resources), how);
}

/** For a change that this broker needs, whoever the controller is. */
export async function alterOnOwnBehalf(metadata: MetadataAccess, resource: IncrementalAlteration): Promise<Outcome> {
  const request = { resources: [resource], validateOnly: false };
  if (metadata.controller === null) return (await incrementalAlterConfigs(metadata, [resource], request))[0]!;
  const call = { request: incrementalAlterConfigsRequest, response: incrementalAlterConfigsResponse };
  return (await metadata.controller.call(call, request)).responses[0] as Outcome;
}

export function alterConfigs(
  metadata: MetadataAccess,
  resources: readonly FullAlteration[],
  how: Validation,
): Promise<readonly AlteredResource[]> {
  return metadata.change((context) => planAlterConfigs(context, resources), how);
}

export function describeConfigs(
  { config, image }: MetadataAccess,
  requests: readonly DescribeRequest[],
): readonly DescribedResource[] {
  return requests.map((request) => describeResource(image, config, request));
}
