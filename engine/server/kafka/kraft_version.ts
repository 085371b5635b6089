import { sharedApi } from "./call.ts";
import type { AnswerOf, NodeCall, NodeServices, ServedApi } from "./call.ts";
import { answerVersions } from "./handlers/api_versions.ts";
import { answerUpdateFeatures } from "./handlers/update_features.ts";
import { whyUnsupportedBy } from "../../cluster/metadata/known_features.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { MetadataQuorum } from "../../cluster/quorum/metadata_quorum.ts";
import { KRAFT_VERSIONS } from "../../cluster/raft/voters/voter_set.ts";
import { apiVersionsRequest, apiVersionsResponse } from "../../core/wire/api/18_api_versions.ts";
import { updateFeaturesRequest, updateFeaturesResponse } from "../../core/wire/api/57_update_features.ts";
import { findApi } from "../../core/wire/apis.ts";
import type { ValueOf } from "../../core/wire/schema.ts";

const KRAFT_VERSION = "kraft.version";

type Quorum = Pick<MetadataQuorum, "kraftVersion" | "makeVotersChangeable">;

/**
 * Adds kraft.version to the feature APIs. It is stored in the quorum's control records, not in the metadata, and cannot
 * be downgraded (KIP-853).
 */
export function kraftVersionApis(quorum: Quorum): ServedApi<NodeServices>[] {
  return [
    sharedApi(findApi(apiVersionsRequest.apiKey), apiVersionsRequest, apiVersionsResponse, (request, call) =>
      answerVersions(request, call, quorum.kraftVersion),
    ),
    sharedApi(findApi(updateFeaturesRequest.apiKey), updateFeaturesRequest, updateFeaturesResponse, (request, call) =>
      updateFeatures(request, call, quorum),
    ),
  ];
}

async function updateFeatures(
  request: ValueOf<typeof updateFeaturesRequest>,
  call: NodeCall,
  quorum: Quorum,
): Promise<AnswerOf<typeof updateFeaturesResponse>> {
  const own = request.featureUpdates.findLast(({ feature }) => feature === KRAFT_VERSION);
  if (own === undefined) return answerUpdateFeatures(request, call);
  const others = request.featureUpdates.filter(({ feature }) => feature !== KRAFT_VERSION);
  const refused = (errorCode: ErrorCode, errorMessage: string) => ({ errorCode, errorMessage, results: [] });
  const { maxVersionLevel: level } = own;
  if (level < quorum.kraftVersion || level > KRAFT_VERSIONS.max) {
    const text = `kraft.version ${level} is not possible: it is ${quorum.kraftVersion}, and never goes back`;
    return refused(ErrorCode.INVALID_UPDATE_VERSION, text);
  }
  const unsupportedReason = whyUnsupportedBy(call.services.store, KRAFT_VERSION, level);
  if (unsupportedReason !== null) return refused(ErrorCode.INVALID_UPDATE_VERSION, unsupportedReason);
  const response = await answerUpdateFeatures({ ...request, featureUpdates: others }, call);
  if (response.errorCode !== ErrorCode.NONE || request.validateOnly || level === 0) return response;
  try {
    await quorum.makeVotersChangeable();
    return response;
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error;
    return refused(error.errorCode, error.message);
  }
}
