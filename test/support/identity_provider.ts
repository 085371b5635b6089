import { generateKeyPairSync, sign } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { SystemClock } from "../../engine/io/clock.ts";
import { Jwks } from "../../engine/io/runtime/jwks.ts";
import type { JwksOptions } from "../../engine/io/runtime/jwks.ts";
import { readTlsSettings } from "../../engine/core/config/tls_settings.ts";

export function keysAt(url: URL, options: Partial<JwksOptions> = {}): Jwks {
  const tls = readTlsSettings(() => null, []);
  return new Jwks({ url, refreshMs: 3_600_000, tls, clock: new SystemClock(), onProblem() {}, ...options });
}

export interface IdentityProvider {
  readonly keysUrl: URL;
  /** Returns the broker properties that make these listeners trust the provider. */
  propertiesFor(...listeners: readonly string[]): Record<string, string>;
  /** The token is valid for one day. */
  tokenOf(subject: string, algorithm?: "RS256" | "ES256"): string;
}

const ISSUER = "https://issuer.example";
const HANDLER = "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler";

/** Generates signing keys for OAUTHBEARER tokens, and writes the public keys to a JWKS file in `dir`. */
export function identityProvider(dir: string): IdentityProvider {
  const pairs = {
    RS256: generateKeyPairSync("rsa", { modulusLength: 2048 }),
    ES256: generateKeyPairSync("ec", { namedCurve: "prime256v1" }),
  };
  const keysUrl = pathToFileURL(join(dir, "keys.json"));
  const keys = Object.entries(pairs).map(([kid, { publicKey }]) => ({ ...publicKey.export({ format: "jwk" }), kid }));
  writeFileSync(keysUrl, JSON.stringify({ keys }));
  return {
    keysUrl,
    propertiesFor: (...listeners) => ({
      "sasl.oauthbearer.jwks.endpoint.url": keysUrl.href,
      "sasl.oauthbearer.expected.issuer": ISSUER,
      ...Object.fromEntries(
        listeners.map((name) => [`listener.name.${name}.oauthbearer.sasl.server.callback.handler.class`, HANDLER]),
      ),
    }),
    tokenOf(sub, alg = "RS256") {
      const iat = Math.floor(Date.now() / 1000);
      const signed = [
        { alg, kid: alg },
        { iss: ISSUER, sub, iat, exp: iat + 86_400 },
      ]
        .map((part) => Buffer.from(JSON.stringify(part)).toString("base64url"))
        .join(".");
      const signature = sign("sha256", Buffer.from(signed), { key: pairs[alg].privateKey, dsaEncoding: "ieee-p1363" });
      return `${signed}.${signature.toString("base64url")}`;
    },
  };
}
