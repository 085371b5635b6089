/** Spawns subprocesses and detects how this program was packaged. */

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
export function spawnProgram(command: readonly string[], stdout: number | "ignore", stderr: number): Program {
  return Bun.spawn([...command], { stdin: "ignore", stdout, stderr });
}

/** Whether this is the single executable built by compile.ts, which has no files next to it. */
export function isOneFile(): boolean {
  return Bun.main.startsWith("/$bunfs/");
}
