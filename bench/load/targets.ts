/**
 * What can be measured: Millrace, the C and Bun floors, Apache Kafka. Each is a process of its own,
 * listening on a free port of 127.0.0.1, with a data directory that is removed when it stops.
 */
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import type { Subprocess } from "bun";
import {
  KAFKA_VERSION,
  kafkaCommand,
  kafkaFormatCommand,
  kafkaLibs,
  kafkaProperties,
} from "../../engine/tools/bench/kafka_side.ts";
import { SystemProcessHost } from "../../engine/tools/bench/process_host.ts";
import { kafkaLibraries } from "../../test/support/kafka/kafka.ts";
import { countBrokers } from "./admin.ts";
import { buildProgram, cacheDir, type Program } from "./native_build.ts";

const ROOT = join(import.meta.dir, "../..");
const READY_TIMEOUT_MS = 60_000;
/** Only against hanging: a stop that is cut off would count as a fast one. */
const STOP_TIMEOUT_MS = 120_000;

/** What the launcher gives a broker. The benchmarks bypass it to measure Bun's own process. */
export const LAUNCHER_ENVIRONMENT = { BUN_IDLE_GC_SECONDS: process.env["BUN_IDLE_GC_SECONDS"] ?? "0" };

export interface Target {
  readonly name: string;
  readonly pid: number;
  readonly port: number;
  /** A broker needs topics; a floor takes any request. */
  readonly isBroker: boolean;
  /** Topic properties that this broker takes for the durability asked for. */
  readonly topicConfigs: Readonly<Record<string, string>>;
  readonly dir: string;
  readonly commandLine: string;
  stop(): Promise<void>;
  /** With SIGKILL; a data directory that it was given stays. */
  kill(): Promise<void>;
}

export interface BrokerOptions {
  readonly flush: "os" | "commit";
  readonly dirRoot: string | null;
  /** Broker properties under Kafka's names. */
  readonly properties: Readonly<Record<string, string>>;
  readonly environment: Readonly<Record<string, string>>;
  /** Put before the entry point: `--preload FILE` and the like. */
  readonly bunArguments: readonly string[];
  /** An existing data directory, which is then left alone; otherwise a new one is made and removed. */
  readonly dir?: string;
  /** What Bun runs; absent: `millraceEntry`. */
  readonly entry?: string;
  /** More flags of `serve`. */
  readonly flags?: readonly string[];
}

const dirs = new Set<string>();
const children = new Set<Subprocess>();

/** A run that fails or is interrupted leaves neither processes nor data directories behind. */
export function cleanUp(): void {
  for (const child of children) if (child.exitCode === null) child.kill("SIGKILL");
  for (const dir of dirs) rmSync(dir, { recursive: true, force: true });
}

process.on("exit", cleanUp);
for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => process.exit(1));

export function newDir(root: string | null, name: string): string {
  const dir = mkdtempSync(join(root ?? tmpdir(), `millrace-bench-${name}-`));
  dirs.add(dir);
  return dir;
}

export function removeDir(dir: string): void {
  rmSync(dir, { recursive: true, force: true });
  dirs.delete(dir);
}

/** $MILLRACE_ENTRY, or the sources. */
export function millraceEntry(): string {
  return process.env["MILLRACE_ENTRY"] ?? join(ROOT, "engine/cli/main.ts");
}

/** What Bun runs for `--vs DIR`. */
export function otherEntryOf(versus: string | undefined): string | undefined {
  if (versus === undefined || versus === "kafka") return undefined;
  const entry = resolve(versus, "engine/cli/main.ts");
  if (!existsSync(entry)) throw new Error(`--vs ${versus}: write kafka, or the folder of a checkout of Millrace`);
  return entry;
}

