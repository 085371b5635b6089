/** Signed tokens for one stream or prefix: `mrt1.CLAIMS.SIGNATURE`. No server stores them. */
import { isSameSecret } from "../../core/base/constant_time.ts";
import { UsageError } from "../../core/model/errors.ts";
import { requireKnown } from "../../database/options.ts";
import { hmac } from "../../io/crypto/hmac.ts";
import type { StreamAccess, StreamAction, StreamTokenOptions } from "./api.ts";
import { HttpRefusal } from "./reply.ts";

export interface Claims extends Pick<StreamTokenOptions, "topic" | "key" | "prefix"> {
  readonly actions: readonly StreamAction[];
  readonly expiresAtMs: number;
  /** Names the secret, if the server has several. */
  readonly signer?: string;
  /** The credential of the login that asked a broker for the token. `seal` changes with it, and does not reveal it. */
  readonly login?: { readonly mechanism: string; readonly seal: string };
}

export const TOKEN_MS_MAX = 12 * 3_600_000;
const TOKEN_MS = 15 * 60_000;
const START = "mrt1.";
const BEARER = /^bearer +(mrt1\.\S*)$/i;
const ACTIONS: readonly StreamAction[] = ["read", "create", "append", "delete"];

/** Throws UsageError. */
export function claimsOf(options: StreamTokenOptions, nowMs: number): Claims {
  requireKnown(options, { topic: null, key: null, prefix: null, actions: null, expiresIn: null });
  const { actions = ["read"], expiresIn = TOKEN_MS, key, prefix, topic } = options;
  if (typeof topic !== "string" || typeof (key ?? prefix) !== "string" || (key !== undefined && prefix !== undefined)) {
    throw new UsageError("a token needs a topic, and either a key or a prefix");
  }
  if (!Array.isArray(actions) || !actions.every((action: StreamAction) => ACTIONS.includes(action))) {
    throw new UsageError(`actions: give a list with some of ${ACTIONS.join(", ")}`);
  }
  if (!Number.isInteger(expiresIn) || expiresIn < 1 || expiresIn > TOKEN_MS_MAX) {
    throw new UsageError(`expiresIn: give milliseconds, from 1 to ${TOKEN_MS_MAX}`);
  }
  return { topic, ...(key === undefined ? { prefix: prefix! } : { key }), actions, expiresAtMs: nowMs + expiresIn };
}

export function signToken(claims: Claims, secret: Uint8Array): string {
  const signed = START + Buffer.from(JSON.stringify(claims)).toString("base64url");
  return `${signed}.${signatureOf(signed, secret)}`;
}

/** EventSource cannot send a header, so the query can have the token too. */
export function tokenIn({ headers }: Request, query: URLSearchParams | null): string | null {
  return query?.get("token") ?? BEARER.exec(headers.get("authorization") ?? "")?.[1] ?? null;
}

/** Throws HttpRefusal unless the token allows the access. `secretOf` returns null for an unknown signer. */
export function verifyToken(
  token: string,
  access: StreamAccess,
  nowMs: number,
  secretOf: (signer: string) => Uint8Array | null,
): Claims {
  const signed = token.slice(0, token.lastIndexOf("."));
  const claims = unverifiedClaims(signed);
  const secret = claims && secretOf(typeof claims.signer === "string" ? claims.signer : "");
  const signature = Buffer.from(token.slice(signed.length + 1));
  if (secret === null || !isSameSecret(signature, Buffer.from(signatureOf(signed, secret)))) {
    throw new HttpRefusal(401, "the token is not valid here: get a new one");
  }
  const { actions, expiresAtMs, key, prefix, topic } = claims!;
  if (!(nowMs < expiresAtMs)) throw new HttpRefusal(401, "the token has expired: get a new one");
  const hasKey = prefix === undefined ? access.key === key : (access.key ?? "").startsWith(prefix);
  if (topic === access.topic && hasKey && actions.includes(access.action)) return claims!;
  throw new HttpRefusal(403, `the token does not allow "${access.action}" on this stream: get one that does`);
}

function unverifiedClaims(signed: string): Claims | null {
  try {
    return (JSON.parse(Buffer.from(signed.slice(START.length), "base64url").toString()) as Claims | null) || null;
  } catch {
    return null;
  }
}

function signatureOf(signed: string, secret: Uint8Array): string {
  return Buffer.from(hmac("sha256", secret, signed)).toString("base64url");
}
