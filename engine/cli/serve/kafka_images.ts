/** Variables and mounted files that are meant for other Kafka images. */
import type { Variables } from "../../core/config/jvm_options.ts";
import { UsageError } from "../../core/model/errors.ts";
import { isInImage } from "./host_environment.ts";
import type { HostEnvironment } from "./host_environment.ts";

/** The path where the apache/kafka image reads a mounted config. */
const MOUNTED_CONFIG = "/mnt/shared/config/server.properties";
const BITNAMI_FOLDERS = ["/bitnami/kafka/config", "/opt/bitnami/kafka/config"];
const CONFIG_FOLDERS = [...BITNAMI_FOLDERS, "/opt/kafka/config", "/etc/kafka", "/etc/kafka/docker"];
const CONFIG_NAMES = ["server.properties", "kraft/server.properties", "kafka.properties"];

/** The properties file of a container that has no --config. Throws UsageError. */
export function mountedConfig(host: HostEnvironment): string | undefined {
  if (!isInImage(host)) return undefined;
  if (host.exists(MOUNTED_CONFIG)) return MOUNTED_CONFIG;
  const folders = CONFIG_FOLDERS.concat(host.variables["KAFKA_MOUNTED_CONF_DIR"] ?? []);
  const found = folders.flatMap((dir) => CONFIG_NAMES.map((name) => `${dir}/${name}`)).find(host.exists);
  if (found === undefined) return undefined;
  throw new UsageError(`${found} is not read: mount it at ${MOUNTED_CONFIG}, or name it with --config`);
}

/** bitnami/kafka loads this file implicitly. */
export function mountedJaasFile(host: HostEnvironment): string | undefined {
  if (!isInImage(host)) return undefined;
  return BITNAMI_FOLDERS.map((dir) => `${dir}/kafka_jaas.conf`).find(host.exists);
}

/** Matches security, membership and data location settings. Other KAFKA_CFG_ variables only get a warning. */
const ESSENTIAL = /LISTENER|SSL|SASL|SECURITY|AUTHORIZER|ACL|SUPER|PRINCIPAL|CLASS|ZOOKEEPER|QUORUM|ROLES|_ID$|LOG_DIR/;

const JAAS = "KAFKA_LISTENER_NAME_<LISTENER>_PLAIN_SASL_JAAS_CONFIG";

/** Variables that the scripts of bitnami/kafka and wurstmeister/kafka act on, with their replacements. */
const REPLACEMENTS: readonly (readonly [variable: RegExp, replacement: string])[] = [
  [/^KAFKA_CLIENT_(USERS|PASSWORDS)$/, `a SASL listener, and user_NAME="PASSWORD" in ${JAAS}`],
  [/^KAFKA_((INTER_)?BROKER|CONTROLLER)_(USER|PASSWORD)$/, `username and password in ${JAAS}`],
  [/^KAFKA_CERTIFICATE_PASSWORD$/, "an SSL listener and KAFKA_SSL_KEYSTORE_PASSWORD"],
  [/^KAFKA_TLS_TYPE$/, "an SSL listener and KAFKA_SSL_KEYSTORE_TYPE"],
  [/^KAFKA_TLS_TRUSTSTORE$/, "KAFKA_SSL_TRUSTSTORE_LOCATION"],
  [/^KAFKA_TLS_\w*AUTH$/, "KAFKA_SSL_CLIENT_AUTH"],
  [/^KAFKA_INITIAL_CONTROLLERS$/, "KAFKA_CONTROLLER_QUORUM_VOTERS"],
  [/^KAFKA_(ADVERTISED_)?PROTOCOL_NAME$/, "KAFKA_LISTENERS and KAFKA_ADVERTISED_LISTENERS"],
  [/^(BROKER|KAFKA_(NODE|BROKER))_ID_COMMAND$/, "KAFKA_NODE_ID"],
  [/^CUSTOM_INIT_SCRIPT$/, "an entry point that runs the script"],
];

/** Rejects variables that, if ignored, could leave the node unsecured, standalone or empty. Never prints values. */
export function checkKafkaVariables(variables: Variables): void {
  const names = Object.keys(variables).filter((name) => variables[name]);
  const problems = REPLACEMENTS.flatMap(([pattern, replacement]) => {
    const found = names.filter((name) => pattern.test(name.replace(/_FILE$/, "")));
    return found.length === 0 ? [] : [`replace ${found.join(" and ")} with ${replacement}`];
  });
  const renamed = (name: string): string => name.replace(/^KAFKA_CFG_/, "KAFKA_");
  const lost = names.find((name) => ESSENTIAL.test(name) && variables[renamed(name)] !== variables[name]);
  if (lost !== undefined) {
    problems.unshift(`rename every KAFKA_CFG_* to KAFKA_*, such as ${lost} to ${renamed(lost)}`);
  }
  if (problems.length === 0) return;
  throw new UsageError(`variables of another Kafka image are not read: ${problems.join("; ")}`);
}
