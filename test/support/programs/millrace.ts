/**
 * Millrace as a process of its own: `millrace serve` on a free port, and the other commands.
 */
import { join } from "node:path";
import { Program, type RunResult, run } from "./process.ts";
import { checkErrors, requireNoErrors } from "../check_errors.ts";
import { SERVER_ENTRY } from "./server_entry.ts";

const ROOT = join(import.meta.dir, "../../..");
export const MAIN = join(ROOT, "engine/cli/main.ts");
const READY_TIMEOUT_MS = 180_000;

export interface ServeOptions {
  /** Its properties say where it listens; `port` is that of the first listener. */
  readonly hasListeners?: boolean;
  readonly dataDir: string;
  /** After `serve --port 0 --dir DIR`. */
  readonly args?: readonly string[];
  /** Put before the command: strace and the like. */
  readonly wrapper?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
}

export class Millrace {
  readonly dataDir: string;
  readonly port: number;
  readonly #program: Program;

  static async start(options: ServeOptions): Promise<Millrace> {
    const command = [
      ...(options.wrapper ?? []),
      ...[process.execPath, SERVER_ENTRY, "serve", ...(options.hasListeners === true ? [] : ["--port", "0"]), "--dir", options.dataDir],
      ...(options.args ?? []),
    ];
    const program = Program.start(command, options.env === undefined ? {} : { env: options.env });
    try {
      const ready = await program.waitFor(/127\.0\.0\.1:(\d+)/, READY_TIMEOUT_MS);
      return new Millrace(options.dataDir, Number(ready[1]), program);
    } catch (error) {
      await program.kill();
      throw error;
    }
  }

  private constructor(dataDir: string, port: number, program: Program) {
    this.dataDir = dataDir;
    this.port = port;
    this.#program = program;
  }

  get address(): string {
    return `127.0.0.1:${this.port}`;
  }

  get pid(): number {
    return this.#program.pid;
  }

  get log(): string {
    return this.#program.output;
  }

  get hasExited(): boolean {
    return this.#program.hasExited;
  }

  get exited(): Promise<number> {
    return this.#program.exited;
  }

  /** SIGTERM; anything but exit code 0 is an error. */
  async stop(): Promise<void> {
    const code = await this.#program.stop();
    if (code !== 0) throw new Error(`millrace serve ended with ${code}\n${this.log.slice(-3_000)}`);
  }

  /** What a kill leaves is no damage. */
  async killAndCheck(): Promise<void> {
    await this.kill();
    requireNoErrors(checkErrors([this.dataDir]));
  }

  async kill(): Promise<void> {
    await this.#program.kill();
  }
}

/** One of the commands, for example `millrace(["check", dir])`. */
export function millrace(args: readonly string[], input?: string | Uint8Array): Promise<RunResult> {
  return run([process.execPath, MAIN, ...args], input === undefined ? {} : { input });
}

/** What whoever goes on with Kafka does after a kill: docs/reference/kafka-compatibility.md says so. */
export async function recover(dataDir: string): Promise<void> {
  const result = await millrace(["recover", dataDir]);
  if (result.code !== 0) throw new Error(`millrace recover ended with ${result.code}\n${result.stderr}`);
}

/** Every problem that `millrace check` finds in a directory; empty when it is sound. */
export async function problemsIn(dataDir: string): Promise<string> {
  const result = await millrace(["check", dataDir]);
  if (result.code === 0) return "";
  // Warnings may be many, and are no problems.
  const lines = result.stdout.split("\n").filter((line) => !line.startsWith("warning: "));
  return `exit ${result.code}\n${lines.join("\n")}${result.stderr}`;
}
