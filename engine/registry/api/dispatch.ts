/** Runs one request on a state: the leader's, or a replica's copy. */
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { RegistryRequest, RegistryResponse } from "../../server/kafka/registry_service.ts";
import { SchemaError } from "../formats/schema.ts";
import { RegistryCode, RegistryError } from "../state/errors.ts";
import { RawBody, parametersOf } from "./call.ts";
import type { ApiCall } from "./call.ts";
import { routeOf } from "./routes.ts";

export type CallParts = Omit<ApiCall, "args" | "query" | "body">;

/** Rejects with what is not the client's fault. */
export async function dispatch(
  { body, method, path, query }: RegistryRequest,
  parts: CallParts,
): Promise<RegistryResponse> {
  const { change, clusterId, dependsOnlyOn, paced, permissions, schemas, state } = parts;
  try {
    const { args, handler } = routeOf(method, path);
    const call = {
      state,
      schemas,
      paced,
      args,
      query: parametersOf(query),
      body,
      permissions,
      clusterId,
      change,
      dependsOnlyOn,
    };
    const result = await paced(() => handler(call));
    return { status: 200, body: result instanceof RawBody ? result.text : JSON.stringify(result) };
  } catch (error) {
    return errorResponse(registryErrorOf(error));
  }
}

export function errorResponse({ code, message, status }: RegistryError): RegistryResponse {
  return { status, body: JSON.stringify({ error_code: code, message }) };
}

/** Throws what is not the client's fault. */
function registryErrorOf(error: unknown): RegistryError {
  if (error instanceof RegistryError) return error;
  if (error instanceof SchemaError)
    return new RegistryError(RegistryCode.INVALID_SCHEMA, `Invalid schema: ${error.message}`);
  if (!(error instanceof KafkaError) || error.errorCode !== ErrorCode.MESSAGE_TOO_LARGE) throw error;
  return new RegistryError(RegistryCode.SCHEMA_TOO_LARGE, "The schema exceeds max.message.bytes of the topic _schemas");
}
