/** A token in compact form, `header.claims.signature`, parsed but not yet verified. */
export interface Jwt {
  readonly algorithm: string;
  /** The id of the signing key, or null if the header has none. */
  readonly keyId: string | null;
  readonly claims: Readonly<Record<string, unknown>>;
  /** The bytes that the signature covers. */
  readonly signed: Uint8Array;
  readonly signature: Uint8Array;
}

/** The requirements that a token's claims must meet. */
export interface JwtRules {
  /** Null accepts any issuer. */
  readonly issuer: string | null;
  /** The token must name one of these. If the list is empty, the token must have no audience. */
  readonly audiences: readonly string[];
  /** With an empty list, the token may have any audience instead. */
  readonly allowsUnverifiedAudience?: boolean;
  readonly subjectClaim: string;
  readonly scopeClaim: string;
  readonly clockSkewMs: number;
}

export interface TokenHolder {
  readonly subject: string;
  readonly issuedAtMs: number;
  readonly expiresAtMs: number;
}

/** What Java's trim leaves. JavaScript's also removes Unicode spaces, which would merge distinct users. */
const TRIMMED = /[^\0- ](?:.*[^\0- ])?/s;

/** Some providers pad the parts, or use plain base64; Kafka takes both, and the jose package does not. */
const PART = /^[\w+/-]*={0,2}$/;

/** Returns null if the token is malformed or has a `crit` header, since no extensions are supported. */
export function parseJwt(token: string): Jwt | null {
  const parts = token.split(".");
  if (parts.length !== 3 || !parts.every((part) => PART.test(part))) return null;
  const header = objectOf(parts[0]!);
  const claims = objectOf(parts[1]!);
  if (header === null || claims === null || "crit" in header) return null;
  const { alg: algorithm, kid: keyId = null } = header;
  if (typeof algorithm !== "string" || !(keyId === null || typeof keyId === "string")) return null;
  return {
    algorithm,
    keyId,
    claims,
    signed: Buffer.from(`${parts[0]}.${parts[1]}`),
    signature: Buffer.from(parts[2]!, "base64url"),
  };
}

function objectOf(part: string): Record<string, unknown> | null {
  try {
    const value: unknown = JSON.parse(Buffer.from(part, "base64url").toString());
    const isObject = typeof value === "object" && value !== null && !Array.isArray(value);
    return isObject ? (value as Record<string, unknown>) : null;
  } catch {
    return null;
  }
}

/** Validates the claims. Returns their subject, or the reason for rejection as text for the log. */
export function validateClaims(
  claims: Readonly<Record<string, unknown>>,
  rules: JwtRules,
  nowMs: number,
): TokenHolder | string {
  const { audiences, clockSkewMs, issuer, scopeClaim, subjectClaim } = rules;
  const { aud, exp, iat, iss, nbf } = claims;
  if (!isTime(exp) || !isTime(iat)) return "it lacks its issue or expiry time (exp, iat)";
  if (exp * 1000 + clockSkewMs <= nowMs) return "it has expired";
  const isValidNow = nbf == null || (isTime(nbf) && nbf * 1000 - clockSkewMs <= nowMs);
  if (!isValidNow) return "it is not valid yet (nbf)";
  if (issuer !== null && iss !== issuer) {
    return "its issuer is not sasl.oauthbearer.expected.issuer";
  }
  const tokenAudiences = aud == null ? [] : Array.isArray(aud) ? aud : [aud];
  const hasExpectedAudience = tokenAudiences.some((one) => audiences.includes(one as string));
  const checksAudience = audiences.length > 0 || (tokenAudiences.length > 0 && rules.allowsUnverifiedAudience !== true);
  if (checksAudience && !hasExpectedAudience) {
    return "its audience is not in sasl.oauthbearer.expected.audience";
  }
  const scope = claims[scopeClaim];
  if (Array.isArray(scope) && !scope.every((one) => typeof one === "string")) {
    return `its ${scopeClaim} is not a list of strings`;
  }
  const subject = claims[subjectClaim];
  const trimmed = typeof subject === "string" ? (TRIMMED.exec(subject)?.[0] ?? "") : "";
  if (trimmed.trim() === "") return `its ${subjectClaim} names nobody`;
  return { subject: trimmed, issuedAtMs: iat * 1000, expiresAtMs: exp * 1000 };
}

function isTime(value: unknown): value is number {
  return typeof value === "number" && Number.isFinite(value) && value >= 0;
}
