/**
 * CreateDelegationToken (38), RenewDelegationToken (39), ExpireDelegationToken (40),
 * DescribeDelegationToken (41). Whoever has not logged in, or did so with a token, gets
 * DELEGATION_TOKEN_REQUEST_NOT_ALLOWED, which Kafka checks before all else.
 */
import {
  partiesOf,
  planTokenCreation,
  planTokenExpiry,
  planTokenRenewal,
  tokenHmac,
  tokenSettings,
} from "../../security/delegation_tokens.ts";
import type { TokenOutcome } from "../../security/delegation_tokens.ts";
import type { Plan, PlanContext } from "../../../cluster/metadata/plans/plan.ts";
import { storedTokens } from "../../../cluster/metadata/preserved.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { mayAskForTokens, parsePrincipal } from "../../../core/model/principal.ts";
import {
  createDelegationTokenRequest,
  createDelegationTokenResponse,
} from "../../../core/wire/api/38_create_delegation_token.ts";
import {
  renewDelegationTokenRequest,
  renewDelegationTokenResponse,
} from "../../../core/wire/api/39_renew_delegation_token.ts";
import {
  expireDelegationTokenRequest,
  expireDelegationTokenResponse,
} from "../../../core/wire/api/40_expire_delegation_token.ts";
import {
  describeDelegationTokenRequest,
  describeDelegationTokenResponse,
} from "../../../core/wire/api/41_describe_delegation_token.ts";
import { findApi } from "../../../core/wire/apis.ts";
import { sharedApi } from "../call.ts";
import type { NodeCall } from "../call.ts";
import {
  NO_TIME,
  named,
  ownerOf,
  principalOf,
  principalText,
  requesterFields,
  withoutToken,
} from "../token_responses.ts";
import { requestTurn } from "../turns.ts";

const NOT_ALLOWED = ErrorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED;

export const createDelegationToken = sharedApi(
  findApi(createDelegationTokenRequest.apiKey),
  createDelegationTokenRequest,
  createDelegationTokenResponse,
  async (request, call) => {
    const owner = ownerOf(request, call);
    const { errorCode, token } = await change(call, planTokenCreation, {
      owner,
      requester: call.principal,
      renewers: request.renewers.map(principalOf),
      lifetimeMs: request.maxLifetimeMs,
    });
    const answer = withoutToken(errorCode, owner, call);
    return token === null ? answer : {
      ...answer,
      issueTimestampMs: token.issueTimestamp,
      expiryTimestampMs: token.expirationTimestamp,
      maxTimestampMs: token.maxTimestamp,
      tokenId: token.tokenId,
      hmac: tokenHmac(token, tokenSettings(call.services.store.config)!),
    };
  },
);

export const renewDelegationToken = sharedApi(
  findApi(renewDelegationTokenRequest.apiKey),
  renewDelegationTokenRequest,
  renewDelegationTokenResponse,
  async ({ hmac, renewPeriodMs: periodMs }, call) =>
    newEnd(await change(call, planTokenRenewal, { hmac, periodMs, caller: call.principal })),
);

export const expireDelegationToken = sharedApi(
  findApi(expireDelegationTokenRequest.apiKey),
  expireDelegationTokenRequest,
  expireDelegationTokenResponse,
  async ({ hmac, expiryTimePeriodMs: periodMs }, call) =>
    newEnd(await change(call, planTokenExpiry, { hmac, periodMs, caller: call.principal })),
);

export const describeDelegationToken = sharedApi(
  findApi(describeDelegationTokenRequest.apiKey),
  describeDelegationTokenRequest,
  describeDelegationTokenResponse,
  async ({ owners }, call) => {
    if (!mayAskForTokens(call.principal)) return { errorCode: NOT_ALLOWED, tokens: [] };
    const { clock, store } = call.services;
    const settings = tokenSettings(store.config);
    if (settings === null) return { errorCode: ErrorCode.DELEGATION_TOKEN_AUTH_DISABLED, tokens: [] };
    const wanted = new Set(owners?.map(principalText));
    const found = storedTokens(store.image).filter((token) =>
      owners === null || partiesOf(token).some((party) => wanted.has(party)));
    const tokens = await requestTurn(clock).map(found, (token) => ({
      ...named(parsePrincipal(token.owner)),
      ...requesterFields(parsePrincipal(token.requester), call),
      issueTimestamp: token.issueTimestamp,
      expiryTimestamp: token.expirationTimestamp,
      maxTimestamp: token.maxTimestamp,
      tokenId: token.tokenId,
      hmac: tokenHmac(token, settings),
      renewers: token.renewers.map((renewer) => named(parsePrincipal(renewer))),
    }));
    return { errorCode: ErrorCode.NONE, tokens };
  },
);

async function change<Wish>(
  { principal, services: { clock, store } }: NodeCall,
  plan: (context: PlanContext, wish: Wish, nowMs: number) => Plan<TokenOutcome>,
  wish: Wish,
): Promise<TokenOutcome> {
  if (!mayAskForTokens(principal)) return { errorCode: NOT_ALLOWED, errorMessage: null, token: null };
  // No outcome: the controller was replaced before it came to plan.
  const [outcome] = await store.change((context) => plan(context, wish, clock.wallMs()));
  if (outcome?.errorCode === ErrorCode.NONE) return outcome;
  return { errorCode: outcome?.errorCode ?? ErrorCode.NOT_CONTROLLER, errorMessage: null, token: null };
}

function newEnd({ errorCode, token }: TokenOutcome) {
  return { errorCode, expiryTimestampMs: token?.expirationTimestamp ?? NO_TIME };
}
