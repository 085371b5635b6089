/** Helpers for delegation token messages, shared by the handlers and the access rules. */
import type { ErrorCode } from "../../core/model/error_code.ts";
import { USER, formatPrincipal } from "../../core/model/principal.ts";
import type { Principal } from "../../core/model/principal.ts";
import type {
  createDelegationTokenRequest,
  createDelegationTokenResponse,
} from "../../core/wire/api/38_create_delegation_token.ts";
import type { ValueOf } from "../../core/wire/schema.ts";
import type { AnswerOf, NodeCall } from "./call.ts";

export const NO_TIME = -1;
const REQUESTER_SINCE_VERSION = 3;

export interface NamedPrincipal {
  readonly principalType: string;
  readonly principalName: string;
}

export function principalOf({ principalName, principalType }: NamedPrincipal): Principal {
  return { type: principalType, name: principalName };
}

export function principalText(principal: NamedPrincipal): string {
  return formatPrincipal(principalOf(principal));
}

export function named({ name, type }: Principal): NamedPrincipal {
  return { principalType: type, principalName: name };
}

export function ownerOf(request: ValueOf<typeof createDelegationTokenRequest>, call: NodeCall): Principal {
  const name = request.ownerPrincipalName ?? "";
  return name === "" ? call.principal : { type: request.ownerPrincipalType ?? USER, name };
}

export function requesterFields({ name, type }: Principal, { version }: NodeCall): object {
  const fields = { tokenRequesterPrincipalType: type, tokenRequesterPrincipalName: name };
  return version >= REQUESTER_SINCE_VERSION ? fields : {};
}

/** Builds a CreateDelegationToken response without a token. */
export function withoutToken(
  errorCode: ErrorCode,
  owner: Principal,
  call: NodeCall,
): AnswerOf<typeof createDelegationTokenResponse> {
  return {
    errorCode,
    ...named(owner),
    ...requesterFields(call.principal, call),
    issueTimestampMs: NO_TIME,
    expiryTimestampMs: NO_TIME,
    maxTimestampMs: NO_TIME,
    tokenId: "",
    hmac: new Uint8Array(0),
  };
}
