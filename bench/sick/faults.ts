/** The ways in which a machine is made sick. */
import { mustRun } from "../../test/support/programs/process.ts";
import { hostOf } from "./machine.ts";
import type { Machine } from "./machine.ts";

type Heal = () => Promise<unknown> | void;

export interface Fault {
  readonly title: string;
  readonly seconds: number;
  /** `peerId` is a healthy node that is not the active controller. */
  begin(machine: Machine, peerId: number): Promise<Heal> | Heal;
}

const PAUSE_MS = 3_000;
const SECONDS = 20;
/** Longer than the 30 s for which clients wait on a silent connection. */
const SILENT_SECONDS = 40;

/** `match` gets the name of the field that holds the other side's address. */
async function dropPackets(machine: Machine, match: (peer: string) => string): Promise<Heal> {
  const rules = `table inet sick {
    chain in { type filter hook input priority 0; iif != lo ${match("saddr")} drop; }
    chain out { type filter hook output priority 0; oif != lo ${match("daddr")} drop; }
  }\n`;
  await mustRun(machine.inside(["nft", "-f", "-"]), { input: rules });
  return () => mustRun(machine.inside(["nft", "delete", "table", "inet", "sick"]));
}

async function slowDisk(machine: Machine): Promise<Heal> {
  const device = (await mustRun(machine.inside(["mountpoint", "--fs-devno", machine.disk]))).stdout.trim();
  machine.limit("blkio.throttle.write_iops_device", `${device} 10`);
  return () => machine.limit("blkio.throttle.write_iops_device", `${device} 0`);
}

function slowCpu(machine: Machine): Heal {
  machine.limit("cpu.cfs_period_us", "500000");
  machine.limit("cpu.cfs_quota_us", "10000");
  return () => machine.limit("cpu.cfs_quota_us", "-1");
}

function pause({ node }: Machine): Heal {
  node.signal("SIGSTOP");
  const resumed = Bun.sleep(PAUSE_MS).then(() => node.signal("SIGCONT"));
  return () => resumed;
}

async function kill(machine: Machine): Promise<Heal> {
  await machine.node.kill();
  return () => machine.restartNode();
}

/** A kill comes last, because the node's JIT compilers start over. */
export const FAULTS: ReadonlyMap<string, Fault> = new Map<string, Fault>([
  ["none", { title: "No fault", seconds: SECONDS, begin: () => () => {} }],
  ["slow-disk", { title: "Disk limited to 10 writes/s", seconds: SECONDS, begin: slowDisk }],
  ["slow-cpu", { title: "CPU limited to 2%", seconds: SECONDS, begin: slowCpu }],
  [
    "lossy",
    {
      title: "10% packet loss",
      seconds: SECONDS,
      begin: (machine) => dropPackets(machine, () => "numgen random mod 100 < 10"),
    },
  ],
  ["pause", { title: "Paused for 3 s", seconds: SECONDS, begin: pause }],
  [
    "cut",
    {
      title: "Cut from one peer",
      seconds: SILENT_SECONDS,
      begin: (machine, peerId) => dropPackets(machine, (peer) => `ip ${peer} ${hostOf(peerId)}`),
    },
  ],
  ["off", { title: "Machine off", seconds: SILENT_SECONDS, begin: (machine) => dropPackets(machine, () => "") }],
  ["kill", { title: "Process killed", seconds: SECONDS, begin: kill }],
]);
