/** Command lines and result patterns for the performance tools of Kafka and librdkafka. */
import { copyFileSync, existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { cacheDir } from "../load/native_build.ts";
import { certificatePath } from "../../test/support/certificates.ts";

export const RECORD_BYTES = 1024;
const PAYLOADS = 1_000;
const MB_PER_RECORD = RECORD_BYTES / 1e6;

export interface Job {
  readonly servers: string;
  readonly topic: string;
  readonly partitions: number;
  readonly records: number;
  /** For a tool that runs for a fixed time. */
  readonly seconds: number;
}

export interface ClientTool {
  readonly name: string;
  /** Tools of one family use the same client and listener. */
  readonly family: string;
  readonly title: string;
  readonly unit: "MB/s" | "ms";
  /** The result is the last match, multiplied by `scale`. */
  readonly pattern: RegExp;
  readonly scale: number;
  /** It reads what the first tool of its family wrote. */
  readonly isConsumer?: true;
  /** For a tool that runs for a fixed time, the last match is the number of its records. */
  readonly recordsPattern?: RegExp;
  command(job: Job): readonly string[];
}

export interface Installed {
  /** Kafka's class path. */
  readonly jars: string;
  readonly rdkafka: string | null;
  readonly payloads: string;
}

export const TOOL_NAMES = [
  "java-producer",
  "java-consumer",
  "java-latency",
  "rdkafka-producer",
  "rdkafka-consumer",
  "tls-producer",
  "tls-consumer",
  "zstd-producer",
];

export const TLS = [
  "security.protocol=SSL",
  "ssl.truststore.type=PEM",
  `ssl.truststore.location=${certificatePath("authority")}`,
];

/** One of Kafka's tools with further client properties. */
function variant(tool: ClientTool, family: string, about: string, properties: readonly string[]): ClientTool {
  // The producer takes a list after one flag, and the consumer one flag for each.
  const flags =
    tool.name === "java-producer"
      ? ["--command-property", ...properties]
      : properties.flatMap((property) => ["--command-property", property]);
  const name = tool.name.replace("java", family);
  return {
    ...tool,
    family,
    name,
    title: `${tool.title}, ${about}`,
    command: (job) => [...tool.command(job), ...flags],
  };
}

export function clientTools({ jars, payloads, rdkafka }: Installed): ClientTool[] {
  const java = (name: string): string[] => ["java", "-Xmx512m", "-cp", jars, `org.apache.kafka.tools.${name}`];
  const javaJob = ({ records, servers, topic }: Job) => [
    "--bootstrap-server",
    servers,
    "--topic",
    topic,
    "--num-records",
    String(records),
  ];
  const rdkafkaJob = ({ servers, topic }: Job) => [rdkafka!, "-b", servers, "-t", topic];
  const throughput = { unit: "MB/s", scale: MB_PER_RECORD } as const;
  const ofRdkafka = { ...throughput, family: "rdkafka", pattern: /([\d.]+) msgs\/s/g };
  const tools: ClientTool[] = [
    {
      ...throughput,
      name: "java-producer",
      family: "java",
      title: "kafka-producer-perf-test",
      pattern: /, ([\d.]+) records\/sec/g,
      command: (job) => [
        ...java("ProducerPerformance"),
        ...javaJob(job),
        "--payload-file",
        payloads,
        "--throughput",
        "-1",
      ],
    },
    {
      ...throughput,
      name: "java-consumer",
      family: "java",
      title: "kafka-consumer-perf-test",
      isConsumer: true,
      pattern: /, ([\d.]+)\s*$/gm, // without the rebalance
      command: (job) => [
        ...java("ConsumerPerformance").with(-1, join(import.meta.dir, "RewindingConsumer.java")),
        ...javaJob(job),
        // A fetch at the end of a partition would delay the rewind by the default of 500 ms.
        "--command-property",
        "fetch.max.wait.ms=1",
        // On a slow machine, joining the group can outlast the default of 10 s.
        "--timeout",
        "60000",
      ],
    },
    {
      name: "java-latency",
      family: "latency",
      title: "kafka-e2e-latency, mean",
      unit: "ms",
      scale: 1,
      pattern: /Avg latency: ([\d.]+) ms/g,
      command: ({ records, servers, topic }) => [
        ...java("EndToEndLatency"),
        servers,
        topic,
        String(records),
        "all",
        String(RECORD_BYTES),
      ],
    },
    {
      ...ofRdkafka,
      name: "rdkafka-producer",
      title: "rdkafka_performance -P",
      // The tool sets linger.ms to 1000; 5 is the library's default.
      command: (job) => [
        ...rdkafkaJob(job),
        "-P",
        "-c",
        String(job.records),
        "-s",
        String(RECORD_BYTES),
        "-X",
        "linger.ms=5",
      ],
    },
    {
      ...ofRdkafka,
      name: "rdkafka-consumer",
      title: "rdkafka_performance -C",
      isConsumer: true,
      recordsPattern: /(\d+) messages \(\d+ bytes\) consumed/g,
      command: (job) => [
        "env",
        `READ_SECONDS=${job.seconds}`,
        ...rdkafkaJob(job),
        "-C",
        "-o",
        "beginning",
        // A fetch at the end of all partitions would delay rewind.h by the default of 500 ms.
        "-X",
        "fetch.wait.max.ms=1",
        ...Array.from({ length: job.partitions }, (_, partition) => ["-p", String(partition)]).flat(),
      ],
    },
  ];
  const producer = tools[0]!;
  const consumer = tools[1]!;
  tools.push(variant(producer, "tls", "TLS", TLS), variant(consumer, "tls", "TLS", TLS));
  tools.push(variant(producer, "zstd", "zstd", ["compression.type=zstd"]));
  return tools.filter(({ family }) => family !== "rdkafka" || rdkafka !== null);
}

export function producerOf(tools: readonly ClientTool[], consumer: ClientTool): ClientTool {
  return tools.find(({ family }) => family === consumer.family)!;
}

/** The named tools, and the producers that their consumers need. Without names, all. */
export function chooseTools(tools: readonly ClientTool[], names: readonly string[]): ClientTool[] {
  const named = tools.filter(({ name }) => names.length === 0 || names.includes(name));
  const producers = named.flatMap((tool) => (tool.isConsumer === true ? producerOf(tools, tool) : []));
  return tools.filter((tool) => named.includes(tool) || producers.includes(tool));
}

/** With --record-size instead, the producer spends most of its time on random bytes. */
export function payloadFile(dir: string): string {
  const path = join(dir, "payloads");
  const line = () => crypto.getRandomValues(new Uint8Array(RECORD_BYTES / 2)).toHex();
  writeFileSync(path, Array.from({ length: PAYLOADS }, line).join("\n"));
  return path;
}

const EXAMPLE = "/usr/share/doc/librdkafka-dev/examples/rdkafka_performance.c";

/** Compiles the example in Debian's librdkafka-dev. Returns null if the example or a C compiler is missing. */
export function rdkafkaPerformance(): string | null {
  const rewind = join(import.meta.dir, "rewind.h");
  const folder = join(cacheDir(), `rdkafka_performance-${Bun.hash(readFileSync(rewind)).toString(16)}`);
  const program = join(folder, "rdkafka_performance");
  if (existsSync(program)) return program;
  if (!existsSync(EXAMPLE) || Bun.which("cc") === null) return null;
  // The example looks for its headers in ../src.
  mkdirSync(join(folder, "src"), { recursive: true });
  mkdirSync(join(folder, "examples"), { recursive: true });
  for (const name of ["rd.h", "rdtime.h"]) copyFileSync(join(import.meta.dir, "rd.h"), join(folder, "src", name));
  const source = join(folder, "examples/rdkafka_performance.c");
  copyFileSync(EXAMPLE, source);
  const include = ["-I", join(folder, "src"), "-I", "/usr/include/librdkafka", "-include", rewind];
  const result = Bun.spawnSync(["cc", "-O2", "-w", ...include, "-o", `${program}.new`, source, "-lrdkafka", "-lm"]);
  if (!result.success) throw new Error(`rdkafka_performance: ${result.stderr.toString()}`);
  renameSync(`${program}.new`, program);
  return program;
}

/** NaN if the tool printed no result. */
export function figureIn(output: string, { pattern, scale }: ClientTool): number {
  return lastNumber(output, pattern) * scale;
}

/** How many records the tool sent or read. */
export function recordsIn(output: string, { recordsPattern }: ClientTool, job: Job): number {
  return recordsPattern === undefined ? job.records : lastNumber(output, recordsPattern);
}

function lastNumber(output: string, pattern: RegExp): number {
  return Number([...output.matchAll(pattern)].at(-1)?.[1] ?? Number.NaN);
}
