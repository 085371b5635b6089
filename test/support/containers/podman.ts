/** Podman with all of its state in one folder, so that a test neither sees nor removes anyone else's containers. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { mustRun, run } from "../programs/process.ts";
import type { RunResult } from "../programs/process.ts";

/** The default limits exceed those of small machines, and the default managers need systemd. */
const containersConf = (folder: string): string => `[containers]
default_ulimits = ["nofile=20000:20000", "nproc=4096:4096"]
log_driver = "k8s-file"
[engine]
cgroup_manager = "cgroupfs"
events_logger = "file"
runtime = "runc"
tmp_dir = "${folder}/tmp"
lock_type = "file"
[network]
network_backend = "netavark"
network_config_dir = "${folder}/networks"
`;

const storageConf = (folder: string): string => `[storage]
driver = "overlay"
graphroot = "${folder}/storage"
runroot = "${folder}/run"
`;

/** Whoever creates it calls `remove`. */
export class Podman {
  readonly folder: string = mkdtempSync(join(tmpdir(), "podman-"));
  /** The program, for callers that start it themselves. */
  readonly command: readonly string[];

  /** `prefix` is a command that runs another, such as `nsenter`. */
  constructor(prefix: readonly string[] = []) {
    const containers = join(this.folder, "containers.conf");
    const storage = join(this.folder, "storage.conf");
    writeFileSync(containers, containersConf(this.folder));
    writeFileSync(storage, storageConf(this.folder));
    const variables = [`CONTAINERS_CONF=${containers}`, `CONTAINERS_STORAGE_CONF=${storage}`];
    // Podman would schedule health checks with systemd.
    this.command = [...prefix, "env", ...variables, "DISABLE_HC_SYSTEMD=true", "podman"];
  }

  run(...args: string[]): Promise<RunResult> {
    return run([...this.command, ...args]);
  }

  /** Returns the standard output. Throws if the command fails. */
  async must(...args: string[]): Promise<string> {
    return (await mustRun([...this.command, ...args], { timeoutMs: 900_000 })).stdout.trim();
  }

  async remove(): Promise<void> {
    await this.removeContainers();
    await this.removeFolder();
  }

  async removeContainers(): Promise<void> {
    const containers = (await this.run("ps", "--all", "--quiet")).stdout.split("\n").filter(Boolean);
    if (containers.length > 0) await this.run("rm", "--force", "--time", "0", ...containers);
  }

  async removeFolder(): Promise<void> {
    const mounts = readFileSync("/proc/self/mounts", "utf8").split("\n");
    const points = mounts.map((line) => line.split(" ")[1] ?? "").reverse();
    for (const point of points) if (point.startsWith(`${this.folder}/`)) await run(["umount", "--lazy", point]);
    rmSync(this.folder, { recursive: true, force: true });
  }
}
