/** Kafka's Java clients as a load, through the phases of a slice. */
import { UsageError } from "../../core/model/errors.ts";
import { JavaDriver } from "./java_driver.ts";
import type { ProcessHost } from "./process_host.ts";

export interface ClientFigures {
  readonly recordsPerSecond: number;
  /** Below recordsPerSecond if the consumers fall behind. */
  readonly consumedPerSecond?: number;
  readonly errors: number;
  readonly ackP50Ms?: number;
  readonly ackP99Ms?: number;
  readonly endToEndP50Ms?: number;
  readonly endToEndP99Ms?: number;
}

export interface RunningLoad {
  /** The records that have been acknowledged since the start. */
  acknowledged(): Promise<number>;
  /** Stops sending until `begin`, with the connections open. */
  pause(): Promise<void>;
  /** Starts the measured window. */
  begin(): Promise<void>;
  /** Ends the window and the load. */
  end(): Promise<ClientFigures>;
}

export interface JavaJob {
  readonly servers: string;
  readonly topic: string;
  readonly partitions: number;
  readonly recordBytes: number;
  /** NAME=VALUE words. Names with a dot are client properties; Workload.java reads the others. */
  readonly settings: readonly string[];
}

/** Longer than the waits in Workload.java, whose errors say more. */
const REPLY_MS_MAX = 120_000;
const JAVA_VERSION_MIN = 25;

export function workloadDriver(host: ProcessHost, libs: string): JavaDriver {
  return new JavaDriver({ host, main: "jvm/Workload.java", libs, heapGib: 1, replyMsMax: REPLY_MS_MAX });
}

/** Resolves when records are being acknowledged. */
export async function startJavaLoad(driver: JavaDriver, job: JavaJob): Promise<RunningLoad> {
  const { partitions, recordBytes, servers, settings, topic } = job;
  const words = [`bootstrap.servers=${servers}`, `topic=${topic}`, `partitions=${partitions}`, `size=${recordBytes}`];
  await driver.ask("start", ...words, ...settings);
  return {
    acknowledged: async () => Number(await driver.ask("acknowledged")),
    pause: async () => void (await driver.ask("pause")),
    begin: async () => void (await driver.ask("begin")),
    end: async () => JSON.parse(await driver.ask("end")) as ClientFigures,
  };
}

/** Throws UsageError unless `java` can compile the load's sources. */
export async function requireJdk(host: ProcessHost): Promise<void> {
  const advice = `install a JDK of Java ${JAVA_VERSION_MIN} or newer${host.has("mvn") ? "" : ", and Maven"}`;
  if (!host.has("java")) throw new UsageError(`there is no java on this machine: ${advice}`);
  const java = host.start(["java", "--list-modules"]);
  await java.exited;
  const version = /^jdk\.compiler@(\d+)/m.exec(java.output)?.[1];
  if (version === undefined) throw new UsageError(`this java has no compiler: ${advice}`);
  if (Number(version) < JAVA_VERSION_MIN) throw new UsageError(`this is Java ${version}: ${advice}`);
}
