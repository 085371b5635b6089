/** Delays the traffic of the brokers' ports. The kernel diverts it, so warm brokers can move from path to path. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Program, mustRun } from "../../test/support/programs/process.ts";
import { buildProgram } from "../load/native_build.ts";
import type { Path } from "./rows.ts";

const PROXY_HOST = "127.0.0.2";
const DEVICE = "delay0";
const TABLE = 100;
const READY_MS_MAX = 10_000;

/** Changes routes and NAT rules, so use it only in a private network namespace, and only in the order of `PATHS`. */
export class Network {
  readonly #ports: readonly number[];
  #path: Path = "direct";
  #delay: Program | null = null;

  constructor(ports: readonly number[]) {
    this.#ports = ports;
  }

  /** Returns true if the path changed, after which followers may have to reconnect. */
  async use(path: Path, rttMs: number): Promise<boolean> {
    const isNew = path !== this.#path;
    if (isNew) {
      await this.#delay?.kill();
      this.#delay = path === "direct" ? null : await (path === "proxy" ? this.#startProxy() : this.#startDevice());
      // Last, because followers see the proxy's connections close only while their addresses are translated.
      if (this.#path === "proxy") await this.#redirect("-D");
      if (this.#path === "packets")
        await ip([...this.#packetRules("del"), "rule add pref 0 lookup local", "rule del pref 2"]);
      this.#path = path;
    }
    this.check();
    this.#delay?.write(`${Math.round((rttMs * 1_000) / 2)}\n`);
    return isNew;
  }

  /** Without the TUN device, packets silently take the direct path. */
  check(): void {
    if (this.#delay?.hasExited === true) throw new Error(`the delay program exited: ${this.#delay.output}`);
  }

  async #startProxy(): Promise<Program> {
    // A network does not wait for a CPU.
    const command = ["nice", "-n", "-15", process.execPath, join(import.meta.dir, "proxy.ts")];
    const proxy = await startDelay([...command, PROXY_HOST, ...this.#ports.map(String)]);
    await this.#redirect("-A");
    return proxy;
  }

  async #redirect(action: "-A" | "-D"): Promise<void> {
    for (const port of this.#ports) {
      const rule = `OUTPUT -p tcp -s 127.0.0.1 --dport ${port} -j DNAT --to-destination ${PROXY_HOST}`;
      await mustRun(["iptables", "-t", "nat", action, ...rule.split(" ")]);
    }
  }

  async #startDevice(): Promise<Program> {
    const device = await startDelay([buildProgram("delay_packets"), DEVICE]);
    // Linux otherwise drops loopback addresses on any other device.
    for (const [name, value] of Object.entries({ route_localnet: "1", accept_local: "1", rp_filter: "0" })) {
      for (const scope of ["all", DEVICE]) writeFileSync(`/proc/sys/net/ipv4/conf/${scope}/${name}`, value);
    }
    await ip([
      `link set ${DEVICE} mtu 9000 txqueuelen 10000 up`,
      `route add 127.0.0.1 dev ${DEVICE} src 127.0.0.1 table ${TABLE}`,
      ...this.#packetRules("add"),
      // The table of local addresses must come after these rules.
      "rule add pref 2 lookup local",
      "rule del pref 0",
    ]);
    return device;
  }

  #packetRules(action: "add" | "del"): string[] {
    const selectors = this.#ports.flatMap((port) => [`sport ${port}`, `dport ${port}`]);
    return selectors.map((selector) => `rule ${action} pref 1 iif lo ipproto tcp ${selector} lookup ${TABLE}`);
  }
}

async function ip(commands: readonly string[]): Promise<void> {
  await mustRun(["ip", "-batch", "-"], { input: `${commands.join("\n")}\n` });
}

async function startDelay(command: readonly string[]): Promise<Program> {
  const program = Program.start(command, { stdin: "pipe" });
  await program.waitFor(/^ready/m, READY_MS_MAX);
  return program;
}