/** The bundle that a start through npm uses, made anew from the sources as they are. */
export function bundledEntry(root = cacheDir()): string {
  const folder = join(root, "bundle", "current");
  rmSync(folder, { recursive: true, force: true });
  const bundle = join(folder, "main.js");
  const result = Bun.spawnSync([process.execPath, join(ROOT, "engine/packaging/bundle.ts"), bundle], { cwd: ROOT });
  if (!result.success) throw new Error(`bundling: ${result.stderr.toString()}`);
  return bundle;
}

interface Started {
  readonly process: Subprocess;
  readonly port: number;
}

/** The clients of a broker that dies see only a closed connection. */
function tellUnaskedEnd(name: string, code: number, output: () => string): void {
  if (![0, 137, 143].includes(code)) console.error(`${name} ended with ${code}:\n${output()}`);
}

/** Starts a process and waits until its output matches `ready`; the first group is the port. */
async function startUntil(
  command: string[],
  ready: RegExp,
  environment: Readonly<Record<string, string>>,
): Promise<Started> {
  const child = Bun.spawn(command, {
    cwd: ROOT,
    stdin: "ignore",
    stdout: "pipe",
    stderr: "pipe",
    env: { ...process.env, ...LAUNCHER_ENVIRONMENT, ...environment },
  });
  children.add(child);
  const seen = Promise.withResolvers<number>();
  let output = "";
  const follow = async (stream: ReadableStream<Uint8Array>): Promise<void> => {
    const decoder = new TextDecoder();
    for await (const chunk of stream) {
      output = (output + decoder.decode(chunk, { stream: true })).slice(-16_384);
      const match = ready.exec(output);
      if (match !== null) seen.resolve(Number(match[1]));
    }
  };
  void follow(child.stdout);
  void follow(child.stderr);
  const fail = (why: string): void =>
    seen.reject(new Error(`${command.join(" ")}: ${why}\n${output}`));
  const timer = setTimeout(() => {
    child.kill("SIGKILL");
    fail("not ready in time");
  }, READY_TIMEOUT_MS);
  void child.exited.then((code) => {
    tellUnaskedEnd(command.slice(0, 2).join(" "), code, () => output.slice(-3_000));
    fail(`ended with ${code}`);
  });
  void seen.promise.catch(() => undefined);
  try {
    return { process: child, port: await seen.promise };
  } finally {
    clearTimeout(timer);
  }
}

async function stopProcess(
  child: Subprocess,
  dir: string | null,
  signal: "SIGTERM" | "SIGKILL" = "SIGTERM",
): Promise<void> {
  child.kill(signal);
  const timer = setTimeout(() => child.kill("SIGKILL"), STOP_TIMEOUT_MS);
  await child.exited;
  clearTimeout(timer);
  children.delete(child);
  if (dir !== null) removeDir(dir);
}

function asTarget(
  started: Started,
  facts: Omit<Target, "pid" | "port" | "stop" | "kill">,
  removesDir = true,
): Target {
  return {
    ...facts,
    pid: started.process.pid,
    port: started.port,
    stop: () => stopProcess(started.process, removesDir ? facts.dir : null),
    kill: () => stopProcess(started.process, removesDir ? facts.dir : null, "SIGKILL"),
  };
}

export async function startMillrace(options: BrokerOptions): Promise<Target> {
  const dir = options.dir ?? newDir(options.dirRoot, "data");
  const sets = Object.entries(options.properties).flatMap(([key, value]) => ["--set", `${key}=${value}`]);
  const command = [
    process.execPath,
    ...options.bunArguments,
    options.entry ?? millraceEntry(),
    "serve",
    ...("listeners" in options.properties ? [] : ["--port", "0"]),
    ...["--dir", dir, "--flush", options.flush],
    ...sets,
    ...options.flags ?? [],
  ];
  const started = await startUntil(command, /127\.0\.0\.1:(\d+)/, options.environment);
  return asTarget(started, {
    name: "millrace",
    isBroker: true,
    topicConfigs: {},
    dir,
    commandLine: command.join(" "),
  }, options.dir === undefined);
}

