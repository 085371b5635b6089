import { BenchSession } from "./bench_session.ts";
import { figuresOf } from "./load_result.ts";
import { LOAD_KINDS } from "./plan.ts";
import type { LoadPlan } from "./plan.ts";
import { loadHtml } from "./report_html.ts";
import { loadText } from "./report_text.ts";
import type { Live } from "./run_load.ts";
import { shortNumber } from "../shell/units.ts";
import { WORKLOADS } from "./workloads.ts";
import { UsageError } from "../../core/model/errors.ts";
import { COMPARE_FLAGS, compare } from "./bench_compare.ts";
import { benchDisk } from "./bench_disk.ts";
import { benchHeadline } from "./bench_headline.ts";
import { benchLibrary } from "./bench_library.ts";
import { PLAN_FLAGS, kindOf, planOf } from "./bench_flags.ts";
import { benchWorld, checkPage, runFacts, writePage } from "./bench_world.ts";
import type { Command, Flags, Terminal } from "../shell/command.ts";
import { CONNECTION_FLAGS, withConnection } from "../shell/connection_flags.ts";
import type { Connection } from "../shell/connection_flags.ts";

const LOADS = LOAD_KINDS.join(", ");

interface Benchmark {
  readonly flags: readonly string[];
  readonly run: (flags: Flags, terminal: Terminal) => Promise<number>;
}

/** Those with a fixed load, and the only flags that each takes. */
const BENCHMARKS: ReadonlyMap<string | undefined, Benchmark> = new Map([
  ["headline", {
    run: benchHeadline,
    flags: ["minutes", "dir", "kafka-libs", "steal-max", "foreign-max", "json", "html"],
  }],
  ["library", { run: benchLibrary, flags: ["dir", "bootstrap-server", "duration", "json"] }],
  ["disk", { run: benchDisk, flags: ["dir", "duration", "json"] }],
]);

/** `millrace bench`: a load on any broker that speaks Kafka's protocol, and two of them side by side. */
export const benchCommand: Command = {
  name: "bench",
  summary: "Benchmark a broker, the library or a disk, or compare two brokers.",
  positionals: "LOAD | compare A B | headline | library | disk",
  flags: {
    ...CONNECTION_FLAGS,
    ...PLAN_FLAGS,
    records: {
      kind: "text",
      value: "N",
      help: "produce or fetch about this many records, and measure the whole run",
    },
    ...COMPARE_FLAGS,
    keep: { kind: "switch", help: "do not delete the topics afterwards" },
    json: { kind: "switch", help: "print the full result as JSON" },
    html: { kind: "text", value: "FILE", help: "write a self-contained HTML report with plots" },
  },
  notes: `
LOAD: produce   maximum produce throughput (closed loop, 256 KiB batches)
      fetch     maximum fetch throughput for stored data (1 MiB responses)
      latency   acknowledgement and end-to-end latency at a fixed rate, one record per request (open loop:
                measured from the scheduled send time, so a stall counts for every request it delays)
      mixed     producers and consumers together (16 KiB batches)
      durable   one record per request, acknowledged after fsync, 128 in flight
compare A B: alternates short runs (slices) on two brokers, and reports the median ratio with its 95%
confidence interval. A and B are addresses, or these brokers, started locally with matching settings:
      millrace                this program
      kafka                   Apache Kafka 4.4.0; needs Java, and Maven to download it (or --kafka-libs)
      kfake, kfake-memory     franz-go's broker, on disk or in memory; needs Go to build it once
If a C compiler is available, a minimal C server runs as a baseline ("floor" in the report). Each slice
lasts 2s after 0.5s of warm-up. --flush defaults to os, or to commit for the durable load.
With --nodes 3, millrace and kafka run as clusters with replication factor 3 and acks=all. Each slice then
has 2s of warm-up, and there is no baseline. With --brokers, each node of millrace runs several brokers.
It states its time limit at the start. At that limit, or on Ctrl-C, it prints what it has.

headline: the README's comparison. Three nodes each of Millrace, which fsyncs, and Apache Kafka, which does
not; replication factor 3, a round trip of 2 ms, and Kafka's Java producer at its defaults. Kafka warms up
until its JIT compilers are nearly idle, or 70% of the time has passed. It needs a JDK, Maven (or
--kafka-libs), 6 GiB of disk and about 6 GiB of memory. The download is not part of --minutes. The exit code
is 1 if the result has a warning: too few or noisy pairs, a cold Kafka, or a tmpfs.
library: durable appends, reads and key lookups through openDatabase, and through connect to a broker that it
starts. With --bootstrap-server HOST:PORT or a kafka:// URL, only connect, on a temporary topic there. It
takes under a minute; --duration is that of each step (2s).
disk: fsync latency and rate (4 KiB appends), and sequential durable MB/s (8 MiB appends), for --duration (4s).
These three use only temporary directories in --dir, and remove them.

Batches are encoded once, so requests differ in little more than their correlation ID. Requests that are due
at the same time share one write. A run creates topics named millrace-bench-*, checks the acknowledged
count against what is stored, and deletes them. The broker needs disk space for everything written.

The load generator is single-threaded; docs/reference/benchmark-results.md lists its limits.
"generator" in the report is its CPU usage: near 1, the generator is the bottleneck. (An open loop
busy-waits between closely spaced requests, so its usage is always high.)

Workloads: ${workloadLines()}

Examples:
  millrace bench headline --html headline.html
  millrace bench library --dir /var/lib
  millrace bench produce --workload 1-topic-16-partitions-1kb --connections 4
  millrace bench latency --rate 10000 --html latency.html
  millrace bench compare millrace kafka --nodes 3 --rtt-ms 20
  millrace bench compare millrace kafka --load fetch --html fetch.html`,
  run: bench,
};

