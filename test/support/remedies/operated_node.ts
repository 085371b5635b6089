/** A node with a usual command line, to which a test adds only what a message or the manual says. */
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { DescribedQuorum } from "../../../engine/cluster/client/described_quorum.ts";
import { Machine, TIMEOUT_MS } from "../node/machines.ts";
import { Program, freePort } from "../programs/process.ts";
import { SHORT_LIVED, fails, quoted, succeeds } from "./advice.ts";

/** A secured node gives the details of its problems only for this. */
const TOKEN = "a-token-that-is-made-up";
const POLL_MS = 200;
const WAIT_MS_MAX = 150_000;

/** Polls less often than `eventually`, because a call may start a process. Also retries after errors. */
export async function untilMatch(ask: () => Promise<string>, wanted: RegExp): Promise<string> {
  const deadline = performance.now() + WAIT_MS_MAX;
  for (;;) {
    const text = await ask().catch((error: Error) => error);
    if (typeof text === "string" && wanted.test(text)) return text;
    if (performance.now() > deadline) throw new Error(`never like ${wanted}:\n${String(text)}`);
    await Bun.sleep(POLL_MS);
  }
}

export class OperatedNode extends Machine {
  readonly id: number;
  readonly dirs: readonly string[];
  readonly healthPort = freePort();
  /** The arguments of `millrace serve`. */
  usual: readonly string[] = [];

  constructor(id: number, dirs: readonly string[]) {
    super(dirs[0]!);
    this.id = id;
    this.dirs = dirs;
  }

  get log(): string {
    return this.program!.output;
  }

  get isRunning(): boolean {
    return this.program?.hasExited === false;
  }

  #launch(flags: readonly string[]): Program {
    const ports = ["--health-port", String(this.healthPort), "--page-port", "off"];
    return (this.program = Program.start([...this.command, "serve", ...ports, ...this.usual, ...flags], {
      env: { ...SHORT_LIVED, MILLRACE_METRICS_TOKEN: TOKEN },
    }));
  }

  override async start(...flags: string[]): Promise<void> {
    await this.#launch(flags).waitFor(/^millrace ready/m, WAIT_MS_MAX);
  }

  /** Resolves to the error line of a start that must fail. */
  override async refusal(...flags: string[]): Promise<string> {
    const [line] = await this.#launch(flags).waitFor(/^millrace(: | ready).*\n/m, TIMEOUT_MS);
    if (line.startsWith("millrace ready")) throw new Error(`node ${this.id} has started:\n${this.log}`);
    await this.program!.exited;
    return line;
  }

  async stop(): Promise<void> {
    const code = await this.program!.stop();
    if (code !== 0) throw new Error(`node ${this.id} ended with ${code}\n${this.log}`);
  }

  async restart(...flags: string[]): Promise<void> {
    await this.stop();
    await this.start(...flags);
  }

  /** Kills the node, and deletes these data directories. */
  async lose(dirs = this.dirs): Promise<void> {
    await this.program!.kill();
    for (const dir of dirs) rmSync(dir, { recursive: true });
  }

  /** The directory of a partition, such as orders-0. */
  pathOf(partition: string): string {
    return this.dirs.map((dir) => join(dir, partition)).find(existsSync)!;
  }

  /** Adds the flags that any command needs to reach this node. */
  #connected(line: string): string {
    return `${line} ${quoted(["--bootstrap-server", this.address, ...this.login])}`;
  }

  succeeds(line: string, input = ""): Promise<string> {
    return succeeds(this.#connected(line), input);
  }

  fails(line: string): Promise<string> {
    return fails(this.#connected(line));
  }

  override until(line: string, wanted: RegExp): Promise<string> {
    return untilMatch(() => this.run(line).then(({ error, out }) => out + error), wanted);
  }

  /** Spares the CPU that the inherited polling takes while a voter is missing. */
  override async untilVoters(...ids: number[]): Promise<DescribedQuorum> {
    const voters = ids.map((id) => `(?=[^]*^${id} .*(Leader|Follower))`).join("");
    await this.until("quorum describe --replication", new RegExp(voters, "m"));
    return super.untilVoters(...ids);
  }

  /** One line for each problem in /health. */
  async problems(): Promise<string> {
    const headers = { authorization: `Bearer ${TOKEN}` };
    const response = await fetch(`http://127.0.0.1:${this.healthPort}/health`, { headers });
    const { problems } = (await response.json()) as { problems: { kind: string; path: string; reason: string }[] };
    return problems.map(({ kind, path, reason }) => `${kind} ${path}: ${reason}\n`).join("");
  }

  untilProblem(wanted: RegExp): Promise<string> {
    return untilMatch(() => this.problems(), wanted);
  }
}
