import { ZERO_UUID } from "../../core/base/uuid.ts";
import { pause } from "../../io/clock.ts";
import type { ChildProgram, ProcessHost } from "./process_host.ts";
import { SEND_BUFFER_BYTES } from "../../io/reactor/send_buffers.ts";
import { UsageError } from "../../core/model/errors.ts";
import type { EncodedBatch } from "./batch.ts";
import type { SideFacts } from "./compare.ts";
import type { LatencySummary } from "./histogram.ts";
import type { LoadResult } from "./load_result.ts";
import type { LoadKind, LoadPlan } from "./plan.ts";
import { runLoad } from "./run_load.ts";
import type { LoadWorld } from "./run_load.ts";
import { runToEnd } from "./started_broker.ts";

/**
 * The least that a load needs, done by a C program: no broker can be much faster on the same machine.
 *
 *   produce, latency   receive, CRC-32C of the batch, pwrite, answer; one thread
 *   fetch              sendfile from the page cache, with our broker's socket options; up to three threads
 *   durable            write one batch and fdatasync, one after another: no network
 */
export interface Floor {
  readonly facts: SideFacts;
  measure(times: Pick<LoadPlan, "warmupMs" | "durationMs">): Promise<LoadResult>;
  stop(): Promise<void>;
}

export interface FloorOptions extends LoadWorld {
  readonly host: ProcessHost;
  /** The folder of the C sources. */
  readonly sources: string;
}

const PROGRAMS: Readonly<Record<LoadKind, string | null>> = {
  produce: "produce",
  latency: "produce",
  fetch: "fetch",
  durable: "fdatasync",
  mixed: null,
};
const ABOUT: Readonly<Record<string, string>> = {
  produce: "receive, CRC-32C, write",
  fetch: "sendfile from the page cache",
  fdatasync: "write and fdatasync, one at a time",
};
const COMPILERS = ["cc", "gcc", "clang"] as const;
/** What the floors speak: the first flexible versions, by topic name. */
const VERSIONS = { produce: 9, fetch: 12 } as const;
/** One loop fills one processor; beyond a few threads nothing is gained. */
const FETCH_THREADS_MAX = 3;
const READY_MS_MAX = 10_000;
const POLL_MS = 5;

/** Null where there is none: a mixed load, another system than Linux, no C compiler or no sources. */
export async function openFloor(
  plan: LoadPlan,
  batch: EncodedBatch,
  options: FloorOptions,
): Promise<Floor | null> {
  const { host, sources } = options;
  const name = PROGRAMS[plan.kind];
  const compiler = COMPILERS.find((one) => host.has(one));
  const isThere = host.list(sources).includes(`${name}.c`);
  if (name === null || compiler === undefined || !isThere || !host.isLinux) return null;
  const dir = host.newDirectory("floor");
  const program = `${dir}/${name}`;
  try {
    const compile = [compiler, "-O3", "-march=native", "-pthread", "-o", program, `${sources}/${name}.c`];
    await runToEnd(host, compile, "the baseline could not be compiled");
    const opened = { name: `floor (${ABOUT[name]})`, program, dir };
    return plan.kind === "durable" ? syncFloor(plan, batch, opened, options)
      : await socketFloor(plan, batch, opened, options);
  } catch (error) {
    host.removeDirectory(dir);
    throw error;
  }
}

interface Opened {
  readonly name: string;
  readonly program: string;
  readonly dir: string;
}

