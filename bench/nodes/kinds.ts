/** How nodes of Millrace and of Apache Kafka are formatted and started. */
import { kafkaCommand, kafkaFormatCommand } from "../../engine/cli/bench/kafka_side.ts";
import { CLUSTER_ID } from "../../test/support/node/nodes.ts";
import { kafkaLibrary } from "../load/targets.ts";
import type { Kind } from "./trio.ts";

export function millraceKind(entry: string, properties: Kind["properties"]): Kind {
  const bun = [process.execPath, entry];
  return {
    name: "millrace",
    properties,
    ready: /^millrace ready/m,
    format: (file) => [...bun, "format", "--cluster-id", CLUSTER_ID, "--config", file],
    serve: (file) => [...bun, "serve", "--config", file],
  };
}

export async function kafkaKind(): Promise<Kind> {
  const libs = await kafkaLibrary();
  const logging = `-Dlog4j2.configurationFile=${import.meta.dir}/../../test/support/kafka/log4j2.properties`;
  return {
    name: "kafka",
    properties: {},
    ready: /Kafka Server started/,
    format: (file) => kafkaFormatCommand(libs, file),
    serve: (file) => kafkaCommand(libs, file).toSpliced(1, 0, logging),
  };
}
