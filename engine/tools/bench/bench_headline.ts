/** `millrace bench headline`: the README's comparison with Apache Kafka, on this machine. */
import { ignore, within } from "../../io/async/wait.ts";
import { SystemClock } from "../../io/clock.ts";
import type { Flags, Terminal } from "../shell/command.ts";
import { counted } from "../shell/units.ts";
import { checkPage, interruption, ownCommand, runFacts, writePage } from "./bench_world.ts";
import { touchMemory } from "./compare.ts";
import type { NoiseRule } from "./compare.ts";
import { diskLines } from "./disk_facts.ts";
import { measureDisk } from "./disk_probe.ts";
import { headlineReportHtml, headlineReportText } from "./headline_report.ts";
import type { HeadlineReport } from "./headline_report.ts";
import { HEADLINE_CLUSTER, HEADLINE_SIDES, noSamples, summaryOf } from "./headline_result.ts";
import type { HeadlineSamples } from "./headline_result.ts";
import { MEASURED_SLICE, runSchedule } from "./headline_schedule.ts";
import type { Schedule } from "./headline_schedule.ts";
import { takeSlice } from "./headline_slice.ts";
import { requireJdk, workloadDriver } from "./java_load.ts";
import { kafkaLibs, kafkaVersionIn } from "./kafka_side.ts";
import { SystemMachineWatch } from "./machine_watch.ts";
import type { Side, StartOptions } from "./started_broker.ts";
import { startCluster } from "./started_cluster.ts";
import { MINUTE_MS, TimeLimit } from "./time_limit.ts";
import { openWorkspace, prepared, requireSpace } from "./workspace.ts";

const HEADLINE_MINUTES = 10;
/** Three replicas of a warm-up slice on a fast machine. */
const BYTES_NEEDED = 6 * 2 ** 30;
/** About what a measured slice adds to the page cache. */
const TOUCHED_BYTES = 1.5 * 2 ** 30;
const PROBE_MS = 2_000;
const STOP_MS_MAX = 3_000;
const STEAL_PERCENT_MAX = 3;
const FOREIGN_PERCENT_MAX = 12;
/** The only setting that differs from both brokers' defaults: a slice's topic leaves the disk at once. */
const PROPERTIES = { "log.segment.delete.delay.ms": "100" };

interface Run {
  readonly starting: StartOptions & { readonly kafkaLibs: string };
  readonly rule: NoiseRule;
  readonly limit: TimeLimit;
  readonly limitMs: number;
  /** The clusters that have started so far. */
  readonly sides: Side[];
}

export async function benchHeadline(flags: Flags, terminal: Terminal): Promise<number> {
  const minutes = flags.number("minutes", 1) ?? HEADLINE_MINUTES;
  const rule = {
    stealShareMax: (flags.number("steal-max") ?? STEAL_PERCENT_MAX) / 100,
    foreignShareMax: (flags.number("foreign-max") ?? FOREIGN_PERCENT_MAX) / 100,
  };
  checkPage(flags);
  const host = openWorkspace(flags.text("dir"));
  const clock = new SystemClock();
  const interrupted = interruption(clock);
  const tell = (line: string): void => terminal.error(`${line}\n`);
  await prepared(host, interrupted, requireJdk(host));
  requireSpace(flags.text("dir"), BYTES_NEEDED);
  const given = { host, kafkaLibs: flags.text("kafka-libs") ?? null, tell };
  const then = `; after that, the benchmark takes at most ${counted(minutes, "minute")}`;
  const libs = await prepared(host, interrupted, kafkaLibs(given, then));

  tell(`This takes at most ${counted(minutes, "minute")} (--minutes N). Ctrl-C ends it, and prints what it has.`);
  const facts = runFacts();
  const samples = noSamples(kafkaVersionIn(host, libs)!);
  const limitMs = minutes * MINUTE_MS;
  using limit = new TimeLimit({ clock, limitMs, interrupted, tell });
  const millrace = ownCommand();
  const starting = { host, clock, millrace, kafkaLibs: libs, flush: "commit", properties: PROPERTIES, tell } as const;
  const sides: Side[] = [];
  try {
    await measure({ starting, rule, limit, limitMs, sides }, samples);
  } catch (error) {
    // Ctrl-C also reaches the brokers and the producer, whose errors then explain nothing.
    samples.failure = limit.reason ?? (error as Error).message;
  }

  const hasFailed = limit.hasFailed || (samples.failure !== null && samples.failure !== limit.reason);
  const report: HeadlineReport = { facts, ...summaryOf(samples), ...samples };
  terminal.out(flags.switch("json") ? `${JSON.stringify(report)}\n` : headlineReportText(report));
  host.abandon();
  await within(clock, STOP_MS_MAX, Promise.all(sides.map((side) => side.stop().catch(ignore))));
  writePage(flags, () => headlineReportHtml(report));
  return report.warnings.length > 0 || hasFailed ? 1 : 0;
}

async function measure({ limit, limitMs, rule, sides, starting }: Run, samples: HeadlineSamples): Promise<void> {
  const { clock, host } = starting;
  limit.announce("measuring the disk");
  samples.disk = await limit.run(() => measureDisk(host, PROBE_MS, limit.signal));
  for (const line of diskLines(samples.disk)) limit.tell(line);
  for (const name of HEADLINE_SIDES) {
    limit.announce(`starting three nodes of ${name}`);
    const side = await limit.run(() => startCluster(name, HEADLINE_CLUSTER, starting));
    sides.push(side);
    limit.endOn(side.exit);
  }
  const machine = new SystemMachineWatch();
  const world = { clock, machine, rule, sides, driver: workloadDriver(host, starting.kafkaLibs) };
  const slice: Schedule["slice"] = async (name, times) => {
    if (times === MEASURED_SLICE) await limit.run(() => touchMemory(host, machine, TOUCHED_BYTES));
    return limit.run(() => takeSlice(world, sides[HEADLINE_SIDES.indexOf(name)]!, times));
  };
  const setRoundTrip = (rttMs: number): void => sides.forEach((side) => side.proxy!.setRoundTrip(rttMs));
  await runSchedule({ limit, limitMs, setRoundTrip, slice }, samples);
}