/** It takes the same requests from the same lanes as a broker does. */
async function socketFloor(
  plan: LoadPlan,
  batch: EncodedBatch,
  { name, program, dir }: Opened,
  options: FloorOptions,
): Promise<Floor> {
  const { host, clock } = options;
  const storedBatches = Math.max(1, Math.floor(plan.fillBytes / batch.bytes.length));
  host.writeFile(`${dir}/batch`, batch.bytes);
  const threads = Math.min(plan.connections, FETCH_THREADS_MAX);
  const stored = [
    "--batch-file", `${dir}/batch`, "--batches", String(storedBatches), "--threads", String(threads),
    "--send-buffer", String(SEND_BUFFER_BYTES),
  ];
  const command = [program, "--dir", dir, ...(plan.kind === "fetch" ? stored : [])];
  const startedAt = clock.monotonicMs();
  const child = host.start(command);
  const port = await portOf(child, options);
  const startMs = clock.monotonicMs() - startedAt;
  const address = `127.0.0.1:${port}`;
  const place = { topic: "floor", topicId: ZERO_UUID, partition: 0, host: "127.0.0.1", port, nodeId: 1 };
  const target = {
    address,
    batch,
    storedBatches,
    topics: { names: [place.topic], places: [place], configs: {} },
    pid: child.pid,
    versions: VERSIONS,
    countStored: null,
  };
  return {
    facts: { name, address, commandLine: command.join(" "), startMs },
    measure: (times) => runLoad({ ...plan, ...times, consumers: 0 }, target, { ...options, onSample: null }),
    stop: async () => {
      child.signal("SIGKILL");
      await child.exited;
      host.removeDirectory(dir);
    },
  };
}

/** Its first line is "ready PORT". */
async function portOf(child: ChildProgram, { clock }: FloorOptions): Promise<number> {
  const deadline = clock.monotonicMs() + READY_MS_MAX;
  for (;;) {
    const port = /ready (\d+)\n/.exec(child.output)?.[1];
    if (port !== undefined) return Number(port);
    if (child.hasExited || clock.monotonicMs() > deadline) {
      child.signal("SIGKILL");
      throw new UsageError(`the baseline did not start: ${child.output.trim()}`);
    }
    await pause(POLL_MS); // one that has ended keeps nobody alive until the next look
  }
}

/** What bench/floors/fdatasync.c prints. */
interface SyncResult {
  readonly seconds: number;
  readonly requests: number;
  readonly brokerUserSeconds: number;
  readonly brokerSystemSeconds: number;
  readonly latencyUs: Readonly<Record<"count" | "mean" | "p50" | "p90" | "p99" | "p999" | "max", number>>;
}

function syncFloor(
  plan: LoadPlan,
  batch: EncodedBatch,
  { name, program, dir }: Opened,
  { host, machine }: FloorOptions,
): Floor {
  const command = [program, "--dir", dir, "--bytes", String(batch.bytes.length)];
  const commandLine = command.join(" ");
  return {
    facts: { name, address: "no network", commandLine, startMs: null },
    measure: async ({ durationMs }) => {
      const child = host.start([...command, "--duration-ms", String(Math.ceil(durationMs))]);
      if ((await child.exited) !== 0) throw new UsageError(`the baseline failed: ${child.output.trim()}`);
      const { processors } = machine.facts();
      return syncResult(plan, batch, JSON.parse(child.output) as SyncResult, { commandLine, processors });
    },
    stop: async () => host.removeDirectory(dir),
  };
}

function syncResult(
  plan: LoadPlan,
  batch: EncodedBatch,
  found: SyncResult,
  { commandLine, processors }: { commandLine: string; processors: number },
): LoadResult {
  const { seconds, requests, latencyUs } = found;
  const latency: LatencySummary = {
    count: latencyUs.count,
    minMs: 0,
    meanMs: latencyUs.mean / 1000,
    maxMs: latencyUs.max / 1000,
    percentiles: ([[50, "p50"], [90, "p90"], [99, "p99"], [99.9, "p999"]] as const)
      .map(([percentile, key]) => ({ percentile, ms: latencyUs[key] / 1000 })),
  };
  const counts = { sentRequests: requests, answeredRequests: requests, acknowledgedRequests: requests };
  return {
    plan,
    target: {
      address: "no network",
      pid: null,
      commandLine,
      nodes: 0,
      produceVersion: 0,
      fetchVersion: 0,
      topicConfigs: {},
    },
    batch: { records: batch.records, bytes: batch.bytes.length },
    seconds,
    counted: { requests, records: requests * batch.records, bytes: requests * batch.bytes.length },
    consumed: null,
    latency,
    endToEnd: null,
    lateness: null,
    neverSent: 0,
    usage: {
      generatorCpuSeconds: 0,
      brokerCpuSeconds: found.brokerUserSeconds + found.brokerSystemSeconds,
      brokerResidentBytes: null,
      busySeconds: null,
      stealSeconds: null,
      processors,
    },
    check: { ...counts, storedRecords: requests * batch.records, errors: 0, problem: null },
    samples: [],
  };
}
