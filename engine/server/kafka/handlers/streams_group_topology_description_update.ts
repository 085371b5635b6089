/**
 * StreamsGroupTopologyDescriptionUpdate (93), version 0. Kafka stores descriptions only through a Java plugin, and
 * without one responds with UNSUPPORTED_VERSION. Clients send this request only if a heartbeat response asks for it.
 */
import { ErrorCode } from "../../../core/model/error_code.ts";
import {
  streamsGroupTopologyDescriptionUpdateRequest,
  streamsGroupTopologyDescriptionUpdateResponse,
} from "../../../core/wire/api/93_streams_group_topology_description_update.ts";
import { findApi } from "../../../core/wire/apis.ts";
import { servedApi } from "../call.ts";
import type { ServedApi } from "../call.ts";

export const streamsGroupTopologyDescriptionUpdate: ServedApi = servedApi(
  findApi(streamsGroupTopologyDescriptionUpdateRequest.apiKey),
  streamsGroupTopologyDescriptionUpdateRequest,
  streamsGroupTopologyDescriptionUpdateResponse,
  () => ({
    errorCode: ErrorCode.UNSUPPORTED_VERSION,
    errorMessage: "The broker does not store topology descriptions.",
  }),
);
