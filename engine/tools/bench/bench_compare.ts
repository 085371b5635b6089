/** `millrace bench compare A B`: slices of two brokers in turn, and of the floor below both. */
import { join } from "node:path";
import { BenchSession } from "./bench_session.ts";
import { CLUSTER_FLAGS, clusterShapeOf } from "./cluster_shape.ts";
import type { ClusterShape } from "./cluster_shape.ts";
import { FLOOR, calibrationMs, compareSides, touchMemory } from "./compare.ts";
import type { RejectRule, SideFacts } from "./compare.ts";
import { openFloor } from "./floor.ts";
import type { Floor } from "./floor.ts";
import { BROKERS_FLAGS, brokerCountOf } from "./machine_brokers.ts";
import { SIDES_ADVICE, checkSide, openSide } from "./open_side.ts";
import { LOAD_KINDS } from "./plan.ts";
import type { LoadPlan } from "./plan.ts";
import { compareHtml } from "./report_compare_html.ts";
import { compareText, countText, leadsOf, sliceText } from "./report_compare.ts";
import type { Side, StartOptions } from "./started_broker.ts";
import { startCluster } from "./started_cluster.ts";
import { parseDurationMs } from "../shell/units.ts";
import { SystemProcessHost } from "./process_host.ts";
import { connectLoad } from "../../io/bun/load_socket.ts";
import { UsageError } from "../../core/model/errors.ts";
import { isOneFile } from "../../io/bun/programs.ts";
import { kindOf, planOf } from "./bench_flags.ts";
import { benchWorld, checkPage, runFacts, writePage } from "./bench_world.ts";
import type { Flag, Flags, Terminal } from "../shell/command.ts";
import { securityOf } from "../shell/connection_flags.ts";

export const COMPARE_FLAGS: Record<string, Flag> = {
  "load": { kind: "text", value: "LOAD", help: "compare: load to run (default produce)" },
  ...CLUSTER_FLAGS,
  ...BROKERS_FLAGS,
  "pairs": { kind: "text", value: "N", help: "compare: number of valid slice pairs (default 10)" },
  "first-warm-up": {
    kind: "text",
    value: "TIME",
    help: "compare: initial warm-up per broker (5s; 60s with kafka)",
  },
  "steal-max": {
    kind: "text",
    value: "PERCENT",
    help: "compare: discard a slice above this CPU steal (default 1)",
  },
  "foreign-max": {
    kind: "text",
    value: "PERCENT",
    help: "compare: discard a slice above this CPU use by other processes (default 12)",
  },
  "slower-max": {
    kind: "text",
    value: "PERCENT",
    help: "compare: discard a slice above this machine slowdown (default 25)",
  },
  "no-floor": { kind: "switch", help: "compare: skip the C baseline" },
  "no-touch": { kind: "switch", help: "compare: do not pre-fault memory before each slice" },
  "kafka-libs": { kind: "text", value: "DIR", help: "compare: Apache Kafka's libs directory" },
};

/** Slices are short, and alternate: neither side has the better minute. */
const SLICE_MS = 2000;
const SLICE_WARMUP_MS = 500;
/** A Kafka follower that learns of a new topic before its leader does backs off for a second. */
const CLUSTER_WARMUP_MS = 2000;
const PAIRS = 10;
const FIRST_WARMUP_MS = 5_000;
/** A JVM compiles for about a minute before it is itself. */
const FIRST_WARMUP_KAFKA_MS = 60_000;
const STEAL_PERCENT_MAX = 1;
const FOREIGN_PERCENT_MAX = 12;
const SLOWER_PERCENT_MAX = 25;
const FLOOR_SOURCES = join(import.meta.dir, "../../../bench/floors");

/** What a slice stored goes soon: a page that is used again costs no fresh memory. */
const SLICE_TOPIC: Readonly<Record<string, string>> = {
  "segment.bytes": String(64 * 2 ** 20),
  "retention.bytes": String(128 * 2 ** 20),
  "file.delete.delay.ms": "0",
};

interface Opened {
  readonly side: Side;
  session: BenchSession | null;
}

