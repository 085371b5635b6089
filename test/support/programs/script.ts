/** Runs scripts in a subprocess, for tests that may block or exit the process, or that count its resources. */
import { join } from "node:path";

/** An import statement; `path` is relative to the checkout. */
export function importing(names: string, path: string): string {
  return `import { ${names} } from ${JSON.stringify(join(import.meta.dir, "../../..", path))};`;
}

/** Returns the script's stdout, and rejects unless it exits with 0. `before` is a wrapper command that runs Bun. */
export async function outputOf(script: string, before: readonly string[] = []): Promise<string> {
  const env = { ...process.env, BUN_ENABLE_CRASH_REPORTING: "0" };
  const child = Bun.spawn([...before, process.execPath, "-e", script], { env, stderr: "pipe", timeout: 120_000 });
  const [out, errors, code] = await Promise.all([child.stdout.text(), child.stderr.text(), child.exited]);
  if (code !== 0) throw new Error(`the script ended with ${child.signalCode ?? code}: ${out}${errors}`);
  return out.trim();
}
