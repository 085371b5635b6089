/** ZooKeeper servers of any release, started through the command line: an ensemble, a single server, or brokers. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Program, freePorts } from "../../support/programs/process.ts";
import { eventually } from "../../support/node/nodes.ts";
import { ZooClient, fourLetters } from "../../support/zookeeper/client.ts";
import type { ConnectOptions } from "../../support/zookeeper/client.ts";
import { serverEntryOf } from "../../support/programs/server_entry.ts";

export const LAYOUTS = ["ensemble", "standalone", "hosted"] as const;
export type Layout = (typeof LAYOUTS)[number];

/** Long enough that no session expires while a slow machine starts the servers. */
export const SESSION_MS = 3_600_000;
/**
 * The logs may name the voters' addresses, so these are fixed. Test files may run in parallel, so only znodes.test.ts
 * may use them.
 */
const HOSTS = ["127.77.1.1", "127.77.1.2", "127.77.1.3"];
const PORT = 19_092;
const READY_MS_MAX = 300_000;

export class ZnodeServers {
  readonly indexes: readonly number[];
  readonly #main: string;
  readonly #root: string;
  readonly #layout: Layout;
  readonly #clientPorts = freePorts(HOSTS.length);
  readonly #programs: Program[] = [];

  constructor(release: string, root: string, layout: Layout) {
    this.indexes = layout === "standalone" ? [0] : [0, 1, 2];
    this.#main = serverEntryOf(release);
    this.#root = root;
    this.#layout = layout;
  }

  /** The directory to pass to `millrace check`. */
  dirOf(index: number): string {
    return join(this.#root, `node-${index + 1}`, this.#layout === "hosted" ? "" : "millrace");
  }

  async start(index: number): Promise<void> {
    const program = Program.start([process.execPath, this.#main, ...this.#configure(index)]);
    this.#programs[index] = program;
    await program.waitFor(/^millrace (zookeeper )?ready/m, READY_MS_MAX);
  }

  /** Writes the server's files, and returns its arguments. */
  #configure(index: number): string[] {
    const dir = join(this.#root, `node-${index + 1}`);
    const config = `${this.#root}-${index + 1}.cfg`;
    const lines = [
      `clientPort=${this.#clientPorts[index]}`,
      "clientPortAddress=127.0.0.1",
      `maxSessionTimeout=${SESSION_MS}`,
      "extendedTypesEnabled=true",
    ];
    mkdirSync(dir, { recursive: true });
    if (this.#layout === "ensemble") {
      writeFileSync(join(dir, "myid"), `${index + 1}\n`);
      lines.push(...HOSTS.map((host, at) => `server.${at + 1}=${host}:${PORT}:${PORT + 1}`));
    }
    if (this.#layout !== "hosted") lines.push(`dataDir=${dir}`);
    writeFileSync(config, lines.join("\n"));
    if (this.#layout !== "hosted") return ["zookeeper", config];
    const joins = index === 0 ? [] : ["--join", `${HOSTS[0]}:${PORT}`];
    return [
      "serve",
      "--dir",
      dir,
      "--host",
      HOSTS[index]!,
      "--port",
      String(PORT),
      "--zookeeper-config",
      config,
      ...joins,
    ];
  }

  /** Resolves when these servers vote, and one of them leads. */
  async untilServing(indexes: readonly number[] = this.indexes): Promise<void> {
    const modeOf = async (index: number): Promise<string> =>
      /^Mode: (\w+)/m.exec(await fourLetters(this.#clientPorts[index]!, "srvr"))?.[1] ?? "none";
    const wanted = this.#layout === "standalone" ? /^standalone$/ : /^(follower,)+leader$/;
    await eventually(
      () => Promise.all(indexes.map(modeOf)),
      (modes) => wanted.test(modes.toSorted().join()),
    );
  }

  connect(index: number, options: ConnectOptions = {}): Promise<ZooClient> {
    return eventually(() => ZooClient.connect(this.#clientPorts[index]!, { timeoutMs: SESSION_MS, ...options }));
  }

  async stop(index: number): Promise<void> {
    const program = this.#programs[index]!;
    if ((await program.stop()) !== 0) throw new Error(program.output);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#programs.map((program) => program.kill()));
  }
}
