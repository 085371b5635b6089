import type { Store } from "../cluster/store/store.ts";
import { ErrorCode } from "../core/model/error_code.ts";
import { KafkaError } from "../core/model/errors.ts";
import { formatPrincipal } from "../core/model/principal.ts";
import { registryForwardRequest, registryForwardResponse } from "../core/wire/api/1000_registry_forward.ts";
import type { Lifetime } from "../io/async/lifetime.ts";
import type { RegistryCaller, RegistryRequest, RegistryResponse } from "../server/kafka/registry_service.ts";
import { errorResponse } from "./api/dispatch.ts";
import { RegistryCode, RegistryError } from "./state/errors.ts";

export interface Forwarding {
  readonly brokerId: number;
  readonly request: RegistryRequest;
  readonly caller: RegistryCaller | null;
  readonly waitMs: number;
  /** Asks the broker to respond from its replica: see RegistryService. */
  readonly seenOffset?: number;
}

const FORWARD = { request: registryForwardRequest, response: registryForwardResponse };

/** Sends a request to another broker. Rejects with a KafkaError if it may be repeated. */
export function forward(
  store: Store,
  lifetime: Lifetime,
  { brokerId, caller, request, seenOffset = -1, waitMs }: Forwarding,
): Promise<RegistryResponse> {
  const principal = caller === null ? "" : formatPrincipal(caller.principal);
  const value = { ...request, body: Buffer.from(request.body), principal, clientHost: caller?.host ?? "", seenOffset };
  // Responses come in order, and a read should not wait for a commit.
  const channel =
    seenOffset >= 0 ? "registry replica" : request.method === "GET" ? "registry reads" : "registry writes";
  const giveUp = (): never => {
    throw new KafkaError(ErrorCode.REQUEST_TIMED_OUT, `broker ${brokerId} does not respond`);
  };
  return lifetime.within(waitMs, store.peers!.call(brokerId, FORWARD, value, channel, 0), giveUp).then((response) => {
    const { body, errorCode, errorMessage, highWatermark, status } = response;
    if (errorCode === ErrorCode.NONE) return { status, body: new TextDecoder().decode(body), highWatermark };
    // The broker returns a code only if the request may be repeated.
    throw new KafkaError(errorCode as ErrorCode, `broker ${brokerId}: ${errorMessage}`);
  }, unlessRepeatable(request));
}

/** A delete whose outcome is unknown is not retried: deleting `latest` twice would delete two versions. */
export function unlessRepeatable({ method }: RegistryRequest): (error: unknown) => RegistryResponse {
  return (error) => {
    if (method !== "DELETE" || !(error instanceof KafkaError)) throw error;
    const text = `The delete may or may not have happened, so check before you repeat it: ${error.message}`;
    return errorResponse(new RegistryError(RegistryCode.TIMEOUT, text));
  };
}
