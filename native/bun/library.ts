/** Builds and loads the shim with bun:ffi. */
import { cc, dlopen } from "bun:ffi";
import { SHIM_SYMBOLS } from "../symbols.ts";
import type { ShimSymbols } from "../symbols.ts";
import { withLoadablePath } from "./embedded_library.ts";

/** Whether node:fs takes descriptors that native code has opened. */
export const SHARES_DESCRIPTORS: boolean = true;

/** Whether this is an executable built by `bun build --compile`. */
export function isSingleExecutable(): boolean {
  return Bun.main.startsWith("/$bunfs/");
}

/** Throws for a file that cannot be loaded. */
export function openLibrary(path: string): ShimSymbols {
  return withLoadablePath(path, (loadable) => dlopen(loadable, SHIM_SYMBOLS).symbols);
}

/** With TinyCC, which fails on a missing libc even where nothing is needed from it: hence `-nostdlib`. */
export function compileInMemory(source: string): ShimSymbols {
  return cc({ source, symbols: SHIM_SYMBOLS, flags: ["-nostdlib"] }).symbols;
}

export function findProgram(name: string): string | null {
  return Bun.which(name);
}

/** The exit code is null for a program that was killed. */
export function runProgram(command: string[], timeout: number): { exitCode: number | null; stderr: string } {
  const { exitCode, stderr } = Bun.spawnSync(command, { stdout: "ignore", stderr: "pipe", timeout });
  return { exitCode, stderr: stderr.toString() };
}
