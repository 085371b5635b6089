/** Installs Node.js, Deno and their test runners from npm on first use, separately from the project's packages. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { devDependencies } from "../../../package.json";
import { writeManifest } from "../programs/manifest.ts";
import { mustFetch, mustRun } from "../programs/process.ts";

export const ROOT = join(import.meta.dir, "../../..");
export const PACKAGES = join(import.meta.dir, "node_modules");
const NPM_MS_MAX = 900_000;

export interface Runtime {
  readonly name: string;
  readonly binary: string;
  /** The command line that precedes the script's path. */
  readonly command: readonly string[];
}

/** The permissions that docs/reference/platforms.md requires. */
export const DENO_PERMISSIONS = ["read", "write", "env", "sys", "ffi", "net"].map((name) => `--allow-${name}`);
/** Deno would otherwise check for updates over the network. */
export const RUNTIME_ENV = { DENO_NO_UPDATE_CHECK: "1", NO_COLOR: "1" };

const node = join(PACKAGES, `node-${process.arch}/bin/node`);
const deno = join(PACKAGES, `@deno/linux-${process.arch}-glibc/deno`);

export const BUN: Runtime = { name: "Bun", binary: process.execPath, command: [process.execPath] };
const oldestBun = join(PACKAGES, `bun-oldest-${process.arch}/bin/bun`);
/** The oldest version that the library supports, which cannot use the package's bytecode. */
export const OLDEST_BUN: Runtime = { name: "Bun 1.4.0", binary: oldestBun, command: [oldestBun] };
export const NODE: Runtime = { name: "Node.js 26", binary: node, command: [node] };
export const DENO: Runtime = { name: "Deno", binary: deno, command: [deno, "run", ...DENO_PERMISSIONS] };
export const OTHER_RUNTIMES = [NODE, DENO];

export async function installRuntimes(): Promise<void> {
  const lock = readFileSync(join(import.meta.dir, "package-lock.json"), "utf8");
  const installed = join(PACKAGES, ".installed");
  if (existsSync(installed) && readFileSync(installed, "utf8") === lock) return;
  const flags = ["--ignore-scripts", "--no-bin-links", "--no-audit", "--no-fund", "--prefer-offline"];
  await mustFetch(["npm", "ci", ...flags], { cwd: import.meta.dir, timeoutMs: NPM_MS_MAX });
  writeFileSync(installed, lock);
}

/** Creates a project in `folder`, and installs `source` (an archive or a git URL), KafkaJS and the Node.js types. */
export async function installProject(folder: string, source: string): Promise<void> {
  mkdirSync(folder, { recursive: true });
  writeManifest(folder);
  const packages = [source, `kafkajs@${devDependencies.kafkajs}`, "@types/node@26"];
  await mustRun(["npm", "install", "--prefer-offline", "--no-audit", "--no-fund", ...packages], {
    cwd: folder,
    timeoutMs: NPM_MS_MAX,
  });
}

/** Creates a project in `folder` with nothing but the library-only package of this checkout, aliased as `millrace`. */
export async function installLibrary(folder: string): Promise<void> {
  const { stdout } = await mustRun(["npm", "run", "--silent", "pack:lib", "--", folder], {
    cwd: ROOT,
    timeoutMs: NPM_MS_MAX,
  });
  writeManifest(folder);
  await mustRun(["npm", "install", "--prefer-offline", "--no-audit", "--no-fund", `millrace@file:${stdout.trim()}`], {
    cwd: folder,
    timeoutMs: NPM_MS_MAX,
  });
}

/** Resolves to the path of the archive that `npm pack` makes of this checkout. */
export async function pack(folder: string): Promise<string> {
  const { stdout } = await mustRun(["npm", "pack", "--silent", ROOT], { cwd: folder, timeoutMs: NPM_MS_MAX });
  return join(folder, stdout.trim());
}
