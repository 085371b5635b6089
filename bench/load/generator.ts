import type { Measured } from "./measurement.ts";
import { buildProgram, type Program } from "./native_build.ts";

export function generatorCommand(
  settings: Readonly<Record<string, string | number>>,
  program: Program = "generator",
): string[] {
  const options = Object.entries(settings).flatMap(([key, value]) => [`--${key}`, String(value)]);
  return [buildProgram(program), ...options];
}

/** Runs a measuring program to its end; what it prints is its result. */
export async function measureWith<Result = Measured>(command: readonly string[]): Promise<Result> {
  const child = Bun.spawn([...command], { stdout: "pipe", stderr: "pipe" });
  const [output, errors, code] = await Promise.all([
    new Response(child.stdout).text(),
    new Response(child.stderr).text(),
    child.exited,
  ]);
  if (code !== 0) throw new Error(`${command.join(" ")}: ${errors.trim()}`);
  return JSON.parse(output) as Result;
}
