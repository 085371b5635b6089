/**
 * Apache Kafka 4.4.0 as a peer: fetched from Maven Central into a cache, formatted, started on a
 * data directory (its own or one of ours), stopped or killed, and asked through its own tools.
 */
import {
  copyFileSync, existsSync, mkdirSync, mkdtempSync, realpathSync, renameSync, rmSync, statSync, writeFileSync,
} from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { KAFKA_VERSION, kafkaProperties } from "../../../engine/tools/bench/kafka_side.ts";
import { JAVA, SHORT_LIVED } from "../programs/java.ts";
import { startPeer } from "../programs/peer.ts";
import { freePorts, hasProgram, mustFetch, mustRun, Program, type RunResult, run } from "../programs/process.ts";

export { KAFKA_VERSION };
/** Any cluster id will do for a directory of its own; one that Millrace wrote brings its own. */
export const KAFKA_CLUSTER_ID = "bWlsbHJhY2UtZ29sZGVuLQ";
/** Only against hanging. */
const READY_TIMEOUT_MS = 300_000;
const STOP_TIMEOUT_MS = 180_000;

const TOOL_JAVA = ["-Xmx512M", ...SHORT_LIVED, "-Dmillrace.level=warn"];
export const BROKER_JAVA = ["-Xms512M", "-Xmx1G", "-Xmn64M", ...SHORT_LIVED, "-Dmillrace.level=info"];
export const LOG_SETTINGS = join(import.meta.dir, "log4j2.properties");
const READY = /Kafka Server started/;
/** Any other failure may be about a directory that Millrace wrote, and a second start could hide it. */
const TRANSIENT_START_FAILURE = /Address already in use|unable to register with the controller quorum|Timed out while waiting/;

