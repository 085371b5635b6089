/**
 * AlterConfigs (33), versions 0-2: the older call, which replaces all configs of a resource: what it
 * does not name goes back to its default.
 */
import * as changes from "../../../cluster/store/metadata_changes.ts";
import { alterConfigsRequest, alterConfigsResponse } from "../../../core/wire/api/33_alter_configs.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { sharedApi } from "../call.ts";
import type { AnswerOf, NodeCall } from "../call.ts";
import { alterInParts } from "../alter_in_parts.ts";

export const alterConfigs = sharedApi(
  findApi(alterConfigsRequest.apiKey),
  alterConfigsRequest,
  alterConfigsResponse,
  handle,
);

async function handle(
  request: ValueOf<typeof alterConfigsRequest>,
  call: NodeCall,
): Promise<AnswerOf<typeof alterConfigsResponse>> {
  const { resources, validateOnly } = request;
  const responses = await alterInParts(call, resources, (part) =>
    changes.alterConfigs(call.services.store, part, { validateOnly }));
  return { responses };
}
