import {
  accessSync,
  closeSync,
  constants,
  existsSync,
  fsyncSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { homedir, tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { assert } from "../engine/core/base/assert.ts";
import { digest } from "./builtins.ts";
// No C library is linked: the shim calls the kernel, and Debian without libc6-dev could not link one.
import COMPILER_FLAGS from "./compiler_flags.json" with { type: "json" };
import { compileInMemory, findProgram, isSingleExecutable, openLibrary, runProgram } from "./runtime.ts";
import { SOURCES } from "./source_names.ts";
import type { SourceName } from "./source_names.ts";
import { ABI_VERSION, type ShimSymbols } from "./symbols.ts";

/**
 * From C sources to loaded functions: as the package brings them (prebuild.mjs); by the system's compiler,
 * once, into a cache; or by Bun's embedded TinyCC, in memory, at each start. A library that is there costs no
 * process: read the sources, hash, dlopen.
 *
 * A cached file's name holds the hash of everything it depends on, so that it is never stale:
 *
 *   shim-<hash of sources>-<processor>-<hash of the compiler and its flags>.so
 */

/** Why a build could not be had: the machine's fault, not the program's. */
export class ShimUnavailable extends Error {
  override readonly name = "ShimUnavailable";
}

/** By processor. The library's bundles set it, so that they need no sources to find the native library. */
declare const packedLibraries: Readonly<Record<string, string>> | undefined;

const COMPILERS = ["cc", "gcc", "clang"] as const;
/** A compiler takes a few seconds; one that hangs must not hang the start. */
const COMPILE_MS_MAX = 20_000;

/** Loads the package's library, or that of the system's compiler, building it if it is not cached. */
export function loadCompiledShim(): ShimSymbols {
  assertLinux();
  const packed = typeof packedLibraries === "undefined" ? undefined : packedLibraries[process.arch];
  const ofBundle = packed !== undefined && existsSync(packed) ? tryOpen(packed) : null;
  if (ofBundle !== null) return ofBundle;
  const sources = findSources();
  const sourceHash = hashSources(sources);
  const brought = prebuiltPath(sources, sourceHash);
  const prebuilt = existsSync(brought) ? tryOpen(brought) : null;
  if (prebuilt !== null) return prebuilt;
  const compiler = findCompiler();
  const directories = cacheDirectories(sources);
  for (const cached of findCached(directories, sourceHash, compiler)) {
    const symbols = tryOpen(cached);
    if (symbols !== null) return symbols; // else damaged: built again below
  }
  if (compiler === null) throw new ShimUnavailable("no C compiler in PATH (cc, gcc, clang)");
  const failures: string[] = [];
  for (const directory of directories) {
    if (!makePrivateDirectory(directory)) {
      failures.push(`${directory} is not a private, writable directory`);
      continue;
    }
    const path = join(directory, fileName(sourceHash, compiler));
    withShimSource(sources, (source) => compile(compiler.path, source, path));
    const symbols = tryOpen(path);
    if (symbols !== null) return symbols;
    failures.push(`${path} does not load`); // a file system that may not execute
  }
  throw new ShimUnavailable(`no place for the compiled library: ${failures.join("; ")}`);
}

/** Where a package, or a program in one file, has the library of these sources for this processor. */
export function prebuiltPath(sources = findSources(), sourceHash = hashSources(sources)): string {
  const folder = typeof sources === "string" ? join(sources, "../prebuilt") : `${COMPILED}root`;
  return join(folder, `shim-${sourceHash}.so`);
}

/** Compiles with Bun's embedded TinyCC: 5 ms, nothing written. */
export function loadTinyccShim(): ShimSymbols {
  assertLinux();
  if (process.arch !== "x64") {
    throw new ShimUnavailable(`TinyCC has no inline assembly for ${process.arch}`);
  }
  try {
    return handshake(withShimSource(findSources(), compileInMemory));
  } catch (cause) {
    throw new ShimUnavailable(`TinyCC: ${messageOf(cause)}`, { cause });
  }
}

/** Where the code of a program lies that `bun build --compile` made one file of: only the program sees it. */
const COMPILED = "/$bunfs/";

/** The folder with the sources; or, where there is none, themselves. */
type Sources = string | Readonly<Record<SourceName, string>>;

/**
 * Beside this file; or, when this code was bundled, in the `native` folder of a folder above, provided
 * that the same user put both there; or within the bundle.
 */
function findSources(): Sources {
  if (isSingleExecutable()) return embeddedSources();
  if (existsSync(join(import.meta.dir, "shim.c"))) return import.meta.dir;
  const owner = statSync(import.meta.path, { throwIfNoEntry: false })?.uid; // a traced deployment lacks this file
  let directory = import.meta.dir;
  while (directory !== dirname(directory)) {
    directory = dirname(directory);
    const place = join(directory, "native");
    const stat = statSync(join(place, "shim.c"), { throwIfNoEntry: false });
    if (stat !== undefined && stat.uid === owner) return place;
  }
  return embeddedSources();
}

function embeddedSources(): Sources {
  try {
    // Sixty kilobytes that few runs need.
    return (require("./embedded_sources.ts") as typeof import("./embedded_sources.ts")).EMBEDDED_SOURCES;
  } catch (cause) {
    throw new ShimUnavailable(`no sources in or above ${import.meta.dir}`, { cause });
  }
}

/** Calls `use` with the path of shim.c. Embedded sources lie on the disk for that long. */
function withShimSource<Result>(sources: Sources, use: (path: string) => Result): Result {
  if (typeof sources === "string") return use(join(sources, "shim.c"));
  const folder = makeTemporaryDirectory();
  try {
    for (const [name, text] of Object.entries(sources)) writeFileSync(join(folder, name), text);
    return use(join(folder, "shim.c"));
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Nobody else may write to it. */
function makeTemporaryDirectory(): string {
  try {
    return mkdtempSync(join(tmpdir(), "millrace-native-"));
  } catch (cause) {
    throw new ShimUnavailable(`no place for the sources: ${messageOf(cause)}`, { cause });
  }
}

function assertLinux(): void {
  if (process.platform !== "linux") {
    throw new ShimUnavailable(`the native library needs Linux, this is ${process.platform}`);
  }
}

/** The first call after loading: checks that both sides mean the same signatures, prepares tables. */
function handshake(symbols: ShimSymbols): ShimSymbols {
  const version = symbols.mr_open();
  assert(version === ABI_VERSION, "shim.c and symbols.ts disagree", version, ABI_VERSION);
  return symbols;
}

function tryOpen(path: string): ShimSymbols | null {
  let symbols;
  try {
    symbols = openLibrary(path);
  } catch {
    return null; // not a library: the caller rebuilds it, or says that none loads
  }
  return handshake(symbols);
}

/** The file name of the package's library for a processor. */
export function prebuiltName(arch: string): string {
  return `shim-${hashSources(findSources(), arch)}.so`;
}

function hashSources(sources: Sources, arch: string = process.arch): string {
  try {
    const texts = SOURCES.toSorted().map((name) =>
      typeof sources === "string" ? readFileSync(join(sources, name)) : Buffer.from(sources[name]));
    return `${digest("sha256", Buffer.concat(texts)).toString("hex", 0, 12)}-${arch}`;
  } catch (cause) {
    throw new ShimUnavailable(`sources: ${messageOf(cause)}`, { cause });
  }
}

interface Compiler {
  readonly path: string;
  readonly hash: string;
}

/** The first compiler in PATH; known by path, size and time, which change when it is upgraded. */
function findCompiler(): Compiler | null {
  for (const name of COMPILERS) {
    const path = findProgram(name);
    if (path === null) continue;
    const { size, mtimeMs } = statSync(path);
    const hash = digest("sha256", `${path} ${size} ${mtimeMs} ${COMPILER_FLAGS.join(" ")}`);
    return { path, hash: hash.toString("hex", 0, 8) };
  }
  return null;
}

function fileName(sourceHash: string, compiler: Compiler): string {
  return `shim-${sourceHash}-${compiler.hash}.so`;
}

/** Without a compiler any build of these sources will do: a container may be built with one. */
function findCached(
  directories: readonly string[],
  sourceHash: string,
  compiler: Compiler | null,
): string[] {
  const prefix = compiler === null ? `shim-${sourceHash}-` : fileName(sourceHash, compiler);
  return directories.filter(isPrivateDirectory).flatMap((directory) =>
    readdirSync(directory)
      .filter((name) => name.startsWith(prefix) && name.endsWith(".so"))
      .map((name) => join(directory, name)),
  );
}

/** Where a library may lie, best first: beside the other packages, in the user's cache, in /tmp. */
function cacheDirectories(sources: Sources): string[] {
  const directories: string[] = [];
  if (typeof sources === "string") {
    const root = dirname(sources);
    const above = dirname(root);
    const modules = basename(above) === "node_modules" ? above : join(root, "node_modules");
    if (existsSync(modules)) directories.push(join(modules, ".cache", "millrace"));
  }
  directories.push(join(process.env["XDG_CACHE_HOME"] || join(homedir(), ".cache"), "millrace"));
  directories.push(join(tmpdir(), `millrace-${process.getuid!()}`));
  return directories;
}

/** Only code that nobody else can have put there is loaded: owned by us or root, writable by no other. */
function isPrivateDirectory(directory: string): boolean {
  let stat;
  try {
    stat = lstatSync(directory);
    accessSync(directory, constants.R_OK);
  } catch {
    return false; // missing, unreadable, or below something that is no directory
  }
  if (!stat.isDirectory()) return false;
  const ownerIsTrusted = stat.uid === 0 || stat.uid === process.getuid!();
  return ownerIsTrusted && (stat.mode & 0o022) === 0;
}

function makePrivateDirectory(directory: string): boolean {
  try {
    mkdirSync(directory, { recursive: true, mode: 0o700 });
    accessSync(directory, constants.W_OK);
  } catch {
    return false; // a read-only installation, no home: the next place is tried, all are reported
  }
  return isPrivateDirectory(directory);
}

/** Compiles into a temporary file, syncs it and renames it: a reader sees a whole library or none. */
function compile(compiler: string, source: string, target: string): void {
  const temporary = `${target}.${crypto.randomUUID()}`;
  try {
    const result = runProgram([compiler, ...COMPILER_FLAGS, "-o", temporary, source], COMPILE_MS_MAX);
    if (result.exitCode !== 0) {
      const lines = result.stderr.split("\n");
      const firstError = lines.find((line) => line.includes("error")) ?? "";
      throw new ShimUnavailable(`${compiler} failed (${result.exitCode ?? "killed"}): ${firstError}`);
    }
    const fd = openSync(temporary, "r");
    fsyncSync(fd);
    closeSync(fd);
    renameSync(temporary, target);
  } finally {
    rmSync(temporary, { force: true });
  }
}

function messageOf(error: unknown): string {
  return Error.isError(error) ? error.message : String(error);
}
