/** Spawns subprocesses and detects how this program was packaged. */
import { readFileSync } from "node:fs";

/** In /proc/PID/stat, counted from the field after the name. */
const USER_TIME_FIELD = 11;

export type Program = Bun.Subprocess;

export function isInPath(program: string): boolean {
  return Bun.which(program) !== null;
}

/** Whether the package is installed where this module would find it. */
export function canResolve(name: string): boolean {
  try {
    Bun.resolveSync(name, import.meta.dir);
    return true;
  } catch {
    return false;
  }
}

/** stdout and stderr go to descriptors, or nowhere. Throws if there is no such program. */
export function spawnProgram(
  command: readonly string[],
  stdout: number | "ignore",
  stderr: number,
  stdin: "ignore" | "pipe" = "ignore",
): Program {
  return Bun.spawn([...command], { stdin, stdout, stderr });
}

/** For a program whose stdin is a pipe. A failure is ignored, because the program's exit tells of it. */
export function writeToProgram(program: Program, text: string): void {
  const sink = program.stdin as Bun.FileSink;
  Promise.try(() => Promise.all([sink.write(text), sink.flush()])).catch(() => {});
}

/** Writes to a pipe or socket without blocking. The function returns a promise if the reader has not taken it all. */
export function descriptorSink(descriptor: number): (bytes: Uint8Array) => Promise<unknown> | null {
  const sink = Bun.file(descriptor).writer();
  return (bytes) => {
    const pending = [sink.write(bytes), sink.flush()].filter((result) => result instanceof Promise);
    return pending.length === 0 ? null : Promise.all(pending);
  };
}

/** Whether this is the single executable built by compile.ts, which has no files next to it. */
export function isOneFile(): boolean {
  return Bun.main.startsWith("/$bunfs/");
}

export interface OwnProcess<Message> {
  readonly pid: number;
  /** Resolves to the exit code or the signal's name, once every message has been delivered. */
  readonly ended: Promise<number | string>;
  /** Does nothing if the process has gone. */
  send(message: Message): void;
  kill(): void;
  /** The CPU time that it has used, in the system's ticks. Null where that is unknown. */
  cpuTicks(): number | null;
}

/**
 * Runs this program again with other arguments, and with a channel that it reads through `process.on("message")`.
 * The child shares stderr, gets no signals from the terminal, and is killed when this process dies.
 */
export function spawnSelf<Out, In>(
  args: readonly string[],
  env: Readonly<Record<string, string | undefined>>,
  onMessage: (message: In) => void,
): OwnProcess<Out> {
  const entry = isOneFile() ? [] : [...process.execArgv, Bun.main];
  const disconnected = Promise.withResolvers<void>();
  const child = Bun.spawn([process.execPath, ...entry, ...args], {
    stdio: ["ignore", "inherit", "inherit"],
    env: { ...env, BUN_FEATURE_FLAG_NO_ORPHANS: "1" },
    detached: true,
    ipc: onMessage,
    onDisconnect: () => disconnected.resolve(),
  });
  return {
    pid: child.pid,
    ended: Promise.all([child.exited, disconnected.promise]).then(([code]) => child.signalCode ?? code),
    send(message) {
      try {
        child.send(message);
      } catch {
        // `ended` reports that the child has gone.
      }
    },
    kill: () => child.kill("SIGKILL"),
    cpuTicks() {
      try {
        const afterName = readFileSync(`/proc/${child.pid}/stat`, "latin1").split(") ").at(-1)!;
        const [user, system] = afterName.split(" ").slice(USER_TIME_FIELD);
        return Number(user) + Number(system);
      } catch {
        return null;
      }
    },
  };
}
