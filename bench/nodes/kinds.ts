/** How nodes of Millrace and of Apache Kafka are formatted and started. */
import { kafkaCommand, kafkaFormatCommand } from "../../engine/tools/bench/kafka_side.ts";
import { metadataRequest, metadataResponse } from "../../engine/core/wire/api/03_metadata.ts";
import { CLUSTER_ID, ask, eventually } from "../../test/support/node/nodes.ts";
import { mustRun } from "../../test/support/programs/process.ts";
import { kafkaLibrary } from "../load/targets.ts";
import { TIMEOUT_MS } from "./trio.ts";
import type { Kind } from "./trio.ts";

export function millraceKind(entry: string, properties: Kind["properties"]): Kind {
  const bun = [process.execPath, entry];
  return {
    name: "millrace",
    properties,
    untilReady: (program) => program.waitFor(/^millrace ready/m, TIMEOUT_MS),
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
    // Kafka logs nothing when its jars lack an SLF4J binding, as those that the benchmarks download do.
    untilReady: (_, port) =>
      eventually(
        () => ask(port, metadataRequest, metadataResponse, { topics: [] }),
        ({ brokers }) => brokers.some((broker) => broker.port === port),
      ),
    format: (file) => kafkaFormatCommand(libs, file),
    serve: (file) => kafkaCommand(libs, file).toSpliced(1, 0, logging),
  };
}

/** Millrace as users start it. */
export async function launchedKind(launcher: string): Promise<Kind> {
  // The first start builds the bundle, which three nodes would otherwise do at once.
  await mustRun(["node", launcher, "--version"]);
  const kind = millraceKind(launcher, {});
  return {
    ...kind,
    format: (file) => kind.format(file).with(0, "node"),
    serve: (file) => [...kind.serve(file).with(0, "node"), "--page-port", "off"],
  };
}
