/** Builds and loads the shim with Node-API. */
import type * as ChildProcess from "node:child_process";
import { statSync } from "node:fs";
import { delimiter, join } from "node:path";
import type { ShimSymbols } from "../symbols.ts";
import { IS_DENO, loadAddon } from "./addon.ts";

/** Deno's node:fs knows only the descriptors that it has opened itself. */
export const SHARES_DESCRIPTORS: boolean = !IS_DENO;

export function isSingleExecutable(): boolean {
  return false;
}

export function openLibrary(path: string): ShimSymbols {
  return loadAddon(path);
}

export function compileInMemory(_source: string): ShimSymbols {
  throw new Error("only Bun has it");
}

export function findProgram(name: string): string | null {
  const folders = (process.env["PATH"] ?? "").split(delimiter).filter((folder) => folder !== "");
  return folders.map((folder) => join(folder, name)).find(isExecutable) ?? null;
}

function isExecutable(path: string): boolean {
  try {
    const stat = statSync(path);
    return stat.isFile() && (stat.mode & 0o111) !== 0;
  } catch {
    return false;
  }
}

export function runProgram(command: string[], timeout: number): { exitCode: number | null; stderr: string } {
  const { spawnSync } = require("node:child_process") as typeof ChildProcess;
  try {
    const { error, status, stderr } = spawnSync(command[0]!, command.slice(1), { encoding: "utf8", timeout });
    return { exitCode: status ?? null, stderr: error === undefined ? stderr : `error: ${error.message}` };
  } catch (error) {
    // Deno without --allow-run.
    return { exitCode: null, stderr: `error: ${(error as Error).message}` };
  }
}
