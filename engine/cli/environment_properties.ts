import type { BrokerConfig } from "../model/broker_config.ts";
import { directoriesOf, takePlace } from "./node_directory.ts";

/** Variables of Apache Kafka's image that are for Java, its log or its scripts. */
const OTHERS = /^KAFKA_(VERSION|HEAP_OPTS|OPTS|JVM_PERFORMANCE_OPTS|GC_LOG_OPTS|JMX_.*|.*LOG4J.*)$/;

/**
 * Properties from variables, as Apache Kafka's container image reads them: KAFKA_LOG_DIRS is log.dirs, two
 * underscores are one, three a hyphen.
 */
export function environmentProperties(
  variables: Readonly<Record<string, string | undefined>>,
): Map<string, string> {
  const properties = new Map<string, string>();
  for (const [variable, value] of Object.entries(variables)) {
    if (value === undefined || !variable.startsWith("KAFKA_") || OTHERS.test(variable)) continue;
    const name = variable.slice("KAFKA_".length).toLowerCase()
      .replaceAll(/_+/g, (run) => run.length === 1 ? "." : run.length === 2 ? "_" : "-");
    properties.set(name, value);
  }
  return properties;
}

/** What the image does before its first start. `clusterId`: the variable CLUSTER_ID. */
export function formatFirst(config: BrokerConfig, clusterId: string | undefined): void {
  if (clusterId === undefined || clusterId === "") return;
  takePlace(directoriesOf(config), { clusterId, nodeId: config.nodeId });
}