/** What Kafka warns of on a directory that is as it should be: everything else is a finding. */
const HARMLESS = [
  /Performing controller activation/,
  /Attempting to close NetworkClient that has already been closed/,
  /Using default value .* for AuthorizerStats/,
  /is deprecated/i,
  /ISR .* is below min/,
  /Reset topic partition .* offset to/,
  // On a busy machine a Kafka of one node registers with itself before it has become the leader; it
  // tries again, and serves only when that succeeded.
  /Unexpected error handling request RequestHeader\(apiKey=CONTROLLER_REGISTRATION/,
  /\[ControllerRegistrationManager .*channel manager timed out before sending the request/,
  // More than two seconds for one event: the machine was busy, or its disk slow.
  /Exceptionally slow controller event/,
  // Its own heartbeat timed out behind such an event.
  /controller event queue overloaded/,
  // Its broker and its controller talk over a socket: a stall cuts them off, and they try again.
  /Connection to node -?\d+ .*could not be established/,
  /Unable to (register broker|send broker heartbeat for) \d+\.( Retrying\.)? /,
  /Broker \d+ sent a heartbeat request but received error/,
  // A stop that comes while it still reads the partitions of its coordinators.
  /Stopped loading records from __(consumer_offsets|transaction_state)/,
];

export function cacheDir(): string {
  return join(process.env["XDG_CACHE_HOME"] ?? join(homedir(), ".cache"), "millrace-foreign");
}

/** Why Kafka cannot be had on this machine, or null. */
export function whyNoKafka(): string | null {
  if (!hasProgram("java")) return "no java on this machine";
  if (existsSync(classesDir()) || hasProgram("mvn")) return null;
  return "no mvn on this machine and no jars in the cache";
}

function classesDir(): string {
  return join(cacheDir(), `kafka-${KAFKA_VERSION}`, "lib");
}

/** The folder of Kafka's jars, or null as long as nobody fetched them. */
export function kafkaLibraries(): string | null {
  return existsSync(classesDir()) ? classesDir() : null;
}

/** The path of one of Kafka's jars, such as "clients". The first call downloads them. */
export async function kafkaJar(module: string): Promise<string> {
  await fetchJars("pom.xml", classesDir());
  return join(classesDir(), `kafka-${module}-${KAFKA_VERSION}.jar`);
}

/** Jars of Kafka and its tools, fetched once. Interrupted fetches leave no half-filled folder. */
async function kafkaClassPath(): Promise<string[]> {
  const lib = classesDir();
  await fetchJars("pom.xml", lib);
  return [`-Dlog4j2.configurationFile=${LOG_SETTINGS}`, "-cp", `${lib}/*`];
}

/** The dependencies of a pom in this folder, unless `lib` is there. */
export async function fetchJars(pom: string, lib: string): Promise<void> {
  if (!existsSync(lib)) {
    mkdirSync(cacheDir(), { recursive: true });
    const work = mkdtempSync(join(cacheDir(), "fetch-"));
    copyFileSync(join(import.meta.dir, pom), join(work, "pom.xml"));
    await mustFetch(
      ["mvn", "-q", "-B", "dependency:copy-dependencies", `-DoutputDirectory=${join(work, "lib")}`],
      { cwd: work, timeoutMs: 600_000 },
    );
    mkdirSync(join(lib, ".."), { recursive: true });
    // Checks that run side by side fetch the same jars: the first to finish wins.
    if (!existsSync(lib)) renameSync(join(work, "lib"), lib);
    rmSync(work, { recursive: true, force: true });
  }
}

let preparedClasses: Promise<string[]> | null = null;

/** What every Java here gets: the class path, and an archive of its classes. */
function kafkaClasses(): Promise<string[]> {
  preparedClasses ??= (async () => {
    const classPath = await kafkaClassPath();
    const archive = await classArchive(classPath);
    return archive === null ? classPath : [`-XX:SharedArchiveFile=${archive}`, ...classPath];
  })();
  return preparedClasses;
}

/**
 * The classes of a broker as this Java has them in memory, written down once, when one stops: with it the next are
 * ready after 2 s of a processor instead of 4. Null where this Java writes none.
 */
async function classArchive(classPath: readonly string[]): Promise<string | null> {
  const java = realpathSync(Bun.which("java")!);
  const name = `classes-${Bun.hash(`${java} ${statSync(java).mtimeMs}`).toString(36)}.jsa`;
  const archive = join(classesDir(), "..", name);
  if (existsSync(archive)) return archive;
  const work = mkdtempSync(join(cacheDir(), "classes-"));
  try {
    const [client, controller] = freePorts(2);
    const file = join(work, "server.properties");
    writeFileSync(file, serverProperties(join(work, "data"), { client: client!, controller: controller! }));
    const format = ["kafka.tools.StorageTool", "format", "-t", KAFKA_CLUSTER_ID, "-c", file];
    await mustRun([...JAVA, ...TOOL_JAVA, ...classPath, ...format]);
    const unfinished = join(work, name);
    const options = [...BROKER_JAVA, `-XX:ArchiveClassesAtExit=${unfinished}`];
    const program = await startKafkaServer([...JAVA, ...options, ...classPath, "kafka.Kafka", file]);
    await program.stop(STOP_TIMEOUT_MS);
    if (!existsSync(unfinished)) return null;
    renameSync(unfinished, archive);
    return archive;
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}

/** The settings with which one Kafka node opens a directory: a static voter and no replicas. */
export function serverProperties(
  dataDir: string,
  ports: { readonly client: number; readonly controller: number },
  overrides: Readonly<Record<string, string>> = {},
): string {
  return kafkaProperties("", ports, {
    "log.dirs": dataDir,
    "offsets.topic.num.partitions": "1",
    "transaction.state.log.num.partitions": "1",
    "share.coordinator.state.topic.replication.factor": "1",
    "share.coordinator.state.topic.min.isr": "1",
    "group.initial.rebalance.delay.ms": "0",
    ...overrides,
  });
}

export interface KafkaOptions {
  readonly dataDir: string;
  readonly properties?: Readonly<Record<string, string>>;
  /** For clients; a free one unless given. */
  readonly port?: number;
  /** For a Java that runs long enough to compile well; absent: as tests want it. */
  readonly javaOptions?: readonly string[];
  /** The whole of server.properties, instead of ours, for the ports given. */
  readonly propertiesText?: (ports: { readonly client: number; readonly controller: number }) => string;
}

/** Formats an empty directory: kraft.version 0 with a static voter. */
export async function formatKafka(
  options: KafkaOptions & { readonly clusterId?: string; readonly release?: string },
): Promise<void> {
  const file = `${options.dataDir}.format.properties`;
  mkdirSync(options.dataDir, { recursive: true });
  writeFileSync(file, serverProperties(options.dataDir, { client: 1, controller: 2 }, options.properties));
  const clusterId = options.clusterId ?? KAFKA_CLUSTER_ID;
  const release = options.release === undefined ? [] : ["--release-version", options.release];
  await kafkaTool("kafka.tools.StorageTool", ["format", "-t", clusterId, "-c", file, ...release]);
  rmSync(file);
}

/** Resolves when the server, which may be of any version, has started. */
export function startKafkaServer(command: readonly string[]): Promise<Program> {
  return startPeer("Kafka", command, {
    untilReady: (program) => program.waitFor(READY, READY_TIMEOUT_MS),
    transientFailure: TRANSIENT_START_FAILURE,
  });
}

/** A Kafka broker that runs. */
export class Kafka {
  readonly dataDir: string;
  readonly port: number;
  readonly #program: Program;
  readonly #propertiesFile: string;

  /** Starts on `dataDir` as it is and waits until clients are served. */
  static async start(options: KafkaOptions): Promise<Kafka> {
    const [client, controller] = freePorts(2);
    const ports = { client: options.port ?? client!, controller: controller! };
    const file = `${options.dataDir}.server-${ports.client}.properties`;
    const text = options.propertiesText?.(ports) ?? serverProperties(options.dataDir, ports, options.properties);
    writeFileSync(file, text);
    const java = [...JAVA, ...(options.javaOptions ?? BROKER_JAVA)];
    const program = await startKafkaServer([...java, ...(await kafkaClasses()), "kafka.Kafka", file]);
    return new Kafka(options.dataDir, ports.client, program, file);
  }

  private constructor(dataDir: string, port: number, program: Program, propertiesFile: string) {
    this.dataDir = dataDir;
    this.port = port;
    this.#program = program;
    this.#propertiesFile = propertiesFile;
  }

  get address(): string {
    return `127.0.0.1:${this.port}`;
  }

  get pid(): number {
    return this.#program.pid;
  }

  get hasExited(): boolean {
    return this.#program.hasExited;
  }

  get log(): string {
    return this.#program.output;
  }

  /** Its warnings and errors, but for those that are `HARMLESS` always or by `besides`. */
  complaints(besides: readonly RegExp[] = []): string[] {
    const harmless = [...HARMLESS, ...besides];
    return this.log.split("\n").filter((line) =>
      /\] (WARN|ERROR|FATAL) /.test(line) && !harmless.some((pattern) => pattern.test(line)));
  }

  async stop(): Promise<void> {
    await this.#program.stop(STOP_TIMEOUT_MS);
    rmSync(this.#propertiesFile, { force: true });
  }

  async kill(): Promise<void> {
    await this.#program.kill();
    rmSync(this.#propertiesFile, { force: true });
  }
}

/** Runs one of Kafka's tools, by class; a non-zero exit is an error. */
export async function kafkaTool(
  className: string,
  args: readonly string[],
  options: { readonly input?: string; readonly mayFail?: boolean; readonly timeoutMs?: number; readonly cwd?: string } = {},
): Promise<RunResult> {
  const command = [...JAVA, ...TOOL_JAVA, ...(await kafkaClasses()), className, ...args];
  const runner = options.mayFail === true ? run : mustRun;
  return runner(command, {
    timeoutMs: options.timeoutMs ?? 300_000,
    ...(options.input === undefined ? {} : { input: options.input }),
    ...(options.cwd === undefined ? {} : { cwd: options.cwd }),
  });
}

/** One of Kafka's tools that runs until it is stopped, by class. */
export async function startKafkaTool(
  className: string,
  args: readonly string[],
  prefix: readonly string[] = [],
): Promise<Program> {
  return Program.start([...prefix, ...JAVA, ...TOOL_JAVA, ...(await kafkaClasses()), className, ...args]);
}

export const TOOLS = {
  topics: "org.apache.kafka.tools.TopicCommand",
  configs: "org.apache.kafka.tools.ConfigCommand",
  dumpLog: "org.apache.kafka.tools.DumpLogSegments",
  getOffsets: "org.apache.kafka.tools.GetOffsetShell",
  consoleProducer: "org.apache.kafka.tools.ConsoleProducer",
  consoleConsumer: "org.apache.kafka.tools.consumer.ConsoleConsumer",
  verifiableProducer: "org.apache.kafka.tools.VerifiableProducer",
  producerPerf: "org.apache.kafka.tools.ProducerPerformance",
  deleteRecords: "org.apache.kafka.tools.DeleteRecordsCommand",
} as const;
