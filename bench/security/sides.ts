/** Brokers with a plain listener and a secured one, and measurements of several sides in turn. */
import { freePorts } from "../../test/support/programs/process.ts";
import { certificatePath } from "../../test/support/certificates.ts";
import { createTopic, waitForLeader } from "../load/admin.ts";
import { generatorCommand, measureWith } from "../load/generator.ts";
import { figuresOf } from "../load/measurement.ts";
import type { Figures, Measured, Slice } from "../load/measurement.ts";
import type { Program } from "../load/native_build.ts";
import { pairedRatio } from "../load/paired_ratio.ts";
import { compilerTimes, isWarm, warmUntilQuiet } from "../../engine/tools/bench/jit_warm_up.ts";
import { median } from "../../engine/tools/bench/statistics.ts";
import { startKafka, startMillrace } from "../load/targets.ts";
import type { BrokerOptions, Target } from "../load/targets.ts";
import { inRounds } from "../pairs.ts";

export interface Run {
  readonly rounds: number;
  readonly hasKafka: boolean;
  /** The broker's entry point. */
  readonly entry: string;
  tell(row: string, figures: Readonly<Record<string, number>>): void;
}

export type Properties = Readonly<Record<string, string>>;

export interface SecuredTarget extends Target {
  readonly securedPort: number;
}

/** The endpoint that the load generator targets. */
export interface Side {
  readonly name: string;
  readonly target: Target;
  readonly port: number;
}

const WARMUP_MS = 100;
/** How long one load runs. */
export const SLICE_MS = 600;
const WARM_ROUNDS = 3;
const WARM_UP_MS_MAX = 90_000;
/** A single slice is too short to show what the JIT compilers do. */
const SLICES_PER_CHECK = 5;

export const KEYS = { "ssl.keystore.type": "PEM", "ssl.keystore.location": certificatePath("server") };

type Build = Pick<Run, "entry"> & Partial<Pick<BrokerOptions, "flush">>;

export function brokerOptions({ entry, flush = "os" }: Build, properties: Properties): BrokerOptions {
  return { flush, dirRoot: null, environment: {}, bunArguments: [], entry, properties };
}

export async function startSecured(
  run: Build,
  kind: "millrace" | "kafka",
  protocol: "SSL" | "SASL_SSL",
  properties: Properties = {},
): Promise<SecuredTarget> {
  const [port, securedPort, controller] = freePorts(3);
  const plain = `PLAINTEXT://127.0.0.1:${port}`;
  const secured = `${protocol}://127.0.0.1:${securedPort}`;
  const all = { ...KEYS, listeners: `${plain},${secured}`, "log.segment.delete.delay.ms": "0", ...properties };
  const target =
    kind === "millrace"
      ? await startMillrace(brokerOptions(run, all))
      : await startKafka(
          brokerOptions(run, {
            ...all,
            listeners: `${all.listeners},CONTROLLER://127.0.0.1:${controller}`,
            "advertised.listeners": `${secured},${plain}`,
            "controller.quorum.voters": `1@127.0.0.1:${controller}`,
            "listener.security.protocol.map": `PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,${protocol}:${protocol}`,
          }),
        );
  return { ...target, securedPort: securedPort! };
}

let topicCount = 0;

export async function newTopic({ port }: Target): Promise<string> {
  const name = `load-${topicCount++}`;
  await createTopic(port, { name, partitions: 1, configs: {} });
  await waitForLeader(port, name);
  return name;
}

export async function load(
  { port, target }: Omit<Side, "name">,
  settings: Readonly<Record<string, string | number>>,
  program: Program = port === target.port ? "generator" : "tls_generator",
): Promise<Measured> {
  const all = { port, pid: target.pid, "warmup-ms": WARMUP_MS, "duration-ms": SLICE_MS - WARMUP_MS, ...settings };
  const measured = await measureWith(generatorCommand(all, program));
  if (measured.errors !== 0) throw new Error(`${target.name}: ${measured.firstProblem}`);
  return measured;
}

/** Repeats the row's load until the broker's JIT compilers are nearly idle. Returns false if the time ends first. */
function warmUp(side: Side, measure: (side: Side) => Promise<Measured>): Promise<boolean> {
  const endMs = performance.now() + WARM_UP_MS_MAX;
  const isQuiet = async (): Promise<boolean> => {
    const before = compilerTimes(side.target.pid);
    for (let slice = 0; slice < SLICES_PER_CHECK; slice++) await measure(side);
    return isWarm(before, compilerTimes(side.target.pid), SLICES_PER_CHECK * SLICE_MS);
  };
  return warmUntilQuiet(() => performance.now() < endMs, isQuiet);
}

/** Reports each side's medians, and the paired ratios of the first side to each other side. */
export async function inPairs(
  run: Run,
  { metrics, row }: { readonly row: string; readonly metrics: readonly (keyof Figures)[] },
  sides: readonly Side[],
  measure: (side: Side) => Promise<Measured>,
): Promise<void> {
  for (const side of sides.filter(({ target }) => target.name !== "millrace")) {
    const wasWarm = await warmUp(side, measure);
    run.tell(`${row}: ${side.name}, warm-up`, { isWarm: Number(wasWarm) });
  }
  const warmRounds = (): number => WARM_ROUNDS;
  const slices = (
    await inRounds(sides, { rounds: run.rounds, warmRounds }, async (side, round): Promise<Slice> => ({
      target: side.name,
      round,
      measured: await measure(side),
      thrownOut: null,
    }))
  ).flat();
  for (const { name } of sides) {
    const own = slices.filter(({ target }) => target === name).map(({ measured }) => figuresOf(measured));
    run.tell(
      `${row}: ${name}`,
      Object.fromEntries(metrics.map((metric) => [metric, median(own.map((one) => one[metric]))])),
    );
  }
  for (const { name } of sides.slice(1)) {
    for (const metric of metrics) {
      const { high, low, median: ratio } = pairedRatio(slices, [sides[0]!.name, name], metric, 1);
      run.tell(`${row}: ${sides[0]!.name} / ${name}`, { [metric]: ratio, low, high });
    }
  }
}
