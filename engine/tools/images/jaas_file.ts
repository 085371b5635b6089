/** Applies the JAAS file that a broker's JVM options name. */
import { BROKER_SECTION, jaasConfigFor, saslLogins } from "../../core/config/broker_jaas.ts";
import { parseJaasFile } from "../../core/config/jaas.ts";
import { JAAS_FILE_PROPERTY, jaasFilePath, kafkaSystemProperties } from "../../core/config/jvm_options.ts";
import { UsageError } from "../../core/model/errors.ts";
import type { HostEnvironment } from "./host_environment.ts";
import { mountedJaasFile, originalOfCopy } from "./kafka_images.ts";

/** The path of the JAAS file that the JVM options name, or that was mounted for bitnami/kafka. */
export function namedJaasFile(host: HostEnvironment): string | undefined {
  const named = kafkaSystemProperties(host.variables).get(JAAS_FILE_PROPERTY);
  return named ? originalOfCopy(host, jaasFilePath(named)) : mountedJaasFile(host);
}

/** The `sasl.jaas.config` properties that the file adds to `properties`. Throws UsageError. */
export function jaasFileProperties(
  properties: ReadonlyMap<string, string>,
  host: HostEnvironment,
  warn: (text: string) => void,
): Map<string, string> {
  const added = new Map<string, string>();
  const path = namedJaasFile(host);
  if (path === undefined) return added;
  const system = kafkaSystemProperties(host.variables);
  const logins = saslLogins(properties);
  const missing = logins.filter(({ property }) => !properties.has(property));
  const text = host.readText(path);
  const file = text === null ? "it cannot be read" : parseJaasFile(text, (name) => system.get(name) ?? null);
  if (typeof file === "string") {
    const problem = `JAAS file ${path}: ${file}: correct it, or remove -D${JAAS_FILE_PROPERTY}`;
    // Only PLAIN keeps its users there, and the variable may be meant for Kafka's client tools.
    if (missing.some(({ mechanism }) => mechanism === "plain")) throw new UsageError(problem);
    warn(problem);
    return added;
  }
  if (logins.length === 0 && [...file.keys()].some((section) => section.endsWith(BROKER_SECTION))) {
    const advice = "give a listener the protocol SASL_SSL or SASL_PLAINTEXT, and set sasl.enabled.mechanisms";
    const problem = `JAAS file ${path} has a ${BROKER_SECTION} section, but no listener uses it: ${advice}`;
    // Listeners that were chosen to be PLAINTEXT or SSL behave the same in Kafka.
    const fallback = host.variables["MILLRACE_DEFAULT_LISTENERS"];
    const isChosen =
      host.variables["KAFKA_ADVERTISED_LISTENERS"] ||
      host.variables["KAFKA_CFG_ADVERTISED_LISTENERS"] ||
      properties.get("advertised.listeners") !== fallback;
    if (fallback !== undefined && !isChosen) throw new UsageError(problem);
    warn(problem);
  }
  for (const login of missing) {
    const config = jaasConfigFor(login, file);
    if (config !== null) added.set(login.property, config);
  }
  return added;
}