export async function compare(flags: Flags, names: readonly string[], terminal: Terminal): Promise<number> {
  const [first, second] = checkedNames(flags, names);
  const { plan, cluster } = withCluster(comparedPlan(flags), flags, names);
  const brokers = brokerCountOf(flags, names, plan);
  checkPage(flags);
  const facts = runFacts();
  const host = new SystemProcessHost();
  process.once("exit", () => host.abandon()); // leaves nothing behind, whatever ends this process
  const world = { ...benchWorld(flags, securityOf(flags)), onSample: null };
  // What is started here is reached in the clear.
  const inTheClear = { ...world, connect: connectLoad, security: {} };
  const isQuiet = flags.switch("json") && !terminal.interactive;
  const progress = (line: string): void => void (isQuiet || terminal.error(`${line}\n`));
  const starting: StartOptions = {
    host,
    clock: world.clock,
    millrace: isOneFile() ? [process.execPath] : [process.execPath, process.argv[1]!],
    brokers,
    kafkaLibs: flags.text("kafka-libs") ?? null,
    flush: plan.flush === "commit" ? "commit" : "os",
    tell: (line) => terminal.error(`${line}\n`),
  };
  const open: Opened[] = [];
  let floor: Floor | null = null;
  try {
    for (const name of [first, second]) {
      if (world.interrupted.aborted) throw new UsageError("interrupted");
      if (terminal.interactive) progress(`opening ${name}`);
      const side = await (cluster === null ? openSide(name, starting) : startCluster(name, cluster, starting));
      const opened: Opened = { side, session: null };
      open.push(opened);
      const own: LoadPlan = side.flushesAsStarted ? { ...plan, flush: "broker" } : plan;
      const topicConfigs = plan.kind === "fetch" ? {} : without(SLICE_TOPIC, side.refusedConfigs);
      const reached = side.commandLine === null ? world : { ...inTheClear, nodePids: side.nodePids };
      opened.session = await BenchSession.open(own, side.address, { ...reached, topicConfigs });
    }
    if (cluster === null && !flags.switch("no-floor")) {
      floor = await openFloor(plan, open[0]!.session!.batch, { ...inTheClear, host, sources: FLOOR_SOURCES });
    }
    const sides = [factsOf(open[0]!.side), factsOf(open[1]!.side)] as const;
    const firstWarmupMs = firstWarmupOf(flags, names);
    progress(`warming up, ${firstWarmupMs / 1000} s each`);
    const pairs = flags.number("pairs", 1) ?? PAIRS;
    const measured = await compareSides({
      plan,
      sides,
      floor: floor?.facts ?? null,
      pairs,
      rule: ruleOf(flags),
      firstWarmupMs,
      measure: (index, times) =>
        index === FLOOR ? floor!.measure(times) : open[index]!.session!.measure(times),
      touchMemory: flags.switch("no-touch") ? async () => {} : () => touchMemory(host, world.machine),
      calibrate: () => calibrationMs(world.crc32c, world.clock),
      onSlice: (slice, done) =>
        progress(`[${done}/${pairs} pairs]${sliceText({ sides, floor: floor?.facts ?? null }, slice)}`),
    });
    const comparison = { ...measured, ...(cluster !== null && { cluster }), ...(brokers > 1 && { brokers }) };
    const json = (): string => `${JSON.stringify({ facts, comparison, leads: leadsOf(comparison) })}\n`;
    terminal.out(flags.switch("json") ? json() : compareText(comparison, facts));
    writePage(flags, () => compareHtml(comparison, facts));
    if (comparison.pairs >= comparison.pairsWanted) return 0;
    terminal.error(`millrace: ${countText(comparison)}\n`);
    return 1;
  } catch (error) {
    // Ctrl-C ends the brokers that were started here, too: what was lost with them explains nothing.
    throw world.interrupted.aborted ? new UsageError("interrupted", { cause: error }) : error;
  } finally {
    await floor?.stop();
    for (const { side, session } of open) {
      await session?.close().catch(() => {}); // its topics go with a broker of ours; errors were told before
      await side.stop();
    }
  }
}

function checkedNames(flags: Flags, names: readonly string[]): readonly [string, string] {
  const [first, second, ...more] = names;
  if (first === undefined || second === undefined || more.length > 0) {
    throw new UsageError(`name two brokers to compare: for each ${SIDES_ADVICE}`);
  }
  for (const name of ["bootstrap-server", "records", "keep"]) {
    if (flags.has(name)) throw new UsageError(`--${name} is not for compare`);
  }
  for (const name of names) checkSide(name);
  return [first, second];
}

function comparedPlan(flags: Flags): LoadPlan {
  const kind = kindOf(flags.text("load") ?? "produce", `--load takes ${LOAD_KINDS.join(", ")}`);
  const plan = planOf(kind, flags);
  return {
    ...plan,
    warmupMs: flags.has("warm-up") ? plan.warmupMs : SLICE_WARMUP_MS,
    durationMs: flags.has("duration") ? plan.durationMs : SLICE_MS,
    flush: flags.has("flush") || plan.flush === "commit" ? plan.flush : "os",
  };
}

function withCluster(
  plan: LoadPlan,
  flags: Flags,
  names: readonly string[],
): { plan: LoadPlan; cluster: ClusterShape | null } {
  const cluster = clusterShapeOf(flags, names, plan);
  if (cluster === null) return { plan, cluster };
  const warmupMs = flags.has("warm-up") ? plan.warmupMs : CLUSTER_WARMUP_MS;
  return { plan: { ...plan, acks: -1, replicationFactor: cluster.nodes, warmupMs }, cluster };
}

function firstWarmupOf(flags: Flags, names: readonly string[]): number {
  const text = flags.text("first-warm-up");
  if (text !== undefined) return parseDurationMs("first-warm-up", text);
  return names.includes("kafka") ? FIRST_WARMUP_KAFKA_MS : FIRST_WARMUP_MS;
}

function ruleOf(flags: Flags): RejectRule {
  return {
    stealShareMax: (flags.number("steal-max") ?? STEAL_PERCENT_MAX) / 100,
    foreignShareMax: (flags.number("foreign-max") ?? FOREIGN_PERCENT_MAX) / 100,
    slowerShareMax: (flags.number("slower-max") ?? SLOWER_PERCENT_MAX) / 100,
  };
}

function factsOf({ name, address, commandLine, startMs }: Side): SideFacts {
  return { name, address, commandLine, startMs };
}

function without(
  configs: Readonly<Record<string, string>>,
  names: readonly string[],
): Record<string, string> {
  return Object.fromEntries(Object.entries(configs).filter(([name]) => !names.includes(name)));
}
