/** `millrace bench library`: appends, reads and key lookups through `openDatabase` and `connect`. */
import { randomUUID } from "node:crypto";
import { UsageError } from "../../core/model/errors.ts";
import { connect } from "../../embed/connect.ts";
import type { Connection } from "../../embed/database/api.ts";
import { isServerUrl } from "../../embed/database/remote/server_url.ts";
import { openDatabase } from "../../embed/open_database.ts";
import { ignore, within } from "../../io/async/wait.ts";
import { SystemClock } from "../../io/clock.ts";
import type { Clock } from "../../io/clock.ts";
import type { Flags, Terminal } from "../shell/command.ts";
import { millisText, shortNumber } from "../shell/units.ts";
import { durationOf } from "./bench_flags.ts";
import { interruption, ownCommand, runFacts } from "./bench_world.ts";
import { diskLines, diskWarnings } from "./disk_facts.ts";
import type { DiskFacts } from "./disk_facts.ts";
import { BRIEF_PROBE_MS, measureDisk } from "./disk_probe.ts";
import { STEP_COUNT, VALUE_BYTES, stepsOn, timeStep } from "./library_steps.ts";
import type { StepFigures } from "./library_steps.ts";
import type { RunFacts } from "./load_result.ts";
import type { ProcessHost } from "./process_host.ts";
import { alignedLines, machineText } from "./report_text.ts";
import { startMillrace } from "./started_broker.ts";
import { CLEANUP_MS, TimeLimit } from "./time_limit.ts";
import { openWorkspace } from "./workspace.ts";

const STEP_MS = 2_000;
/** For the disk's probe and the broker's start. */
const SETUP_MS = 20_000;
const BYTES_NEEDED = 2 ** 30;
const GRACE_MS = 2_000;
const REMOVAL_MS_MAX = 5_000;
/** Names a broker that has stopped responding before the time runs out, and lets the process exit soon after. */
const SILENCE_MS_MAX = 10_000;

interface Row {
  readonly api: "openDatabase" | "connect";
  readonly step: string;
  /** Null: the broker does not support it. */
  readonly figures: StepFigures | null;
}

/** Filled in as the steps end, so that a run that ends early has them too. */
interface LibraryResult {
  /** Null for a given broker, whose disk may be elsewhere. */
  disk: DiskFacts | null;
  readonly rows: Row[];
  readonly problems: string[];
}

interface Run {
  readonly clock: Clock;
  readonly limit: TimeLimit;
  readonly stepMs: number;
  readonly result: LibraryResult;
}

export async function benchLibrary(flags: Flags, terminal: Terminal): Promise<number> {
  const url = urlOf(flags);
  const stepMs = durationOf(flags, STEP_MS);
  const host = url === null ? openWorkspace(flags.text("dir"), BYTES_NEEDED) : null;
  const facts = runFacts();
  const clock = new SystemClock();
  const limitMs = 2 * STEP_COUNT * 1.5 * stepMs + SETUP_MS + CLEANUP_MS;
  const showsProgress = terminal.interactive || !flags.switch("json");
  const tell = (line: string): void => void (showsProgress && terminal.error(`${line}\n`));
  using limit = new TimeLimit({ clock, limitMs, interrupted: interruption(clock), tell });
  const result: LibraryResult = { disk: null, rows: [], problems: [] };
  const run: Run = { clock, limit, stepMs, result };
  try {
    await (host === null ? timeBroker(run, url!) : timeLocally(run, host));
  } catch (error) {
    result.problems.unshift(limit.reason ?? (error as Error).message);
  } finally {
    host?.abandon();
  }
  const json = { facts, ...result, warnings: result.disk === null ? [] : diskWarnings(result.disk) };
  if (result.rows.length > 0) terminal.out(`${flags.switch("json") ? JSON.stringify(json) : textOf(result, facts)}\n`);
  if (result.problems.length > 0) throw new UsageError(result.problems.join("; "));
  return 0;
}

function urlOf(flags: Flags): string | null {
  const target = flags.text("bootstrap-server");
  if (target === undefined) return null;
  if (flags.has("dir")) throw new UsageError("give either --dir or --bootstrap-server");
  if (isServerUrl(target)) return target;
  if (target.includes(":") && !/[\\/]/.test(target)) return `kafka://${target}`;
  throw new UsageError("--bootstrap-server takes HOST:PORT or a kafka:// URL here; for a directory, use --dir");
}

async function timeLocally(run: Run, host: ProcessHost): Promise<void> {
  const { clock, limit, result } = run;
  result.disk = await limit.run(() => measureDisk(host, Math.min(BRIEF_PROBE_MS, run.stepMs), limit.signal), GRACE_MS);
  const dir = host.newDirectory("library");
  const database = await limit.run(() => openDatabase(dir), GRACE_MS);
  try {
    await timeSteps(run, "openDatabase", database, "bench");
  } finally {
    await within(clock, GRACE_MS, database.close().catch(ignore));
  }
  host.removeDirectory(dir);
  const options = { host, clock, millrace: ownCommand(), kafkaLibs: null, flush: "commit", tell: ignore } as const;
  const broker = await limit.run(() => startMillrace({ ...options, properties: {} }));
  limit.endOn(broker.exit);
  const connection = await connectTo(run, `kafka://${broker.address}`);
  try {
    await timeSteps(run, "connect", connection, "bench");
  } finally {
    await within(clock, GRACE_MS, connection.close().catch(ignore));
  }
}

async function timeBroker(run: Run, url: string): Promise<void> {
  const { clock, result } = run;
  const connection = await connectTo(run, url);
  const topic = `millrace-bench-library-${randomUUID()}`;
  try {
    await timeSteps(run, "connect", connection, topic);
  } finally {
    await connection.deleteTopic(topic, { signal: AbortSignal.timeout(REMOVAL_MS_MAX) }).catch((error: Error) => {
      result.problems.push(`the topic ${topic} may be left (${error.message}): delete it with \`millrace topics\``);
    });
    await within(clock, GRACE_MS, connection.close().catch(ignore));
  }
}

function connectTo({ limit }: Run, url: string): Promise<Connection> {
  return limit.run(() => connect(url, { signal: limit.signal, timeout: SILENCE_MS_MAX }));
}

async function timeSteps(run: Run, api: Row["api"], connection: Connection, name: string): Promise<void> {
  const { limit, result, stepMs } = run;
  const topic = await limit.run(() => connection.topic(name, { values: "text", partitions: 1 }), GRACE_MS);
  for (const step of stepsOn(topic)) {
    limit.announce(`timing ${api}: ${step.name}`);
    const figures = await limit.run(() => timeStep(step, stepMs, limit.signal), GRACE_MS);
    result.rows.push({ api, step: step.name, figures });
  }
}

function textOf({ disk, rows }: LibraryResult, facts: RunFacts): string {
  const cells = rows.map(({ api, figures, step }) => [
    `${api}: ${step}`,
    ...(figures === null
      ? ["unsupported", "-", "-"]
      : [shortNumber(figures.recordsPerSecond), millisText(figures.p50Ms), millisText(figures.p99Ms)]),
  ]);
  const durability =
    disk === null
      ? "An append is as durable as the broker's settings make it."
      : "Each append waits for its fsync. connect reaches a broker in another process on this machine.";
  return [
    ...alignedLines([["", "records/s", "p50", "p99"], ...cells]),
    "",
    `Values of ${VALUE_BYTES} bytes in one partition, read from the page cache. Latencies are those of a call.`,
    durability,
    ...diskLines(disk),
    machineText(facts),
  ].join("\n");
}
