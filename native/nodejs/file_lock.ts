/**
 * File locks for the portable build. Neither Node.js nor Deno can take one that conflicts with the shim's and
 * with Apache Kafka's, so the Bun that this package depends on takes it on an inherited descriptor. The lock
 * belongs to the open file: it outlives that process, and ends with ours.
 */
import type * as ChildProcess from "node:child_process";
import { fstatSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { ENOSYS, NativeError, errnoOf } from "../errno.ts";

const PROGRAM_MS_MAX = 30_000;

/** Returns false if the lock is already held. Throws NativeError, also if locking is unsupported. */
export function setFileLock(fd: number): boolean {
  const { spawnSync } = require("node:child_process") as typeof ChildProcess;
  fstatSync(fd); // or a bad descriptor would look like a missing Bun
  const folder = join(import.meta.dir, "../bun");
  const args = ["--no-install", "--no-env-file", "lock_program.ts"];
  for (const bun of bunPrograms()) {
    const { status, stdout } = spawnSync(bun, args, {
      cwd: folder,
      stdio: ["ignore", "pipe", "ignore", fd],
      encoding: "utf8",
      timeout: PROGRAM_MS_MAX,
    });
    if (status !== 0) continue;
    if (stdout === "true" || stdout === "false") return stdout === "true";
    throw new NativeError("lock", errnoOf({ code: stdout }));
  }
  throw new NativeError("lock through the package bun", -ENOSYS);
}

/** The platform's packages, which are there even where install scripts are off; then the PATH. */
function bunPrograms(): string[] {
  const platform = `@oven/bun-${process.platform}-${process.arch === "arm64" ? "aarch64" : process.arch}`;
  const manifest = manifestOf("bun", join(import.meta.dir, "file_lock.ts"));
  if (manifest === null) return ["bun"];
  const own = ["", "-musl", "-baseline"].flatMap((kind) => manifestOf(platform + kind, manifest) ?? []);
  const binaries = own.map((path) => join(dirname(path), "bin/bun"));
  return [join(dirname(manifest), "bin/bun.exe"), ...binaries, "bun"];
}

function manifestOf(name: string, from: string): string | null {
  try {
    return createRequire(from).resolve(`${name}/package.json`);
  } catch {
    return null;
  }
}
