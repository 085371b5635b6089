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
import { SIDES_ADVICE, checkSide, isStartedHere, openSide } from "./open_side.ts";
import { LOAD_KINDS } from "./plan.ts";
import type { LoadPlan } from "./plan.ts";
import { compareHtml } from "./report_compare_html.ts";
import { compareText, countText, leadsOf, sliceText } from "./report_compare.ts";
import type { Side, StartOptions } from "./started_broker.ts";
import { startCluster } from "./started_cluster.ts";
import { compareTimeOf } from "./compare_time.ts";
import type { DiskFacts } from "./disk_facts.ts";
import { BRIEF_PROBE_MS, measureDisk } from "./disk_probe.ts";
import { kafkaLibs } from "./kafka_side.ts";
import { TimeLimit } from "./time_limit.ts";
import { openWorkspace, prepared } from "./workspace.ts";
import { ignore, within } from "../../io/async/wait.ts";
import { connectLoad } from "../../io/bun/load_socket.ts";
import { UsageError } from "../../core/model/errors.ts";
import { kindOf, planOf, timeOf } from "./bench_flags.ts";
import { benchWorld, checkPage, ownCommand, runFacts, writePage } from "./bench_world.ts";
import type { Flag, Flags, Terminal } from "../shell/command.ts";
import { securityOf } from "../shell/connection_flags.ts";

export const COMPARE_FLAGS: Record<string, Flag> = {
  "load": { kind: "text", value: "LOAD", help: "compare: load to run (default produce)" },
  ...CLUSTER_FLAGS,
  ...BROKERS_FLAGS,
  "minutes": { kind: "text", value: "N", help: "compare, headline: end within this time (headline: 10)" },
  "dir": {
    kind: "text",
    value: "DIR",
    help: "compare, headline, library, disk: where temporary directories go (default $TMPDIR)",
  },
  "pairs": { kind: "text", value: "N", help: "compare: number of valid slice pairs (default 10)" },
  "first-warm-up": {
    kind: "text",
    value: "TIME",
    help: "compare: initial warm-up per broker (5s; 60s with kafka)",
  },
  "steal-max": {
    kind: "text",
    value: "PERCENT",
    help: "compare, headline: discard a slice above this CPU steal (default 1; headline: 3)",
  },
  "foreign-max": {
    kind: "text",
    value: "PERCENT",
    help: "compare, headline: discard a slice above this CPU use by other processes (default 12)",
  },
  "slower-max": {
    kind: "text",
    value: "PERCENT",
    help: "compare: discard a slice above this machine slowdown (default 25)",
  },
  "no-floor": { kind: "switch", help: "compare: skip the C baseline" },
  "no-touch": { kind: "switch", help: "compare: do not pre-fault memory before each slice" },
  "kafka-libs": { kind: "text", value: "DIR", help: "compare, headline: Apache Kafka's libs directory" },
};

