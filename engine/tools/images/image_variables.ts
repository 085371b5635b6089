/** Sorts the KAFKA_ variables that are not broker properties: those of other images' scripts, and of Kubernetes. */
import type { Variables } from "../../core/config/jvm_options.ts";
import { UsageError } from "../../core/model/errors.ts";
import type { HostEnvironment } from "./host_environment.ts";

const JVM = /^KAFKA_(VERSION|HEAP_OPTS|OPTS|JVM_PERFORMANCE_OPTS|GC_LOG_OPTS|JMX_.*|.*LOG4J.*)$/;

/** The users, passwords and certificates of bitnami/kafka. */
export const BITNAMI_SECURITY =
  /^KAFKA_(CLIENT_(USERS|PASSWORDS)|((INTER_)?BROKER|CONTROLLER)_(USER|PASSWORD)|CERTIFICATE_PASSWORD|TLS_\w+)$/;

const CLIENT_FILES = /^KAFKA_CLIENT_(LISTENER(_NAME)?|SASL_MECHANISM)$/;
const FORMATTING = /^KAFKA_((KRAFT_)?CLUSTER_ID|INITIAL_CONTROLLERS|SKIP_KRAFT_STORAGE_INIT)$/;
const OTHERS = /^KAFKA_(MOUNTED_CONF_DIR|ENABLE_KRAFT|CREATE_TOPICS(_SEPARATOR)?)$/;
const OF_SCRIPTS = [JVM, BITNAMI_SECURITY, CLIENT_FILES, FORMATTING, OTHERS];

/** Kubernetes sets these for each Service whose name begins with "kafka". */
const SERVICE_LINK = /_SERVICE_(HOST|PORT(_\w+)?)$|_PORT_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?$/;

export function isProperty(variable: string, value: string): boolean {
  if (!variable.startsWith("KAFKA_") || isOfScript(variable)) return false;
  return !SERVICE_LINK.test(variable) && !(variable.endsWith("_PORT") && /^(tcp|udp|sctp):\/\//.test(value));
}

/** The names of the variables that `--from-environment` would turn into properties or accounts. */
export function settingVariables(variables: Variables): string[] {
  return Object.keys(variables).filter(
    (name) => isProperty(name, variables[name] ?? "") || BITNAMI_SECURITY.test(name),
  );
}

function isOfScript(variable: string): boolean {
  return OF_SCRIPTS.some((pattern) => pattern.test(variable));
}

/** As in bitnami/kafka, NAME_FILE names a file that holds the value of NAME. Throws UsageError. */
export function withFileVariables(host: HostEnvironment): HostEnvironment {
  const variables = { ...host.variables };
  for (const [variable, path] of Object.entries(host.variables)) {
    if (!path || !variable.endsWith("_FILE") || variable === "KAFKA_TLS_TRUSTSTORE_FILE") continue;
    const name = variable.slice(0, -"_FILE".length);
    if (!isOfScript(name) && name !== "KAFKA_CFG_SASL_ENABLED_MECHANISMS") continue;
    const text = host.readText(path);
    // The message omits the path, because the user may have set the variable to the secret itself.
    if (text === null) throw new UsageError(`${variable}: name a file that this container's user can read`);
    if (text.trim() === "" && name.includes("PASSWORD")) throw new UsageError(`${variable}: the file is empty`);
    variables[name] = text.replace(/[\r\n]+$/, "");
    variables[variable] = undefined;
  }
  return { ...host, variables };
}

/** Variables that only another image's scripts act on, with their replacements. */
const REPLACEMENTS: readonly (readonly [variable: RegExp, replacement: string])[] = [
  [/^KAFKA_(ADVERTISED_)?PROTOCOL_NAME$/, "KAFKA_LISTENERS and KAFKA_ADVERTISED_LISTENERS"],
  // The image's entry point runs these commands and removes their variables.
  [/^(BROKER|KAFKA_(NODE|BROKER))_ID_COMMAND$/, "KAFKA_NODE_ID"],
  [/^KAFKA_CONTROLLER_QUORUM_\w+_COMMAND$/, "the variable without _COMMAND"],
  [/^CUSTOM_INIT_SCRIPT$/, "a script in /docker-entrypoint-initdb.d"],
];

/** Rejects variables that, if ignored, could leave the node unsecured or standalone. Never prints values. */
export function checkKafkaVariables(variables: Variables): void {
  const names = Object.keys(variables).filter((name) => variables[name]);
  const problems = REPLACEMENTS.flatMap(([pattern, replacement]) => {
    const found = names.filter((name) => pattern.test(name));
    return found.length === 0 ? [] : [`replace ${found.join(" and ")} with ${replacement}`];
  });
  if (problems.length === 0) return;
  throw new UsageError(`variables of another Kafka image are not read: ${problems.join("; ")}`);
}
