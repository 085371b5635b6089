/** One node, broker and controller, with a network and a disk of its own. */
import { existsSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { formatProperties } from "../../../../engine/core/config/properties.ts";
import { CLUSTER_ID } from "../../../support/node/nodes.ts";
import { PowerCutMachine } from "../../../support/programs/block_device.ts";
import { MAIN } from "../../../support/programs/millrace.ts";
import { Program, mustRun, run } from "../../../support/programs/process.ts";
import { Namespace, hostOf } from "./network.ts";
import { SERVER_ENTRY } from "../../../support/programs/server_entry.ts";

export const PORT = 9092;
export const CONTROLLER_PORT = 9093;
const LEFT_FOR_ROOM = /has left the quorum.*(ENOSPC|full|space)/;
const LOG_KEPT = 200_000;

export class Machine {
  readonly id: number;
  readonly host: string;
  readonly #disk = new PowerCutMachine();
  readonly dataDir = join(this.#disk.mountPoint, "data");
  readonly #filler = join(this.#disk.mountPoint, "filler");
  readonly #config: string;
  #network: Namespace | null = null;
  #program: Program | null = null;
  #rules: readonly string[] = [];
  #earlierLog = "";

  constructor(id: number, properties: Readonly<Record<string, string>>) {
    this.id = id;
    this.host = hostOf(id);
    this.#config = join(tmpdir(), `node-${id}.properties`);
    writeFileSync(
      this.#config,
      formatProperties(
        Object.entries({
          ...properties,
          "process.roles": "broker,controller",
          "node.id": String(id),
          "controller.listener.names": "CONTROLLER",
          listeners: `PLAINTEXT://${this.host}:${PORT},CONTROLLER://${this.host}:${CONTROLLER_PORT}`,
          "log.dirs": this.dataDir,
        }),
      ),
    );
  }

  get log(): string {
    return this.#earlierLog + (this.#program?.output ?? "");
  }

  /** Throws if the node exited on its own, unless its disk was full: then restarts it once there is space. */
  supervise(): void {
    if (this.#program?.hasExited !== true) return;
    const { output } = this.#program;
    if (!LEFT_FOR_ROOM.test(output)) throw new Error(`node ${this.id} has ended by itself`);
    if (existsSync(this.#filler) || this.#network === null) return;
    console.error(`node ${this.id} has left for its full disk, and starts again`);
    this.#earlierLog += output;
    this.#program = this.#serve(this.#network);
  }

  async format(): Promise<void> {
    await mustRun([process.execPath, MAIN, "format", "--cluster-id", CLUSTER_ID, "--config", this.#config]);
  }

  /** Undoes all faults. The node is then running, but may not be ready yet. */
  async mend(): Promise<void> {
    rmSync(this.#filler, { force: true });
    if (this.#rules.length > 0) await this.#network?.filter([]);
    this.#rules = [];
    this.#network ??= await Namespace.plugIn(this.id);
    this.#program?.signal("SIGCONT");
    this.#program ??= this.#serve(this.#network);
  }

  #serve({ inside }: Namespace): Program {
    return Program.start([...inside, process.execPath, SERVER_ENTRY, "serve", "--config", this.#config]);
  }

  freeze(): void {
    this.#program?.signal("SIGSTOP");
  }

  kill(): Promise<void> {
    return this.#end((program) => program.kill());
  }

  stop(): Promise<void> {
    return this.#end(async (program) => {
      const code = await program.stop();
      if (code !== 0) throw new Error(`node ${this.id} stopped with ${code}`);
    });
  }

  /** `verdict` is the nftables action for packets from these hosts. */
  async block(hosts: readonly string[], verdict = "drop"): Promise<void> {
    this.#rules = [...this.#rules, ...hosts.map((host) => `ip saddr ${host} ${verdict}`)];
    await this.#network?.filter(this.#rules);
  }

  async fillDisk(): Promise<void> {
    // fallocate requests more than the free space, and the file keeps the partial allocation.
    const { stderr } = await run(["fallocate", "--length", "2G", this.#filler], { env: { LC_ALL: "C" } });
    if (!stderr.includes("No space left")) throw new Error(`the disk of node ${this.id} is not full: ${stderr}`);
    await run(["dd", "if=/dev/zero", `of=${this.#filler}`, "bs=4k", "count=8192", "oflag=append", "conv=notrunc"]); // the rest
  }

  /** Discards writes that have not reached the device. Peers get no FIN or RST. */
  async cutPower(): Promise<void> {
    this.freeze();
    await this.#network?.unplug();
    this.#network = null;
    this.#disk.copyDevice();
    await this.kill();
    this.#disk.switchOn();
  }

  async #end(how: (program: Program) => Promise<void>): Promise<void> {
    const program = this.#program;
    if (program === null) return;
    this.#program = null;
    try {
      await how(program);
    } finally {
      this.#earlierLog = (this.#earlierLog + program.output).slice(-LOG_KEPT);
    }
  }
}
