/**
 * Programs under test: started, watched by their output, ended by process id.
 */
import type { Subprocess } from "bun";
import { OutputFile } from "../../../engine/io/system/output_file.ts";
import { DOWNLOAD, retry } from "./retry.ts";

/** Of the output only the end is kept: a broker that logs for minutes must not fill the memory. */
const OUTPUT_KEPT_MAX = 1 << 20;
/** Only against hanging, as every limit here: a starved machine takes many times as long as an idle one. */
const STOP_MS_MAX = 180_000;
const RUN_MS_MAX = 300_000;
/** How often the output is looked at while somebody waits for words in it. */
const LOOK_MS = 5;

export interface StartOptions {
  readonly cwd?: string;
  readonly env?: Readonly<Record<string, string | undefined>>;
  readonly stdin?: "pipe" | "ignore";
}

interface Watcher {
  readonly pattern: RegExp;
  readonly resolve: (match: RegExpExecArray) => void;
  readonly reject: (error: Error) => void;
}

/** What was waited for cannot come any more. */
export class EndedEarly extends Error {
  readonly code: number;

  constructor(complaint: string, code: number) {
    super(complaint);
    this.code = code;
  }
}

/**
 * A running program whose standard output and error are gathered into one text.
 *
 * Owner: whoever started it calls `stop` or `kill`; tests call `killAll` in `afterAll`
 * (bun test ends without exit handlers).
 */
export class Program {
  readonly command: readonly string[];
  readonly #child: Subprocess;
  readonly #printed = new OutputFile();
  readonly #watchers = new Set<Watcher>();
  #look: Timer | null = null;
  #output = "";
  /** For those who count lines of the output. */
  keepsAll = false;

  static readonly #running = new Set<Program>();

  static start(command: readonly string[], options: StartOptions = {}): Program {
    return new Program(command, options);
  }

