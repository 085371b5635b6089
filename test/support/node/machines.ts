/** Starts nodes with command-line flags, as users do. Each has its own directory and two ports. */
import { afterAll } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { aclsCommand } from "../../../engine/tools/admin/security/acls.ts";
import { clusterCommand } from "../../../engine/tools/admin/cluster/cluster.ts";
import { parseCommand } from "../../../engine/tools/shell/command.ts";
import { configsCommand } from "../../../engine/tools/admin/configs/configs.ts";
import { featuresCommand } from "../../../engine/tools/admin/cluster/features.ts";
import { quorumCommand } from "../../../engine/tools/admin/cluster/quorum.ts";
import { topicsCommand } from "../../../engine/tools/admin/topics/topics.ts";
import type { DescribedQuorum } from "../../../engine/cluster/client/described_quorum.ts";
import { millrace } from "../cli/harness.ts";
import type { Outcome } from "../cli/harness.ts";
import { Program, freePort } from "../programs/process.ts";
import { eventually } from "./nodes.ts";
import { SERVER_ENTRY } from "../programs/server_entry.ts";

export const TIMEOUT_MS = 300_000;

/** Frequent heartbeats speed up shutdown, because a broker exits only after the controller has approved it. */
const SOON = [
  "broker.heartbeat.interval.ms=500",
  "group.initial.rebalance.delay.ms=0",
  "offsets.topic.num.partitions=3",
].flatMap((property) => ["--set", property]);

/** Tests poll these commands, and a new process for each call would starve the nodes of CPU. */
const IN_PROCESS = [aclsCommand, clusterCommand, configsCommand, featuresCommand, quorumCommand, topicsCommand];

async function runCommand(args: readonly string[], input: string): Promise<Outcome> {
  const command = IN_PROCESS.find(({ name }) => name === args[0]);
  if (command === undefined) return millrace(args, input);
  const told = { out: "", error: "" };
  const to = (stream: keyof typeof told) => (text: string | Uint8Array) => void (told[stream] += String(text));
  const terminal = { out: to("out"), error: to("error"), drained: () => Promise.resolve(), interactive: false };
  try {
    const { flags, positionals } = parseCommand(command, args.slice(1));
    return { code: await command.run(flags, positionals, terminal), ...told };
  } catch (error) {
    return { ...told, code: 1, error: String(error) };
  }
}

/** Returns a free port. The next port is also free, for the controller listener. */
export function freePair(): number {
  for (;;) {
    const port = freePort();
    if (freePort() === port + 1) return port;
  }
}

export class Machine {
  readonly port: number;
  readonly address: string;
  readonly dir: string;
  /** `command` launches Millrace. `login` holds the authentication flags for client commands. */
  command: readonly string[] = [process.execPath, SERVER_ENTRY];
  login: readonly string[] = [];
  program: Program | null = null;

  constructor(dir: string, port = freePair()) {
    this.port = port;
    this.address = `127.0.0.1:${port}`;
    this.dir = dir;
  }

  /** The flags that make another node join this one. */
  get join(): string[] {
    return ["--join", this.address];
  }

  async start(...flags: string[]): Promise<void> {
    this.program = Program.start([...this.command, ...this.#serve(flags)]);
    await this.program.waitFor(/^millrace ready/m, TIMEOUT_MS);
  }

  /** Runs a start that is expected to fail, and returns its exit code and the last line of stderr. */
  async refusal(...flags: string[]): Promise<string> {
    const { code, error } = await millrace(this.#serve(flags));
    return `${code}: ${error.trim().split("\n").at(-1)}`;
  }

  #serve(flags: readonly string[]): string[] {
    const sets = (name: string) => flags.some((flag) => flag.startsWith(`${name}=`));
    const dir = sets("log.dirs") ? [] : ["--dir", this.dir];
    return ["serve", ...dir, ...(sets("listeners") ? [] : ["--port", String(this.port)]), ...SOON, ...flags];
  }

  async loseDisk(): Promise<void> {
    await this.program!.kill();
    rmSync(this.dir, { recursive: true });
  }

  run(line: string, input = "") {
    return runCommand([...line.split(" "), "-b", this.address, ...this.login], input);
  }

  async says(line: string, input = ""): Promise<string> {
    const { code, error, out } = await this.run(line, input);
    if (code !== 0) throw new Error(`millrace ${line}: exit ${code}\n${error}`);
    return out;
  }

  /** Repeats the command until its output matches, and returns that output. */
  async until(line: string, wanted: RegExp): Promise<string> {
    return (
      await eventually(
        () => this.run(line),
        ({ out }) => wanted.test(out),
      )
    ).out;
  }

  untilWell(): Promise<string> {
    return this.until("cluster", /Nothing is at risk/);
  }

  /** Resolves when exactly these nodes are voters and all have reached the high watermark. */
  untilVoters(...ids: number[]): Promise<DescribedQuorum> {
    return eventually(
      async () => JSON.parse(await this.says("quorum describe --status --json")) as DescribedQuorum,
      ({ highWatermark, voters }) =>
        voters.every(({ logEndOffset }) => logEndOffset >= highWatermark) &&
        Bun.deepEquals(voters.map(({ id }) => id).toSorted(), ids.toSorted()),
    );
  }
}

/** Returns a machine factory for one test file. `afterAll` kills the machines. */
export function machines(): (dir?: string) => Machine {
  const root = mkdtempSync(join(tmpdir(), "millrace-machines-"));
  const all: Machine[] = [];
  afterAll(async () => {
    await killAll(...all);
    rmSync(root, { recursive: true, force: true });
  });
  return (dir = join(root, `node-${all.length}`)) => all[all.push(new Machine(dir)) - 1]!;
}

export async function killAll(...some: Machine[]): Promise<void> {
  await Promise.all(some.flatMap(({ program }) => program?.kill() ?? []));
}
