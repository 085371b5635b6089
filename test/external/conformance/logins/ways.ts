/** Every protocol with every mechanism, and the settings of each kind of client for them. */
import { TRUST, credentials } from "../../../support/broker/secured.ts";
import { certificatePath } from "../../../support/certificates.ts";

type Settings = Readonly<Record<string, string>>;

/** A way to connect. A client writes `name` to the topic of that name and reads it back. Unused strings are empty. */
export interface Way {
  readonly name: string;
  readonly address: string;
  readonly protocol: string;
  /** `authority` is the trusted CA file. `identity` is the file with the client's key and certificate. */
  readonly authority: string;
  readonly identity: string;
  readonly mechanism: string;
  readonly user: string;
  /** Holds the token for OAUTHBEARER. */
  readonly password: string;
  readonly isDelegated: boolean;
}

export interface Secrets {
  readonly bearer: string;
  readonly delegation: { readonly tokenId: string; readonly hmac: string };
}

export const PROTOCOLS = ["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"] as const;
export type Addresses = Readonly<Record<(typeof PROTOCOLS)[number], string>>;
export const ALICE = { user: "alice", password: "wonder land" };
/** The case that must fail with an authentication error. */
export const WRONG = "wrong-password";

export function waysTo(addresses: Addresses, { bearer, delegation }: Secrets): Way[] {
  const way = (protocol: keyof Addresses, what: string, rest: Partial<Way>): Way => ({
    name: `${protocol}.${what}`,
    address: addresses[protocol],
    protocol,
    authority: protocol.endsWith("SSL") ? certificatePath("authority") : "",
    identity: "",
    mechanism: "",
    ...ALICE,
    isDelegated: false,
    ...rest,
  });
  return [
    way("SSL", "anonymous", {}),
    way("SSL", "certificate", { identity: certificatePath("client") }),
    ...(["SASL_PLAINTEXT", "SASL_SSL"] as const).flatMap((protocol) => [
      ...["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"].map((mechanism) => way(protocol, mechanism, { mechanism })),
      way(protocol, "OAUTHBEARER", { mechanism: "OAUTHBEARER", password: bearer }),
      way(protocol, "delegation-token", {
        mechanism: "SCRAM-SHA-512",
        user: delegation.tokenId,
        password: delegation.hmac,
        isDelegated: true,
      }),
    ]),
    way("SASL_SSL", WRONG, { mechanism: "SCRAM-SHA-512", password: "other" }),
  ];
}

/** The caller must add the bearer token source. */
export function librdkafkaSettings({
  address,
  authority,
  identity,
  mechanism,
  password,
  protocol,
  user,
}: Way): Settings {
  return {
    "bootstrap.servers": address,
    "security.protocol": protocol.toLowerCase(),
    ...(authority !== "" && { "ssl.ca.location": authority }),
    ...(identity !== "" && { "ssl.certificate.location": identity, "ssl.key.location": identity }),
    ...(mechanism !== "" && { "sasl.mechanisms": mechanism }),
    ...(/PLAIN|SCRAM/.test(mechanism) && { "sasl.username": user, "sasl.password": password }),
  };
}

const OAUTH = "org.apache.kafka.common.security.oauthbearer";

export function javaSettings(way: Way, tokenUrl: string): Settings {
  const { address, identity, isDelegated, mechanism, password, protocol, user } = way;
  return {
    "bootstrap.servers": address,
    "security.protocol": protocol,
    ...TRUST,
    ...(identity !== "" && { "ssl.keystore.type": "PEM", "ssl.keystore.location": identity }),
    ...(mechanism !== "" && credentials(mechanism, user, password, isDelegated)),
    ...(mechanism === "OAUTHBEARER" && {
      "sasl.jaas.config": `${OAUTH}.OAuthBearerLoginModule required clientId="app" clientSecret="secret";`,
      "sasl.login.callback.handler.class": `${OAUTH}.OAuthBearerLoginCallbackHandler`,
      "sasl.oauthbearer.token.endpoint.url": tokenUrl,
    }),
  };
}
