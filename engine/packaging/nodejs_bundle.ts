/**
 * Bundles the engine for Node.js and Deno, which reject TypeScript in node_modules. One CommonJS file serves `import`,
 * `require` and jest. Each file in a `bun` folder is replaced by its counterpart in `nodejs`. Bun gets a bundle too,
 * because it starts faster from one.
 */
import { renameSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import type { BunPlugin } from "bun";
import { prebuiltName } from "../../native/shim_build.ts";
import { stampBuild } from "../embed/build_stamp.cjs";
import { BUN_BUNDLE } from "../embed/bun_bundle.ts";
import { recordCommit } from "../io/system/commit.ts";
import { FILES } from "../tools/ui/browser_sources.mjs";
import { buildScript } from "../tools/ui/page_script.ts";
import { TRANSFER_ENTRY, withTransferEntryAt } from "./transfer_entry.ts";

const ROOT = join(import.meta.dir, "../..");
const THREAD_FILE = "thread.cjs";

/** Captures the real timers, so a test's fake timers do not affect the engine. Deno's global ones lack `unref`. */
const PRELUDE = [
  '"use strict";',
  'const hostGlobal = require("node:vm").runInThisContext("globalThis");',
  // With jsdom, jest's `require` picks the browser builds of packages. It also stops working when its test file ends.
  'if (hostGlobal !== globalThis) require = hostGlobal.process.getBuiltinModule("module").createRequire(__filename);',
  'const { clearInterval, clearTimeout, setImmediate, setInterval, setTimeout } = require("node:timers");',
  // jsdom and other vm contexts lack some of these, or have versions that the runtime's own modules do not accept.
  "const { AbortController, AbortSignal, Buffer, TextDecoder, TextEncoder, URL, URLSearchParams } = hostGlobal;",
  "const { Uint8Array, performance, queueMicrotask, structuredClone } = hostGlobal;",
  "const { nextTick: runtimeNextTick } = process;",
  // The bundler would replace `__dirname` with a path on the build machine. `String` hides source paths from tracers.
  "const dirOfBundle = String(__dirname);",
].join("\n");

/** Node.js loads these on first access, which would slow every start if the prelude read them. */
const LATE_GLOBALS = ["crypto", "fetch", "navigator", "Blob", "Headers", "ReadableStream", "Request", "Response"];

/** File tracers such as @vercel/nft find a file only by a literal path from `__dirname`. */
function neighbors(outFolder: string): string {
  const literal = (path: string): string => `nodePath.join(__dirname, ${JSON.stringify(relative(outFolder, path))})`;
  const libraries = ["arm64", "x64"].map((arch) => `${arch}: ${literal(join(ROOT, "prebuilt", prebuiltName(arch)))}`);
  return [
    'const nodePath = require("node:path");',
    `const packedLibraries = { ${libraries.join(", ")} };`,
    `const pathOfThread = ${literal(join(outFolder, THREAD_FILE))};`,
  ].join("\n");
}

export interface BundleOptions {
  readonly entry: string;
  readonly outFile: string;
  readonly plugins?: readonly BunPlugin[];
}

export async function bundleForNodejs({ entry, outFile, plugins = [] }: BundleOptions): Promise<void> {
  const { outputs } = await Bun.build({
    entrypoints: [entry],
    root: ROOT,
    target: "node",
    format: "cjs",
    packages: "external",
    banner: `${PRELUDE}\n${neighbors(dirname(outFile))}`,
    define: {
      "process.nextTick": "runtimeNextTick",
      ...Object.fromEntries(LATE_GLOBALS.map((name) => [name, `hostGlobal.${name}`])),
    },
    plugins: [...plugins, builtWebUi(await buildScript()), TWINS, relativePaths(dirname(outFile))],
  });
  const temporary = `${outFile}.${process.pid}`;
  await Bun.write(temporary, outputs[0]);
  renameSync(temporary, outFile);
}

/** The transfer thread starts from its source, which Bun can run. */
async function bundleForBun(entry: string, outdir: string): Promise<void> {
  const thread = `require("node:path").join(__dirname, ${JSON.stringify(relative(outdir, TRANSFER_ENTRY))})`;
  await Bun.build({
    entrypoints: [entry],
    root: ROOT,
    outdir,
    naming: BUN_BUNDLE,
    target: "bun",
    format: "cjs",
    packages: "external",
    // Parsing takes most of a start. Another version of Bun falls back to the text beside the bytecode.
    bytecode: true,
    banner: `"use strict"; const dirOfBundle = __dirname, pathOfThread = ${thread};`,
    plugins: [builtWebUi(await buildScript()), relativePaths(outdir)],
  });
}

/** Only Bun can bundle the web UI's script, so the bundle has the result instead of the sources. */
function builtWebUi(script: string): BunPlugin {
  return {
    name: "built web UI",
    setup(building) {
      building.onLoad({ filter: /[\\/]ui[\\/]page_script\.ts$/ }, () => ({
        contents: `export const buildScript = async () => ${JSON.stringify(script)};`,
        loader: "js",
      }));
      building.onLoad({ filter: /[\\/]ui[\\/]browser_sources\.mjs$/ }, () => ({
        contents: `export const FILES = new Map(${JSON.stringify([...FILES])});`,
        loader: "js",
      }));
    },
  };
}

const TWINS: BunPlugin = {
  name: "twins",
  setup(building) {
    building.onResolve({ filter: /^\.\.?\/(.*\/)?bun\/\w+\.ts$/ }, ({ importer, path }) => ({
      path: join(dirname(importer), path.replace(/\bbun\/(?=\w+\.ts$)/, "nodejs/")),
    }));
  },
};

/** Source paths become relative to the bundle, so they resolve wherever the package is installed. */
function relativePaths(outFolder: string): BunPlugin {
  return {
    name: "relative paths",
    setup(building) {
      building.onLoad({ filter: /\.ts$/ }, async ({ path }) => {
        const place = (target: string) =>
          `require("node:path").join(dirOfBundle, ${JSON.stringify(relative(outFolder, target))})`;
        const contents = withTransferEntryAt(await Bun.file(path).text(), "pathOfThread")
          .replaceAll(/\bimport\.meta\.dir\b/g, place(dirname(path)))
          .replaceAll(/\bimport\.meta\.path\b/g, place(path));
        return { contents, loader: "ts" };
      });
    },
  };
}

if (import.meta.main) {
  const entry = join(ROOT, "engine/embed/testing/bundle_entry.ts");
  await stampBuild(async () => {
    await bundleForNodejs({ entry: TRANSFER_ENTRY, outFile: join(ROOT, "prebuilt", THREAD_FILE) });
    await bundleForNodejs({ entry, outFile: join(ROOT, "prebuilt/engine.cjs") });
    await bundleForBun(entry, join(ROOT, "prebuilt"));
  });
  recordCommit();
}
