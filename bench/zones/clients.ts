/** Drives the Java clients and rdkafka_performance through the phases of a slice. */
import { startJavaLoad, workloadDriver } from "../../engine/tools/bench/java_load.ts";
import type { RunningLoad } from "../../engine/tools/bench/java_load.ts";
import { openWorkspace } from "../../engine/tools/bench/workspace.ts";
import { certificatePath } from "../../test/support/certificates.ts";
import { Program } from "../../test/support/programs/process.ts";
import { TLS } from "../clients/tools.ts";
import { TIMEOUT_MS } from "../nodes/trio.ts";
import type { Row, Workload } from "./rows.ts";

/** Starts a load, and resolves when records are being acknowledged. */
type Client = (row: Row, servers: string, topic: string) => Promise<RunningLoad>;
export type Clients = Readonly<Record<Workload["client"], Client>>;

/** All slices share one JVM, so that the clients stay warm. */
export function javaClient(libs: string): Client {
  const driver = workloadDriver(openWorkspace(), libs);
  return ({ isTls, path, workload }, servers, topic) => {
    // The client's default buffers would limit every side to the same 256 KiB per round trip.
    const buffers = path === "packets" ? ["send.buffer.bytes=-1", "receive.buffer.bytes=-1"] : [];
    const settings = [...buffers, ...workload.settings.split(" "), ...(isTls ? TLS : [])];
    return startJavaLoad(driver, { ...workload, servers, topic, settings });
  };
}

const RDKAFKA_TLS = ["security.protocol=ssl", `ssl.ca.location=${certificatePath("authority")}`];
const STATUS = /(\d+) delivered \(offset -?\d+, (\d+) failed\) in (\d+)ms/g;

/** The window lies between two status lines, so it excludes connecting. The tool has no latency percentiles. */
export function rdkafkaClient(executable: string): Client {
  return async ({ isTls, workload: { recordBytes, settings } }, servers, topic) => {
    const properties = [...settings.split(" "), ...(isTls ? RDKAFKA_TLS : [])].flatMap((pair) => ["-X", pair]);
    const job = ["-b", servers, "-t", topic, "-s", String(recordBytes), "-i", "100"];
    const program = Program.start(["stdbuf", "-oL", executable, "-P", ...job, ...properties]);
    const status = (): { delivered: number; failed: number; ms: number } => {
      const [, delivered, failed, ms] = [...program.output.matchAll(STATUS)].at(-1)!;
      return { delivered: Number(delivered), failed: Number(failed), ms: Number(ms) };
    };
    await program.waitFor(/ [1-9]\d* delivered.*\n/, TIMEOUT_MS);
    let first = status();
    return {
      acknowledged: async () => status().delivered,
      pause: () => Promise.reject(new Error("rdkafka_performance cannot pause")),
      begin: async () => void (first = status()),
      end: async () => {
        if (program.hasExited) throw new Error(`rdkafka_performance exited:\n${program.output.slice(-2_000)}`);
        const { delivered, failed, ms } = status();
        await program.kill();
        return { recordsPerSecond: ((delivered - first.delivered) * 1_000) / (ms - first.ms), errors: failed };
      },
    };
  };
}
