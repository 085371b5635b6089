import type { ProcessHost } from "./process_host.ts";
import { UsageError } from "../../core/model/errors.ts";
import { SystemClock } from "../../io/clock.ts";
import { formatProperties } from "../../core/config/properties.ts";
import { MATCHED_PROPERTIES, runToEnd, startBroker } from "./started_broker.ts";
import type { Side, StartOptions } from "./started_broker.ts";

export const KAFKA_VERSION = "4.4.0";
export const KAFKA_JAVA = ["-Xms1G", "-Xmx1G", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20"];
/** Kafka's own default; any will do for one run. */
export const KAFKA_CLUSTER_ID = "bWlsbHJhY2UtYmVuY2gtMQ";

const DOWNLOAD_MINUTES_MAX = 30;
const DOWNLOAD_PROGRESS_MS = 5_000;

const KAFKA_POM = `<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>millrace</groupId><artifactId>bench-kafka</artifactId><version>1</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka_2.13</artifactId>
      <version>${KAFKA_VERSION}</version></dependency>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka-tools</artifactId>
      <version>${KAFKA_VERSION}</version></dependency>
  </dependencies>
</project>
`;

/** An Apache Kafka of one node, its directory formatted anew. */
export async function startKafka(options: StartOptions): Promise<Side> {
  const { host } = options;
  const libs = await kafkaLibs(options);
  const dir = host.newDirectory("kafka");
  const port = await host.freePort();
  const file = `${dir}/server.properties`;
  const ports = { client: port, controller: await host.freePort() };
  host.writeFile(file, kafkaProperties(dir, ports, options.properties ?? MATCHED_PROPERTIES));
  try {
    await runToEnd(host, kafkaFormatCommand(libs, file), "Kafka's directory could not be formatted");
  } catch (error) {
    host.removeDirectory(dir);
    throw error;
  }
  return startBroker("kafka", kafkaCommand(libs, file), { dir, port }, options);
}

/** Makes a data directory as the properties in `file` say. `libs`: the folder of Kafka's jars. */
export function kafkaFormatCommand(libs: string, file: string): string[] {
  const format = ["kafka.tools.StorageTool", "format", "-t", KAFKA_CLUSTER_ID, "-c", file];
  return ["java", "-cp", `${libs}/*`, ...format];
}

/** Serves with the properties in `file`. */
export function kafkaCommand(libs: string, file: string): string[] {
  return ["java", ...KAFKA_JAVA, "-cp", `${libs}/*`, "kafka.Kafka", file];
}

/**
 * The folder of Kafka's jars: the one that was named, or one in the cache, which Maven fills the first time.
 * Throws UsageError that says what is missing and how to get it. `then` ends the line that announces a download.
 */
export async function kafkaLibs(
  options: Pick<StartOptions, "host" | "kafkaLibs" | "tell">,
  then = "",
): Promise<string> {
  const { host, kafkaLibs: given, tell } = options;
  if (!host.has("java")) {
    throw new UsageError("kafka: there is no java on this machine; install Java 25 or newer");
  }
  if (given !== null) {
    if (holdsKafka(host, given)) return given;
    throw new UsageError(`kafka: no kafka_2.13 jar in ${given}; ` +
      "--kafka-libs wants the libs folder of an Apache Kafka");
  }
  const folder = host.cachePath("millrace-bench", `kafka-${KAFKA_VERSION}`);
  const libs = `${folder}/lib`;
  if (holdsKafka(host, libs)) return libs;
  if (!host.has("mvn")) {
    throw new UsageError(`kafka: install Maven, which then fetches Apache Kafka ${KAFKA_VERSION} once, ` +
      "or unpack a download of kafka.apache.org and name its libs folder with --kafka-libs");
  }
  tell(`fetching Apache Kafka ${KAFKA_VERSION} from Maven Central into ${libs}, once${then}`);
  const unfinished = `${folder}/unfinished`;
  host.writeFile(`${folder}/pom.xml`, KAFKA_POM);
  const fetch = ["mvn", "-B", "-f", `${folder}/pom.xml`, "dependency:copy-dependencies"];
  await download(host, [...fetch, `-DoutputDirectory=${unfinished}`], tell);
  host.rename(unfinished, libs);
  return libs;
}

async function download(host: ProcessHost, command: readonly string[], tell: StartOptions["tell"]): Promise<void> {
  const clock = new SystemClock();
  const beganMs = clock.monotonicMs();
  const maven = host.start(command);
  const cancel = clock.every(DOWNLOAD_PROGRESS_MS, () => {
    const seconds = Math.round((clock.monotonicMs() - beganMs) / 1000);
    const file = maven.output.match(/[^/\s]+\.(?:jar|pom)\b/g)?.at(-1) ?? "waiting for Maven";
    tell(`  fetching for ${seconds} s: ${file}`);
    if (seconds > DOWNLOAD_MINUTES_MAX * 60) maven.signal("SIGKILL");
  });
  const code = await maven.exited.finally(cancel);
  if (code === 0) return;
  const reason = /^\[ERROR\] (?!BUILD FAILURE)(\w.{0,300})/m.exec(maven.output)?.[1] ?? `it ended with code ${code}`;
  throw new UsageError(`Maven could not fetch Kafka: ${reason}; try again, or name a download with --kafka-libs`);
}

function holdsKafka(host: ProcessHost, folder: string): boolean {
  return kafkaVersionIn(host, folder) !== undefined;
}

export function kafkaVersionIn(host: ProcessHost, folder: string): string | undefined {
  return host.list(folder).flatMap((name) => /^kafka_2\.13-(.*)\.jar$/.exec(name)?.[1] ?? [])[0];
}

/** The text of server.properties for the one node of a cluster, whose data lie in `dir`/data. */
export function kafkaProperties(
  dir: string,
  { client, controller }: { readonly client: number; readonly controller: number },
  properties: Readonly<Record<string, string>>,
): string {
  const all: Readonly<Record<string, string>> = {
    "process.roles": "broker,controller",
    "node.id": "1",
    "controller.quorum.voters": `1@127.0.0.1:${controller}`,
    "listeners": `PLAINTEXT://127.0.0.1:${client},CONTROLLER://127.0.0.1:${controller}`,
    "advertised.listeners": `PLAINTEXT://127.0.0.1:${client}`,
    "controller.listener.names": "CONTROLLER",
    "log.dirs": `${dir}/data`,
    "offsets.topic.replication.factor": "1",
    "transaction.state.log.replication.factor": "1",
    "transaction.state.log.min.isr": "1",
    ...properties,
  };
  return formatProperties(Object.entries(all));
}
