import { existsSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { homedir, tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { isInPath, spawnProgram, writeToProgram } from "../../io/bun/programs.ts";
import type { Program } from "../../io/bun/programs.ts";
import { OutputFile } from "../../io/system/output_file.ts";

/** A program that runs beside this one. */
export interface ChildProgram {
  readonly pid: number;
  /** The end of what it printed, both streams. */
  readonly output: string;
  readonly hasExited: boolean;
  readonly exited: Promise<number>;
  signal(name: "SIGTERM" | "SIGKILL"): void;
  /** Only if it was started with a pipe. */
  write(text: string): void;
}

/** Other programs on this machine, and the files that they need. */
export interface ProcessHost {
  start(command: readonly string[], stdin?: "ignore" | "pipe"): ChildProgram;
  has(program: string): boolean;
  /** Names in a folder; empty when it is not there. */
  list(path: string): string[];
  /** In the user's cache folder. */
  cachePath(...names: string[]): string;
  newDirectory(name: string): string;
  /** Its folder is made, if need be. */
  writeFile(path: string, content: string | Uint8Array): void;
  rename(path: string, newPath: string): void;
  /** Of a directory that `newDirectory` made. */
  removeDirectory(path: string): void;
  freePort(): Promise<number>;
  isPortFree(port: number): Promise<boolean>;
  /** The runtime that runs this program. */
  readonly runtime: string;
  readonly isLinux: boolean;
}

const OUTPUT_KEPT = 16_384;

/** A program that was killed may make one more file meanwhile. */
const REMOVALS_MAX = 10;

export class SystemProcessHost implements ProcessHost {
  readonly runtime = process.execPath;
  readonly isLinux = process.platform === "linux";
  readonly #directories = new Set<string>();
  readonly #running = new Set<Program>();
  readonly #parent: string;
  #isAbandoned = false;

  /** `parent` holds the directories that it makes. */
  constructor(parent: string = tmpdir()) {
    this.#parent = parent;
  }

  start(command: readonly string[], stdin: "ignore" | "pipe" = "ignore"): ChildProgram {
    this.#requireInUse();
    const printed = new OutputFile();
    const child = spawnInto(printed, command, stdin);
    this.#running.add(child);
    let output = "";
    const readOutput = (): string => (output = lastLines(output + printed.readMore()));
    const exited = child.exited.then((code) => {
      this.#running.delete(child);
      readOutput();
      printed.close();
      return code;
    });
    return {
      pid: child.pid,
      get output() {
        return readOutput();
      },
      get hasExited() {
        return child.exitCode !== null || child.signalCode !== null;
      },
      exited,
      signal: (name) => child.kill(name),
      write: (text) => writeToProgram(child, text),
    };
  }

  has(program: string): boolean {
    return isInPath(program);
  }

  list(path: string): string[] {
    return existsSync(path) ? readdirSync(path) : [];
  }

  cachePath(...names: string[]): string {
    return join(process.env["XDG_CACHE_HOME"] ?? join(homedir(), ".cache"), ...names);
  }

  newDirectory(name: string): string {
    this.#requireInUse();
    const path = mkdtempSync(join(this.#parent, `millrace-bench-${name}-`));
    this.#directories.add(path);
    return path;
  }

  writeFile(path: string, content: string | Uint8Array): void {
    this.#requireInUse();
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, content);
  }

  rename(path: string, newPath: string): void {
    renameSync(path, newPath);
  }

  removeDirectory(path: string): void {
    if (!this.#directories.delete(path)) return;
    rmSync(path, { recursive: true, force: true, maxRetries: REMOVALS_MAX });
  }

  /** This process ends: so do the programs that still run, and the directories go. */
  abandon(): void {
    this.#isAbandoned = true;
    for (const child of this.#running) child.kill("SIGKILL");
    for (const path of this.#directories) {
      rmSync(path, { recursive: true, force: true, maxRetries: REMOVALS_MAX });
    }
    this.#directories.clear();
  }

  /** Work that was given up at a time limit goes on for a moment, and must leave nothing new behind. */
  #requireInUse(): void {
    if (this.#isAbandoned) throw new Error("the benchmark has ended");
  }

  freePort(): Promise<number> {
    return listenBriefly(0);
  }

  isPortFree(port: number): Promise<boolean> {
    return listenBriefly(port).then(() => true, () => false);
  }
}

/** Cuts between lines, because a reply of the Java client can be longer than what is kept. */
function lastLines(text: string): string {
  return text.length <= OUTPUT_KEPT ? text : text.slice(text.lastIndexOf("\n", text.length - OUTPUT_KEPT) + 1);
}

function listenBriefly(wanted: number): Promise<number> {
  return new Promise((resolve, reject) => {
    const server = createServer();
    server.on("error", reject);
    server.listen(wanted, "127.0.0.1", () => {
      const { port } = server.address() as { port: number };
      server.close(() => resolve(port));
    });
  });
}

function spawnInto(printed: OutputFile, command: readonly string[], stdin: "ignore" | "pipe"): Program {
  const { descriptor } = printed;
  try {
    return spawnProgram(command, descriptor, descriptor, stdin);
  } catch (error) {
    printed.close(); // there is no such program
    throw error;
  }
}
