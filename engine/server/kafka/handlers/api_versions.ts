/**
 * ApiVersions (18), versions 0-5: which APIs are served in which versions, and which features the cluster
 * has finalized.
 *
 * - The answer always carries response header version 0 (KIP-511).
 * - A version that is not served gets the body of version 0 with UNSUPPORTED_VERSION and ApiVersions
 *   alone; the request body is not looked at.
 * - From version 3 the client names its software; a name or version that is not a plain word gets
 *   INVALID_REQUEST and no keys.
 * - A request that is meant for another node or cluster gets an error and no keys.
 * - Version 5 names a cluster and a node, or neither (KIP-1242). As in Kafka, only a broker compares them with its
 *   own, and only once the client has authenticated.
 * - A forwarded request reaches the controller as it is, so only versions that it serves are offered.
 * - Supported features whose lowest level is 0 are left out below version 4 (old clients refuse them);
 *   finalized features of level 0 are left out always. So are those that a Kafka finalized in this
 *   directory and that are not served here: a client that sees them uses them.
 */
import { QUORUM_FEATURE } from "../../../cluster/metadata/known_features.ts";
import { SERVED_FEATURES } from "../../../cluster/metadata/record_versions.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { apiVersionsRequest, apiVersionsResponse } from "../../../core/wire/api/18_api_versions.ts";
import { findApi } from "../../../core/wire/apis.ts";
import { checkExpectedNode, isMisrouted, namesHalfANode } from "../../../core/wire/expected_node.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { MessageReply, sharedApi } from "../call.ts";
import type { AnswerOf, NodeCall } from "../call.ts";

const SOFTWARE_WORD = /^[a-zA-Z0-9](?:[a-zA-Z0-9\-.]*[a-zA-Z0-9])?$/;
const SOFTWARE_SINCE_VERSION = 3;
const ZERO_LEVELS_SINCE_VERSION = 4;

const API_VERSIONS = findApi(apiVersionsRequest.apiKey)!;

/** A controller listener replaces this handler with one that calls `answerVersions` alone. */
export const apiVersions = sharedApi(API_VERSIONS, apiVersionsRequest, apiVersionsResponse, (request, call) => {
  const response = answerVersions(request, call);
  if (request.asksOwnApis) call.caller.knowsOwnTags = true;
  const isChecked = response.errorCode === ErrorCode.NONE && call.caller.login?.isAuthenticated !== false;
  if (!isChecked || !isMisrouted(request, call.services.store)) return response;
  return { errorCode: ErrorCode.REBOOTSTRAP_REQUIRED, apiKeys: [] };
});

export function answerUnsupportedVersion(call: NodeCall): void {
  const { first, last } = API_VERSIONS.versions;
  call.answer(new MessageReply(apiVersionsResponse, {
    errorCode: ErrorCode.UNSUPPORTED_VERSION,
    apiKeys: [{ apiKey: API_VERSIONS.key, minVersion: first, maxVersion: last }],
  }));
}

/** `kraftVersion`: the level of the quorum's own feature; a node that is alone does not offer it. */
export function answerVersions(
  request: ValueOf<typeof apiVersionsRequest>,
  call: NodeCall,
  kraftVersion = call.services.store.controller?.kraftVersion,
): AnswerOf<typeof apiVersionsResponse> {
  const { clientSoftwareName: name, clientSoftwareVersion: version } = request;
  const isNamed = SOFTWARE_WORD.test(name) && SOFTWARE_WORD.test(version);
  if ((call.version >= SOFTWARE_SINCE_VERSION && !isNamed) || namesHalfANode(request)) {
    return { errorCode: ErrorCode.INVALID_REQUEST, apiKeys: [] };
  }
  const errorCode = checkExpectedNode(request, call.services.store);
  if (errorCode !== ErrorCode.NONE) return { errorCode, apiKeys: [] };
  const { controller } = call.services.store;
  const apiKeys = call.services.apis
    .filter(({ isAdvertised }) => isAdvertised !== false)
    .flatMap(({ api: { advertisedVersions: own, key }, isForwarded = false }) => {
      const range = controller !== null && isForwarded ? controller.commonVersions(key, own) : own;
      return range === null ? [] : [{ apiKey: key, minVersion: range.first, maxVersion: range.last }];
    })
    .sort((one, other) => one.apiKey - other.apiKey);
  const ownApiKeys = (request.asksOwnApis ? (call.services.ownApis ?? []) : []).map(({ api: { key, versions } }) => ({
    apiKey: key,
    minVersion: versions.first,
    maxVersion: versions.last,
  }));
  return { errorCode: ErrorCode.NONE, apiKeys, ownApiKeys, ...features(call, kraftVersion) };
}

function features(call: NodeCall, kraftVersion: number | undefined) {
  const { image } = call.services.store;
  const [served, levels] = [new Map(SERVED_FEATURES), new Map(image.features)];
  if (kraftVersion !== undefined) {
    const { maxSupportedVersion: max, minSupportedVersion: min, name } = QUORUM_FEATURE;
    served.set(name, { min, max });
    levels.set(name, kraftVersion);
  }
  const supported = [...served]
    .filter(([, { min }]) => min > 0 || call.version >= ZERO_LEVELS_SINCE_VERSION)
    .map(([name, { min, max }]) => ({ name, minVersion: min, maxVersion: max }));
  const finalized = [...levels]
    .filter(([name, level]) => level > 0 && served.has(name))
    .map(([name, level]) => ({ name, maxVersionLevel: level, minVersionLevel: level }));
  return {
    supportedFeatures: supported,
    finalizedFeatures: finalized,
    finalizedFeaturesEpoch: image.position.offset,
  };
}
