/** RegistryForward (1000), version 0: serves a schema registry request that another broker has authenticated. */
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import { parsePrincipal } from "../../../core/model/principal.ts";
import { registryForwardRequest, registryForwardResponse } from "../../../core/wire/api/1000_registry_forward.ts";
import { findApi } from "../../../core/wire/apis.ts";
import { ACT_IN_CLUSTER } from "../../security/needs.ts";
import { servedApi } from "../call.ts";

export const registryForward = servedApi(
  findApi(registryForwardRequest.apiKey),
  registryForwardRequest,
  registryForwardResponse,
  async ({ body, clientHost: host, method, path, principal, query, seenOffset }, call) => {
    const { access, registry } = call.services;
    const failed = (errorCode: ErrorCode, errorMessage: string) => ({
      errorCode,
      errorMessage,
      status: 0,
      body: new Uint8Array(0),
    });
    if (access?.permissionsOf(call).allow(ACT_IN_CLUSTER) === false) {
      return failed(ErrorCode.CLUSTER_AUTHORIZATION_FAILED, "forwarding needs ClusterAction on the cluster");
    }
    if (registry === null) return failed(ErrorCode.NOT_COORDINATOR, "the leader has no registry yet");
    try {
      const request = { method, path, query, body: new TextDecoder().decode(body) };
      const caller = principal === "" ? null : { principal: parsePrincipal(principal), host };
      const response = await (seenOffset < 0
        ? registry.respondAsLeader(request, caller)
        : registry.respondAsReplica(request, caller, seenOffset));
      return { errorCode: ErrorCode.NONE, errorMessage: "", ...response, body: Buffer.from(response.body) };
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      return failed(error.errorCode, error.message);
    }
  },
);
