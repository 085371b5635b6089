/**
 * Builds the package's native libraries into prebuilt/. It is plain Node, because `npm pack` also runs it in a clone
 * without Bun or dependencies.
 *
 *   node native/prebuild.mjs          for each processor that a compiler here can build for
 *   node native/prebuild.mjs --all    fails unless that is all of them
 *   node native/prebuild.mjs --own    for this machine's processor
 *
 * No C library is linked, so one file serves glibc and musl. Standard output belongs to npm.
 */
import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, readdirSync, renameSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

const SOURCES = dirname(fileURLToPath(import.meta.url));
const OUT = join(SOURCES, "../prebuilt");
const FLAGS = JSON.parse(readFileSync(join(SOURCES, "compiler_flags.json"), "utf8"));
const TARGETS = { x64: "x86_64-linux-gnu", arm64: "aarch64-linux-gnu" };

/** Must match the hash in shim_build.ts, which loads only a library built from the same sources. */
function hashSources() {
  const hash = createHash("sha256");
  for (const name of readdirSync(SOURCES)
    .filter((each) => /\.[ch]$/.test(each))
    .sort()) {
    hash.update(readFileSync(join(SOURCES, name)));
  }
  return hash.digest("hex").slice(0, 24);
}

/** False: there is no compiler for it. */
function build(arch, path) {
  const isOwn = process.platform === "linux" && arch === process.arch;
  const target = TARGETS[arch];
  const compilers = [[`${target}-gcc`], ...(isOwn ? [["cc"]] : []), ["zig", "cc", "-target", target]];
  const temporary = `${path}.${process.pid}`;
  for (const [program, ...first] of compilers) {
    const args = [...first, ...FLAGS, "-s", "-o", temporary, join(SOURCES, "shim.c")];
    const { error, status } = spawnSync(program, args, { stdio: ["ignore", 2, 2] });
    if (error?.code === "ENOENT") continue;
    if (status !== 0) throw new Error(`${program} could not build for ${arch}`, { cause: error });
    renameSync(temporary, path);
    return true;
  }
  return false;
}

const start = `shim-${hashSources()}-`;
mkdirSync(OUT, { recursive: true });
const stale = readdirSync(OUT).filter((name) => name.startsWith("shim-") && !name.startsWith(start));
for (const name of stale) rmSync(join(OUT, name), { force: true });
for (const [arch, target] of Object.entries(TARGETS)) {
  if (process.argv.includes("--own") && arch !== process.arch) continue;
  const path = join(OUT, `${start}${arch}.so`);
  if (existsSync(path) || build(arch, path)) continue;
  process.stderr.write(`millrace: no library is built for ${arch}: that takes ${target}-gcc or zig\n`);
  if (process.argv.includes("--all")) process.exitCode = 1;
}
