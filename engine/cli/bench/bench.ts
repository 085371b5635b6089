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
import { PLAN_FLAGS, kindOf, planOf } from "./bench_flags.ts";
import { benchWorld, checkPage, runFacts, writePage } from "./bench_world.ts";
import type { Command, Flags, Terminal } from "../shell/command.ts";
import { CONNECTION_FLAGS, connectionOf } from "../shell/connection_flags.ts";

const LOADS = LOAD_KINDS.join(", ");

/** `millrace bench`: a load on any broker that speaks Kafka's protocol, and two of them side by side. */
export const benchCommand: Command = {
  name: "bench",
  summary: "Measure a broker's throughput, latency and CPU; compare two.",
  positionals: "LOAD | compare A B",
  flags: {
    ...CONNECTION_FLAGS,
    ...PLAN_FLAGS,
    records: { kind: "text", value: "N", help: "send or fetch about so many, and measure all of it" },
    ...COMPARE_FLAGS,
    keep: { kind: "switch", help: "leave the topics there" },
    json: { kind: "switch", help: "print the whole result as JSON" },
    html: { kind: "text", value: "FILE", help: "write a page with plots; it needs nothing else to open" },
  },
  notes: `
LOAD: produce   how much the broker takes (closed loop; batches of 256 KiB)
      fetch     how fast consumers read what is stored (1 MiB an answer)
      latency   one record a request at a rate, until it is acknowledged and until a consumer has it (open
                loop: from the moment at which each was due, so a stall counts for all that it delayed)
      mixed     producers and consumers at once (batches of 16 KiB)
      durable   one record a request, acknowledged when it is on the device, 128 under way
compare A B: slices of both in turn; the median ratio with its 95 % interval. A and B are addresses, or names
of brokers that are then started on this machine with matching settings:
      millrace                this program
      kafka                   Apache Kafka 4.3.1: Java, and Maven to fetch it once (or --kafka-libs)
      kfake, kfake-memory     franz-go's broker, with files and without: Go, to build it once
With a C compiler a third program takes part, which does the least that the load needs: the floor. Slices
are 2s after 0.5s of warm-up; --flush is os unless told otherwise (durable: commit).

Batches are encoded once; requests differ in little more than their correlation id. Requests that are due
together leave with one write. A run makes topics millrace-bench-*, counts what is acknowledged against what
is there in the end, and removes them; it needs room for what it writes.

Where the generator stops: it is one thread. docs/benchmarks.md has its figures beside those of a generator in
C. "generator" in the report tells how much of its processor it used: near 1, it is what was measured. (An
open loop turns without sleeping between requests that are close together, and always shows much.)

Workloads: ${workloadLines()}

Examples:
  millrace bench produce --workload 1-topic-16-partitions-1kb --connections 4
  millrace bench latency --rate 10000 --html latency.html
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
  const kind = kindOf(what, `name what to measure: ${LOADS} or compare`);
  if (rest.length > 0) throw new UsageError(`unexpected "${rest[0]}": one load at a time`);
  for (const name of Object.keys(COMPARE_FLAGS)) {
    if (flags.has(name)) throw new UsageError(`--${name} is for \`millrace bench compare\``);
  }
  return load(planOf(kind, flags), flags, terminal);
}

async function load(plan: LoadPlan, flags: Flags, terminal: Terminal): Promise<number> {
  checkPage(flags);
  const live = new LiveLine(plan, terminal);
  const facts = runFacts();
  const onSample = (sample: Live): void => live.draw(sample);
  const { security, servers } = connectionOf(flags);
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