/** Slices are short, and alternate: neither side has the better minute. */
const SLICE_MS = 2000;
const SLICE_WARMUP_MS = 500;
/** A Kafka follower that learns of a new topic before its leader does backs off for a second. */
const CLUSTER_WARMUP_MS = 2000;
const PAIRS = 10;
const TOPIC_REMOVAL_MS = 3500;
/** Brokers refuse writes on a nearly full disk, and a slice writes hundreds of megabytes. */
const BYTES_NEEDED = 2 * 2 ** 30;
const STOP_MS_MAX = 1000;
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
  const pairs = flags.number("pairs", 1) ?? PAIRS;
  const rule = ruleOf(flags);
  const wantsBaseline = cluster === null && !flags.switch("no-floor");
  const { announcement, firstWarmupMs, limitMs } = compareTimeOf({
    plan,
    pairs,
    slicesPerRound: wantsBaseline ? 3 : 2,
    hasKafka: names.includes("kafka"),
    minutes: flags.number("minutes", 1),
    firstWarmupMs: timeOf(flags, "first-warm-up"),
  });
  checkPage(flags);
  const host = openWorkspace(flags.text("dir"), names.some(isStartedHere) ? BYTES_NEEDED : 0);
  const { interrupted, ...rest } = benchWorld(flags, securityOf(flags));
  const { clock } = rest;
  const tell = (line: string): void => terminal.error(`${line}\n`);
  const given = { host, kafkaLibs: flags.text("kafka-libs") ?? null, tell };
  const libs = names.includes("kafka") ? await prepared(host, interrupted, kafkaLibs(given)) : null;
  const progress = flags.switch("json") && !terminal.interactive ? ignore : tell;
  progress(announcement);
  const facts = runFacts();
  using limit = new TimeLimit({ clock, limitMs, interrupted, tell: progress });
  const world = { ...rest, interrupted: limit.signal, onSample: null };
  // What is started here is reached in the clear.
  const inTheClear = { ...world, connect: connectLoad, security: {} };
  const flush = plan.flush === "commit" ? "commit" : "os";
  const starting: StartOptions = { host, clock, millrace: ownCommand(), brokers, kafkaLibs: libs, flush, tell };
  const open: Opened[] = [];
  let floor: Floor | null = null;
  try {
    const probe = (): Promise<DiskFacts> => measureDisk(host, BRIEF_PROBE_MS, limit.signal);
    const disk = names.some(isStartedHere) ? await limit.run(probe) : null;
    for (const name of [first, second]) {
      limit.announce(`opening ${name}`);
      const side = await limit.run(() =>
        cluster === null ? openSide(name, starting) : startCluster(name, cluster, starting));
      const opened: Opened = { side, session: null };
      open.push(opened);
      limit.endOn(side.exit);
      const own: LoadPlan = side.flushesAsStarted ? { ...plan, flush: "broker" } : plan;
      const topicConfigs = plan.kind === "fetch" ? {} : without(SLICE_TOPIC, side.refusedConfigs);
      const reached = side.commandLine === null ? world : { ...inTheClear, nodePids: side.nodePids };
      opened.session = await limit.run(() => BenchSession.open(own, side.address, { ...reached, topicConfigs }));
    }
    if (wantsBaseline) {
      const options = { ...inTheClear, host, sources: FLOOR_SOURCES };
      floor = await limit.run(() => openFloor(plan, open[0]!.session!.batch, options));
    }
    const sides = [factsOf(open[0]!.side), factsOf(open[1]!.side)] as const;
    limit.announce(`warming up, ${firstWarmupMs / 1000} s each`);
    const measured = await compareSides({
      plan,
      sides,
      floor: floor?.facts ?? null,
      pairs,
      rule,
      firstWarmupMs,
      endedBy: () => limit.reason,
      measure: (index, times) =>
        limit.run(() => (index === FLOOR ? floor! : open[index]!.session!).measure(times), TOPIC_REMOVAL_MS),
      touchMemory: flags.switch("no-touch") ? async () => {} : () => limit.run(() => touchMemory(host, world.machine)),
      calibrate: () => calibrationMs(world.crc32c, clock),
      onSlice: (slice, done) =>
        limit.tell(`${done}/${pairs} pairs${sliceText({ sides, floor: floor?.facts ?? null }, slice)}`, "measuring"),
    });
    const shape = { ...(cluster && { cluster }), ...(brokers > 1 && { brokers }), ...(disk && { disk }) };
    const comparison = { ...measured, ...shape };
    const json = (): string => `${JSON.stringify({ facts, comparison, leads: leadsOf(comparison) })}\n`;
    terminal.out(flags.switch("json") ? json() : compareText(comparison, facts));
    writePage(flags, () => compareHtml(comparison, facts));
    if (comparison.pairs >= comparison.pairsWanted) return 0;
    terminal.error(`millrace: ${countText(comparison)}\n`);
    return 1;
  } catch (error) {
    // Ctrl-C ends the brokers that were started here, too: what was lost with them explains nothing.
    if (interrupted.aborted) throw new UsageError("interrupted", { cause: error });
    if (limit.reason === null || limit.hasFailed) throw error;
    throw new UsageError("the time ran out before both brokers were ready: give more --minutes", { cause: error });
  } finally {
    // The topics of a broker that was started here go with it. Errors were told before.
    const closing = open.flatMap(({ session }) => session?.close().catch(ignore) ?? []);
    await within(clock, TOPIC_REMOVAL_MS, Promise.all(closing));
    host.abandon();
    await within(clock, STOP_MS_MAX, Promise.allSettled([floor?.stop(), ...open.map(({ side }) => side.stop())]));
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
  if (flags.has("dir") && !names.some(isStartedHere)) throw new UsageError("--dir is for brokers that compare starts");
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
