/** A node's stand-in for a machine: its own network namespace, loop device and cgroups. Needs root and cgroup v1. */
import { mkdirSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Program, mustRun } from "../../test/support/programs/process.ts";
import { LAUNCHER_ENVIRONMENT } from "../load/targets.ts";

const BRIDGE = "sick0";
const SUBNET = "10.78.0";
const DISK_SIZE = "8G";
const READY_MS_MAX = 10_000;
export const CGROUPS = "/sys/fs/cgroup";
const CONTROLLERS = ["cpu", "blkio"] as const;

export function hostOf(nodeId: number): string {
  return `${SUBNET}.${nodeId}`;
}

/** Changes this process's network namespace, which must be a private one. */
export async function createBridge(): Promise<void> {
  await ip([], `link add ${BRIDGE} type bridge`, `addr add ${hostOf(100)}/24 dev ${BRIDGE}`, `link set ${BRIDGE} up`);
}

async function ip(prefix: readonly string[], ...commands: readonly string[]): Promise<void> {
  await mustRun([...prefix, "ip", "-batch", "-"], { input: `${commands.join("\n")}\n` });
}

export class Machine {
  readonly id: number;
  /** Where its processes see the loop device. */
  readonly disk: string;
  /** Keeps the namespaces, and with them the mount, until this process ends. */
  readonly #holder: Program;
  #node: Program | null = null;
  #command: readonly string[] = [];

  static async create(dir: string, id: number): Promise<Machine> {
    const disk = join(dir, `disk${id}`);
    const image = join(dir, `disk${id}.img`);
    mkdirSync(disk);
    await mustRun(["truncate", "-s", DISK_SIZE, image]);
    await mustRun(["mkfs.ext4", "-q", "-E", "lazy_itable_init=0,lazy_journal_init=0", image]);
    const hold = 'mount -o loop "$0" "$1" && echo ready && exec cat';
    const holder = Program.start(["unshare", "--net", "--mount", "sh", "-c", hold, image, disk], { stdin: "pipe" });
    await holder.waitFor(/^ready/m, READY_MS_MAX);
    const machine = new Machine(id, disk, holder);
    await ip([], `link add v${id} type veth peer name eth0 netns ${holder.pid}`, `link set v${id} master ${BRIDGE} up`);
    await ip(machine.inside([]), `addr add ${hostOf(id)}/24 dev eth0`, "link set eth0 up", "link set lo up");
    for (const controller of CONTROLLERS) mkdirSync(machine.#cgroup(controller));
    return machine;
  }

  private constructor(id: number, disk: string, holder: Program) {
    this.id = id;
    this.disk = disk;
    this.#holder = holder;
  }

  get node(): Program {
    return this.#node!;
  }

  inside(command: readonly string[]): string[] {
    return ["nsenter", "--target", String(this.#holder.pid), "--net", "--mount", ...command];
  }

  /** Writes a cgroup file such as `cpu.cfs_quota_us`. */
  limit(name: `${(typeof CONTROLLERS)[number]}.${string}`, value: string): void {
    writeFileSync(join(this.#cgroup(name.split(".")[0]!), name), value);
  }

  restartNode(): void {
    this.startNode(this.#command);
  }

  startNode(command: readonly string[]): void {
    this.#command = command;
    const enter = CONTROLLERS.map((controller) => `echo $$ > ${this.#cgroup(controller)}/cgroup.procs`).join(" && ");
    this.#node = Program.start(this.inside(["sh", "-c", `${enter} && exec "$@"`, "sh", ...command]), {
      env: LAUNCHER_ENVIRONMENT,
    });
  }

  async remove(): Promise<void> {
    await this.#node?.kill();
    await this.#holder.kill();
    for (const controller of CONTROLLERS) rmdirSync(this.#cgroup(controller));
  }

  #cgroup(controller: string): string {
    return `${CGROUPS}/${controller}/millrace-sick-${process.pid}-${this.id}`;
  }
}
