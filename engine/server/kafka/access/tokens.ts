/** Authorization for delegation tokens. A user needs no ACL for their own tokens. */
import { partiesOf } from "../../security/delegation_tokens.ts";
import { storedToken } from "../../../cluster/metadata/preserved.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { formatPrincipal, mayAskForTokens } from "../../../core/model/principal.ts";
import type {
  createDelegationTokenRequest,
  createDelegationTokenResponse,
} from "../../../core/wire/api/38_create_delegation_token.ts";
import type {
  describeDelegationTokenRequest,
  describeDelegationTokenResponse,
} from "../../../core/wire/api/41_describe_delegation_token.ts";
import { CREATE_TOKENS_OF_USER, DESCRIBE_TOKEN, DESCRIBE_TOKENS_OF_USER } from "../../security/needs.ts";
import { ownerOf, withoutToken } from "../token_responses.ts";
import { FREE, guard, filterInTurns } from "./guard.ts";

const create = guard<typeof createDelegationTokenRequest, typeof createDelegationTokenResponse>(
  (request, { call, go, permissions }) => {
    // The handler's error takes precedence.
    if (!mayAskForTokens(call.principal)) return go(request);
    const owner = ownerOf(request, call);
    const name = formatPrincipal(owner);
    if (name === formatPrincipal(call.principal) || permissions.allow(CREATE_TOKENS_OF_USER, name)) {
      return go(request);
    }
    return withoutToken(ErrorCode.DELEGATION_TOKEN_AUTHORIZATION_FAILED, owner, call);
  },
);

const describe = guard<typeof describeDelegationTokenRequest, typeof describeDelegationTokenResponse>(
  async (request, { call: { principal, services }, go, permissions }) => {
    const response = await go(request);
    const tokens = await filterInTurns(services, response.tokens, ({ tokenId }) => {
      // Older response versions omit the requester.
      const token = storedToken(services.store.image, tokenId);
      if (token === null) return false;
      return (
        partiesOf(token).includes(formatPrincipal(principal)) ||
        permissions.has(DESCRIBE_TOKEN, tokenId) ||
        permissions.has(DESCRIBE_TOKENS_OF_USER, token.owner)
      );
    });
    return { ...response, tokens };
  },
);

export const TOKEN_ACCESS = {
  CreateDelegationToken: create,
  // The handlers allow only owners and renewers, regardless of ACLs.
  RenewDelegationToken: FREE,
  ExpireDelegationToken: FREE,
  DescribeDelegationToken: describe,
} as const;
