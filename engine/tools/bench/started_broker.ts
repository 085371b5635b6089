import { Cluster } from "../../cluster/client/cluster.ts";
import { pause } from "../../io/clock.ts";
import type { Clock } from "../../io/clock.ts";
import type { DelayProxy } from "../../io/system/delay_proxy.ts";
import { PortRuns, brokerFlags } from "./machine_brokers.ts";
import type { ChildProgram, ProcessHost } from "./process_host.ts";
import { processTree } from "./process_tree.ts";
import { UsageError } from "../../core/model/errors.ts";
import { metadataRequest, metadataResponse } from "../../core/wire/api/03_metadata.ts";

/** A broker that takes part in a comparison: one that was there, or one that was started for it. */
export interface Side {
  readonly name: string;
  readonly address: string;
  /** Null: it was there before. */
  readonly commandLine: string | null;
  /** From its start to its first answer. */
  readonly startMs: number | null;
  readonly program: ChildProgram | null;
  /** The processes of a cluster, or of a node with several brokers, that was started here. */
  readonly nodePids?: readonly number[];
  /** Resolves to a reason when one of the processes that were started here exits. */
  readonly exit?: Promise<string>;
  /** Of a cluster with a round trip. */
  readonly proxy?: DelayProxy;
  /** It syncs as it was told at its start: topics need not say so, and cannot. */
  readonly flushesAsStarted: boolean;
  /** Topic configs that it does not know. */
  readonly refusedConfigs: readonly string[];
  stop(): Promise<void>;
}

export interface StartOptions {
  readonly host: ProcessHost;
  readonly clock: Clock;
  /** How this program was started, without its arguments. */
  readonly millrace: readonly string[];
  /** In each node of Millrace. Absent: one. */
  readonly brokers?: number;
  readonly kafkaLibs: string | null;
  readonly flush: "os" | "commit";
  /** In place of MATCHED_PROPERTIES. */
  readonly properties?: Readonly<Record<string, string>>;
  /** Says what takes long. */
  readonly tell: (line: string) => void;
}

const READY_MS_MAX = 90_000;
const POLL_MS = 20;
const STOP_MS_MAX = 20_000;

/** Both brokers let what a slice wrote go at once: pages that are used again soon cost no fresh memory. */
export const MATCHED_PROPERTIES: Readonly<Record<string, string>> = {
  "log.retention.check.interval.ms": "100",
  "log.initial.task.delay.ms": "100",
};

export async function startMillrace(options: StartOptions): Promise<Side> {
  const { host, millrace, flush, brokers = 1, properties = MATCHED_PROPERTIES } = options;
  const dir = host.newDirectory("millrace");
  const port = await new PortRuns(host).take(brokers);
  const sets = Object.entries(properties).flatMap(([name, value]) => ["--set", `${name}=${value}`]);
  const command = [
    ...millrace, "serve", "--port", String(port), "--dir", `${dir}/data`, "--flush", flush,
    "--log-level", "error", ...sets, ...brokerFlags(brokers),
  ];
  const side = await startBroker("millrace", command, { dir, port, brokers }, options);
  return brokers === 1 ? side : { ...side, nodePids: processTree(side.program!.pid) };
}

/** Starts `command` and waits until it names itself as a broker at `port`. `dir` goes when it stops. */
export async function startBroker(
  name: string,
  command: readonly string[],
  { dir, port, brokers = 1 }: { dir: string; port: number; brokers?: number },
  { host, clock }: StartOptions,
): Promise<Side> {
  const startedAt = clock.monotonicMs();
  const program = host.start(command);
  const address = `127.0.0.1:${port}`;
  const stop = async (): Promise<void> => {
    if (!program.hasExited) program.signal("SIGTERM");
    const cancel = clock.after(STOP_MS_MAX, () => program.signal("SIGKILL"));
    await program.exited;
    cancel();
    host.removeDirectory(dir);
  };
  try {
    await ready(name, [program], address, clock, brokers);
  } catch (error) {
    program.signal("SIGKILL");
    await stop();
    throw error;
  }
  const startMs = clock.monotonicMs() - startedAt;
  const about = { name, address, commandLine: command.join(" "), startMs, program, stop };
  return { ...about, exit: exitOf(name, program), flushesAsStarted: false, refusedConfigs: [] };
}

export async function exitOf(name: string, program: ChildProgram): Promise<string> {
  const code = await program.exited;
  const said = lastLine(program.output);
  return `${name} has exited with code ${code}${said === "" ? "" : ` (${said})`}`;
}

/** Asks until it names so many brokers. */
export async function ready(
  name: string,
  programs: readonly ChildProgram[],
  address: string,
  clock: Clock,
  brokers: number,
): Promise<void> {
  const deadline = clock.monotonicMs() + READY_MS_MAX;
  for (;;) {
    const program = programs.find(({ hasExited }) => hasExited);
    if (program !== undefined) {
      await program.exited;
      throw new UsageError(`${name} ended as soon as it was started: ${lastLine(program.output)}`);
    }
    if ((await countBrokers(address, clock)) >= brokers) return;
    if (clock.monotonicMs() > deadline) {
      throw new UsageError(`${name} was not ready in ${READY_MS_MAX / 1000} s`);
    }
    await pause(POLL_MS); // a program that has ended leaves nothing else that keeps this one alive
  }
}

async function countBrokers(address: string, clock: Clock): Promise<number> {
  try {
    const cluster = await Cluster.connect(address, "millrace-bench", clock);
    try {
      const call = { request: metadataRequest, response: metadataResponse };
      const { brokers } = await cluster.any(call, { topics: [] });
      return brokers.length;
    } finally {
      cluster.close();
    }
  } catch {
    return 0; // not yet: whoever asked tells when it takes too long
  }
}

/** Throws UsageError with what the program said last when it fails. */
export async function runToEnd(
  host: ProcessHost,
  command: readonly string[],
  failure: string,
): Promise<void> {
  const program = host.start(command);
  if ((await program.exited) !== 0) throw new UsageError(`${failure}: ${lastLine(program.output)}`);
}

function lastLine(output: string): string {
  return output.trim().split("\n").at(-1)?.slice(0, 200) ?? "";
}
