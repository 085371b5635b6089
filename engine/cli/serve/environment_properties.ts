import { readFileSync } from "node:fs";
import { resolve } from "node:path";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { UsageError } from "../../core/model/errors.ts";
import { directoriesOf, ensureFormatted } from "../data/node_directory.ts";
import { systemReason } from "../shell/system_reason.ts";
import type { HostEnvironment } from "./host_environment.ts";
import { imageLogDirs } from "./image_volumes.ts";
import { checkKafkaVariables } from "./kafka_images.ts";

/** Variables of Apache Kafka's image that configure the JVM, logging or its scripts. */
const OTHERS = /^KAFKA_(VERSION|HEAP_OPTS|OPTS|JVM_PERFORMANCE_OPTS|GC_LOG_OPTS|JMX_.*|.*LOG4J.*)$/;

/** The directory where the image looks for the files named by the settings in OF_SECRETS. */
const SECRETS = "/etc/kafka/secrets";
const OF_SECRETS = /^(ssl\.(?:key|keystore|truststore))\.(filename|credentials)$/;

/** Many compose files set no cluster id and rely on the image's default. */
const IMAGE_CLUSTER_ID = "5L6g3nShT-eMCtK--X86sw";

/**
 * Converts variables to properties like Apache Kafka's container image: KAFKA_LOG_DIRS is log.dirs, `__` is an
 * underscore and `___` is a hyphen. Variables override `ofFile`. Throws UsageError.
 */
export function environmentProperties(
  variables: Readonly<Record<string, string | undefined>>,
  ofFile: ReadonlyMap<string, string> = new Map(),
): Map<string, string> {
  checkKafkaVariables(variables);
  const properties = new Map(ofFile);
  for (const [variable, value] of Object.entries(variables)) {
    if (value === undefined || !variable.startsWith("KAFKA_") || OTHERS.test(variable)) continue;
    const name = variable
      .slice("KAFKA_".length)
      .toLowerCase()
      .replaceAll(/_+/g, (run) => (run.length === 1 ? "." : run.length === 2 ? "_" : "-"));
    const [, start, kind] = OF_SECRETS.exec(name) ?? [];
    if (kind === undefined) properties.set(name, value);
    else if (kind === "filename") properties.set(`${start}.location`, resolve(SECRETS, value));
    else properties.set(`${start}.password`, passwordIn(resolve(SECRETS, value), variable));
  }
  const advertised = properties.get("advertised.listeners") || variables["MILLRACE_DEFAULT_LISTENERS"];
  if (!properties.get("listeners") && advertised) {
    properties.set("advertised.listeners", advertised);
    properties.set("listeners", advertised.replaceAll(/:\/\/[^,]*:/g, "://0.0.0.0:"));
  }
  return properties;
}

/** In the image, sets log.dirs unless KAFKA_LOG_DIRS has. Throws UsageError. */
export function chooseVolume(
  properties: Map<string, string>,
  host: HostEnvironment,
  warn: (text: string) => void,
): void {
  const fallback = host.variables["MILLRACE_DEFAULT_LOG_DIRS"];
  if (!fallback || host.variables["KAFKA_LOG_DIRS"] !== undefined) return;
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

/** Formats the directories before the first start, like Kafka's image. `given` is the CLUSTER_ID variable. */
export function formatFirst(config: BrokerConfig, given: string | undefined): void {
  if (!given && !config.isSet("process.roles")) return;
  const clusterId = given || IMAGE_CLUSTER_ID;
  ensureFormatted(directoriesOf(config), { clusterId, nodeId: config.nodeId });
}
