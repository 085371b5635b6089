import type { Clock } from "../../io/clock.ts";
import type { Jwks } from "../../io/runtime/jwks.ts";
import { validateClaims, parseJwt } from "../../core/model/jwt.ts";
import type { JwtRules, TokenHolder } from "../../core/model/jwt.ts";
import type { SaslExchange, SaslStep } from "./sasl_exchange.ts";

/** The error challenge, which the client acknowledges with one byte before authentication fails (RFC 7628). */
const INVALID_TOKEN = Buffer.from('{"status":"invalid_token"}');
const REASON = "Authentication failed during authentication due to invalid credentials with SASL mechanism OAUTHBEARER";

export type Signers = Pick<Jwks, "hasSigned" | "refresh">;

/** For tests: accepts only unsigned tokens, with the algorithm "none". */
export const UNSIGNED: Signers = {
  refresh() {},
  hasSigned: ({ algorithm, signature }) => Promise.resolve(algorithm === "none" && signature.length === 0),
};

/** OAUTHBEARER (RFC 7628): a token signed by an identity provider gives the user and the expiry time. */
export class OauthExchange implements SaslExchange {
  readonly #keys: Signers;
  readonly #rules: JwtRules;
  readonly #clock: Clock;
  #problem: string | null = null;

  constructor(keys: Signers, rules: JwtRules, clock: Clock) {
    this.#keys = keys;
    this.#rules = rules;
    this.#clock = clock;
  }

  async take(message: Uint8Array): Promise<SaslStep> {
    if (this.#problem !== null) return { kind: "failed", reason: REASON, detail: this.#problem };
    const holder = await this.#validate(Buffer.from(message).toString());
    if (typeof holder !== "string") {
      const { expiresAtMs, issuedAtMs, subject: user } = holder;
      return { kind: "done", token: new Uint8Array(0), user, issuedAtMs, expiresAtMs };
    }
    this.#problem = holder;
    return { kind: "goesOn", token: INVALID_TOKEN };
  }

  /** The message is `n,a=NAME,` followed by fields delimited by 0x01. Only `auth=Bearer TOKEN` is used. */
  async #validate(message: string): Promise<TokenHolder | string> {
    const match = /^n,(?:a=([^,]*))?,\x01((?:[A-Za-z]+=[^\x01]*\x01)+)\x01$/.exec(message);
    const [, token] = /(?:^|\x01)auth=bearer +([^\x01]+)\x01/i.exec(match?.[2] ?? "") ?? [];
    const jwt = token === undefined ? null : parseJwt(token.trim());
    const isUnsigned = jwt?.signature.length === 0 && this.#keys !== UNSIGNED;
    if (jwt === null || isUnsigned) return "the SASL message has no signed token";
    // No claim can be trusted until the signature is verified.
    if (!(await this.#keys.hasSigned(jwt))) return "the token is not signed by a trusted key";
    const holder = validateClaims(jwt.claims, this.#rules, this.#clock.wallMs());
    if (typeof holder === "string") return `the token is refused: ${holder}`;
    const actsFor = match?.[1] ?? "";
    return actsFor === "" || actsFor === holder.subject ? holder : "the authorization id is another user";
  }
}
