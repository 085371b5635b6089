/** Other programs, and what kind of program this one is. */

export type Program = Bun.Subprocess;

export function isInPath(program: string): boolean {
  return Bun.which(program) !== null;
}

/** stdout and stderr go to descriptors, or nowhere. Throws if there is no such program. */
export function spawnProgram(command: readonly string[], stdout: number | "ignore", stderr: number): Program {
  return Bun.spawn([...command], { stdin: "ignore", stdout, stderr });
}

/** Whether this program is the one file that compile.ts makes: then nothing lies beside it. */
export function isOneFile(): boolean {
  return Bun.main.startsWith("/$bunfs/");
}
