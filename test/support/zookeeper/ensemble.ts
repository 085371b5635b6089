/** Runs local Millrace or Apache ZooKeeper servers from the same zoo.cfg. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { cacheDir, fetchJars } from "../kafka/kafka.ts";
import { JAVA } from "../programs/java.ts";
import { Program, freePorts } from "../programs/process.ts";
import { fourLetters } from "./client.ts";
import { SERVER_ENTRY } from "../programs/server_entry.ts";

export type Kind = "millrace" | "apache";

const WAIT_MS_MAX = 180_000;
const JARS = join(cacheDir(), "zookeeper-3.9.6/lib");

/** Returns the command line that runs an Apache ZooKeeper main class. */
export async function apacheCommand(main: string, ...javaFlags: string[]): Promise<string[]> {
  await fetchJars("zookeeper_pom.xml", JARS);
  return [...JAVA, ...javaFlags, "-cp", `${JARS}/*`, `org.apache.zookeeper.${main}`];
}

export class Ensemble {
  readonly root = mkdtempSync(join(tmpdir(), "millrace-zookeeper-"));
  /** The client ports. Methods identify a server by its index in this array. */
  readonly ports: readonly number[];
  readonly programs: Program[] = [];
  /** The implementation that the next `start` runs. */
  kind: Kind;
  entry = SERVER_ENTRY;

  constructor(kind: Kind, count: number, settings: Readonly<Record<string, string | number>> = {}) {
    const ports = freePorts(3 * count);
    this.kind = kind;
    this.ports = ports.slice(0, count);
    const servers =
      count === 1
        ? []
        : this.ports.map((_, at) => `server.${at + 1}=127.0.0.1:${ports[count + at]}:${ports[2 * count + at]}`);
    for (const [at, clientPort] of this.ports.entries()) {
      const all = {
        dataDir: this.dir(at),
        clientPort,
        clientPortAddress: "127.0.0.1",
        tickTime: 2000,
        initLimit: 30,
        syncLimit: 10,
        maxClientCnxns: 0,
        "admin.enableServer": false,
        "4lw.commands.whitelist": "*",
        extendedTypesEnabled: true,
        ...settings,
      };
      mkdirSync(this.dir(at));
      writeFileSync(join(this.dir(at), "myid"), `${at + 1}\n`);
      writeFileSync(
        join(this.dir(at), "zoo.cfg"),
        [...Object.entries(all).map((pair) => pair.join("=")), ...servers, ""].join("\n"),
      );
    }
  }

  dir(at: number): string {
    return join(this.root, String(at + 1));
  }

  /** Starts the given servers (by default all), and resolves when they serve requests. */
  async start(...which: number[]): Promise<this> {
    const started = which.length === 0 ? [...this.ports.keys()] : which;
    const command =
      this.kind === "apache"
        ? await apacheCommand("server.quorum.QuorumPeerMain")
        : [process.execPath, this.entry, "zookeeper"];
    for (const at of started) this.programs[at] = Program.start([...command, join(this.dir(at), "zoo.cfg")]);
    const deadline = performance.now() + WAIT_MS_MAX;
    for (const at of started) {
      while ((await this.mode(at)) === null) {
        const program = this.programs[at]!;
        if (program.hasExited || performance.now() > deadline)
          throw new Error(`server ${at + 1} does not serve:\n${program.output}`);
        await Bun.sleep(10);
      }
    }
    return this;
  }

  async mode(at: number): Promise<string | null> {
    return /^Mode: (\w+)/m.exec(await fourLetters(this.ports[at]!, "srvr"))?.[1] ?? null;
  }

  /** Returns the leader's index, then those of its followers. Waits until all running servers agree. */
  async byRole(): Promise<number[]> {
    for (const deadline = performance.now() + WAIT_MS_MAX; performance.now() < deadline; await Bun.sleep(10)) {
      const running = [...this.ports.keys()].filter((at) => !this.programs[at]!.hasExited);
      const modes = await Promise.all(running.map((at) => this.mode(at)));
      const [leaders, followers] = ["leader", "follower"].map((mode) =>
        running.filter((_, index) => modes[index] === mode),
      );
      if (leaders!.length === 1 && followers!.length === running.length - 1) return [...leaders!, ...followers!];
    }
    throw new Error("the servers have no leader");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.programs.map((program) => program.kill()));
    rmSync(this.root, { recursive: true, force: true });
  }
}