export async function startFloor(
  program: Program,
  options: readonly string[],
  dirRoot: string | null,
): Promise<Target> {
  const dir = newDir(dirRoot, "floor");
  const command = [buildProgram(program), "--dir", dir, ...options];
  const started = await startUntil(command, /ready (\d+)/, {});
  const name = `floor ${[program, ...options.filter((word) => word === "pread")].join(" ")}`;
  return asTarget(started, {
    name,
    isBroker: false,
    topicConfigs: {},
    dir,
    commandLine: command.join(" "),
  });
}

export async function startBunFloor(topic: string, dirRoot: string | null): Promise<Target> {
  const dir = newDir(dirRoot, "floor");
  const command = [process.execPath, join(ROOT, "bench/floors/answer.ts"), "--topic", topic];
  const started = await startUntil(command, /ready (\d+)/, {});
  return asTarget(started, {
    name: "floor bun-answer",
    isBroker: false,
    topicConfigs: {},
    dir,
    commandLine: command.join(" "),
  });
}

// ---- Apache Kafka ----

const KAFKA_POLL_MS = 20;

/** Folder with Kafka's jars: $KAFKA_LIB, or fetched once with Maven into the cache. */
export function kafkaLibrary(): Promise<string> {
  const given = process.env["KAFKA_LIB"] ?? kafkaLibraries();
  return kafkaLibs({ host: new SystemProcessHost(), kafkaLibs: given, tell: (line) => console.error(line) });
}

function freePort(): number {
  const listener = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data() {} } });
  const port = listener.port;
  listener.stop(true);
  return port;
}

/** What makes Kafka sync before it answers, as Millrace does in its mode `commit`. */
export function kafkaTopicConfigs(flush: BrokerOptions["flush"]): Readonly<Record<string, string>> {
  return flush === "commit" ? { "flush.messages": "1" } : {};
}

/** Formats its directory, unless it is one that was used before: then its ports are the old ones, too. */
export async function startKafka(options: BrokerOptions): Promise<Target> {
  const dir = options.dir ?? newDir(options.dirRoot, "kafka");
  const file = join(dir, "server.properties");
  const libs = await kafkaLibrary();
  if (!existsSync(file)) {
    const ports = { client: freePort(), controller: freePort() };
    writeFileSync(file, kafkaProperties(dir, ports, options.properties));
    const formatted = Bun.spawnSync(kafkaFormatCommand(libs, file));
    if (!formatted.success) throw new Error(`formatting Kafka: ${formatted.stdout.toString()}`);
  }
  const port = Number(/^advertised\.listeners=.*:(\d+)$/m.exec(readFileSync(file, "utf8"))![1]);
  const command = kafkaCommand(libs, file);
  const output = join(dir, "kafka.out");
  const child = Bun.spawn(command, { cwd: dir, stdin: "ignore", stdout: Bun.file(output), stderr: "ignore" });
  children.add(child);
  void child.exited.then((code) => tellUnaskedEnd("Kafka", code, () => readFileSync(output, "utf8").slice(0, 3_000)));
  await waitForBroker(child, port);
  return asTarget({ process: child, port }, {
    name: `kafka ${KAFKA_VERSION}`,
    isBroker: true,
    topicConfigs: kafkaTopicConfigs(options.flush),
    dir,
    commandLine: command.join(" "),
  }, options.dir === undefined);
}

/** Kafka says nothing that can be relied on, so ask it until it names its brokers. */
async function waitForBroker(child: Subprocess, port: number): Promise<void> {
  const deadline = performance.now() + READY_TIMEOUT_MS;
  for (;;) {
    if (child.exitCode !== null) throw new Error(`Kafka ended with ${child.exitCode}`);
    const brokers = await countBrokers(port).catch(() => 0);
    if (brokers > 0) return;
    if (performance.now() > deadline) {
      child.kill("SIGKILL");
      throw new Error("Kafka was not ready in time");
    }
    await Bun.sleep(KAFKA_POLL_MS);
  }
}
