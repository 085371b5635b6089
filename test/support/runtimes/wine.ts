/** Runs Windows programs under Debian's wine, in a prefix of their own. */
import { copyFileSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Program, mustRun, run } from "../programs/process.ts";
import { until } from "../programs/until.ts";

const ZLIB = "/usr/x86_64-w64-mingw32/lib/zlib1.dll";
const LINKER = "x86_64-w64-mingw32-ld";

/** Null if it can run. */
export function whyNoWine(): string | null {
  if (process.arch !== "x64") return "needs an x86-64 machine";
  const hasAll = Bun.which("wine") !== null && Bun.which(LINKER) !== null && existsSync(ZLIB);
  return hasAll ? null : "needs wine, wine64, libz-mingw-w64 and binutils-mingw-w64-x86-64";
}

const SUBSTITUTES = {
  // Wine 8 has this without its placeholders. V8 does without them if it does not find the function.
  VirtualAlloc2: "VirtualAllocX",
  // Wine 8 lacks this hint. The substitute does nothing and returns 0, which means success.
  DiscardVirtualMemory: "IsDebuggerPresent",
};

/** Renames the system functions that the programs in `folder` cannot use under wine 8. */
export function adaptPrograms(folder: string): void {
  for (const path of new Bun.Glob("**/{node,bun}.exe").scanSync({ cwd: folder, absolute: true })) {
    const bytes = readFileSync(path);
    for (const [name, substitute] of Object.entries(SUBSTITUTES)) {
      for (let at = 0; (at = bytes.indexOf(`${name}\0`, at)) >= 0;) bytes.write(`${substitute}\0`, at);
    }
    // The file may be a link into npm's cache.
    rmSync(path);
    writeFileSync(path, bytes, { mode: 0o755 });
  }
}

export class Wine {
  /** The folder that is C:\. */
  readonly drive: string;
  readonly #env: Readonly<Record<string, string>>;

  constructor(prefix: string) {
    this.drive = join(prefix, "drive_c");
    // The overrides keep wine from offering downloads and from writing menu entries.
    const overrides = "mscoree,mshtml,winemenubuilder.exe=";
    this.#env = { WINEPREFIX: prefix, WINEDEBUG: "-all", WINEDLLOVERRIDES: overrides, DISPLAY: "" };
    mkdirSync(prefix, { recursive: true });
  }

  async boot(): Promise<void> {
    // A server that stays: no program can meet one that is shutting down.
    await this.#setUp(["wineserver", "--persistent=900"]);
    await this.#setUp(["wine", "winecfg", "-v", "win10"]);
    copyFileSync(ZLIB, join(this.drive, "windows/system32/zlib1.dll"));
    await this.#addRandomSource();
  }

  /** Bun and the codecs import ProcessPrng, which wine 8 lacks. RtlGenRandom does the same under another name. */
  async #addRandomSource(): Promise<void> {
    const library = join(this.drive, "windows/system32/bcryptprimitives.dll");
    if (existsSync(library)) return;
    const exports = join(this.drive, "random.def");
    const empty = join(this.drive, "empty.o");
    writeFileSync(exports, "LIBRARY bcryptprimitives\nEXPORTS\nProcessPrng = advapi32.SystemFunction036\n");
    await mustRun(["x86_64-w64-mingw32-as", "-o", empty, "/dev/null"]);
    await mustRun([LINKER, "--shared", "-e", "0", "-o", library, empty, exports]);
  }

  /** Without pipes, which the services that stay behind would keep open. */
  async #setUp(command: readonly string[]): Promise<void> {
    const program = Program.start(command, { env: this.#env });
    await until(`the end of ${command.join(" ")}`, () => program.hasExited);
    if ((await program.exited) !== 0) throw new Error(`${command.join(" ")} failed: ${program.output}`);
  }

  /** Node.js cannot use wine's pipes as standard streams. A Program writes to a file. */
  start(command: readonly string[], cwd: string): Program {
    return Program.start(["wine", ...command], { cwd, env: this.#env });
  }

  /** Ends the programs of this prefix, and no others. */
  async stop(): Promise<void> {
    await run(["wineserver", "--kill"], { env: this.#env });
    await run(["wineserver", "--wait"], { env: this.#env });
  }
}
