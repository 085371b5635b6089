/** Turns the `KafkaServer` sections of a JAAS file into the equivalent `sasl.jaas.config` properties. */
import { listOf } from "./config_providers.ts";
import { formatJaas } from "./jaas.ts";
import type { JaasFile } from "./jaas.ts";
import { protocolOf } from "./listener.ts";
import { usesSasl } from "./listener_security.ts";

export const BROKER_SECTION = "KafkaServer";

/** One SASL mechanism of one listener. Names are in lower case, as in property names. */
export interface SaslLogin {
  readonly listener: string;
  readonly mechanism: string;
  readonly property: string;
}

const LOGIN_MODULES: ReadonlyMap<string, string> = new Map([
  ["plain", "PlainLoginModule"],
  ["scram-sha-256", "ScramLoginModule"],
  ["scram-sha-512", "ScramLoginModule"],
  ["oauthbearer", "OAuthBearerLoginModule"],
]);

/** Lists the mechanisms that the node accepts, and those it uses to authenticate to controllers. */
export function saslLogins(properties: ReadonlyMap<string, string>): SaslLogin[] {
  const list = (name: string): string[] => [...listOf(properties.get(name)?.toLowerCase())];
  const controllers = list("controller.listener.names");
  const names = new Set([...list("listeners").map((listener) => listener.split(":")[0]!), ...controllers]);
  const protocols = properties.get("listener.security.protocol.map") ?? "";
  return [...names].flatMap((listener) => {
    if (!usesSasl(protocolOf(listener.toUpperCase(), protocols) ?? "PLAINTEXT")) return [];
    const prefix = `listener.name.${listener}.`;
    const enabled = "sasl.enabled.mechanisms";
    const mechanisms = list(properties.has(prefix + enabled) ? prefix + enabled : enabled);
    if (controllers.includes(listener)) mechanisms.push(...list("sasl.mechanism.controller.protocol"));
    return mechanisms.map((mechanism) => {
      return { listener, mechanism, property: `${prefix}${mechanism}.sasl.jaas.config` };
    });
  });
}

/** Null: the file has no login module for this mechanism. */
export function jaasConfigFor({ listener, mechanism }: SaslLogin, file: JaasFile): string | null {
  const section = file.get(`${listener}.${BROKER_SECTION}`) ?? file.get(BROKER_SECTION) ?? [];
  const entries = section.filter(({ module }) => module.split(".").at(-1) === LOGIN_MODULES.get(mechanism));
  if (entries.length === 0) return null;
  // As in Kafka, the first module that sets an option takes precedence.
  const options = new Map(entries.toReversed().flatMap((entry) => [...entry.options]));
  return formatJaas({ module: entries[0]!.module, options });
}
