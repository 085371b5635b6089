/** The raw data in bench/results: one file for each measurement. All tables and charts are made from these. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { homedir, tmpdir } from "node:os";
import { join } from "node:path";
import type { DiskFacts } from "../../engine/tools/bench/disk_facts.ts";
import type { MachineFacts } from "../load/machine.ts";
import { cacheDir } from "../load/native_build.ts";
import { hasCodeOf } from "./revision.ts";

export interface Result<Data = unknown> {
  readonly version: string;
  readonly kafkaVersion: string;
  /** What follows `bun bench/run.ts`. */
  readonly command: readonly string[];
  /** As it was when the measurement began. A release adds the disk of the temporary directory. */
  readonly machine: MachineFacts & { readonly disk?: DiskFacts };
  readonly tookSeconds: number;
  readonly data: Data;
}

export const ROOT = join(import.meta.dir, "../..");
export const RESULTS = join(ROOT, "bench/results");

export function currentVersion(): string {
  return (JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8")) as { version: string }).version;
}

export function readResult<Data>(name: string, folder: string): Result<Data> | null {
  const path = join(folder, `${name}.json`);
  return existsSync(path) ? (JSON.parse(readFileSync(path, "utf8")) as Result<Data>) : null;
}

/** Null unless the stored result has measured this checkout's code. */
export function currentResult<Data>(name: string, folder: string): Result<Data> | null {
  const result = readResult<Data>(name, folder);
  return result !== null && hasCodeOf(result.machine.revision) ? result : null;
}

/** The data that a partial run may add to. That of other code is replaced whole. */
export function currentData<Data>(name: string, folder: string): Data | null {
  return currentResult<Data>(name, folder)?.data ?? null;
}

/** Paths lose the names of this machine's folders. */
export function writeResult(name: string, result: Result, folder: string): void {
  const text = jsonText(result, "")
    .replaceAll(`${ROOT}/`, "")
    .replaceAll(cacheDir(), "~/.cache/millrace-bench")
    .replaceAll(`${homedir()}/`, "~/")
    .replaceAll(`${tmpdir()}/`, () => "$TMPDIR/");
  writeFileSync(join(folder, `${name}.json`), `${text}\n`);
}

/** One line for each item of a list, so that the difference between two runs can be read. */
function jsonText(value: unknown, indent: string): string {
  if (value === null || typeof value !== "object") return JSON.stringify(value);
  const lines = Array.isArray(value)
    ? value.map((item) => JSON.stringify(item))
    : Object.entries(value)
        .filter(([, field]) => field !== undefined)
        .map(([name, field]) => `${JSON.stringify(name)}: ${jsonText(field, `${indent} `)}`);
  const [open, close] = Array.isArray(value) ? "[]" : "{}";
  if (lines.length === 0) return `${open}${close}`;
  return `${open}\n${lines.map((line) => `${indent} ${line}`).join(",\n")}\n${indent}${close}`;
}
