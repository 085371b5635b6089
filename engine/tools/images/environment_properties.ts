import { readFileSync } from "node:fs";
import { resolve } from "node:path";
import type { Variables } from "../../core/config/jvm_options.ts";
import { UsageError } from "../../core/model/errors.ts";
import { systemReason } from "../../io/system/system_reason.ts";
import type { HostEnvironment } from "./host_environment.ts";
import { checkKafkaVariables, isProperty } from "./image_variables.ts";
import { imageLogDirs, warnOfUnusedData } from "./image_volumes.ts";

/** The directory where the image looks for the files named by the settings in OF_SECRETS. */
const SECRETS = "/etc/kafka/secrets";
const OF_SECRETS = /^(ssl\.(?:key|keystore|truststore))\.(filename|credentials)$/;

/**
 * Converts variables to properties like Apache Kafka's container image: KAFKA_LOG_DIRS is log.dirs, `__` is an
 * underscore and `___` is a hyphen. Bitnami's KAFKA_CFG_LOG_DIRS is the same. Variables override `ofFile`.
 * Throws UsageError.
 */
export function environmentProperties(
  variables: Variables,
  ofFile: ReadonlyMap<string, string> = new Map(),
): Map<string, string> {
  checkKafkaVariables(variables);
  const properties = new Map(ofFile);
  // As in bitnami/kafka, KAFKA_NODE_ID overrides KAFKA_CFG_NODE_ID.
  const names = Object.keys(variables).sort((one, other) => Number(isBitnami(other)) - Number(isBitnami(one)));
  for (const variable of names) {
    const value = variables[variable];
    if (value === undefined || !isProperty(variable, value)) continue;
    if (value === "" && variables[variable.replace("KAFKA_", "KAFKA_CFG_")]) continue;
    const name = propertyName(variable);
    const [, start, kind] = OF_SECRETS.exec(name) ?? [];
    if (kind === undefined) properties.set(name, value);
    else if (kind === "filename") properties.set(`${start}.location`, resolve(SECRETS, value));
    else properties.set(`${start}.password`, passwordIn(resolve(SECRETS, value), variable));
  }
  addDefaultListeners(properties, variables);
  return properties;
}

function isBitnami(variable: string): boolean {
  return variable.startsWith("KAFKA_CFG_");
}

function propertyName(variable: string): string {
  const name = variable
    .replace(/^KAFKA_(CFG_)?/, "")
    .toLowerCase()
    .replaceAll(/_+/g, (run) => (run.length === 1 ? "." : run.length === 2 ? "_" : "-"));
  return isBitnami(variable) ? name.replace(/(?<=^listener\.name\.)sasl\.(ssl|plaintext)/, "sasl_$1") : name;
}

/** Without `listeners`, the node listens on all interfaces at the advertised ports. */
export function addDefaultListeners(properties: Map<string, string>, variables: Variables): void {
  const advertised = properties.get("advertised.listeners") || variables["MILLRACE_DEFAULT_LISTENERS"];
  if (properties.get("listeners") || !advertised) return;
  properties.set("advertised.listeners", advertised);
  properties.set("listeners", advertised.replaceAll(/:\/\/[^,]*:/g, "://0.0.0.0:"));
}

/** In the image, sets log.dirs unless KAFKA_LOG_DIRS has. Throws UsageError. */
export function chooseVolume(
  properties: Map<string, string>,
  host: HostEnvironment,
  warn: (text: string) => void,
): void {
  const fallback = host.variables["MILLRACE_DEFAULT_LOG_DIRS"];
  if (!fallback) return;
  const named = host.variables["KAFKA_LOG_DIRS"] ?? host.variables["KAFKA_CFG_LOG_DIRS"];
  if (named !== undefined) return warnOfUnusedData(host, fallback, named, warn);
  const configured = properties.get("log.dirs") ?? properties.get("log.dir");
  properties.set("log.dirs", imageLogDirs(host, fallback, configured, warn));
}

function passwordIn(path: string, variable: string): string {
  try {
    return readFileSync(path, "utf8").replace(/[\r\n]+$/, "");
  } catch (cause) {
    // The message omits the path, because the user may have set the variable to the password itself.
    const advice = `name a file in ${SECRETS} that holds the password`;
    throw new UsageError(`${variable}: ${systemReason(cause)}: ${advice}`);
  }
}