function workloadLines(): string {
  const names = Object.keys(WORKLOADS);
  const rows: string[] = [];
  for (let at = 0; at < names.length; at += 3) rows.push(names.slice(at, at + 3).join(", "));
  return rows.join(",\n  ");
}

async function bench(flags: Flags, positionals: readonly string[], terminal: Terminal): Promise<number> {
  const [what, ...rest] = positionals;
  if (what === "compare") return compare(flags, rest, terminal);
  const benchmark = BENCHMARKS.get(what);
  if (benchmark !== undefined) {
    if (rest.length > 0) throw new UsageError(`unexpected "${rest[0]}": bench ${what} takes only flags`);
    const stray = Object.keys(flags.values).find((name) => flags.has(name) && !benchmark.flags.includes(name));
    if (stray === undefined) return benchmark.run(flags, terminal);
    throw new UsageError(`--${stray} is not for bench ${what}, which takes --${benchmark.flags.join(", --")}`);
  }
  const kind = kindOf(what, `name what to measure: ${LOADS}, compare, headline, library or disk`);
  if (rest.length > 0) throw new UsageError(`unexpected "${rest[0]}": one load at a time`);
  for (const name of Object.keys(COMPARE_FLAGS)) {
    if (flags.has(name)) throw new UsageError(`--${name} is for \`millrace bench compare\``);
  }
  const plan = planOf(kind, flags);
  return withConnection(flags, (connection) => load(plan, connection, flags, terminal));
}

async function load(plan: LoadPlan, connection: Connection, flags: Flags, terminal: Terminal): Promise<number> {
  const { security, servers } = connection;
  checkPage(flags);
  const live = new LiveLine(plan, terminal);
  const facts = runFacts();
  const onSample = (sample: Live): void => live.draw(sample);
  const options = { ...benchWorld(flags, security), onSample, topicConfigs: {} };
  const session = await BenchSession.open(plan, servers, options);
  const result = await session.measure().finally(() => live.end()).catch(async (error: unknown) => {
    await session.close().catch(() => {}); // fails for the same reason, and says less
    throw error;
  });
  await session.close();
  const json = { facts, figures: figuresOf(result), result };
  terminal.out(flags.switch("json") ? `${JSON.stringify(json)}\n` : loadText(result, facts));
  const { problem } = result.check;
  if (problem !== null) terminal.error(`millrace: ${problem}\n`);
  writePage(flags, () => loadHtml(result, facts));
  return problem === null ? 0 : 1;
}

/** What happens now, on one line of a screen. */
class LiveLine {
  readonly #plan: LoadPlan;
  readonly #terminal: Terminal;
  #drawn = false;

  constructor(plan: LoadPlan, terminal: Terminal) {
    this.#plan = plan;
    this.#terminal = terminal;
  }

  draw({ phase, meter, elapsedMs }: Live): void {
    if (!this.#terminal.interactive) return;
    const sample = meter.samples.at(-1);
    const rate = sample === undefined ? "" : `${shortNumber(sample.records / sample.seconds)} records/s  ` +
      `${shortNumber(sample.bytes / 1e6 / sample.seconds)} MB/s  ` +
      `p99 ${shortNumber(meter.latency.percentile(99) / 1e6)} ms`;
    const errors = meter.errors > 0 ? `  ${meter.errors} errors` : "";
    const seconds = (elapsedMs / 1000).toFixed(1);
    this.#terminal.error(`\r\x1b[K${this.#plan.kind} ${phase} ${seconds} s  ${rate}${errors}`);
    this.#drawn = true;
  }

  end(): void {
    if (this.#drawn) this.#terminal.error("\r\x1b[K");
    this.#drawn = false;
  }
}
