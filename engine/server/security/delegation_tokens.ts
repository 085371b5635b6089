/**
 * Delegation tokens (KIP-48): short-lived passwords with which the workers of a job log in as its owner. The
 * metadata holds a token's id and times. Its password, the HMAC, is stored nowhere: every node computes it
 * from the id and `delegation.token.secret.key`.
 */
import { isSameSecret } from "../../core/base/constant_time.ts";
import { INT64_MAX } from "../../core/base/int64.ts";
import { hmac } from "../../io/crypto/hmac.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { USER, formatPrincipal } from "../../core/model/principal.ts";
import type { Principal } from "../../core/model/principal.ts";
import type { Outcome, Plan, PlanContext } from "../../cluster/metadata/plans/plan.ts";
import { DONE } from "../../cluster/metadata/plans/plan.ts";
import { storedTokens } from "../../cluster/metadata/preserved.ts";
import type { StoredToken } from "../../cluster/metadata/preserved.ts";
import type { MetadataRecord } from "../../cluster/metadata/records.ts";
import { SettingsBudget } from "../../cluster/metadata/plans/settings_budget.ts";

export interface TokenSettings {
  readonly secret: string;
  /** How long a token can be renewed. */
  readonly lifetimeMsMax: number;
  /** How long a token stays valid without renewal. */
  readonly periodMsMax: number;
  readonly sweepMs: number;
}

export interface TokenOrder {
  readonly owner: Principal;
  readonly requester: Principal;
  readonly renewers: readonly Principal[];
  /** 0 or less: as long as the settings allow. */
  readonly lifetimeMs: number;
}

export interface TokenChange {
  readonly hmac: Uint8Array;
  readonly caller: Principal;
  readonly periodMs: number;
}

export interface TokenOutcome extends Outcome {
  /** The token after the change, or null on error. */
  readonly token: StoredToken | null;
}

/** The limit per sweep, whose removal records form one batch. */
const SWEPT_TOKENS_MAX = 10_000;

/** Returns null if no secret is configured, which disables tokens. */
export function tokenSettings(config: Pick<BrokerConfig, "effectiveText">): TokenSettings | null {
  const text = (name: string) => config.effectiveText(`delegation.token.${name}`);
  const secret = text("secret.key") ?? "";
  return secret === ""
    ? null
    : {
        secret,
        lifetimeMsMax: Number(text("max.lifetime.ms")),
        periodMsMax: Number(text("expiry.time.ms")),
        sweepMs: Number(text("expiry.check.interval.ms")),
      };
}

/** HMACs are cached because requests identify a token only by its HMAC, so a lookup scans all tokens. */
const HMACS = new WeakMap<StoredToken, { readonly secret: string; readonly bytes: Uint8Array }>();

export function tokenHmac(token: StoredToken, { secret }: TokenSettings): Uint8Array {
  const known = HMACS.get(token);
  if (known?.secret === secret) return known.bytes;
  const bytes = hmac("sha512", Buffer.from(secret), token.tokenId);
  HMACS.set(token, { secret, bytes });
  return bytes;
}

/** Returns the principals that may describe a token without an ACL. */
export function partiesOf({ owner, renewers, requester }: StoredToken): string[] {
  return [owner, requester, ...renewers];
}

export function planTokenCreation(
  context: PlanContext,
  { lifetimeMs, owner, renewers, requester }: TokenOrder,
  nowMs: number,
): Plan<TokenOutcome> {
  // With a colon in the type, the stored `Type:name` would parse as a different principal.
  if (renewers.some(({ type }) => type !== USER) || owner.type.includes(":")) {
    return refusal(ErrorCode.INVALID_PRINCIPAL_TYPE);
  }
  const settings = tokenSettings(context.config);
  if (settings === null) return refusal(ErrorCode.DELEGATION_TOKEN_AUTH_DISABLED);
  const maxTimestamp = later(nowMs, granted(lifetimeMs, settings.lifetimeMsMax));
  const token = {
    tokenId: context.newId(),
    owner: formatPrincipal(owner),
    requester: formatPrincipal(requester),
    renewers: renewers.map(formatPrincipal),
    issueTimestamp: nowMs,
    maxTimestamp,
    expirationTimestamp: Math.min(maxTimestamp, later(nowMs, settings.periodMsMax)),
  };
  const full = new SettingsBudget(context).addRecords([{ kind: "delegationToken", version: 0, value: token }]);
  return full === null ? storing(token) : { records: [], results: [{ ...full, token: null }] };
}

