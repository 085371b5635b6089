/**
 * AlterConfigs (33), versions 0-2: the older call, which replaces all configs of a resource: what it
 * does not name goes back to its default.
 */
import { alterConfigsRequest, alterConfigsResponse } from "../../../core/wire/api/33_alter_configs.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { servedApi } from "../call.ts";
import type { AnswerOf, Call } from "../call.ts";
import { alterInParts } from "../alter_in_parts.ts";

export const alterConfigs = servedApi(
  findApi(alterConfigsRequest.apiKey),
  alterConfigsRequest,
  alterConfigsResponse,
  handle,
);

async function handle(
  request: ValueOf<typeof alterConfigsRequest>,
  call: Call,
): Promise<AnswerOf<typeof alterConfigsResponse>> {
  const { resources, validateOnly } = request;
  const responses = await alterInParts(call, resources, (part) =>
    call.services.store.alterConfigs(part, { validateOnly }));
  return { responses };
}
