/** A machine for containers: podman and Docker Compose in private network, mount and PID namespaces. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { cacheDir } from "../kafka/kafka.ts";
import { fromCondaForge, whyNoPrograms } from "../programs/obtained.ts";
import { Program, run } from "../programs/process.ts";
import type { RunResult } from "../programs/process.ts";
import { until } from "../programs/until.ts";
import { IMAGE, imageArchive, whyNoImage } from "./image.ts";
import { Podman } from "./podman.ts";

const COMPOSE_VERSION = "5.5.1";
const COMPOSE_FOLDER = `docker-compose-${COMPOSE_VERSION}`;
const HEALTH_CHECK_PAUSE_MS = 300;

const SET_UP = [
  // Podman keeps its network namespaces and DNS servers in /run, whatever its configuration says.
  "mount -t tmpfs none /run",
  "ip link set lo up",
  // Netavark 1.4 lets a bridge take the lowest MAC address of its ports. Unless the kernel announces each change, a
  // running container loses its gateway, and so its name server, until its ARP entry expires.
  "echo 1 > /proc/sys/net/ipv4/conf/all/arp_notify",
  "echo made",
  "while :; do sleep 3600 & wait; done",
].join(" && ");

export function whyNoContainers(): string | null {
  return whyNoImage() ?? whyNoPrograms(["nsenter", "setpriv", "ip", "iptables"]);
}

export function whyNoCompose(): string | null {
  return whyNoContainers() ?? (existsSync(join(cacheDir(), COMPOSE_FOLDER)) ? null : whyNoPrograms(["micromamba"]));
}

async function composeProgram(): Promise<string> {
  return join(await fromCondaForge(COMPOSE_FOLDER, [`docker-compose=${COMPOSE_VERSION}`]), "docker-compose");
}

/** Whoever starts it calls `stop`. Every container ends with it, however the test ends. */
export class ContainerHost {
  readonly podman: Podman;
  /** A command prefix that runs a program on this machine, outside the containers. */
  readonly inside: readonly string[];
  readonly #holder: Program;
  readonly #socket: string;
  #service: Program | null = null;

  /** The host has IMAGE. */
  static async start(): Promise<ContainerHost> {
    const archive = await imageArchive();
    const apart = ["unshare", "--net", "--mount", "--pid", "--mount-proc", "--kill-child"];
    const holder = Program.start(["setpriv", "--pdeathsig", "KILL", ...apart, "bash", "-c", SET_UP]);
    await holder.waitFor(/made/, 180_000);
    const host = new ContainerHost(holder);
    await host.podman.must("load", "--quiet", "--input", archive);
    return host;
  }

  private constructor(holder: Program) {
    const spaces = `/proc/${holder.pid}/ns`;
    this.#holder = holder;
    this.inside = ["nsenter", `--net=${spaces}/net`, `--mount=${spaces}/mnt`, `--pid=${spaces}/pid_for_children`];
    this.podman = new Podman(this.inside);
    this.#socket = join(this.podman.folder, "api.sock");
  }

  /** Runs Docker Compose with the variable IMAGE, and the containers' health checks for as long as it takes. */
  async compose(args: readonly string[], variables: Readonly<Record<string, string>> = {}): Promise<RunResult> {
    const program = await composeProgram();
    this.#service ??= Program.start([...this.podman.command, "system", "service", "-t", "0", `unix://${this.#socket}`]);
    await until("podman serves its API", () => existsSync(this.#socket));
    const env = { DOCKER_HOST: `unix://${this.#socket}`, DOCKER_CONFIG: this.podman.folder, IMAGE, ...variables };
    const result = run([program, "--progress", "plain", ...args], { env, timeoutMs: 180_000 });
    while ((await Promise.race([result, Bun.sleep(HEALTH_CHECK_PAUSE_MS)])) === undefined) await this.#checkHealth();
    return result;
  }

  async #checkHealth(): Promise<void> {
    const get = (path: string): Promise<Response> =>
      fetch(`http://podman/v4.0.0/libpod${path}`, { unix: this.#socket });
    const running = (await (await get("/containers/json")).json()) as { Id: string; Status: string }[];
    const unproven = running.filter(({ Status }) => Status !== "healthy");
    await Promise.all(unproven.map(async ({ Id }) => (await get(`/containers/${Id}/healthcheck`)).text()));
  }

  async stop(): Promise<void> {
    await this.podman.removeContainers();
    await this.#holder.kill();
    await this.#service?.kill();
    await this.podman.removeFolder();
  }
}
