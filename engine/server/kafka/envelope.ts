import type { Caller, NodeCall, NodeServices, ServedApi } from "./call.ts";
import { sharedApi } from "./call.ts";
import { addressOfBytes } from "../../core/base/ip_address.ts";
import type { Router } from "./router.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { ANONYMOUS } from "../../core/model/principal.ts";
import type { Principal } from "../../core/model/principal.ts";
import { envelopeRequest, envelopeResponse } from "../../core/wire/api/58_envelope.ts";
import { findApi } from "../../core/wire/apis.ts";
import { decode } from "../../core/wire/codec.ts";
import { defaultPrincipalData } from "../../core/wire/records/principal.ts";
import { WireError } from "../../core/wire/wire_error.ts";
import { FRAME_PREFIX_BYTES } from "../../core/wire/wire_limits.ts";
import { Writer } from "../../core/wire/writer.ts";
import type { ControllerRole } from "../../cluster/member/controller_role.ts";

/**
 * Envelope (58), version 0: a client request that a broker forwards with the client's identity (KIP-590). It is served
 * like a direct request, and its response is returned unchanged. After a controller change the response is
 * NOT_CONTROLLER, so the broker retries on the new one.
 */
export function envelopeApi(role: ControllerRole, router: Router<NodeServices>): ServedApi<NodeServices> {
  const api = findApi(envelopeRequest.apiKey);
  return sharedApi(api, envelopeRequest, envelopeResponse, async (request, call) => {
    const { active } = role;
    if (active === null) return { errorCode: ErrorCode.NOT_CONTROLLER };
    const bytes = request.requestData;
    const { clientHostAddress, requestPrincipal } = request;
    const frame = { bytes, start: 0, end: bytes.length, length: bytes.length, rest: [] };
    const responded = Promise.withResolvers<NodeCall | null>();
    try {
      const client = { address: clientHostAddress, principal: principalOf(requestPrincipal) };
      const caller = callerFor(call.caller, client, responded.resolve);
      if (router.dispatch(caller, frame) === null) responded.resolve(null);
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      const isUnknown = error.code === "UNKNOWN_API" || error.code === "UNSUPPORTED_VERSION";
      return { errorCode: isUnknown ? ErrorCode.UNSUPPORTED_VERSION : ErrorCode.INVALID_REQUEST };
    }
    const inner = await responded.promise;
    if (role.active !== active) return { errorCode: ErrorCode.NOT_CONTROLLER };
    if (inner === null) return { errorCode: ErrorCode.UNKNOWN_SERVER_ERROR };
    const writer = new Writer();
    inner.writeAnswer(writer);
    const framed = Buffer.concat(writer.takeSegments() as Uint8Array[]);
    return { errorCode: ErrorCode.NONE, responseData: framed.subarray(FRAME_PREFIX_BYTES) };
  });
}

/** A version number precedes the principal's fields. */
const VERSION_BYTES = 2;

function principalOf(bytes: Uint8Array | null): Principal {
  return bytes === null ? ANONYMOUS : decode(defaultPrincipalData, 0, bytes, VERSION_BYTES, bytes.length);
}

/** Represents the original client. `answered` receives null if the request is aborted. */
function callerFor(
  { endpoint }: Caller,
  { address, principal }: { readonly address: Uint8Array; readonly principal: Principal },
  responded: (call: NodeCall | null) => void,
): Caller {
  return {
    endpoint,
    remoteAddress: addressOfBytes(address),
    principal,
    login: null,
    produceHold: null,
    permissions: null,
    onceClosed: () => {},
    answered: responded,
    abort: () => responded(null),
    mute: () => {}, // the forwarding broker throttles the client
  };
}
