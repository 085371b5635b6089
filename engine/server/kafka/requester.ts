import { addressBytes } from "../../core/base/ip_address.ts";
import type { Requester } from "../../cluster/store/remote_controller.ts";
import { encode } from "../../core/wire/codec.ts";
import { defaultPrincipalData } from "../../core/wire/records/principal.ts";
import type { NodeCall } from "./call.ts";

/** Identifies the original client, to which the controller applies ACLs and quotas. */
export function requesterOf({ caller, clientId, principal }: NodeCall): Requester {
  const { name, tokenAuthenticated = false, type } = principal;
  const data = encode(defaultPrincipalData, 0, { type, name, tokenAuthenticated });
  return {
    clientId,
    principal: Buffer.concat([new Uint8Array(2), data]), // version i16 first
    clientAddress: addressBytes(caller.remoteAddress),
  };
}
