/**
 * An isolated network: a bridge in this process's namespace, where the clients run, and a namespace with a firewall for
 * each node. The namespaces are anonymous, so each disappears with its last process.
 */
import { Program, mustRun } from "../../../support/programs/process.ts";

/** This range is reserved for documentation (RFC 5737). No route leads out of these namespaces. */
const PREFIX = "192.0.2";
const BRIDGE = "switch";
const START_MS_MAX = 180_000;

export const CLIENTS_HOST = `${PREFIX}.100`;
/** A command prefix for private network, mount and PID namespaces, which vanish however the program exits. */
export const APART = ["unshare", "--net", "--mount", "--pid", "--mount-proc", "--kill-child"];

export function hostOf(id: number): string {
  return `${PREFIX}.${id}`;
}

async function ip(inside: readonly string[], ...lines: readonly string[]): Promise<void> {
  await mustRun([...inside, "ip", "-batch", "-"], { input: `${lines.join("\n")}\n` });
}

export async function makeBridge(): Promise<void> {
  // In a new namespace not even the loopback device is up.
  const { stdout } = await mustRun(["ip", "-oneline", "link", "show", "up"]);
  if (stdout.trim() !== "") throw new Error(`this network is in use: start with ${APART.join(" ")}`);
  await ip(
    [],
    "link set lo up",
    `link add name ${BRIDGE} address 02:00:00:00:01:00 type bridge`,
    `address add ${CLIENTS_HOST}/24 dev ${BRIDGE}`,
    `link set ${BRIDGE} up`,
  );
}

/** The network of one machine, from when it is switched on until it loses power. */
export class Namespace {
  /** A command prefix that runs a program in this namespace. */
  readonly inside: readonly string[];
  readonly #holder: Program;
  readonly #cable: string;

  static async plugIn(id: number): Promise<Namespace> {
    const holder = Program.start(["unshare", "--net", "sh", "-c", "echo made; exec sleep infinity"]);
    await holder.waitFor(/made/, START_MS_MAX);
    const made = new Namespace(holder, `cable${id}`);
    await ip(
      [],
      `link add name ${made.#cable} type veth peer name eth0 address 02:00:00:00:00:0${id} netns ${holder.pid}`,
      `link set ${made.#cable} master ${BRIDGE} up`,
    );
    await ip(made.inside, "link set lo up", `address add ${hostOf(id)}/24 dev eth0`, "link set eth0 up");
    return made;
  }

  private constructor(holder: Program, cable: string) {
    this.#holder = holder;
    this.#cable = cable;
    this.inside = ["nsenter", `--net=/proc/${holder.pid}/ns/net`];
  }

  /** Replaces the nftables rules for incoming packets. */
  async filter(rules: readonly string[]): Promise<void> {
    const input = [
      "add table ip faults",
      "add chain ip faults input { type filter hook input priority 0; }",
      "flush chain ip faults input",
      ...rules.map((rule) => `add rule ip faults input ${rule}`),
    ].join("; ");
    await mustRun([...this.inside, "nft", input]);
  }

  /** Deletes the link first, so peers do not see the connections close. */
  async unplug(): Promise<void> {
    await ip([], `link delete ${this.#cable}`);
    await this.#holder.kill();
  }
}
