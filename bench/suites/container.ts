/**
 * The container image: its size, the time from `podman start` to the ready line, and idle memory.
 *
 *   bun bench/run.ts container [--rounds 10] [--json]
 */
import { parseArgs } from "node:util";
import { ContainerHost, whyNoContainers } from "../../test/support/containers/container_host.ts";
import { IMAGE } from "../../test/support/containers/image.ts";
import { Program } from "../../test/support/programs/process.ts";
import { median } from "../../engine/tools/bench/statistics.ts";
import { keepRawData } from "../raw_data.ts";

const IDLE_MS = 10_000;
const START_MS_MAX = 60_000;
const MIB = 1024 * 1024;
const READY = /^millrace ready/m;

interface Started {
  readonly id: string;
  readonly attached: Program;
  readonly ms: number;
}

/** The container is created first, as a compose engine or a kubelet does. */
async function start({ podman }: ContainerHost, command: readonly string[]): Promise<Started> {
  const id = await podman.must("create", "--publish", "127.0.0.1:9092:9092", IMAGE, ...command);
  const beganMs = performance.now();
  const attached = Program.start([...podman.command, "start", "--attach", id]);
  await attached.waitFor(READY, START_MS_MAX);
  return { id, attached, ms: performance.now() - beganMs };
}

async function remove({ podman }: ContainerHost, { attached, id }: Started): Promise<void> {
  await podman.must("rm", "--force", "--volumes", "--time", "0", id);
  await attached.exited;
}

/** The broker's resident set, and the part of it that no file backs. */
async function idleMemory(host: ContainerHost): Promise<{ idleResidentMiB: number; idleAnonymousMiB: number }> {
  const node = await start(host, []);
  await Bun.sleep(IDLE_MS);
  const status = await host.podman.must("exec", node.id, "cat", "/proc/1/status");
  await remove(host, node);
  const mib = (field: string): number =>
    (Number(new RegExp(`^${field}:\\s*(\\d+)`, "m").exec(status)![1]) * 1024) / MIB;
  return { idleResidentMiB: mib("VmRSS"), idleAnonymousMiB: mib("RssAnon") + mib("RssShmem") };
}

async function measure(host: ContainerHost, rounds: number): Promise<Record<string, number>> {
  const broker: number[] = [];
  const empty: number[] = [];
  const emptyCommand = ["sh", "-c", "echo millrace ready; exec sleep 600"];
  for (let round = 1; round <= rounds; round++) {
    console.error(`round ${round} of ${rounds}`);
    for (const [times, command] of [
      [broker, []],
      [empty, emptyCommand],
    ] as const) {
      const started = await start(host, command);
      times.push(started.ms);
      await remove(host, started);
    }
  }
  const bytes = Number(await host.podman.must("inspect", "--format", "{{.Size}}", IMAGE));
  const times = { startToReadyMs: median(broker), emptyContainerMs: median(empty) };
  return { imageMB: bytes / 1e6, ...times, ...(await idleMemory(host)) };
}

const { values } = parseArgs({ options: { rounds: { type: "string", default: "10" }, json: { type: "boolean" } } });
const rounds = Number(values.rounds);
const problem = Number.isInteger(rounds) && rounds > 0 ? whyNoContainers() : "--rounds: give a positive whole number";
if (problem !== null) throw new Error(problem);
const host = await ContainerHost.start();
try {
  const figures = await measure(host, rounds);
  const header = [
    "Image, MB",
    "Start until ready, ms",
    "The same for an empty container",
    "Idle memory, MiB",
    "Of that anonymous",
  ];
  keepRawData({ table: { header, rows: [Object.values(figures).map((value) => value.toFixed(0))] }, figures });
  if (values.json === true) console.log(JSON.stringify(figures));
  else for (const [name, value] of Object.entries(figures)) console.log(`${name.padEnd(18)} ${value.toFixed(0)}`);
} finally {
  await host.stop();
}
