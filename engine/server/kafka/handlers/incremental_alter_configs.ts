/**
 * IncrementalAlterConfigs (44), versions 0-1: sets, deletes, appends to and subtracts from configs of
 * topics, brokers, groups and metrics subscriptions (KIP-339), and sets log levels. A resource is altered as
 * a whole or not at all.
 */
import { ConfigResourceType } from "../../../cluster/metadata/image.ts";
import { separateDuplicates } from "../../../cluster/metadata/plans/plan.ts";
import { resourceKey } from "../../../cluster/metadata/plans/plan_configs.ts";
import type { IncrementalAlteration } from "../../../cluster/metadata/plans/plan_configs.ts";
import * as changes from "../../../cluster/store/metadata_changes.ts";
import {
  incrementalAlterConfigsRequest,
  incrementalAlterConfigsResponse,
} from "../../../core/wire/api/44_incremental_alter_configs.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { sharedApi } from "../call.ts";
import type { AnswerOf, NodeCall } from "../call.ts";
import { alterInParts } from "../alter_in_parts.ts";
import { alterLoggers } from "../logger_configs.ts";

export const incrementalAlterConfigs = sharedApi(
  findApi(incrementalAlterConfigsRequest.apiKey),
  incrementalAlterConfigsRequest,
  incrementalAlterConfigsResponse,
  handle,
);

async function handle(
  request: ValueOf<typeof incrementalAlterConfigsRequest>,
  call: NodeCall,
): Promise<AnswerOf<typeof incrementalAlterConfigsResponse>> {
  const { resources, validateOnly } = request;
  const { logger, store } = call.services;
  // Levels live in this process: they are nothing for the metadata. Repeated ones are refused there.
  const { unique } = separateDuplicates(resources.map(resourceKey));
  const isLogger = (resource: IncrementalAlteration) =>
    resource.resourceType === ConfigResourceType.BROKER_LOGGER && unique.has(resourceKey(resource));
  const loggers = resources.filter(isLogger);
  const others = resources.filter((resource) => !isLogger(resource));
  return {
    responses: [
      ...loggers.map((resource) => alterLoggers(logger, store.nodeId, resource, validateOnly)),
      ...await alterInParts(call, others, (part) =>
        changes.incrementalAlterConfigs(store, part, { validateOnly })),
    ],
  };
}
