import { spawn } from "node:child_process";
import { MAIN } from "../cli/harness.ts";

export interface Ended {
  readonly code: number | null;
  readonly out: string;
  readonly error: string;
}

/**
 * Runs `millrace bench` in a process group of its own, as a terminal does, and presses Ctrl-C once `isDue` says so. That
 * gets the standard error so far, and the process ID.
 */
export async function interruptedBench(
  args: readonly string[],
  isDue: (error: string, pid: number) => boolean | Promise<boolean>,
): Promise<Ended> {
  const child = spawn(process.execPath, [MAIN, "bench", ...args], { detached: true });
  const printed = { out: "", error: "" };
  child.stdout.on("data", (chunk: Buffer) => (printed.out += chunk.toString()));
  child.stderr.on("data", (chunk: Buffer) => (printed.error += chunk.toString()));
  const closed = new Promise<number | null>((resolve) => child.on("close", resolve));
  while (child.exitCode === null && !(await isDue(printed.error, child.pid!))) await Bun.sleep(10);
  if (child.exitCode === null) process.kill(-child.pid!, "SIGINT");
  return { code: await closed, ...printed };
}
