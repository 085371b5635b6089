import { sha1 } from "../../io/crypto/old_hashes.ts";
import type { Random } from "../../io/random.ts";
import { SASL_SUPER, SASL_SUPER_NAME, SUPER } from "../tree/acl.ts";
import type { Identity } from "../wire/protocol.ts";
import { checkDigestResponse, digestChallenge } from "./digest_md5.ts";

export interface LoginRules {
  /** SASL passwords by user name. */
  readonly passwords: ReadonlyMap<string, string>;
  /** A client authenticated as one of these bypasses all ACLs. */
  readonly superusers: readonly Identity[];
  /** sessionRequireClientSASLAuth */
  readonly requiresSasl: boolean;
}

/** Every write carries the identities of its connection into the log, and `auth` in an ACL repeats them. */
const IDENTITIES_LENGTH_MAX = 2 * 1024;
const IDENTITY_LENGTH = 16;

/** The authenticated identities of one connection. A client must authenticate again after reconnecting. */
export class Login {
  /** Replaced on each change, never mutated, because ACL checks are cached by array identity. */
  identities: readonly Identity[];
  readonly #rules: LoginRules;
  readonly #random: Random;
  #nonce: string | null = null;

  constructor(rules: LoginRules, random: Random, address: string, subject: string | null) {
    this.#rules = rules;
    this.#random = random;
    this.identities = [{ scheme: "ip", id: address }];
    if (subject !== null) this.#add({ scheme: "x509", id: subject });
  }

  get lacksSasl(): boolean {
    return this.#rules.requiresSasl && !this.identities.some(({ scheme }) => scheme === "sasl");
  }

  /** Handles an auth request. Returns false if authentication fails. */
  authenticate(scheme: string, proof: Uint8Array): boolean {
    if (scheme !== "digest") return scheme !== "sasl" && this.identities.some((own) => own.scheme === scheme);
    const user = Buffer.from(proof).toString().split(":", 1)[0]!;
    return this.#add({ scheme, id: `${user}:${sha1(proof).toString("base64")}` });
  }

  /** One step of SASL. Returns the server's token, or null when the login has failed. */
  stepSasl(token: Uint8Array): Uint8Array | null {
    const { passwords } = this.#rules;
    const nonce = this.#nonce;
    this.#nonce = nonce === null ? this.#random.uuid() + this.#random.uuid() : null;
    if (nonce === null) return passwords.size === 0 ? null : digestChallenge(this.#nonce!);
    const checked = checkDigestResponse(token, nonce, passwords);
    return checked !== null && this.#add({ scheme: "sasl", id: checked.user }) ? checked.proof : null;
  }

  /** Returns false if the connection's identities would exceed the size limit. */
  #add(identity: Identity): boolean {
    const isSame = ({ id, scheme }: Identity) => scheme === identity.scheme && id === identity.id;
    if (this.identities.some(isSame)) return true;
    const all = [...this.identities, ...(this.#rules.superusers.some(isSame) ? [SUPER] : []), identity];
    if (isSame({ scheme: "sasl", id: SASL_SUPER_NAME })) all.push(SASL_SUPER);
    if (all.reduce((sum, { id }) => sum + id.length + IDENTITY_LENGTH, 0) > IDENTITIES_LENGTH_MAX) return false;
    this.identities = all;
    return true;
  }
}