export function planTokenRenewal(
  context: PlanContext,
  { caller, hmac: given, periodMs }: TokenChange,
  nowMs: number,
): Plan<TokenOutcome> {
  return withToken(context, given, (token, { periodMsMax }) => {
    if (hasExpired(token, nowMs)) return refusal(ErrorCode.DELEGATION_TOKEN_EXPIRED);
    if (!mayChange(token, caller)) return refusal(ErrorCode.DELEGATION_TOKEN_OWNER_MISMATCH);
    return storing(endingAt(token, later(nowMs, granted(periodMs, periodMsMax))));
  });
}

/** A period below 0 removes the token. */
export function planTokenExpiry(
  context: PlanContext,
  { caller, hmac: given, periodMs }: TokenChange,
  nowMs: number,
): Plan<TokenOutcome> {
  return withToken(context, given, (token) => {
    if (!mayChange(token, caller)) return refusal(ErrorCode.DELEGATION_TOKEN_OWNER_MISMATCH);
    if (periodMs < 0) return { ...storing(endingAt(token, nowMs)), records: [removal(token)] };
    if (hasExpired(token, nowMs)) return refusal(ErrorCode.DELEGATION_TOKEN_EXPIRED);
    return storing(endingAt(token, later(nowMs, periodMs)));
  });
}

/** Removes tokens that have expired. */
export function planTokenSweep({ image }: PlanContext, nowMs: number): Plan<Outcome> {
  const expired = storedTokens(image).filter((token) => hasExpired(token, nowMs));
  return { records: expired.slice(0, SWEPT_TOKENS_MAX).map(removal), results: [] };
}

function withToken(
  { config, image }: PlanContext,
  given: Uint8Array,
  plan: (token: StoredToken, settings: TokenSettings) => Plan<TokenOutcome>,
): Plan<TokenOutcome> {
  const settings = tokenSettings(config);
  if (settings === null) return refusal(ErrorCode.DELEGATION_TOKEN_AUTH_DISABLED);
  const token = storedTokens(image).find((one) => isSameSecret(tokenHmac(one, settings), given));
  return token === undefined ? refusal(ErrorCode.DELEGATION_TOKEN_NOT_FOUND) : plan(token, settings);
}

function mayChange({ owner, renewers }: StoredToken, caller: Principal): boolean {
  return [owner, ...renewers].includes(formatPrincipal(caller));
}

function hasExpired({ expirationTimestamp, maxTimestamp }: StoredToken, nowMs: number): boolean {
  return Math.min(expirationTimestamp, maxTimestamp) < nowMs;
}

function granted(wantedMs: number, msMax: number): number {
  return wantedMs > 0 ? Math.min(wantedMs, msMax) : msMax;
}

/** Saturates, because settings use the maximum integer to mean "forever". */
function later(nowMs: number, ms: number): number {
  return Number.isSafeInteger(nowMs + ms) ? nowMs + ms : INT64_MAX;
}

function endingAt(token: StoredToken, atMs: number): StoredToken {
  return { ...token, expirationTimestamp: Math.min(token.maxTimestamp, atMs) };
}

function storing(token: StoredToken): Plan<TokenOutcome> {
  return { records: [{ kind: "delegationToken", version: 0, value: token }], results: [{ ...DONE, token }] };
}

function removal({ tokenId }: StoredToken): MetadataRecord {
  return { kind: "removeDelegationToken", version: 0, value: { tokenId } };
}

function refusal(errorCode: ErrorCode): Plan<TokenOutcome> {
  return { records: [], results: [{ errorCode, errorMessage: null, token: null }] };
}
