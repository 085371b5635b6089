import { secretBytes } from "../../io/crypto/hmac.ts";
import type { HashName } from "../../io/crypto/hmac.ts";
import { SCRAM_ITERATIONS_MIN, keptKeysOf, saltedPassword } from "../../io/crypto/scram_keys.ts";
import { tokenHmac } from "./delegation_tokens.ts";
import type { TokenSettings } from "./delegation_tokens.ts";
import type { StoredToken } from "../../cluster/metadata/preserved.ts";
import { parsePrincipal } from "../../core/model/principal.ts";
import { SALT_BYTES } from "./sasl_exchange.ts";
import type { ScramCredential } from "./sasl_exchange.ts";

/**
 * Derives SCRAM credentials for delegation tokens; the password is the HMAC in base64. Derivation takes milliseconds,
 * so it runs at a token's first login and is cached for the lifetime of the token's record.
 */
export function tokenCredentials(hash: HashName, settings: TokenSettings): (token: StoredToken) => ScramCredential {
  const made = new WeakMap<StoredToken, ScramCredential>();
  return (token) => {
    const credential = made.get(token) ?? derive(hash, token, settings);
    made.set(token, credential);
    return credential;
  };
}

function derive(hash: HashName, token: StoredToken, settings: TokenSettings): ScramCredential {
  const password = Buffer.from(tokenHmac(token, settings)).toString("base64");
  const salt = secretBytes(SALT_BYTES);
  const iterations = SCRAM_ITERATIONS_MIN;
  return {
    salt,
    iterations,
    ...keptKeysOf(hash, saltedPassword(hash, password, salt, iterations)),
    delegation: {
      owner: { ...parsePrincipal(token.owner), tokenAuthenticated: true },
      issuedAtMs: token.issueTimestamp,
      expiresAtMs: token.expirationTimestamp,
    },
  };
}
