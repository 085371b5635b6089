import type { DescribeRequest, DescribedResource } from "../metadata/describe_configs.ts";
import { describeResource } from "../metadata/describe_configs.ts";
import type { MetadataImage } from "../metadata/image.ts";
import type { Outcome } from "../metadata/plan.ts";
import { refused } from "../metadata/plan.ts";
import type { AlteredResource, FullAlteration, IncrementalAlteration } from "../metadata/plan_configs.ts";
import { planAlterConfigs, planIncrementalAlterConfigs } from "../metadata/plan_configs.ts";
import type { GrownTopic, PartitionsRequest } from "../metadata/plan_partitions.ts";
import { planCreatePartitions } from "../metadata/plan_partitions.ts";
import type { DeletedTopic, TopicReference } from "../metadata/plan_topic_deletion.ts";
import { planDeleteTopics } from "../metadata/plan_topic_deletion.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import type { Planner, Validation } from "./store_metadata.ts";

/** What administrators change, wherever the metadata is kept. */
export abstract class Administration {
  abstract get image(): MetadataImage;
  abstract get config(): BrokerConfig;

  /** Carries out what is planned on the latest metadata. */
  abstract change<Result extends Outcome>(
    plan: Planner<Result>,
    how?: Validation,
  ): Promise<readonly Result[]>;

  deleteTopics(references: readonly TopicReference[]): Promise<readonly DeletedTopic[]> {
    if (!this.config.flag("delete.topic.enable")) {
      const disabled = refused(ErrorCode.TOPIC_DELETION_DISABLED, "Topic deletion is disabled.");
      return Promise.resolve(references.map((reference) => ({ ...reference, ...disabled })));
    }
    return this.change((context) => planDeleteTopics(context, references));
  }

  createPartitions(requests: readonly PartitionsRequest[], how: Validation): Promise<readonly GrownTopic[]> {
    return this.change((context) => planCreatePartitions(context, requests), how);
  }

  incrementalAlterConfigs(
    resources: readonly IncrementalAlteration[],
    how: Validation,
  ): Promise<readonly AlteredResource[]> {
    return this.change((context) => planIncrementalAlterConfigs(context, resources), how);
  }

  alterConfigs(resources: readonly FullAlteration[], how: Validation): Promise<readonly AlteredResource[]> {
    return this.change((context) => planAlterConfigs(context, resources), how);
  }

  describeConfigs(requests: readonly DescribeRequest[]): readonly DescribedResource[] {
    return requests.map((request) => describeResource(this.image, this.config, request));
  }
}