  /** For `afterAll` and exit handlers: ends what this process started and a failure left running. */
  static async killAll(): Promise<void> {
    const left = [...Program.#running];
    for (const program of left) program.#child.kill("SIGKILL");
    await Promise.all(left.map((program) => program.exited));
  }

  private constructor(command: readonly string[], options: StartOptions) {
    this.command = command;
    this.#child = Bun.spawn([...command], {
      stdin: options.stdin ?? "ignore",
      stdout: this.#printed.descriptor,
      stderr: this.#printed.descriptor,
      ...(options.cwd === undefined ? {} : { cwd: options.cwd }),
      env: { ...process.env, ...options.env },
    });
    Program.#running.add(this);
    void this.#child.exited.then(() => this.#ended());
  }

  get pid(): number {
    return this.#child.pid;
  }

  /** Standard output and error as they came, at most the last megabyte unless it `keepsAll`. */
  get output(): string {
    this.#output += this.#printed.readMore();
    if (!this.keepsAll && this.#output.length > OUTPUT_KEPT_MAX) this.#output = this.#output.slice(-OUTPUT_KEPT_MAX / 2);
    return this.#output;
  }

  get exited(): Promise<number> {
    return this.#child.exited;
  }

  get hasExited(): boolean {
    return this.#child.exitCode !== null || this.#child.signalCode !== null;
  }

  /** Resolves with the first match of `pattern` in the output; rejects when the program ends first. */
  async waitFor(pattern: RegExp, timeoutMs: number): Promise<RegExpExecArray> {
    const hadExited = this.hasExited;
    const seen = pattern.exec(this.output);
    if (seen !== null) return seen;
    if (hadExited) throw await this.#endedEarly();
    const { promise, resolve, reject } = Promise.withResolvers<RegExpExecArray>();
    const watcher = { pattern, resolve, reject };
    this.#watchers.add(watcher);
    this.#look ??= setInterval(() => this.#lookForWatchers(), LOOK_MS);
    const timer = setTimeout(() => {
      reject(new Error(this.#complaint(`said nothing like ${pattern} in ${timeoutMs} ms`)));
    }, timeoutMs);
    try {
      return await promise;
    } finally {
      clearTimeout(timer);
      this.#watchers.delete(watcher);
      if (this.#watchers.size === 0) this.#stopLooking();
    }
  }

  /** To standard input, which was asked for as a pipe. */
  write(text: string): void {
    const stdin = this.#child.stdin;
    if (typeof stdin !== "object" || stdin === null) throw new Error("its standard input is no pipe");
    stdin.write(text);
    stdin.flush();
  }

  signal(signal: NodeJS.Signals): void {
    this.#child.kill(signal);
  }

  /** SIGTERM, then the exit code; SIGKILL and an error when it takes longer than `timeoutMs`. */
  async stop(timeoutMs = STOP_MS_MAX): Promise<number> {
    this.#child.kill("SIGTERM");
    let late = false;
    const timer = setTimeout(() => {
      late = true;
      this.#child.kill("SIGKILL");
    }, timeoutMs);
    const code = await this.#child.exited;
    clearTimeout(timer);
    if (late) throw new Error(this.#complaint(`did not stop in ${timeoutMs} ms`));
    return code;
  }

  async kill(): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.#child.exited;
  }

  #lookForWatchers(): void {
    const output = this.output;
    for (const watcher of this.#watchers) {
      const match = watcher.pattern.exec(output);
      if (match !== null) watcher.resolve(match);
    }
  }

  #stopLooking(): void {
    if (this.#look !== null) clearInterval(this.#look);
    this.#look = null;
  }

  async #ended(): Promise<void> {
    Program.#running.delete(this);
    this.#lookForWatchers();
    this.#printed.close();
    if (this.#watchers.size === 0) return;
    const error = await this.#endedEarly();
    for (const watcher of this.#watchers) watcher.reject(error);
  }

  async #endedEarly(): Promise<EndedEarly> {
    return new EndedEarly(this.#complaint("ended early"), await this.exited);
  }

  #complaint(what: string): string {
    const end = this.output.slice(-4_000);
    return `${this.command.slice(0, 6).join(" ")} ... ${what} (exit ${this.#child.exitCode})\n${end}`;
  }
}

process.on("exit", () => void Program.killAll());

export interface RunResult {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** Runs a program to its end. */
export async function run(
  command: readonly string[],
  options: { readonly input?: string | Uint8Array; readonly cwd?: string; readonly env?: Record<string, string | undefined>; readonly timeoutMs?: number } = {},
): Promise<RunResult> {
  const child = Bun.spawn([...command], {
    stdin: options.input === undefined ? "ignore" : Buffer.from(options.input),
    stdout: "pipe",
    stderr: "pipe",
    ...(options.cwd === undefined ? {} : { cwd: options.cwd }),
    env: { ...process.env, ...options.env },
  });
  const timer = setTimeout(() => child.kill("SIGKILL"), options.timeoutMs ?? RUN_MS_MAX);
  const [stdout, stderr, code] = await Promise.all([
    new Response(child.stdout).text(),
    new Response(child.stderr).text(),
    child.exited,
  ]);
  clearTimeout(timer);
  return { code, stdout, stderr };
}

/** Like `run`, but a failure is an error that shows what the program said. */
export async function mustRun(...[command, options]: Parameters<typeof run>): Promise<RunResult> {
  const result = await run(command, options);
  if (result.code !== 0) {
    const said = `${result.stdout.slice(-3_000)}\n${result.stderr.slice(-3_000)}`;
    throw new Error(`${command.join(" ").slice(0, 300)}: exit ${result.code}\n${said}`);
  }
  return result;
}

/** Like `mustRun`, for what comes over the network. */
export function mustFetch(...[command, options]: Parameters<typeof run>): Promise<RunResult> {
  return retry("download", DOWNLOAD, () => mustRun(command, options));
}

export function hasProgram(name: string): boolean {
  return Bun.which(name) !== null;
}

/**
 * Ports below those that systems give to whoever asks for any: nobody is given one between the look and its use,
 * nor while a broker is away that comes back to it. Each process has a block of its own.
 */
const PORT_FIRST = 20_000;
const PORTS_OF_PROCESS = 100;
const PROCESSES = 120;
/** Listens at the first port of the block for as long as this process lives: that says whose it is. */
let claim: { readonly port: number } | null = null;
let portsTried = 0;

/** A free port, for programs that cannot pick one themselves. */
export function freePort(): number {
  claim ??= claimBlock();
  for (let attempt = 1; attempt < PORTS_OF_PROCESS; attempt++) {
    const port = claim.port + 1 + portsTried++ % (PORTS_OF_PROCESS - 1);
    if (isFree(port)) return port;
  }
  throw new Error(`no free port in ${PORTS_OF_PROCESS}`);
}

function claimBlock(): { readonly port: number } {
  for (let attempt = 0; attempt < PROCESSES; attempt++) {
    const port = PORT_FIRST + ((process.pid + attempt) % PROCESSES) * PORTS_OF_PROCESS;
    try {
      const listener = Bun.listen({ hostname: "127.0.0.1", port, socket: { data() {} } });
      listener.unref();
      return listener;
    } catch {
      // Another process has it.
    }
  }
  throw new Error(`no free block of ports in ${PROCESSES}`);
}

/** Several at once are never the same. */
export function freePorts(count: number): number[] {
  return Array.from({ length: count }, freePort);
}

function isFree(port: number): boolean {
  try {
    Bun.listen({ hostname: "127.0.0.1", port, socket: { data() {} } }).stop(true);
    return true;
  } catch {
    return false;
  }
}
